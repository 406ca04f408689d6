// ShardReads: reads the partitions of one event loop for Fetch requests, and watches them.
//
// A fetch makes one call to each loop that has partitions to read.  A partition that has been read
// to its end is then watched, and its loop tells the connection's loop when it changes.  The watch
// outlives the request, so an idle partition costs no further message.
#pragma once

#include <cstdint>
#include <memory>
#include <string>
#include <unordered_map>
#include <vector>

#include "walrus/broker/turns.h"
#include "walrus/node/kafka/connections/loop_service.h"
#include "walrus/node/kafka/errors.h"

namespace walrus::node::kafka {

class FetchHandler;

struct PartitionRead {
    enum class Outcome : std::uint8_t {
        kSkipped,      // Earlier partitions have used up the call's bytes.
        kError,        // See `error`.
        kRedirected,   // The consumer should read from `replicas.preferred_replica`.
        kOffsetsOnly,  // `batches` has the partition's offsets, and no records were read.
        kRead,
    };

    std::uint64_t ticket = 0;  // It names the partition within its connection.
    broker::PartitionRoute route = {};
    Offset from = {};
    std::uint64_t max_bytes = 0;
    std::int32_t leader_epoch = -1;
    bool is_offset_negative = false;  // As in Kafka, errors of the epoch and the leader come first.
    bool may_leader_redirect = false;

    // The partition's loop fills in the rest.
    Outcome outcome = Outcome::kSkipped;
    bool is_leader = false;
    bool is_watched = false;
    ErrorCode error = ErrorCode::kNone;
    broker::ReadRoute replicas = {};
    std::uint64_t granted_bytes = 0;  // The limit of the read, which only a single batch exceeds.
    broker::FetchedBatches batches = {};
    std::shared_ptr<const broker::CurrentLeader> leader = {};  // It is set with some errors.
};

// The reads of one fetch on one loop.  Only that loop may use the call until it has returned.
struct ReadCall {
    FetchHandler* handler = nullptr;
    std::weak_ptr<const void> fetch = {};  // `handler` waits while it exists.  Never lock it.
    ConnectionId connection = 0;
    std::uint32_t connection_loop = 0;
    std::string rack = {};
    broker::FollowerRead options = {};
    bool wants_records = false;
    std::uint64_t bytes_left = 0;
    std::vector<PartitionRead> reads = {};
    std::shared_ptr<RequestMeter> meter = {};

    // The progress on the partitions' loop.
    std::size_t next = 0;
    std::uint64_t surplus_bytes = 0;
    bool is_running = false;
    bool awaits_read = false;
};

// Each event loop has one.
class ShardReads {
public:
    explicit ShardReads(LoopService& service);
    ~ShardReads();

    // --- for the connections of this loop ---
    // Executes the call on `loop`, and then calls FetchHandler::on_call_returned() on this loop.
    void start(std::uint32_t loop, std::shared_ptr<ReadCall> call);
    // Removes the watch that reads with this ticket may have left on `loop`.
    void unwatch(std::uint32_t loop, ConnectionId connection, std::uint64_t ticket);
    // A fetch that has more work than one slice continues here.
    broker::Turns& turns() { return turns_; }

private:
    struct WatchName {
        ConnectionId connection = 0;
        std::uint64_t ticket = 0;
    };
    struct Watch {
        WatchName name;
        std::uint32_t connection_loop = 0;
        std::weak_ptr<broker::Partition> partition;
        broker::WatchId id = 0;  // It is 0 once the watch has fired.

        void cancel();
    };

    // Continues a call for one slice, as far as it can without waiting for a read.
    void resume(const std::shared_ptr<ReadCall>& call);
    // Deals with the call's next partition.  Returns the cost in units of an idle partition.
    std::size_t read_next(const std::shared_ptr<ReadCall>& call);
    // Completes a read without records.  Returns false if only a real read can tell the outcome.
    bool report_offsets(ReadCall& call, broker::Partition& partition);
    void on_read(ReadCall& call, broker::FetchedBatches batches);
    void watch(const ReadCall& call, PartitionRead& read, Offset seen);
    void remove_watch(const WatchName& name);
    // Wakes the fetches of this loop's connections.
    void wake(std::span<const WatchName> names) const;

    LoopService& service_;
    net::MeshSender<WatchName> changes_;
    net::MeshSender<WatchName> removals_;
    broker::Turns turns_;
    std::unordered_map<ConnectionId, std::unordered_map<std::uint64_t, Watch>> watches_;
    const std::shared_ptr<const void> alive_ = std::make_shared<int>();
};

}  // namespace walrus::node::kafka
