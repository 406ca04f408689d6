// Failovers: the controller's work on partitions that have no leader.
//
// A partition's open segment is taken from its dead leader (BeginSeal), fenced and sealed (Seal),
// and a new one is opened.  A window of partitions does this at a time, and each command is
// proposed once unless it stays unanswered.  Nothing here walks all partitions in one step.
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <utility>

#include "walrus/cluster/metadata/cluster_state.h"
#include "walrus/cluster/metadata/placement.h"
#include "walrus/cluster/segments/health/cluster_health.h"
#include "walrus/cluster/segments/output.h"
#include "walrus/cluster/segments/partition_window.h"
#include "walrus/cluster/segments/sealing/lost_ends.h"
#include "walrus/cluster/segments/sealing/seal_coordinator.h"

namespace walrus::cluster {

// Used by one thread at a time.  It lives for one term of the controller, and `state` and `health`
// must outlive it.
class Failovers {
public:
    // The durations are those of ControllerOptions.
    struct Options {
        std::uint32_t suspect_ticks = 0;
        std::uint32_t propose_ticks = 0;
        std::uint32_t restart_ticks = 0;
        std::uint32_t loss_ticks = 0;
        std::size_t window = 0;
        CoordinatorOptions coordinator = {};
    };
    Failovers(const Options& options, NodeId self, const ClusterState& state, ClusterHealth& health,
              std::uint64_t wall_ms);

    // Starts to check all partitions, because the brokers have changed.  `silent` are the brokers
    // that count as dead, whatever the metadata says.
    void brokers_changed(std::set<NodeId> silent, Output& out);
    // Checks a partition that an applied command has named.
    void update(TopicId id, Output& out);
    void tick(std::uint64_t wall_ms, Output& out);
    void on(NodeId from, const FenceReply& reply, Output& out);
    void on(NodeId from, const AppendReply& reply, Output& out);
    void on(NodeId from, const ReadReply& reply, Output& out);

    // Returns null if the segment is not being sealed here.
    const SealCoordinator* coordinator(const SegmentKey& key) const;
    // Returns the seals that have made no progress for a while, and the sealed segments whose end
    // a power failure has removed from all live replicas.
    StuckSeals stuck() const;

private:
    // A partition whose failover has begun.
    struct Failover {
        Index version = 0;  // Segment::version of the last segment at the latest step.
        std::optional<SealCoordinator> coordinator = {};
        std::uint64_t sealing_since = 0;  // These three are in ticks.
        std::uint64_t retry_at = 0;
        std::uint64_t retry_wait = 0;
        std::uint32_t attempts = 0;     // The number of coordinators that have started.
        bool has_lost_replica = false;  // A replica went down after the coordinator had started.
    };

    bool lacks_leader(const Topic& topic) const;
    // Returns true if the next step has to wait until more brokers are up.
    bool is_blocked(const Topic& topic) const;
    std::size_t serving() const;
    void continue_scan(Output& out);
    void admit_waiting(Output& out);
    void forget(TopicId id);
    // Takes the next step of the partition's failover, and schedules its repetition.
    void step(const Topic& topic, Output& out);
    void start_seal(const Topic& topic, Failover& failover, Output& out);
    void continue_seal(const Topic& topic, Failover& failover, Output& out);
    // Gives up the end of the segment if a power cut has taken it, and returns whether it did.
    bool propose_unclean(const Topic& topic, const SealCoordinator& coordinator, Output& out);
    void propose_seal(const Topic& topic, const SealCoordinator::Found& found, Output& out);
    // Returns the healthy replica with the fewest leaders, or kNobody to let placement choose.
    NodeId choose_leader(const Topic& topic, const NodeLoads& loads) const;
    // Asks for the return of the sick brokers without which the partition stays offline.
    void request_sick_brokers(const Segment& last);
    std::optional<NextSegment> place_next(const Topic& topic);
    void schedule_retry(TopicId id, Failover& failover, std::uint64_t wait);
    void tick_coordinators(Output& out);
    template <class Reply>
    void pass_on(NodeId from, const Reply& reply, Output& out);

    Options options_;
    NodeId self_;
    const ClusterState& state_;
    ClusterHealth& health_;
    Index active_since_;  // Seals that began later are this controller's, or as good as.
    std::uint64_t wall_ms_;
    std::uint64_t ticks_ = 0;
    std::set<NodeId> silent_;
    std::optional<TopicId> scan_next_;  // Nothing: no scan is running.
    PartitionWindow window_;
    std::map<TopicId, Failover> failovers_;
    std::set<std::pair<std::uint64_t, TopicId>> retries_;  // One for each failover.
    TopicId next_ticked_ = 0;                              // Among those outside the window.
    KnownLoads loads_;
    LostEnds lost_ends_;
};

}  // namespace walrus::cluster
