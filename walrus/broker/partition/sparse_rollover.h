// SparseRollover: applies walrus.segment.records to a sparse segment, whose empty offsets do not
// count.
#pragma once

#include <cstdint>
#include <utility>

#include "walrus/broker/core.h"
#include "walrus/cluster/metadata/sparse_segment.h"
#include "walrus/records/record_batch.h"

namespace walrus::broker {

class SparseRollover {
public:
    // Counts a committed batch, if there is one.  It rolls a sparse segment that has enough
    // records, or whose topic no longer accepts gaps.
    void update(Core& core, const cluster::Topic* partition, Bytes batch = {}) {
        if (partition == nullptr || partition->last().max_records != cluster::kSparseSegmentOffsets)
            return;
        const std::uint64_t limit = partition->config.limits.max_records;
        if (limit >= cluster::kSparseSegmentOffsets || !core.leads(*partition) ||
            !core.member->owns(partition->id))
            return;
        const cluster::SegmentKey key{partition->id, partition->last().number};
        if (std::exchange(segment_, key.segment) != key.segment) records_ = 0;
        if (const auto view = records::RecordBatchView::parse(batch))
            records_ += static_cast<std::uint64_t>(view->record_count());
        if (records_ < limit && cluster::needs_sparse_segments(partition->config)) return;
        core.later([&core, key] {
            const cluster::Topic* const now = core.topic(key.topic);
            if (now != nullptr && now->last().number == key.segment)
                core.member->roll_over(key.topic);
        });
    }

private:
    cluster::SegmentNumber segment_ = 0;
    std::uint64_t records_ = 0;
};

}  // namespace walrus::broker
