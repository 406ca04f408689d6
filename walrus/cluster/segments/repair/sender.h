// RepairSender: decides when a broker reads a piece of a sealed segment for another broker.
//
// Repair shares the disk threads with consumers, so only about one piece is read at a time.  The
// sender also applies the throttle, and serves a request only once if it is repeated while it
// waits.  Reads of unsealed segments, which a failover needs, never pass through the sender.
#pragma once

#include <array>
#include <cstdint>
#include <deque>
#include <map>
#include <optional>

#include "walrus/cluster/segments/output.h"
#include "walrus/cluster/segments/repair/throttle.h"

namespace walrus::cluster {

// Used by one thread at a time.  `state` must outlive the sender.
class RepairSender {
public:
    RepairSender(const RepairOptions& options, const ClusterState& state, NodeId self);

    // Queues a read.  If the queue is full, the read is dropped and its requester asks again.
    void enqueue(const DiskRead& read);
    // Returns the next read that may start, possibly with a lower `max_bytes`.  The caller must
    // report its end to finished().
    std::optional<DiskRead> next();
    // Ignores reads that did not come from next().
    void finished(const DiskRead& read, std::uint64_t size_bytes);
    void tick(std::uint32_t shards = 1);  // `shards` share the rate limit.

    RepairTraffic traffic() const;

private:
    struct Id {
        SegmentKey key = {};
        NodeId requester = kNobody;
        Epoch epoch = {};
        std::uint64_t first = 0;

        auto operator<=>(const Id&) const = default;
    };
    struct Piece {
        std::uint64_t max_bytes = 0;
        std::uint64_t requested_tick = 0;  // Of the latest request.
        bool is_listed = false;
        std::optional<std::uint64_t> expected_bytes = {};  // Set while the piece is being read.
    };

    // Starts the first read of one queue, if the throttle and the disk allow it.
    std::optional<DiskRead> start_first(bool is_listed);

    const RepairOptions options_;
    const ClusterState& state_;
    RepairThrottle throttle_;
    std::map<Id, Piece> pieces_;
    std::array<std::deque<Id>, 2> queues_;  // Indexed by Piece::is_listed.
    bool prefers_listed_ = false;           // The two queues take turns.
    std::uint64_t reading_ = 0;
    std::uint64_t reading_bytes_ = 0;
    std::uint64_t sent_bytes_ = 0;
    std::uint64_t ticks_ = 0;
};

}  // namespace walrus::cluster
