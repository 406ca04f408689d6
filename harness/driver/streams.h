// Streams: the interface for Kafka workloads, which have partitions, keys and consumer groups.
//
// A partition is identified by one number, topic * partitions + partition, where `topic` is the
// position in TopicSet::names.  Every record carries a stamp, which the driver transports beside
// the key and the value without looking at it.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "harness/driver/driver.h"
#include "walrus/base/bytes.h"
#include "walrus/base/result.h"

namespace walrus::harness {

// The setting that selects the library of the producers and consumers.
inline constexpr const char* kClientLibrary = "client_library";
// The entry of System::attachment() with which other systems can use the same client processes.
inline constexpr const char* kClientSocket = "client_socket";

struct TopicPlan {
    std::uint32_t topics = 1;
    std::uint32_t partitions = 1;  // Per topic.
    // The name of a topic that already exists.  If it is set, no topic is created or altered.
    std::string existing = {};
    std::uint32_t groups = 0;  // The number of consumer groups to prepare.
    bool transactional = false;
};

// The topics [begin, end) of a TopicSet.
struct TopicRange {
    std::uint32_t begin = 0;
    std::uint32_t end = 0;
};

// The topics and consumer groups of one load.  It is valid in any process that opens the system.
struct TopicSet {
    std::vector<std::string> names = {};
    std::uint32_t partitions = 1;  // Per topic.
    // For each partition, the offset at which the load began.  Consumer groups start there.
    std::vector<std::int64_t> start_offsets = {};
    std::vector<std::string> groups = {};
    bool existing = false;   // Other clients may write to the topic too.
    bool compacted = false;  // The broker may remove records that have a newer one of their key.
    // The broker may delete old records before the load has been checked.
    bool has_retention = false;
    // Producers use transactions, and consumers and scans get only committed records.
    bool transactional = false;
    std::string name_prefix = {};  // Transactional ids start with it.

    std::uint32_t partition_count() const {
        return static_cast<std::uint32_t>(names.size()) * partitions;
    }
    TopicRange all() const { return {0, static_cast<std::uint32_t>(names.size())}; }
};

// The outcome of the ACCEPT with which a member of a share group answered one delivery.
enum class AcceptOutcome : std::uint8_t {
    kConfirmed,
    kFailed,   // It was never sent, or the broker rejected it without any effect.
    kUnknown,  // The response was lost, or its error leaves the effect open.
};

struct Acceptance {
    std::uint32_t partition = 0;
    std::int64_t offset = 0;
    std::uint32_t delivery_count = 1;  // As the broker reported it with the record.
    AcceptOutcome outcome = AcceptOutcome::kConfirmed;
};

class ConsumerListener {
public:
    virtual ~ConsumerListener() = default;

    virtual void received(const IncomingRecord& record) = 0;
    // Reports the consumer's complete assignment after a rebalance, which can be empty.
    virtual void assigned(const std::vector<std::uint32_t>& partitions) = 0;
    // Reports that a rebalance has begun.  Another call of assigned() ends it.
    virtual void revoked() = 0;
    // Returns true if the listener needs all fields of every record, and calls of committed().
    virtual bool needs_details() const { return false; }
    // Reports that the broker has confirmed the commit of `offset`, the next offset to read.
    virtual void committed(std::uint32_t /*partition*/, std::int64_t /*offset*/) {}
    // Reports a commit that failed.  The broker may have applied it, or may still apply it.
    virtual void commit_failed(std::uint32_t /*partition*/, std::int64_t /*offset*/) {}
    // Returns true if the listener commits with Producer::send_offsets().  The consumer then
    // commits nothing itself, and calls joined() before each call of assigned().
    virtual bool commits_in_transactions() const { return false; }
    // Reports the member's identity and generation, in a form that only the driver understands.
    virtual void joined(std::string_view /*group_metadata*/) {}
    // A member of a share group calls this once for each record that it has received.
    virtual void accepted(const Acceptance& /*acceptance*/) {}
};

// One member of a consumer group.  It commits the offsets of the records that it has received.
// Used by one thread at a time, on which it calls its listener.  The destructor commits and leaves
// the group.
class GroupConsumer {
public:
    virtual ~GroupConsumer() = default;

    // Delivers the available records, and waits up to `timeout_ms` for the first one.  Errors that
    // the client retries by itself are not returned.
    virtual Status poll(std::uint32_t timeout_ms) = 0;
    // Stops or resumes fetching.  The consumer stays in its group as long as poll() is called.
    virtual Status set_paused(bool paused) = 0;
};

// What a client can find out about a topic.
struct TopicFacts {
    std::uint32_t partitions = 0;
    std::uint32_t replication = 0;
    Durability durability = Durability::kProcess;  // According to the topic's configuration.

    bool operator==(const TopicFacts&) const = default;
};

struct ScanOutcome {
    // The broker had already deleted some offsets at or after the start offsets.
    bool truncated = false;
};

class RequestClient;

// producer() and consumer() may be called from any thread.  The TopicSet and the listener must
// outlive the client that they are given to.
class Streams {
public:
    virtual ~Streams() = default;

    // Describes the topic `existing`.  If the name is empty, describes a new topic with the
    // cluster's defaults, which System::delete_topics() deletes again.
    virtual Result<TopicFacts> inspect(const std::string& existing) = 0;
    // Creates the topics, or looks up the existing one, and prepares the consumer groups.
    // System::delete_topics() deletes what this call created.
    virtual Result<TopicSet> open_topics(const TopicPlan& plan) = 0;
    // Returns the settings that give another process the same clients: "address", and the
    // properties as "producer.*" and "consumer.*".
    virtual Settings client_settings() const = 0;
    // Returns the other processes that run the clients, and starts them if necessary.  They end
    // with the calling thread.  The list is empty if the clients run in this process.
    virtual Result<std::vector<pid_t>> client_processes() = 0;
    // Returns a page of Prometheus metrics for each broker, if the user has named the endpoints.
    // The list is empty after a failure.
    virtual std::vector<std::string> scrape_brokers() { return {}; }
    // Returns the end offset of each partition.
    virtual Result<std::vector<std::int64_t>> end_offsets(const TopicSet& topics) = 0;
    // Returns the group's committed offset in each partition, or -1 where it has none.  Retries for
    // `timeout_ns` while the coordinator is unavailable.
    virtual Result<std::vector<std::int64_t>> committed_offsets(const TopicSet& topics,
                                                                const std::string& group,
                                                                std::uint64_t timeout_ns) = 0;
    // Returns a producer with the defaults of a Kafka workload, which has the topics' metadata.
    virtual Result<std::unique_ptr<Producer>> producer(const TopicSet& topics,
                                                       TopicRange range) = 0;
    virtual Result<std::unique_ptr<GroupConsumer>> consumer(const TopicSet& topics,
                                                            TopicRange range,
                                                            const std::string& group,
                                                            ConsumerListener& listener) = 0;
    // Reads every partition from its start offset to its present end, without a consumer group.
    virtual Result<ScanOutcome> scan(const TopicSet& topics,
                                     const std::function<void(const IncomingRecord&)>& visit) = 0;
    // Returns a new client for steps on kept brokers, which have no Nodes in this process, or null.
    virtual std::unique_ptr<RequestClient> request_client();
};

}  // namespace walrus::harness
