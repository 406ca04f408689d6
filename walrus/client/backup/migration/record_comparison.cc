#include "walrus/client/backup/migration/record_comparison.h"

#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <deque>

#include "walrus/records/batch_copy.h"
#include "walrus/records/chain_hash.h"

namespace walrus::client::backup {

using namespace protocol::kafka;

namespace {

enum ComparedSide : std::uint8_t { kSourceSide, kTargetSide };

std::uint64_t record_digest(const records::Record& record) {
    auto digest = static_cast<std::uint64_t>(record.timestamp_ms);
    const auto add = [&](std::optional<Bytes> bytes) {
        digest = records::hash64(bytes.value_or(as_bytes(std::string_view(""))),
                                 digest + (bytes ? 1 : 0));
    };
    add(record.key);
    add(record.value);
    for (const records::RecordHeader& header : record.headers) {
        add(as_bytes(header.key));
        add(header.value);
    }
    return digest;
}

// The side that is behind is read next, so at most one response per partition waits in `unmatched`.
struct PartitionComparison {
    ComparedRange range;
    std::array<std::int64_t, 2> next = {range.begin, range.begin};
    std::array<std::deque<std::pair<std::int64_t, std::uint64_t>>, 2> unmatched =
        {};  // Offset and digest.

    std::int64_t read_end() const { return std::ranges::min(next); }

    // Compares what both sides have read, and adds the equal records to `equal`.
    Status match(const Place& place, std::uint64_t& equal) {
        for (;;) {
            const auto front = [&](ComparedSide side) {
                return unmatched[side].empty() ? INT64_MAX : unmatched[side].front().first;
            };
            const std::int64_t offset = std::min(front(kSourceSide), front(kTargetSide));
            if (offset >= std::min(read_end(), range.end)) return {};
            const bool in_source = front(kSourceSide) == offset;
            const bool in_target = front(kTargetSide) == offset;
            const bool is_equal = in_source && in_target &&
                                  unmatched[kSourceSide].front() == unmatched[kTargetSide].front();
            if (!is_equal && offset >= range.begin && (in_source || !range.is_compacted))
                return Error{
                    Errc::kCorruption,
                    fmt::format("verification failed: {} differs between the clusters at offset "
                                "{}; delete the topic in Walrus and run the migration again",
                                to_string(place), offset)};
            equal += is_equal ? 1 : 0;
            if (in_source) unmatched[kSourceSide].pop_front();
            if (in_target) unmatched[kTargetSide].pop_front();
        }
    }
};
using Comparisons = std::map<Place, PartitionComparison>;

// Reads once from each partition in which `side` is not ahead.  kTimeout: there was no progress.
Status read_side(BatchFetcher& fetcher, ComparedSide side, Comparisons& comparisons) {
    Offsets positions;
    for (const auto& [place, each] : comparisons)
        if (each.next[side] == each.read_end() && each.read_end() < each.range.end)
            positions[place] = each.next[side];
    bool has_progress = positions.empty();
    const auto starts =
        fetcher.fetch(positions, [&](const Place& place, const records::RecordBatchView& batch) {
            PartitionComparison& each = comparisons.at(place);
            has_progress = true;
            return records::for_each_record(
                batch, std::exchange(each.next[side], batch.last_offset() + 1),
                [&](const records::Record& record) {
                    each.unmatched[side].emplace_back(record.offset, record_digest(record));
                });
        });
    if (!starts) return starts.error();
    for (const auto& [place, start] : *starts) {
        comparisons.at(place).next[side] = start;
        if (side == kSourceSide) comparisons.at(place).range.begin = start;
    }
    if (has_progress || !starts->empty()) return {};
    return Error{Errc::kTimeout,
                 fmt::format("cannot verify {}: no records arrived from offset {}",
                             to_string(positions.begin()->first), positions.begin()->second)};
}

}  // namespace

Result<std::uint64_t> compare_records(KafkaNodes& source, KafkaNodes& target,
                                      const std::map<Place, ComparedRange>& ranges,
                                      const std::function<Status(std::uint64_t)>& on_progress) {
    constexpr std::size_t kPartitionsAtATime = 256;
    BatchFetcher from_source(source);
    BatchFetcher from_target(target);
    Comparisons comparisons;
    std::uint64_t equal = 0;
    for (auto next = ranges.begin(); next != ranges.end() || !comparisons.empty();) {
        for (; next != ranges.end() && comparisons.size() < kPartitionsAtATime; ++next)
            comparisons.emplace(next->first, PartitionComparison{next->second});
        WALRUS_RETURN_IF_ERROR(
            source.persist([&] { return read_side(from_source, kSourceSide, comparisons); }));
        WALRUS_RETURN_IF_ERROR(
            target.persist([&] { return read_side(from_target, kTargetSide, comparisons); }));
        for (auto& [place, each] : comparisons) WALRUS_RETURN_IF_ERROR(each.match(place, equal));
        std::erase_if(comparisons, [](const auto& entry) {
            return entry.second.read_end() >= entry.second.range.end;
        });
        WALRUS_RETURN_IF_ERROR(on_progress(equal));
    }
    return equal;
}

}  // namespace walrus::client::backup
