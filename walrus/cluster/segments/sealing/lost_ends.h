// LostEnds: when the longest copy that can be reached counts for the whole segment.
//
// Copies that promise less than the disk may lose their ends in a power cut, and say so.  Then no
// quorum tells what was acknowledged, and nobody is waited for longer than a while: of what was
// never promised, what is left is kept, and the rest is recorded as lost.
#pragma once

#include <cstdint>
#include <map>
#include <optional>

#include "walrus/cluster/metadata/cluster_state.h"
#include "walrus/cluster/metadata/command.h"
#include "walrus/cluster/metadata/metadata.h"
#include "walrus/cluster/segments/message.h"
#include "walrus/cluster/segments/sealing/seal_coordinator.h"

namespace walrus::cluster {

class LostEnds {
public:
    // Copies that do not answer are waited for so long.
    explicit LostEnds(std::uint64_t patience_ticks) : patience_ticks_(patience_ticks) {}

    // To be called at every `tick` or so while a segment is being sealed.  What to propose, if it
    // is time for it.
    std::optional<UncleanSeal> settle(const Segment& segment, const SealCoordinator& coordinator,
                                      std::uint64_t tick);
    // A holder of a sealed segment tells now and then that it lacks the end
    // (FenceStatus::kLacksEnd).
    // Nothing is given up while another live one may have it.
    std::optional<UncleanSeal> settle(const ClusterData& data, const Segment& segment,
                                      NodeId holder, const FenceReply& reply, std::uint64_t tick);

private:
    struct Short {
        Mark end = {};
        std::uint64_t tick = 0;
    };
    struct Waiting {
        std::uint64_t since = 0;
        std::uint64_t last = 0;  // Heard of.
        std::map<NodeId, Short> copies = {};
    };

    Waiting& waiting(const SegmentKey& key, std::uint64_t tick);

    const std::uint64_t patience_ticks_;
    std::map<SegmentKey, Waiting> waiting_;
    std::uint64_t pruned_at_ = 0;  // A tick.
};

}  // namespace walrus::cluster
