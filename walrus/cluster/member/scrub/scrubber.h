// Scrubber: reads all replicas of a broker from the disk, so that corruption is found and repaired
// while other replicas are still sound.
//
// A pass visits the segments in the order of their keys, with one read in flight for all shards.
// It fixes the end of a partition when it gets there, so producers cannot keep it from finishing.
// The shard that finds corruption repairs it (segments/node_damage.cc).
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <optional>

#include "walrus/cluster/member/jobs.h"
#include "walrus/cluster/member/member.h"
#include "walrus/cluster/segments/repair/throttle.h"

namespace walrus::member {

// The content of the file "scrub" (spec/replica_store.md).
struct ScrubPosition {
    bool is_running = false;
    std::uint64_t started_ms = 0;  // Wall-clock times of the latest passes, or 0.
    std::uint64_t completed_ms = 0;
    cluster::SegmentKey key = {};
    cluster::SegmentNumber last_segment = 0;  // In the current partition.  0: not fixed yet.
    Offset next = {};                         // These two are as in ScrubRequest.
    Offset end = {};

    bool operator==(const ScrubPosition&) const = default;
};

// Used on the main loop.
class Scrubber {
public:
    // All references must outlive the scrubber.
    struct Parts {
        const MemberOptions& options;
        const cluster::ClusterState& state;
        const net::Loop& loop;
        Jobs& jobs;
        cluster::BootId boot = 0;
        // Passes a request to the shard of its partition.
        std::function<void(const ScrubRequest&, ScrubCallback)> ask_shard = {};
    };

    // Loads the saved position.  A missing or corrupt file only causes a new pass.
    explicit Scrubber(Parts parts);

    void tick();
    // Starts a pass from the beginning, in place of a running one.  `rate` overrides the setting.
    void start_pass(std::optional<std::uint64_t> rate = {});
    ScrubStatus status() const;
    // Saves the position and waits for the disk.  The jobs must have been stopped.
    void close();

private:
    bool is_due() const;
    // Sends requests until one is pending, or the budget of this tick is spent.
    void advance();
    // Moves the position by one step.  Returns true if it is at a replica of this broker.
    bool find_replica();
    void move_to(cluster::SegmentKey key);
    void on_reply(const ScrubReply& reply);
    void finish_pass();
    // Checks a few of the corrupt replicas, and forgets those that have been replaced.
    void check_repairs();
    void forget_repaired(const cluster::SegmentKey& key);
    bool needs_saving() const;
    // Writes the position in a job, if that is due.
    void save();

    const Parts parts_;
    const std::uint64_t created_ms_;
    ScrubPosition position_;
    ScrubPosition saved_;
    std::uint64_t save_at_ms_ = 0;
    ScrubStatus counters_;
    std::uint64_t rate_;
    cluster::ByteBudget budget_;
    std::uint64_t pass_ = 0;      // Identifies the replies of a pass that was replaced.
    std::size_t steps_left_ = 0;  // In this tick.
    std::map<cluster::SegmentKey, std::uint64_t> unrepaired_;  // The size of each replica.
    cluster::SegmentKey next_to_check_;
    std::size_t pending_checks_ = 0;
    bool is_reading_ = false;
    bool is_advancing_ = false;
    bool is_saving_ = false;
};

}  // namespace walrus::member
