// SegmentCursor: visits all segments of the cluster in slices, so that no single step is long.
#pragma once

#include <cstddef>

#include "walrus/cluster/metadata/cluster_state.h"

namespace walrus::cluster {

// The metadata may change between two slices.  A segment that exists during a whole pass is visited
// exactly once, and so is the last segment of every such partition.
class SegmentCursor {
public:
    // Calls `visit(topic, segment)` for the next segments until the costs that it returns add up to
    // `budget`.  Returns true if segments remain.  Otherwise the next call starts a new pass.
    template <class Visit>
    bool advance(const ClusterData& data, std::size_t budget, const Visit& visit) {
        std::size_t spent = 0;
        for (auto at = data.topics.lower_bound(next_.topic); at != data.topics.end(); ++at) {
            const Topic& topic = at->second;
            auto segment = topic.segments.lower_bound(topic.id == next_.topic ? next_.segment : 0);
            for (; segment != topic.segments.end(); ++segment) {
                if (spent >= budget) {
                    next_ = {topic.id, segment->first};
                    return true;
                }
                spent += visit(topic, segment->second);
            }
        }
        next_ = {};
        return false;
    }

private:
    SegmentKey next_ = {};
};

}  // namespace walrus::cluster
