// What the harness knows about a system under test.
//
// A Driver opens a System in a fresh directory; a System gives Producers (one per writer thread)
// and Readers (one per topic).  Drivers live in compare/ and in this room (null, file); they run
// in a child process, so a driver may crash without taking the harness along.
#pragma once

#include <sys/types.h>

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "harness/driver/node_place.h"
#include "walrus/base/bytes.h"
#include "walrus/base/result.h"

namespace walrus::harness {

// What an acknowledgement survives, weakest first.  Rows are compared only within one class.
enum class Durability {
    kNone,        // Acknowledged from process memory.
    kProcess,     // Survives the death of the process (kill -9).
    kOsInterval,  // As kProcess, and synced every so often.
    kDisk,        // Synced before the acknowledgement.
    kQuorumDisk,  // Synced on a quorum of replicas before the acknowledgement.
};

// "none", "process", "os-interval", "disk", "quorum-disk".
std::string_view durability_name(Durability durability);
// One sentence for readers of a table.
std::string_view durability_meaning(Durability durability);
// kInvalidArgument: unknown name; the message suggests the nearest one.
Result<Durability> parse_durability(std::string_view name);

// Option name -> value, both as text.
using Settings = std::map<std::string, std::string>;

// Engines run inside the measuring process, servers behind a socket.  Never one table for both.
enum class Level { kEngine, kServer };
// "engine", "server".
std::string_view level_name(Level level);

struct Description {
    std::string name;     // E.g. "rocksdb".
    std::string version;  // Of the system, as it reports it.
    std::string summary;  // One line for `walrus-harness list`.
    Level level = Level::kEngine;
};

// What a driver can do with given settings.  What it cannot do is refused before the run.
struct Capabilities {
    bool async_append = false;  // append_async returns before the acknowledgement.
    bool read_back = true;      // Readers return what was appended, also after a crash.
    bool live_read = false;     // Readers also return what is appended after they were made.
    std::uint32_t max_topics = 1;
    std::vector<Durability> durabilities;
    bool streams = false;  // System::streams() is available.
};

// Waits for one asynchronous append.  Owned by the caller, who keeps it until done() was called.
class Completion {
public:
    virtual ~Completion() = default;

    // Called once, on any thread.  Must not block or call the producer.
    virtual void done(const Status& status) = 0;
    // Called before done() of an acknowledged append of one record, by drivers whose systems tell
    // where it is: its offset.
    virtual void placed_at(std::uint64_t offset) { static_cast<void>(offset); }
    // Called before placed_at() by Kafka clients, with the number of the record's partition.
    virtual void placed_in(std::uint32_t /*partition*/) {}
};

// One record for Producer::send().  The bytes are valid only during that call.
struct OutgoingRecord {
    std::uint32_t partition = 0;  // The partition's number (streams.h).
    // The client library chooses among the partitions of that partition's topic.
    bool uses_partitioner = false;
    Bytes key = {};  // Empty for a record without a key.
    Bytes value = {};
    Bytes stamp = {};               // It travels in a record header, unless it is empty.
    std::int64_t timestamp_ms = 0;  // With 0, the client library uses the present time.
};

enum class TimestampType : std::uint8_t {
    kUnreported,  // The client reports no timestamp, and may omit the key and the stamp too.
    kCreateTime,
    kLogAppendTime,
};

// The bytes are valid only during the call that passes them.
struct IncomingRecord {
    std::uint32_t partition = 0;
    std::int64_t offset = 0;
    Bytes key = {};
    Bytes value = {};
    Bytes stamp = {};  // Empty if the record has none.
    // The size of the key and the value, if they stayed in a client process and are empty here.
    std::uint64_t omitted_bytes = 0;
    TimestampType timestamp_type = TimestampType::kUnreported;
    std::int64_t timestamp_ms = 0;
};

// The next offset to read, by the number of the partition.
using PartitionOffsets = std::map<std::uint32_t, std::int64_t>;

// The producer of benchmarks, fault runs and the gate.  Used by one thread at a time.  Topics are
// numbered [0, topics).  After Streams::open_topics(), producers and readers take a partition's
// number (streams.h) as `topic`.
class Producer {
public:
    virtual ~Producer() = default;

