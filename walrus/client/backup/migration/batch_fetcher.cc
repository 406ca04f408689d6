#include "walrus/client/backup/migration/batch_fetcher.h"

#include <fmt/format.h>

#include <algorithm>

#include "walrus/client/backup/committed_batches.h"
#include "walrus/records/batch_copy.h"

namespace walrus::client::backup {

using namespace protocol::kafka;

namespace {

constexpr std::int16_t kFetchWithZstdVersion = 10;

Status deliver_batches(const Place& place, std::int64_t position,
                       const FetchPartitionResponse& fetched,
                       const BatchFetcher::OnBatch& on_batch) {
    const Bytes bytes = fetched.records.value_or(Bytes());
    const std::uint64_t first_size = records::batch_size_bytes(bytes);
    if (first_size == 0 || first_size > bytes.size()) return {};
    const auto committed = committed_batches(fetched, position, INT64_MAX, false);
    if (!committed)
        return Error{Errc::kCorruption,
                     fmt::format("cannot read {} at offset {}: {}", to_string(place), position,
                                 committed.error().message)};
    for (Bytes rest = as_bytes(committed->bytes); !rest.empty();) {
        const auto batch = records::RecordBatchView::parse(rest);
        if (!batch) return batch.error();
        WALRUS_RETURN_IF_ERROR(on_batch(place, *batch));
        rest = rest.subspan(batch->size_bytes());
    }
    return {};
}

}  // namespace

Status BatchFetcher::fetch_from(KafkaLink& link, const std::vector<Place>& places,
                                const Offsets& positions, const OnBatch& on_batch,
                                std::vector<Place>& out_of_range) {
    FetchRequest request{.replica_id = -1,
                         .max_wait_ms = 0,
                         .min_bytes = 0,
                         .max_bytes = 16 << 20,
                         .isolation_level = 1,
                         .session_epoch = -1};
    for (const Place& place : places) {
        if (request.topics.empty() || request.topics.back().name != place.first)
            request.topics.push_back({.name = place.first});
        request.topics.back().partitions.push_back(
            {.index = place.second, .fetch_offset = positions.at(place), .max_bytes = 1 << 20});
    }
    const auto response = link.ask<FetchResponse>(request, kFetchWithZstdVersion);
    if (!response) return response.error();
    if (response->error != ErrorCode::kNone) return kafka_error(response->error, "cannot fetch");
    for (const FetchTopicResponse& topic : response->topics)
        for (const FetchPartitionResponse& partition : topic.partitions) {
            const Place place(topic.name, partition.index);
            if (!positions.contains(place))
                return Error{Errc::kIo, "the Fetch response does not match the request"};
            if (partition.error == ErrorCode::kOffsetOutOfRange)
                out_of_range.push_back(place);
            else if (partition.error != ErrorCode::kNone)
                return kafka_error(partition.error, "cannot read " + to_string(place));
            else
                WALRUS_RETURN_IF_ERROR(
                    deliver_batches(place, positions.at(place), partition, on_batch));
        }
    return {};
}

Result<Offsets> BatchFetcher::fetch(const Offsets& positions, const OnBatch& on_batch) {
    std::vector<Place> places;
    for (const auto& [place, position] : positions) places.push_back(place);
    auto requests = by_leader(nodes_, places);
    if (!requests) return requests.error();
    ++round_;
    std::vector<Place> out_of_range;
    for (auto& [link, led] : *requests) {
        // A broker favours the first partitions, and only the very first may exceed its size limit.
        std::ranges::rotate(led, led.begin() + static_cast<std::ptrdiff_t>(round_ % led.size()));
        WALRUS_RETURN_IF_ERROR(fetch_from(*link, led, positions, on_batch, out_of_range));
    }
    Result<Offsets> starts = offsets_at(nodes_, out_of_range, Edge::kStart);
    if (!starts) return starts;
    for (const auto& [place, start] : *starts)
        if (start <= positions.at(place))
            return Error{Errc::kFenced, fmt::format("cannot read {}: it ends before offset {}, so "
                                                    "the topic was recreated or truncated, or "
                                                    "a producer has written to Walrus; delete the "
                                                    "topic in Walrus and run the migration again",
                                                    to_string(place), positions.at(place))};
    return starts;
}

}  // namespace walrus::client::backup
