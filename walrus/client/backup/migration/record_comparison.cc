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

// The timestamps of the last few batches.
class BatchTimes {
public:
    void add(std::int64_t time_ms) {
        times_ms_.push_back(time_ms);
        if (times_ms_.size() > kTimedBatches) times_ms_.pop_front();
    }

    // Adds the batches of another partition, and keeps the latest ones.
    void merge(const BatchTimes& other) {
        std::ranges::copy(other.times_ms_, std::back_inserter(times_ms_));
        std::ranges::sort(times_ms_);
        while (times_ms_.size() > kTimedBatches) times_ms_.pop_front();
    }

    // Returns the time by which a regular producer would have written again, or 0.
    std::int64_t next_record_due_ms() const {
        constexpr std::int64_t kMaxIntervalMs = 10'500;
        if (times_ms_.size() < 3) return 0;
        std::vector<std::int64_t> intervals;
        for (std::size_t i = 1; i < times_ms_.size(); ++i)
            intervals.push_back(times_ms_[i] - times_ms_[i - 1]);
        std::ranges::sort(intervals);
        const std::int64_t median = intervals[(intervals.size() - 1) / 2];
        return median > kMaxIntervalMs ? 0 : times_ms_.back() + median + median / 2;
    }

private:
    static constexpr std::size_t kTimedBatches = 4;

    std::deque<std::int64_t> times_ms_;
};

using OffsetsByKey = std::unordered_map<std::uint64_t, std::int64_t>;

// The side that is behind is read next, so at most one response per partition waits in `unmatched`.
struct PartitionComparison {
    ComparedRange range;
    std::array<std::int64_t, 2> next = {range.begin, range.begin};
    std::array<std::deque<RecordDigest>, 2> unmatched = {};
    // The offsets of the records that only the target has and that nothing has replaced, by key.
    OffsetsByKey surplus = {};
    // The same for the records that only the source has.  An equal record proves that all earlier
    // ones were copied, so it empties this map.
    OffsetsByKey missing = {};
    BatchTimes source_times = {};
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
            if (key) {
                surplus.erase(*key);
                missing.erase(*key);
            }
            if (original.offset == copy.offset) {
                if (original.content != copy.content) return offset;
                ++equal;
                if (!missing.empty()) missing = {};
            } else if (original.offset == offset) {
                if (!range.is_target_compacted) return offset;
                if (key && !original.is_tombstone) missing[*key] = offset;
            } else if (!key || !copy.is_tombstone) {
                // Kafka's compaction also removes records without a key.
                surplus[key.value_or(0)] = offset;
            }
        }
    }
};
using Comparisons = std::map<Place, PartitionComparison>;

Error no_records_arrived(const Place& place, std::int64_t offset) {
    return {Errc::kTimeout, fmt::format("cannot verify {}: no records arrived from offset {}",
                                        to_string(place), offset)};
}

// Reads once from each partition in which `side` is not ahead.  kTimeout: there was no progress.
Status read_side(BatchFetcher& fetcher, ComparedSide side, Comparisons& comparisons) {
    Offsets positions;
    for (const auto& [place, each] : comparisons)
        if (each.next[side] == each.read_end() && each.read_end() < each.range.end)
            positions[place] = each.next[side];
    const auto round =
        fetcher.fetch(positions, [&](const Place& place, const records::RecordBatchView& batch) {
            PartitionComparison& each = comparisons.at(place);
            if (side == kSourceSide && batch.record_count() > 0)
                each.source_times.add(
                    std::clamp<std::int64_t>(batch.max_timestamp(), 0, INT64_MAX / 2));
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
        each.missing.clear();
    }
    if (positions.empty() || !round->is_idle) return {};
    return no_records_arrived(positions.begin()->first, positions.begin()->second);
}

// Removes the keys that `cluster` has from the offset `next` on.  Compaction can replace such a
// record meanwhile, so this follows the growing end of the partition a few times.
Status drop_replaced_keys(BatchFetcher& cluster, const Place& place, std::int64_t next,
                          OffsetsByKey& keys, const std::function<Status()>& on_progress) {
    const auto on_batch = [&](const Place&, const records::RecordBatchView& batch) {
        return records::for_each_record(batch, std::exchange(next, batch.last_offset() + 1),
                                        [&](const records::Record& record) {
                                            if (record.key)
                                                keys.erase(records::hash64(*record.key, 0));
                                        });
    };
    for (int pass = 0; pass < 3 && !keys.empty(); ++pass) {
        auto ends = offsets_at(cluster.nodes(), {place}, Edge::kStable);
        if (!ends) return ends.error();
        while (next < (*ends)[place] && !keys.empty()) {
            const auto round = cluster.fetch({{place, next}}, on_batch);
            if (!round) return round.error();
            if (round->is_idle) return no_records_arrived(place, next);
            if (!round->starts.empty()) keys.clear();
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
    std::map<std::string, BatchTimes> topic_times;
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
                const std::int64_t end = each.range.end;
                WALRUS_RETURN_IF_ERROR(
                    drop_replaced_keys(source, place, end, each.surplus, report));
                WALRUS_RETURN_IF_ERROR(
                    drop_replaced_keys(target, place, end, each.missing, report));
                if (!each.surplus.empty())
                    result.difference = {place, each.surplus.begin()->second, true};
                if (!each.missing.empty())
                    result.difference = {place, each.missing.begin()->second, false, true};
                topic_times[place.first].merge(each.source_times);
                result.next_record_due_ms =
                    std::max(result.next_record_due_ms, each.source_times.next_record_due_ms());
            }
            at = is_read || result.difference ? comparisons.erase(at) : std::next(at);
        }
        WALRUS_RETURN_IF_ERROR(report());
    }
    for (auto& [topic, result] : results)
        result.next_record_due_ms =
            std::max(result.next_record_due_ms, topic_times[topic].next_record_due_ms());
    return results;
}

}  // namespace walrus::client::backup