    // Waits until the client has finished starting, so that a benchmark does not measure its start.
    // Appends work without this call.
    virtual Status wait_until_ready() { return {}; }
    // Appends the records as one unit and returns when they are acknowledged in the class the
    // system was opened with.  An error of code kTimeout means that the outcome is unknown;
    // kPoisoned that nothing was sent and this producer will never send again: make another.
    virtual Status append(std::uint32_t topic, std::span<const Bytes> records) = 0;
    // As append without waiting; `records` may be reused when it returns.  After an error
    // `completion` is not called and nothing was appended.
    virtual Status append_async(std::uint32_t topic, std::span<const Bytes> records,
                                Completion& completion) = 0;
    // As append_async(), for one record.  Only systems that have streams() support keys and stamps.
    // Fails with kResourceExhausted if the client's buffer is full, and the caller then retries.
    // Fails with kTimeout if the open transaction has failed and must be ended.
    virtual Status send(const OutgoingRecord& record, Completion& completion) {
        if (record.key.empty() && record.stamp.empty())
            return append_async(record.partition, std::span(&record.value, 1), completion);
        return Error{Errc::kUnsupported, "this system does not support record keys"};
    }
    // Fails the records in flight without waiting for the system.  Any thread may call it.
    virtual void abandon() {}
    // Waits until every accepted append_async was acknowledged or failed.  The last completions
    // may still be on their way.
    virtual Status drain() = 0;
    // A transactional producer sends every record between these two calls.  Completions may wait
    // for drain() or end_transaction().  After any error, the outcome of a commit is unknown.
    // Unless the error is kTimeout, the producer is unusable too, and its successor ends the
    // transaction.
    virtual Status begin_transaction() { return Error{Errc::kUnsupported, "no transactions"}; }
    virtual Status end_transaction(bool /*commits*/) { return begin_transaction(); }
    // Adds a consumer group's offsets to the open transaction.  `group_metadata` comes from
    // ConsumerListener::joined().  The producer is unusable after an error.
    virtual Status send_offsets(const PartitionOffsets& /*offsets*/,
                                std::string_view /*group_metadata*/) {
        return Error{Errc::kUnsupported, "this system cannot commit offsets in a transaction"};
    }
    // For a writer that keeps a window full.  True: from now on completions come from work() and
    // drain() only, so the writer calls work() between appends and wherever it would wait.
    virtual bool lend_thread() { return false; }
    // Does the system's work on this thread; `wait`: until some completions were called.
    virtual void work(bool wait) { static_cast<void>(wait); }
};

// A producer whose system has only blocking appends, so that no append is ever in flight.
class BlockingProducer : public Producer {
public:
    Status append_async(std::uint32_t topic, std::span<const Bytes> records,
                        Completion& completion) final {
        Status status = append(topic, records);
        if (status) completion.done(status);
        return status;
    }
    Status drain() final { return {}; }
};

// Reads one topic from its start, in log order (a writer's records in order, at least).  Used by
// one thread at a time, beside producers where `live_read` is offered.
class Reader {
public:
    virtual ~Reader() = default;

    // Calls `visit` for the next records; returns how many, 0 at the end of the topic.  The bytes
    // are valid during the call only.
    virtual Result<std::uint64_t> read(const std::function<void(Bytes)>& visit) = 0;
    // As read(), with each record's offset; records of systems that have none are counted from 0.
    // A reader is used through one of the two.
    virtual Result<std::uint64_t> read_at(const std::function<void(std::uint64_t, Bytes)>& visit) {
        return read([&](Bytes record) { visit(counted_++, record); });
    }
    // As read_at(), with every field that the system's records have.  The partition is not set.
    virtual Result<std::uint64_t> read_records(
        const std::function<void(const IncomingRecord&)>& visit) {
        return read_at([&](std::uint64_t offset, Bytes value) {
            visit({.offset = static_cast<std::int64_t>(offset), .value = value});
        });
    }
    // Waits until there is more to read, for at most `timeout_ms`.  False: this reader cannot wait,
    // and the caller looks again after a while.
    virtual bool wait(std::uint64_t timeout_ms) {
        static_cast<void>(timeout_ms);
        return false;
    }
    // Makes the reader of a queue leave the newest records queued, so that a fault has records to
    // lose.  Returns true if the reader lags from now on, and false if its reads delete nothing.
    virtual bool leave_backlog() { return false; }

private:
    std::uint64_t counted_ = 0;
};

class Nodes;
class NodeStarter;
class Streams;

// A finding that the system's client program, and not the system, limited the appends.
struct ClientBottleneck {
    std::string evidence = {};  // One sentence.  It is empty if the client was no bottleneck.
    bool is_saturated = false;  // The client was also busy for most of the run.
};

// An open system.  producer() and reader() may be called from any thread.
class System {
public:
    virtual ~System() = default;

