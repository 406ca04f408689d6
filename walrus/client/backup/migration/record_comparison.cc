#include "walrus/client/backup/migration/record_comparison.h"

#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <deque>
#include <unordered_map>

#include "walrus/records/batch_copy.h"
#include "walrus/records/chain_hash.h"

namespace walrus::client::backup {
namespace {

enum ComparedSide : std::uint8_t { kSourceSide, kTargetSide };

struct RecordDigest {
    std::int64_t offset = INT64_MAX;
    std::uint64_t content = 0;
    std::optional<std::uint64_t> key = {};
    bool is_tombstone = false;
};

RecordDigest record_digest(const records::Record& record) {
    RecordDigest digest{.offset = record.offset,
                        .content = static_cast<std::uint64_t>(record.timestamp_ms),
                        .is_tombstone = !record.value};
    const auto add = [&](std::optional<Bytes> bytes) {
        digest.content = records::hash64(bytes.value_or(as_bytes(std::string_view(""))),
                                         digest.content + (bytes ? 1 : 0));
    };
    add(record.key);
    add(record.value);
    for (const records::RecordHeader& header : record.headers) {
        add(as_bytes(header.key));
        add(header.value);
    }
    if (record.key) digest.key = records::hash64(*record.key, 0);
    return digest;
}

// The side that is behind is read next, so at most one response per partition waits in `unmatched`.
struct PartitionComparison {
    ComparedRange range;
    std::array<std::int64_t, 2> next = {range.begin, range.begin};
    std::array<std::deque<RecordDigest>, 2> unmatched = {};
    // The offsets of the records that only the target has and that nothing has replaced, by key.
    std::unordered_map<std::uint64_t, std::int64_t> surplus = {};
    std::deque<std::int64_t> batch_times_ms = {};  // Of the source's last few batches.
    std::uint64_t equal = 0;

    std::int64_t read_end() const { return std::ranges::min(next); }

    // Compares what both sides have read, and returns the offset of a difference.
    std::optional<std::int64_t> match() {
        for (;;) {
            const auto front = [&](ComparedSide side) {
                return unmatched[side].empty() ? RecordDigest() : unmatched[side].front();
            };
            const RecordDigest original = front(kSourceSide);
            const RecordDigest copy = front(kTargetSide);
            const std::int64_t offset = std::min(original.offset, copy.offset);
            if (offset >= std::min(read_end(), range.end)) return std::nullopt;
            if (original.offset == offset) unmatched[kSourceSide].pop_front();
            if (copy.offset == offset) unmatched[kTargetSide].pop_front();
            if (offset < range.begin) continue;
            const auto& key = original.offset == offset ? original.key : copy.key;
            if (key) surplus.erase(*key);
            if (original.offset == copy.offset) {
                if (original.content != copy.content) return offset;
                ++equal;
            } else if (original.offset == offset) {
                if (!range.is_target_compacted) return offset;
            } else if (!key || !copy.is_tombstone) {
                // Kafka's compaction also removes records without a key.
                surplus[key.value_or(0)] = offset;
            }
        }
    }

