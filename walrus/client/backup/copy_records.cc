#include "walrus/client/backup/copy_records.h"

#include <fmt/format.h>

#include <algorithm>

#include "walrus/client/backup/committed_batches.h"
#include "walrus/protocol/kafka/fetch_messages.h"
#include "walrus/records/batch_copy.h"

namespace walrus::client::backup {

using namespace protocol::kafka;
using records::RecordBatchView;

namespace {

constexpr std::int16_t kFetchVersion = 5;
constexpr std::int32_t kFetchBytes = 8 << 20;
constexpr std::int32_t kFetchWaitMs = 500;  // For records that are there, but on their way.

// The records lie in the connection's buffer until its next call.
Result<FetchPartitionResponse> fetch(KafkaNodes& nodes, const Place& place, std::int64_t offset,
                                     std::int32_t max_bytes) {
    const auto link = nodes.leader(place.first, place.second);
    if (!link) return link.error();
    const FetchRequest request{
        .max_wait_ms = kFetchWaitMs,
        .min_bytes = 1,
        .max_bytes = max_bytes,
        .isolation_level = 1,
        .topics = {{.name = place.first,
                    .partitions = {
                        {.index = place.second, .fetch_offset = offset, .max_bytes = max_bytes}}}}};
    const auto answer = (*link)->ask<FetchResponse>(request, kFetchVersion);
    if (!answer) return answer.error();
    if (answer->topics.size() != 1 || answer->topics.front().partitions.size() != 1)
        return Error{Errc::kIo, to_string(place) + ": the server answered something else"};
    const FetchPartitionResponse& partition = answer->topics.front().partitions.front();
    // Of a topic that all others know; fresh metadata tells whether it was deleted.
    if (partition.error == ErrorCode::kUnknownTopicOrPartition)
        return kafka_error(ErrorCode::kLeaderNotAvailable, to_string(place));
    if (partition.error != ErrorCode::kNone) return kafka_error(partition.error, to_string(place));
    return partition;
}

Error made_anew(const Place& place) {
    return {Errc::kFenced, to_string(place) + ": it was deleted and made anew meanwhile"};
}

Error senseless(const Place& place, std::int64_t offset, const std::string& what) {
    return {Errc::kCorruption,
            fmt::format("{}, offset {}: the server gives records that make no sense: {}",
                        to_string(place), offset, what)};
}

}  // namespace

Result<bool> is_same(KafkaNodes& nodes, const Place& place, const Partition& known,
                     const Partition& now) {
    if (now.end_offset < known.end_offset) return false;
    if (known.last_base_offset < 0 || now.start_offset >= known.end_offset) return true;
    bool same = false;
    const auto look = [&]() -> Status {
        const auto records = fetch(nodes, place, known.end_offset - 1, 1);
        // Deleted since its start was looked up.
        if (!records && records.error().code == Errc::kOutOfRange) same = true;
        if (same) return {};
        if (!records) return records.error();
        const auto batch = RecordBatchView::parse(records->records.value_or(Bytes()));
        if (!batch) return senseless(place, known.end_offset - 1, batch.error().message);
        same = batch->base_offset() == known.last_base_offset &&
               records::stored_crc(*batch) == known.last_crc;
        return {};
    };
    WALRUS_RETURN_IF_ERROR(nodes.persist(look));
    return same;
}

Status RecordCopier::copy(const Place& place, Partition& partition) {
    std::int64_t next =
        partition.pieces.empty() ? partition.start_offset : partition.pieces.back().end_offset;
    const Status done =
        nodes_.persist([&] { return read_on(place, partition, next); }, &copied_.bytes);
    if (!done) return done;
    partition.end_offset = std::max(next, partition.end_offset);
    return {};
}

Status RecordCopier::read_on(const Place& place, Partition& partition, std::int64_t& next) {
    while (next < partition.end_offset) {
        const auto records = fetch(nodes_, place, next, kFetchBytes);
        if (!records && records.error().code == Errc::kOutOfRange) {
            WALRUS_RETURN_IF_ERROR(skip_deleted(place, partition, next));
            continue;
        }
        if (!records) return records.error();
        // Where a new leader does not know yet that they were acknowledged.
        if (records->records.value_or(Bytes()).empty())
            return Error{Errc::kTimeout, fmt::format("{}: records from offset {} on do not come",
                                                     to_string(place), next)};
        WALRUS_RETURN_IF_ERROR(take(place, partition, next, *records));
        observer_.progress(copied_.records, copied_.bytes);
    }
    return {};
}

Status RecordCopier::take(const Place& place, Partition& partition, std::int64_t& next,
                          const FetchPartitionResponse& fetched) {
    const auto kept =
        committed_batches(fetched, next, partition.end_offset, partition.pieces.empty());
    if (!kept) return senseless(place, next, kept.error().message);
    WALRUS_RETURN_IF_ERROR(writer_.append(partition.pieces, as_bytes(kept->bytes),
                                          kept->base_offset, kept->end_offset));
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