    // The live settings, read back from the system wherever it allows that.
    virtual Settings effective_config() = 0;
    // The system's own counters (syncs, bytes written, ...), since it was opened.
    virtual Settings counters() { return {}; }
    // Until counters() the system may note the steps of its requests, at a small cost to itself.
    virtual void watch_steps() {}
    // Takes the outcome of the brokers' warm-up, for effective_config() and attachment().
    virtual void note_warm_up(const std::string& /*outcome*/) {}
    // Makes sure that topics [0, count) exist.
    virtual Status create_topics(std::uint32_t count) = 0;
    // Gives up those topics and what they hold; for a system that is not thrown away afterwards.
    virtual Status delete_topics() { return {}; }
    virtual Result<std::unique_ptr<Producer>> producer(std::uint32_t writer) = 0;
    // Before any producer or reader is made: readers get what was committed.
    virtual Status use_transactions() {
        return Error{Errc::kUnsupported, "load.transaction: this system has no transactions"};
    }
    virtual Result<std::unique_ptr<Reader>> reader(std::uint32_t topic) = 0;
    // The driver of a queue remembers the records that were read and deleted, and gives them to
    // later readers too.  After this call, new readers get only the records that are still queued.
    virtual Status forget_consumed_records() { return {}; }
    // Processes other than this one that belong to the system; for resources and faults.
    virtual std::vector<pid_t> processes() { return {}; }
    // Settings with which another process opens this very system while it runs; empty where a
    // system lives in one process.  Closing what was opened so leaves the system running.
    virtual Settings attachment() { return {}; }
    // What faults act on (nodes.h); null: it has no processes of its own.
    virtual Nodes* nodes() { return nullptr; }
    // Returns the interface for Kafka workloads (streams.h), or null if the system has none.
    virtual Streams* streams() { return nullptr; }
    // Fails if a client program that the user supplied has crashed, hung or broken the protocol.
    // The run then says nothing about the system.
    virtual Status check_client() { return {}; }
    virtual ClientBottleneck client_bottleneck() { return {}; }
    // Closes in an orderly way.  The destructor without stop() may behave like a crash.
    virtual Status stop() = 0;
};

struct OpenRequest {
    std::string directory;  // Exists; empty, or left by an earlier open with the same settings.
    Durability durability = Durability::kDisk;
    Settings settings;
    std::uint32_t writers = 1;  // Producers that will be made.
    // Of servers that the driver starts, by node; nodes behind the last one have none.
    std::vector<NodePlace> places = {};
    // It is set if a driver has started the nodes, and passes them to a built-in client.
    std::shared_ptr<NodeStarter> starter = {};
};

// Thread-safe, without state of its own.
class Driver {
public:
    virtual ~Driver() = default;

    virtual Description describe() const = 0;
    // kInvalidArgument: an unknown setting or a value that cannot be.  kUnsupported: something that
    // the system needs is not on this machine; rows go on without it.
    virtual Result<Capabilities> capabilities(const Settings& settings) const = 0;
    virtual Result<std::unique_ptr<System>> open(const OpenRequest& request) const = 0;
    // Checks, before a run, that Nodes::change_settings() accepts `changes` for a system with
    // `settings`.  Fails with kInvalidArgument and the name of a setting that cannot change, or as
    // capabilities() does for the changed settings.
    virtual Status check_changes(const Settings& settings, const Settings& changes) const;
    // Returns the version of the system that `settings` select.
    virtual std::string version(const Settings& /*settings*/) const { return describe().version; }
    // Downloads the system for the current user and returns its directory.  An empty `version`
    // selects the one that the published results use.
    virtual Result<std::string> fetch(const std::string& /*version*/) const {
        return Error{Errc::kUnsupported,
                     "this system is part of the harness and needs no download"};
    }
};

// The drivers of this program.  An absent one (library not installed when it was built) is known
// by name with the reason, so that a scenario can say what is missing.
class Registry {
public:
    void add(std::unique_ptr<Driver> driver);
    void add_absent(std::string name, std::string reason);

    // kNotFound: unknown name, with a suggestion.  kUnsupported: absent, with the reason.
    Result<const Driver*> find(std::string_view name) const;
    const std::map<std::string, std::unique_ptr<Driver>, std::less<>>& drivers() const {
        return drivers_;
    }
    const std::map<std::string, std::string, std::less<>>& absent() const { return absent_; }

private:
    std::map<std::string, std::unique_ptr<Driver>, std::less<>> drivers_;
    std::map<std::string, std::string, std::less<>> absent_;
};

// Errors of `capabilities` for a planned use: durability, topics, asynchronous appends, readers
// beside the writers.
Status check_supported(const Capabilities& capabilities, Durability durability,
                       std::uint32_t topics, bool async, bool live_read = false);

}  // namespace walrus::harness
