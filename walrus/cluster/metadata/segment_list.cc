#include "walrus/cluster/metadata/segment_list.h"

namespace walrus::cluster {

std::size_t max_partitions(const ClusterData& data) {
    return version_state(data).current >= kClusterVersion3 ? kMaxPartitions : kMaxTopics;
}

bool has_no_offsets(const Segment& segment) {
    return segment.state == SegmentState::kSealed && segment.end() == segment.base;
}

const Segment* segment_containing(const Topic& topic, Offset offset) {
    if (offset >= topic.last().base) return &topic.last();
    if (offset < topic.first().base) return nullptr;
    // The base of `low` is at most the offset.  The bases from number `high` on are above it.
    const Segment* low = &topic.first();
    SegmentNumber high = topic.last().number;
    while (high - low->number > 1) {
        const SegmentNumber middle = low->number + (high - low->number) / 2;
        const Segment& found = topic.segments.lower_bound(middle)->second;
        if (found.base <= offset) {
            low = &found;
        } else {
            high = middle;
        }
    }
    return low;
}

}  // namespace walrus::cluster