    std::int64_t next_record_due_ms() const {
        constexpr std::int64_t kMaxIntervalMs = 10'500;
        if (batch_times_ms.size() < 3) return 0;
        std::vector<std::int64_t> intervals;
        for (std::size_t i = 1; i < batch_times_ms.size(); ++i)
            intervals.push_back(batch_times_ms[i] - batch_times_ms[i - 1]);
        std::ranges::sort(intervals);
        const std::int64_t median = intervals[(intervals.size() - 1) / 2];
        return median > kMaxIntervalMs ? 0 : batch_times_ms.back() + median + median / 2;
    }
};
using Comparisons = std::map<Place, PartitionComparison>;

Error no_records_arrived(const Place& place, std::int64_t offset) {
    return {Errc::kTimeout, fmt::format("cannot verify {}: no records arrived from offset {}",
                                        to_string(place), offset)};
}

// Reads once from each partition in which `side` is not ahead.  kTimeout: there was no progress.
Status read_side(BatchFetcher& fetcher, ComparedSide side, Comparisons& comparisons) {
    constexpr std::size_t kTimedBatches = 4;
    Offsets positions;
    for (const auto& [place, each] : comparisons)
        if (each.next[side] == each.read_end() && each.read_end() < each.range.end)
            positions[place] = each.next[side];
    const auto round =
        fetcher.fetch(positions, [&](const Place& place, const records::RecordBatchView& batch) {
            PartitionComparison& each = comparisons.at(place);
            if (side == kSourceSide && batch.record_count() > 0)
                each.batch_times_ms.push_back(
                    std::clamp<std::int64_t>(batch.max_timestamp(), 0, INT64_MAX / 2));
            if (each.batch_times_ms.size() > kTimedBatches) each.batch_times_ms.pop_front();
            return records::for_each_record(
                batch, std::exchange(each.next[side], batch.last_offset() + 1),
                [&](const records::Record& record) {
                    each.unmatched[side].push_back(record_digest(record));
                });
        });
    if (!round) return round.error();
    for (const auto& [place, start] : round->starts) {
        PartitionComparison& each = comparisons.at(place);
        each.next[side] = start;
        each.range.begin = std::max(each.range.begin, start);
        each.surplus.clear();
    }
    if (positions.empty() || !round->is_idle) return {};
    return no_records_arrived(positions.begin()->first, positions.begin()->second);
}

// Removes the surplus records that the source replaces after the compared range.  Compaction can
// replace the replacement meanwhile, so this follows the growing end of the partition a few times.
Status drop_replaced_surplus(BatchFetcher& source, const Place& place, PartitionComparison& each,
                             const std::function<Status()>& on_progress) {
    std::int64_t next = each.range.end;
    const auto on_batch = [&](const Place&, const records::RecordBatchView& batch) {
        return records::for_each_record(batch, std::exchange(next, batch.last_offset() + 1),
                                        [&](const records::Record& record) {
                                            if (record.key)
                                                each.surplus.erase(records::hash64(*record.key, 0));
                                        });
    };
    for (int pass = 0; pass < 3 && !each.surplus.empty(); ++pass) {
        auto ends = offsets_at(source.nodes(), {place}, Edge::kStable);
        if (!ends) return ends.error();
        while (next < (*ends)[place] && !each.surplus.empty()) {
            const auto round = source.fetch({{place, next}}, on_batch);
            if (!round) return round.error();
            if (round->is_idle) return no_records_arrived(place, next);
            if (!round->starts.empty()) each.surplus.clear();
            WALRUS_RETURN_IF_ERROR(on_progress());
        }
    }
    return {};
}

}  // namespace

Result<TopicComparisons> compare_records(BatchFetcher& source, BatchFetcher& target,
                                         const std::map<Place, ComparedRange>& ranges,
                                         const ComparisonProgress& on_progress) {
    constexpr std::size_t kPartitionsAtATime = 256;
    TopicComparisons results;
    Comparisons comparisons;
    std::uint64_t equal = 0;
    const auto report = [&] { return on_progress(equal); };
    for (auto next = ranges.begin(); next != ranges.end() || !comparisons.empty();) {
        for (; next != ranges.end() && comparisons.size() < kPartitionsAtATime; ++next)
            comparisons.emplace(next->first, PartitionComparison{next->second});
        WALRUS_RETURN_IF_ERROR(
            source.nodes().persist([&] { return read_side(source, kSourceSide, comparisons); }));
        WALRUS_RETURN_IF_ERROR(
            target.nodes().persist([&] { return read_side(target, kTargetSide, comparisons); }));
        for (auto at = comparisons.begin(); at != comparisons.end();) {
            auto& [place, each] = *at;
            TopicComparison& result = results[place.first];
            if (const auto offset = each.match()) result.difference = {place, *offset};
            result.equal_records += each.equal;
            equal += std::exchange(each.equal, 0);
            const bool is_read = each.read_end() >= each.range.end;
            if (is_read && !result.difference) {
                WALRUS_RETURN_IF_ERROR(drop_replaced_surplus(source, place, each, report));
                if (!each.surplus.empty())
                    result.difference = {place, each.surplus.begin()->second, true};
                result.next_record_due_ms =
                    std::max(result.next_record_due_ms, each.next_record_due_ms());
            }
            at = is_read || result.difference ? comparisons.erase(at) : std::next(at);
        }
        WALRUS_RETURN_IF_ERROR(report());
    }
    return results;
}

}  // namespace walrus::client::backup
