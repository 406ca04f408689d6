// LostEnds: decides when the longest reachable replica of a segment counts as the whole segment.
//
// In the durability classes weaker than disk, a power failure can shorten a replica, and the
// replica reports that.  No quorum then proves which records were acknowledged, so the controller
// waits for every replica.  Only an operator or unclean.leader.election.enable ends that wait.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <vector>

#include "walrus/cluster/metadata/cluster_state.h"
#include "walrus/cluster/metadata/command.h"
#include "walrus/cluster/metadata/metadata.h"
#include "walrus/cluster/segments/message.h"
#include "walrus/cluster/segments/sealing/seal_coordinator.h"

namespace walrus::cluster {

// A segment that waits for replicas which may have more records than the reachable ones.
struct StuckSeal {
    SealCoordinator::Found kept = {};  // The result of an unclean seal.
    std::vector<NodeId> awaited = {};  // The brokers of those replicas, ascending.
    bool follows_power_failure = false;
};
using StuckSeals = std::map<SegmentKey, StuckSeal>;

// `state` must outlive it.
class LostEnds {
public:
    // A topic with unclean.leader.election.enable waits `timeout_ticks` for its replicas.
    LostEnds(const ClusterState& state, std::uint64_t timeout_ticks)
        : state_(state), timeout_ticks_(timeout_ticks) {}

    // Returns the command to propose for a segment that is being sealed, if the wait has ended.
    // The caller repeats the call while the seal lasts.
    std::optional<UncleanSeal> settle(const Segment& segment, const SealCoordinator& coordinator,
                                      std::uint64_t tick);
    // Does the same for a sealed segment, whose replica on `broker` periodically reports that it
    // lacks the end (FenceStatus::kLacksEnd).  The wait never ends while another live replica may
    // have that end.
    std::optional<UncleanSeal> settle(const Segment& segment, NodeId broker,
                                      const FenceReply& reply, std::uint64_t tick);
    // Returns the sealed segments whose end no live replica has.
    StuckSeals shortened(std::uint64_t tick) const;

private:
    struct Short {
        ReplicaId replica = {};
        Mark end = {};
        std::uint64_t tick = 0;
    };
    struct Waiting {
        std::uint64_t since = 0;
        std::uint64_t last = 0;  // The tick of the latest call of settle().
        std::map<NodeId, Short> copies = {};
    };

    // Returns the segment's entry, which is created if necessary, and forgets outdated entries.
    Waiting& waiting(const SegmentKey& key, std::uint64_t tick);
    // Returns true if the topic allows giving up replicas, and has waited long enough for them.
    bool has_timed_out(const SegmentKey& key, const Waiting& waiting, std::uint64_t tick) const;
    // Evaluates the recent reports of a sealed segment.  Returns nothing if there are none, or if a
    // live replica may be complete.
    std::optional<StuckSeal> evaluate(const Segment& segment, const Waiting& waiting,
                                      std::uint64_t tick) const;

    const ClusterState& state_;
    const std::uint64_t timeout_ticks_;
    std::map<SegmentKey, Waiting> waiting_;
    std::uint64_t pruned_at_ = 0;  // A tick.
};

}  // namespace walrus::cluster
