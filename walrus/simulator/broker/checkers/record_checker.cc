#include "walrus/simulator/broker/checkers/record_checker.h"

#include <algorithm>
#include <set>
#include <utility>

namespace walrus::broker_sim {

RecordChecker::RecordChecker(SimContext& context, std::string name,
                             std::optional<std::uint64_t> tombstone_retention_ms)
    : context_(context), name_(std::move(name)), tombstone_retention_ms_(tombstone_retention_ms) {}

void RecordChecker::write(PartitionWriter& writer, std::vector<SimRecord> records,
                          const std::shared_ptr<TransactionOutcome>& transaction,
                          PartitionWriter::Done done) {
    const std::uint64_t first_id = written_.size();
    for (SimRecord& record : records) {
        record.id = written_.size();
        written_.push_back({record, transaction, context_.now_ms()});
        keys_[record.key].push_back(record.id);
    }
    writer.write(records, [this, &writer, first_id, count = records.size(), transaction,
                           done = std::move(done)](const ProduceResult& result) {
        if (result.is_acknowledged()) {
            context_.count("batches acknowledged");
            const std::uint64_t base = result.base_offset;
            if (std::exchange(acknowledged_ends_[&writer], base + count) > base)
                context_.fail("record-order", "{}: offset {} precedes the producer's last batch",
                              name_, base);
            for (std::uint64_t i = 0; i < count; ++i) place(written_[first_id + i], base + i);
        } else if (transaction == nullptr) {
            context_.fail("batch-rejected", "{}: an idempotent producer got {}", name_,
                          wire::error_name(result.error));
        }
        done(result);
    });
}

void RecordChecker::check(const FetchedRange& range) {
    std::uint64_t next = range.from;
    const auto check_gap_before = [&](std::uint64_t end) {
        for (auto at = ids_.lower_bound(next); at != ids_.end() && at->first < end; ++at)
            check_absent(written_[at->second], range);
    };
    for (const FetchedRecord& fetched : range.records) {
        if (fetched.offset < next)
            return context_.fail("record-order", "{}: a fetch returned offset {} after offset {}",
                                 name_, fetched.offset, next - 1);
        check_present(fetched);
        check_gap_before(fetched.offset);
        next = fetched.offset + 1;
    }
    check_gap_before(range.end);
}

void RecordChecker::check_hidden_records() {
    for (const Written& written : written_)
        if (written.was_hidden && written.transaction->is_committed)
            context_.fail("atomicity", "{}: transaction {} committed, but offset {} was left out",
                          name_, written.transaction->number, *written.offset);
}

void RecordChecker::check_restored(const FetchedRange& range, std::uint64_t began_ms,
                                   TransactionFates& fates) {
    std::set<std::uint64_t> present;
    for (const FetchedRecord& fetched : range.records) {
        check_present(fetched);
        present.insert(fetched.record.id);
    }
    for (const auto& [offset, id] : ids_) {
        const Written& written = written_[id];
        if (present.contains(id)) {
            if (written.transaction != nullptr) fates[written.transaction.get()].has_present = true;
            continue;
        }
        bool is_replaced = false;
        bool has_older = false;
        for (const std::uint64_t other : keys_.at(written.record.key)) {
            const std::uint64_t at = written_[other].offset.value_or(UINT64_MAX);
            is_replaced = is_replaced || (at > offset && at < range.end);
            has_older = has_older || (at < offset && present.contains(other));
        }
        if (tombstone_retention_ms_ && offset < range.end &&
            (is_replaced || (written.record.is_tombstone && !has_older)))
            continue;
        const bool is_due = written.committed_ms < began_ms;
        if (written.transaction != nullptr && !is_due)
            fates[written.transaction.get()].has_absent = true;
        else if (offset < range.end || is_due)
            context_.fail("checkpoint-record-lost",
                          "{}: a checkpoint up to offset {} lacks offset {}", name_, range.end,
                          offset);
    }
}

void RecordChecker::place(Written& written, std::uint64_t offset) {
    if (written.offset.value_or(offset) != offset)
        context_.fail("record-duplicated", "{}: record {} is at the offsets {} and {}", name_,
                      written.record.id, *written.offset, offset);
    written.offset = offset;
    if (written.transaction == nullptr || written.transaction->is_committed)
        written.committed_ms = std::min(written.committed_ms, context_.now_ms());
    const std::uint64_t holder = ids_.try_emplace(offset, written.record.id).first->second;
    if (holder != written.record.id)
        context_.fail("record-lost", "{}: offset {} holds the records {} and {}", name_, offset,
                      holder, written.record.id);
}

void RecordChecker::check_present(const FetchedRecord& fetched) {
    if (fetched.record.id >= written_.size() ||
        written_[fetched.record.id].record != fetched.record)
        return context_.fail("record-changed", "{}: no producer wrote the record at offset {}",
                             name_, fetched.offset);
    Written& written = written_[fetched.record.id];
    place(written, fetched.offset);
    if (written.transaction == nullptr) return;
    if (written.transaction->commit_requests == 0)
        context_.fail("dirty-read", "{}: offset {} belongs to the open or aborted transaction {}",
                      name_, fetched.offset, written.transaction->number);
    written.transaction->is_committed = true;
}

void RecordChecker::check_absent(Written& written, const FetchedRange& range) {
    if (tombstone_retention_ms_ && may_be_superseded(written))
        return context_.count("superseded records found removed");
    if (written.transaction != nullptr) {
        written.was_hidden = true;
        return context_.count("aborted records found hidden");
    }
    if (!tombstone_retention_ms_ || !written.record.is_tombstone)
        return context_.fail("record-lost", "{}: the record with key '{}' at offset {} is missing",
                             name_, written.record.key, *written.offset);
    context_.count("tombstones found removed");
    const std::uint64_t age_ms = context_.now_ms() - written.sent_ms;
    if (age_ms + kMaxClockSkewMs < *tombstone_retention_ms_)
        context_.fail("tombstone-removed-early", "{}: the tombstone at offset {} is {} ms old",
                      name_, *written.offset, age_ms);
    for (const FetchedRecord& older : range.records)
        if (older.offset < *written.offset && older.record.key == written.record.key)
            context_.fail("key-resurrected",
                          "{}: offset {} has outlived its tombstone at offset {}", name_,
                          older.offset, *written.offset);
}

bool RecordChecker::may_be_superseded(const Written& written) const {
    return std::ranges::any_of(keys_.at(written.record.key), [&](std::uint64_t id) {
        const Written& other = written_[id];
        const bool may_count =
            other.transaction == nullptr || other.transaction->commit_requests > 0;
        return may_count && (!other.offset || *other.offset > *written.offset);
    });
}

}  // namespace walrus::broker_sim
