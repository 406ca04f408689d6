#include "walrus/broker/compaction/key_sieve.h"

#include <algorithm>
#include <array>
#include <functional>
#include <span>
#include <utility>

#include "walrus/broker/mutants.h"
#include "walrus/records/batch_copy.h"

namespace walrus::broker {
namespace {

// With more passes, reading all dirty records again would cost more than another output.
constexpr std::size_t kMaxLearningPasses = 16;
// This many keys of a batch are on their way into the CPU's cache at a time.
constexpr std::size_t kPrefetchedKeys = 32;

// Calls `each(record, its offset)` from offset `from` on.  A stored batch does not know its place.
Status for_each_placed(const records::RecordBatchView& batch, Offset base, Offset from,
                       const auto& each) {
    WALRUS_RETURN_IF_ERROR(batch.verify(records::Gaps::kTaken));
    const std::int64_t stored_base = batch.base_offset();
    const auto place = [&](const records::Record& record) {
        const Offset offset = base + (static_cast<std::uint64_t>(record.offset) -
                                      static_cast<std::uint64_t>(stored_base));
        if (offset >= from) each(record, offset);
    };
    return records::for_each_record(batch, batch.has_gaps() ? INT64_MIN : stored_base,
                                    std::cref(place));
}

Offset end_of(const records::RecordBatchView& batch, Offset base) {
    return base + static_cast<std::uint64_t>(batch.offset_count());
}

}  // namespace

std::uint64_t KeySieve::Records::number(Offset offset) {
    current.offset_sum += offset.value;
    return current.count++;
}

void KeySieve::Records::mark(std::uint64_t record) {
    if (record / 64 >= marks.size()) marks.resize(record / 64 + 1);
    marks[record / 64] |= std::uint64_t{1} << (record % 64);
}

bool KeySieve::Records::is_marked(std::uint64_t record) const {
    return record / 64 < marks.size() && ((marks[record / 64] >> (record % 64)) & 1U) != 0;
}

bool KeySieve::Records::finish_pass() {
    if (!first) first = current;
    return first == std::exchange(current, {});
}

KeySieve::KeySieve(const CompactionPlan& plan, KeyMemory memory, std::uint64_t period_ms,
                   std::uint64_t seed)
    : wanted_(plan),
      plan_(plan),
      memory_(std::move(memory)),
      period_ms_(period_ms),
      seed_(seed),
      pass_(has_dirty_records() ? Pass::kLearn : Pass::kSift),
      min_parts_(KeyTable::kParts / kMaxLearningPasses) {}

Offset KeySieve::pass_begin() const {
    return pass_ == Pass::kLearn ? wanted_.dirty : wanted_.shrink_from.value_or(wanted_.start);
}

Offset KeySieve::pass_end() const {
    if (pass_ == Pass::kLearn) return plan_.dirty_end();
    if (pass_ != Pass::kMarkClean) return plan_.end;
    return clean_.mark_bytes() > max_mark_bytes() ? wanted_.start : wanted_.dirty;
}

Status KeySieve::read(Bytes batch, Offset offset, std::int32_t leader_epoch) {
    const auto view = records::RecordBatchView::parse_only(batch);
    if (!view) return view.error();
    if (pass_ == Pass::kLearn) return learn(*view, offset);
    return pass_ == Pass::kMarkClean ? mark_clean(*view, offset)
                                     : sift(*view, offset, leader_epoch);
}

Status KeySieve::finish_pass() {
    bool is_unchanged = true;
    if (pass_ == Pass::kSift) {
        is_unchanged = clean_.finish_pass() && dirty_.finish_pass();
        writer().finish(plan_.end);
        pass_ = Pass::kFinished;
    } else if (pass_ == Pass::kLearn) {
        is_unchanged = dirty_.finish_pass();
        if (table_.covers_last_part()) {
            pass_ = Pass::kSift;
        } else if (has_clean_records()) {
            pass_ = Pass::kMarkClean;
        } else {
            table_.advance();
        }
    } else if (clean_.mark_bytes() <= max_mark_bytes()) {
        is_unchanged = clean_.finish_pass();
        table_.advance();
        pass_ = Pass::kLearn;
    } else {
        // The clean records are too many to mark.  They need no marks if the table covers all keys.
        plan_ = wanted_;
        table_ = {};
        clean_ = {};
        dirty_ = {};
        min_parts_ = KeyTable::kParts;
        pass_ = Pass::kLearn;
    }
    // The last pass needs the table only for the clean records.
    if (is_finished() || (pass_ == Pass::kSift && !has_clean_records())) table_ = {};
    if (is_finished()) {
        clean_ = {};
        dirty_ = {};
    }
    fit_memory(KeyTable::kParts);
    if (is_unchanged) return {};
    return Error{Errc::kBusy, "records of the partition were deleted while it was compacted"};
}

// A batch can exceed the limit, but not by enough to exhaust the numbers of the records.
std::uint64_t KeySieve::max_mark_bytes() const {
    return std::min<std::uint64_t>(memory_.total_bytes() / 4, KeyTable::kNoRecord / 2 / 8);
}

bool KeySieve::fit_memory(std::size_t min_parts) {
    while (!memory_.claim(table_.size_bytes() + clean_.mark_bytes() + dirty_.mark_bytes())) {
        if (table_.covered_parts() <= min_parts) return false;
        table_.drop_part();
    }
    return true;
}

Status KeySieve::learn(const records::RecordBatchView& batch, Offset offset) {
    std::array<std::pair<records::KeyDigest, std::uint32_t>, kPrefetchedKeys> keys;
    std::size_t count = 0;
    const auto insert_keys = [&] {
        const auto covered = std::span(keys).first(std::exchange(count, 0));
        for (const auto& [key, number] : covered) table_.prefetch(key);
        for (const auto& [key, number] : covered)
            if (const auto before = table_.replace(key, number); before != KeyTable::kNoRecord)
                dirty_.mark(before);
    };
    const auto add_key = [&](const records::Record& record, Offset at) {
        if (at >= plan_.dirty_end()) return;
        const auto number = static_cast<std::uint32_t>(dirty_.number(at));
        if (!record.key) return;
        keys[count] = {records::digest_of_key(*record.key, seed_), number};
        // The CPU could not predict a branch here.
        count += static_cast<std::size_t>(table_.covers(keys[count].first));
        if (count == keys.size()) insert_keys();
    };
    WALRUS_RETURN_IF_ERROR(for_each_placed(batch, offset, plan_.dirty, add_key));
    insert_keys();

    // Only the first pass can move the end, because the marks of a pass depend on its end.
    if (dirty_.first) {
        fit_memory(1);
        return {};
    }
    const Offset learned = end_of(batch, offset);
    if ((dirty_.current.count / 8 < max_mark_bytes() && fit_memory(min_parts_)) ||
        learned >= plan_.dirty_end())
        return {};
    plan_.end = std::max(plan_.min_end, learned);
    if (learned < plan_.end) plan_.uncompacted_from = learned;
    return {};
}

Status KeySieve::mark_clean(const records::RecordBatchView& batch, Offset offset) {
    fit_memory(1);
    return for_each_placed(
        batch, offset, wanted_.start, [&](const records::Record& record, Offset at) {
            if (at >= wanted_.dirty) return;
            const std::uint64_t number = clean_.number(at);
            if (record.key && table_.contains(records::digest_of_key(*record.key, seed_)))
                clean_.mark(number);
        });
}

// Nothing replaces a record without a key.
bool KeySieve::is_replaced(const records::Record& record, Offset offset) {
    if (!has_dirty_records() || offset >= plan_.dirty_end()) return false;
    if (offset >= plan_.dirty) return dirty_.is_marked(dirty_.number(offset));
    return clean_.is_marked(clean_.number(offset)) ||
           (record.key && table_.contains(records::digest_of_key(*record.key, seed_)));
}

bool KeySieve::stays(const records::Record& record, Offset offset) {
    if (is_replaced(record, offset) || offset < plan_.start || offset >= plan_.end) return false;
    if (!record.key) return true;
    if (record.value) return !mutant_on(Mutant::kLatestValueRemoved);
    if (mutant_on(Mutant::kTombstoneRemovedEarly)) return false;
    has_new_tombstones_ |= offset >= plan_.dirty && offset < plan_.dirty_end();
    return offset >= plan_.tombstones_from;
}

bool KeySieve::skip_marked(const records::RecordBatchView& batch, Offset offset) {
    const Offset end = end_of(batch, offset);
    if (batch.has_gaps() || offset < plan_.dirty || end > plan_.dirty_end()) return false;
    for (std::uint64_t i = 0; i < end - offset; ++i)
        if (!dirty_.is_marked(dirty_.current.count + i)) return false;
    for (Offset at = offset; at < end; at = at + 1) dirty_.number(at);
    return true;
}

Status KeySieve::sift(const records::RecordBatchView& batch, Offset offset,
                      std::int32_t leader_epoch) {
    bool is_surplus = false;
    if (!writer_ && batch.size_bytes() <= plan_.surplus_bytes) {
        plan_.surplus_bytes -= batch.size_bytes();
        const Offset next = end_of(batch, offset);
        // The output must cover at least one offset, so the last one is never deleted here.
        plan_.start = std::max(plan_.start, std::min(next, Offset{plan_.end.value - 1}));
        is_surplus = next < plan_.end;
    }
    // The records of a deleted batch are read only to number the later ones.
    if (is_surplus && !has_dirty_records()) return {};
    if (!is_surplus) writer().set_leader_epoch(offset, leader_epoch);
    if (skip_marked(batch, offset)) return {};
    return for_each_placed(batch, offset, wanted_.start,
                           [&](const records::Record& record, Offset at) {
                               if (!stays(record, at)) return;
                               records::Record placed = record;
                               placed.offset = static_cast<std::int64_t>(at.value);
                               writer().add(batch, placed);
                           });
}

records::SparseWriter& KeySieve::writer() {
    return writer_ ? *writer_ : writer_.emplace(plan_.start, period_ms_);
}

std::vector<records::Batch> KeySieve::take() {
    return writer_ ? writer_->take() : std::vector<records::Batch>();
}

}  // namespace walrus::broker
