// KeySieve: what stays of a stretch of a log when only the last record of each key does.  Pure.
//
// It is shown the committed batches twice: the dirty ones to learn(), then all to sift().
#pragma once

#include <memory_resource>
#include <string_view>
#include <unordered_map>

#include "walrus/broker/compaction/compaction_plan.h"
#include "walrus/records/sparse_writer.h"

namespace walrus::broker {

class KeySieve {
public:
    // The plan ends sooner where the keys take more than `max_key_bytes`.  `period_ms`: as
    // records::SparseWriter has it.
    KeySieve(const CompactionPlan& plan, std::uint64_t max_key_bytes, std::uint64_t period_ms)
        : plan_(plan), max_key_bytes_(max_key_bytes), period_ms_(period_ms) {}

    // A stored batch and its offset.  kCorruption: nothing that cannot be read is ever dropped.
    Status learn(Bytes batch, Offset offset);
    Status sift(Bytes batch, Offset offset, std::int32_t leader_epoch = -1);
    // What stays, as far as it is packed; all of it when there is no more to be sifted.
    std::vector<records::Batch> take(bool is_last);

    const CompactionPlan& plan() const { return plan_; }
    bool has_new_tombstones() const { return has_new_tombstones_; }

private:
    bool stays(const records::Record& record, Offset offset);
    records::SparseWriter& writer();

    CompactionPlan plan_;
    const std::uint64_t max_key_bytes_;
    const std::uint64_t period_ms_;
    // Whole keys: two that had one hash would cost a record.
    std::pmr::monotonic_buffer_resource memory_;
    std::pmr::unordered_map<std::string_view, Offset> last_{&memory_};
    std::uint64_t key_bytes_ = 0;
    std::optional<records::SparseWriter> writer_;  // From when the start is known.
    bool has_new_tombstones_ = false;
};

}  // namespace walrus::broker
