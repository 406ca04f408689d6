// SparseWriter: packs what compaction has left of a log into batches again.
//
// Records keep offset, leader epoch, time, key, value and headers.  The batches meet without a gap
// between them: offsets that have no record any more lie inside of them, so that whoever stores or
// copies them counts as ever.  They have no producer.
#pragma once

#include <optional>
#include <utility>
#include <vector>

#include "walrus/records/batch.h"
#include "walrus/records/record_batch.h"
#include "walrus/records/record_batch_builder.h"

namespace walrus::records {

class SparseWriter {
public:
    // A batch has to fit into a segment of the topic into which a backup is restored.
    static constexpr std::int64_t kMostOffsets = 100'000;
    static constexpr std::size_t kBatchBytes = 64 << 10;  // Before it is compressed.

    // A batch expires with its youngest record, so only those share one whose times fall into the
    // same period; 0: any do.
    SparseWriter(Offset from, std::uint64_t period_ms)
        : base_(static_cast<std::int64_t>(from.value)), period_ms_(period_ms) {}

    // Sets the leader epoch of the offsets from `from` on.  A batch never spans two epochs.
    void set_leader_epoch(Offset from, std::int32_t epoch);
    // The next record, of the batch `source`, whose codec and kind of time it keeps.
    void add(const RecordBatchView& source, const Record& record);
    // There is no other below `end`.
    void finish(Offset end) { close_at(static_cast<std::int64_t>(end.value)); }
    // The batches that are complete.
    std::vector<Batch> take() { return std::exchange(complete_, {}); }

private:
    // What the records of a batch have in common.
    struct Kind {
        Compression codec = Compression::kNone;
        std::optional<std::int64_t> append_time_ms = {};
        std::uint64_t period = 0;

        bool operator==(const Kind&) const = default;
    };

    void close_at(std::int64_t end);

    std::int64_t base_;  // Of the batch in builder_.
    const std::uint64_t period_ms_;
    RecordBatchBuilder builder_;
    Kind kind_;
    std::optional<std::int32_t> leader_epoch_;
    std::vector<Batch> complete_;
};

}  // namespace walrus::records
