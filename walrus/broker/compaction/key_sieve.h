// KeySieve decides which records of a log remain if only the latest record of each key does.  It
// is pure: the caller reads the log in the passes that the sieve asks for.
//
// A pass over the dirty records marks each one that a later record replaces.  If their keys exceed
// the memory, that pass covers only some of the keys, a pass over the clean records marks those
// that have these keys, and both passes repeat for the other keys.  The last pass packs all
// unmarked records.  However many keys there are, the output is therefore written once.
#pragma once

#include <cstdint>
#include <optional>
#include <vector>

#include "walrus/broker/compaction/compaction_plan.h"
#include "walrus/broker/compaction/key_memory.h"
#include "walrus/broker/compaction/key_table.h"
#include "walrus/records/sparse_writer.h"

namespace walrus::broker {

class KeySieve {
public:
    // `period_ms` is that of records::SparseWriter.  `seed` is a random number.
    KeySieve(const CompactionPlan& plan, KeyMemory memory, std::uint64_t period_ms,
             std::uint64_t seed);

    // The offsets of the current pass.  read() can lower the end.
    Offset pass_begin() const;
    Offset pass_end() const;
    // Takes the pass's next committed batch, as it is stored at `offset`.  Fails with kCorruption
    // for a batch that cannot be read, because such a batch must never be dropped.
    Status read(Bytes batch, Offset offset, std::int32_t leader_epoch = -1);
    // Begins the next pass, or completes the output.  Fails with kBusy if the pass did not have the
    // same records as an earlier one, and the output must then be discarded.
    Status finish_pass();
    bool is_finished() const { return pass_ == Pass::kFinished; }
    // Returns the batches of the output that are complete and have not been returned yet.
    std::vector<records::Batch> take();

    // The plan ends early where more than about 16 passes over the dirty records would be needed,
    // or where their marks fill a quarter of the memory.
    const CompactionPlan& plan() const { return plan_; }
    bool is_shortened() const { return plan_.dirty_end() < wanted_.dirty_end(); }
    bool has_new_tombstones() const { return has_new_tombstones_; }

private:
    enum class Pass : std::uint8_t { kLearn, kMarkClean, kSift, kFinished };

    // The clean or the dirty records.  They are numbered in the order of reading, because their
    // offsets can be far apart.
    struct Records {
        struct Tally {
            std::uint64_t count = 0;
            std::uint64_t offset_sum = 0;

            bool operator==(const Tally&) const = default;
        };

        // Counts the record at `offset`, and returns its number.
        std::uint64_t number(Offset offset);
        void mark(std::uint64_t record);
        bool is_marked(std::uint64_t record) const;
        std::uint64_t mark_bytes() const { return marks.size() * sizeof(std::uint64_t); }
        // Ends a pass, and returns true if it had the same records as the first one.
        bool finish_pass();

        std::vector<std::uint64_t> marks;  // One bit for each record that a later one replaces.
        Tally current;
        std::optional<Tally> first;
    };

    Status learn(const records::RecordBatchView& batch, Offset offset);
    Status mark_clean(const records::RecordBatchView& batch, Offset offset);
    Status sift(const records::RecordBatchView& batch, Offset offset, std::int32_t leader_epoch);
    // Counts the batch's records and returns true if all are marked, so that it needs no decoding.
    bool skip_marked(const records::RecordBatchView& batch, Offset offset);
    bool is_replaced(const records::Record& record, Offset offset);
    bool stays(const records::Record& record, Offset offset);
    // Drops parts of the table until the sieve fits its memory or only `min_parts` are left.
    // Returns true if it fits.
    bool fit_memory(std::size_t min_parts);
    std::uint64_t max_mark_bytes() const;
    bool has_clean_records() const { return wanted_.start < wanted_.dirty; }
    bool has_dirty_records() const { return wanted_.dirty < wanted_.dirty_end(); }
    records::SparseWriter& writer();

    const CompactionPlan wanted_;
    CompactionPlan plan_;
    KeyMemory memory_;
    const std::uint64_t period_ms_;
    const std::uint64_t seed_;
    Pass pass_;
    std::size_t min_parts_;  // The first pass ends early rather than cover fewer parts.
    KeyTable table_;
    Records clean_;
    Records dirty_;
    std::optional<records::SparseWriter> writer_;  // It exists once the start is known.
    bool has_new_tombstones_ = false;
};

}  // namespace walrus::broker
