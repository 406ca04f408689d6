#include "walrus/client/backup/copy_records.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "walrus/client/backup/committed_batches.h"
#include "walrus/client/backup/record_sender.h"
#include "walrus/protocol/kafka/fetch_messages.h"
#include "walrus/records/batch_copy.h"

namespace walrus::client::backup {

using namespace protocol::kafka;
using records::RecordBatchView;

namespace {

// With this replica id, the broker also returns compacted batches that have no records left.
constexpr std::int32_t kDebuggingConsumerId = -2;
constexpr std::int32_t kFetchBytes = 8 << 20;
constexpr std::int32_t kFetchWaitMs = 500;  // For records that are there, but on their way.

// The records lie in the connection's buffer until its next call.
Result<FetchPartitionResponse> fetch(KafkaNodes& nodes, FetchPacer& pacer, const Place& place,
                                     std::int64_t offset, std::int32_t max_bytes,
                                     bool is_committed_only = true) {
    const auto link = nodes.leader(place.first, place.second);
    if (!link) return link.error();
    const FetchRequest request{
        .replica_id = kDebuggingConsumerId,
        .max_wait_ms = kFetchWaitMs,
        .min_bytes = 1,
        .max_bytes = max_bytes,
        .isolation_level = is_committed_only,
        .topics = {{.name = place.first,
                    .partitions = {
                        {.index = place.second, .fetch_offset = offset, .max_bytes = max_bytes}}}}};
    auto answer = pacer.fetch(**link, request);
    while (answer && answer->throttle_time_ms > 0 && answer->topics.empty())
        answer = pacer.fetch(**link, request);
    if (!answer) return answer.error();
    if (answer->topics.size() != 1 || answer->topics.front().partitions.size() != 1)
        return Error{Errc::kIo,
                     to_string(place) + ": the Fetch response does not match the request"};
    const FetchPartitionResponse& partition = answer->topics.front().partitions.front();
    // Of a topic that all others know; fresh metadata tells whether it was deleted.
    if (partition.error == ErrorCode::kUnknownTopicOrPartition)
        return kafka_error(ErrorCode::kLeaderNotAvailable, to_string(place));
    if (partition.error != ErrorCode::kNone) return kafka_error(partition.error, to_string(place));
    return partition;
}

Error made_anew(const Place& place) {
    return {Errc::kFenced, to_string(place) + ": the topic was recreated during the backup"};
}

Error senseless(const Place& place, std::int64_t offset, const std::string& what) {
    return {Errc::kCorruption, fmt::format("{}, offset {}: the broker returned invalid records: {}",
                                           to_string(place), offset, what)};
}

}  // namespace

Result<bool> is_same(KafkaNodes& nodes, const Place& place, const Partition& known,
                     const Partition& now) {
    const std::int64_t stable = known.stable_offset();
    if (now.end_offset < known.end_offset || now.stable_offset() < stable) return false;
    if (known.last_base_offset < 0 || now.start_offset >= stable) return true;
    // The batch that stands for lost offsets begins at the requested offset.
    const std::int64_t from =
        std::max(std::min(known.last_base_offset, stable - 1), now.start_offset);
    bool same = false;
    const auto look = [&]() -> Status {
        FetchPacer pacer;
        const auto records = fetch(nodes, pacer, place, from, 1);
        // Deleted since its start was looked up.
        if (!records && records.error().code == Errc::kOutOfRange) same = true;
        if (same) return {};
        if (!records) return records.error();
        const auto last = committed_batches(*records, from, stable, true);
        if (!last) return senseless(place, from, last.error().message);
        same = last->last_base_offset == known.last_base_offset && last->last_crc == known.last_crc;
        return {};
    };
    WALRUS_RETURN_IF_ERROR(nodes.persist(look));
    return same;
}

Result<BatchOrigin> origin_of_batch(KafkaNodes& nodes, const Place& place, std::int64_t offset) {
    FetchPacer pacer;
    const auto fetched = fetch(nodes, pacer, place, offset, 1, false);
    if (!fetched) return fetched.error();
    const auto batch = RecordBatchView::parse(fetched->records.value_or(Bytes()));
    if (!batch)
        return Error{Errc::kTimeout,
                     fmt::format("{}: timed out fetching offset {}", to_string(place), offset)};
    if (batch->producer_id() < 0) return BatchOrigin::kUnknown;
    return RecordSender::has_sent(*batch) ? BatchOrigin::kCopy : BatchOrigin::kClient;
}

Status RecordCopier::copy(const Place& place, Partition& partition) {
    const std::int64_t end = partition.end_offset;
    partition.end_offset -= std::exchange(partition.open_offsets, 0);
    const auto keep = [&](std::int64_t& next, FetchPartitionResponse& fetched) {
        return take(place, partition, next, fetched);
    };
    WALRUS_RETURN_IF_ERROR(read(place, partition, Isolation::kCommitted, keep));
    return partition.end_offset < end ? copy_open(place, partition, end) : Status();
}

// Behind an open transaction lie others that have committed.  Their markers tell which, so it is
// read twice.
Status RecordCopier::copy_open(const Place& place, Partition& partition, std::int64_t end) {
    Partition tail{.start_offset = partition.end_offset, .end_offset = end};
    records::TransactionLedger ledger;
    const auto note = [&](std::int64_t& next, FetchPartitionResponse& fetched) -> Status {
        const Status noted = note_transactions(*fetched.records, next, end, ledger);
        return noted ? noted : senseless(place, next, noted.error().message);
    };
    WALRUS_RETURN_IF_ERROR(read(place, tail, Isolation::kUncommitted, note));
    for (const auto& [producer, first] : ledger.open)
        ledger.aborted.push_back({producer, first, Offset{UINT64_MAX}});
    const auto keep = [&](std::int64_t& next, FetchPartitionResponse& fetched) {
        ledger.forget_before(Offset{static_cast<std::uint64_t>(next)});
        auto& left_out = fetched.aborted_transactions.emplace();
        for (const records::AbortedRange& range : ledger.aborted)
            left_out.push_back({static_cast<std::int64_t>(range.producer),
                                static_cast<std::int64_t>(range.first.value)});
        return take(place, tail, next, fetched);
    };
    WALRUS_RETURN_IF_ERROR(read(place, tail, Isolation::kUncommitted, keep));
    const bool is_head_deleted = tail.start_offset > partition.end_offset;
    if (is_head_deleted) partition = {.start_offset = tail.start_offset};
    partition.end_offset = tail.end_offset;
    partition.open_offsets = tail.end_offset - tail.start_offset;
    std::ranges::move(tail.pieces, std::back_inserter(partition.pieces));
    return {};
}

Status RecordCopier::read(const Place& place, Partition& partition, Isolation isolation,
                          const Use& use) {
    std::int64_t next =
        partition.pieces.empty() ? partition.start_offset : partition.pieces.back().end_offset;
    std::uint64_t fetches = 0;
    const auto read_on = [&]() -> Status {
        for (; next < partition.end_offset; ++fetches) {
            auto records =
                fetch(nodes_, pacer_, place, next, kFetchBytes, isolation == Isolation::kCommitted);
            if (!records && records.error().code == Errc::kOutOfRange) {
                WALRUS_RETURN_IF_ERROR(skip_deleted(place, partition, next));
                continue;
            }
            if (!records) return records.error();
            // Where a new leader does not know yet that they were acknowledged.
            if (records->records.value_or(Bytes()).empty())
                return Error{Errc::kTimeout,
                             fmt::format("{}: timed out fetching records from offset {}",
                                         to_string(place), next)};
            WALRUS_RETURN_IF_ERROR(use(next, *records));
            observer_.progress(copied_.records, copied_.bytes);
        }
        return {};
    };
    WALRUS_RETURN_IF_ERROR(nodes_.persist(read_on, &fetches));
    partition.end_offset = std::max(next, partition.end_offset);
    return {};
}

Status RecordCopier::take(const Place& place, Partition& partition, std::int64_t& next,
                          const FetchPartitionResponse& fetched) {
    const auto kept =
        committed_batches(fetched, next, partition.end_offset, partition.pieces.empty());
    if (!kept) return senseless(place, next, kept.error().message);
    WALRUS_RETURN_IF_ERROR(writer_.append(partition.pieces, as_bytes(kept->bytes),
                                          kept->base_offset, kept->end_offset));
    std::int64_t& stored = partition.pieces.back().records;
    stored = std::max<std::int64_t>(stored, 0) + kept->earlier_records +
             static_cast<std::int64_t>(kept->records);
    copied_.compacted_ranges += kept->has_compaction_gaps ? 1 : 0;
    partition.last_base_offset = kept->last_base_offset;
    partition.last_crc = kept->last_crc;
    copied_.records += kept->records;
    copied_.bytes += kept->bytes.size();
    next = kept->end_offset;
    return {};
}

Status RecordCopier::skip_deleted(const Place& place, Partition& partition, std::int64_t& next) {
    const auto starts = offsets_at(nodes_, {place}, Edge::kStart);
    if (!starts) return starts.error();
    const auto start = starts->find(place);
    if (start == starts->end() || start->second <= next) return made_anew(place);
    next = std::min(start->second, partition.end_offset);
    partition.start_offset = next;
    partition.pieces.clear();
    partition.last_base_offset = -1;
    partition.last_crc = 0;
    return {};
}

}  // namespace walrus::client::backup
