#include "walrus/client/backup/fetch_pacer.h"

#include <poll.h>

#include <algorithm>

#include "walrus/base/clock.h"

namespace walrus::client::backup {

using namespace protocol::kafka;

Result<FetchResponse> FetchPacer::fetch(KafkaLink& link, FetchRequest request) {
    constexpr std::int16_t kOldestVersion = 5;
    constexpr std::int16_t kVersionWithZstd = 10;
    const auto offered = link.max_version(ApiKey::kFetch);
    if (!offered) return offered.error();
    const std::uint64_t now_ns = system_clock().monotonic_ns();
    next_fetch_ns_ = std::max(next_fetch_ns_, now_ns);
    const std::uint64_t wait_ms = (next_fetch_ns_ - now_ns) / 1'000'000;
    if (::poll(nullptr, 0, static_cast<int>(std::min<std::uint64_t>(wait_ms, INT32_MAX))) < 0)
        next_fetch_ns_ = now_ns;  // A signal has arrived, and the caller will want to stop.

    if (bytes_per_s_ > 0) response_bytes_ = std::min(response_bytes_, bytes_per_s_ / 2);
    response_bytes_ = std::clamp(response_bytes_, kMinResponseBytes, kMaxResponseBytes);
    request.max_bytes = std::min(request.max_bytes, static_cast<std::int32_t>(response_bytes_));
    auto response =
        link.ask<FetchResponse>(request, std::clamp(*offered, kOldestVersion, kVersionWithZstd));
    if (!response) return response;
    if (response->error != ErrorCode::kNone) return kafka_error(response->error, "cannot fetch");

    std::uint64_t bytes = 0;
    for (const FetchTopicResponse& topic : response->topics)
        for (const FetchPartitionResponse& partition : topic.partitions)
            bytes += partition.records.value_or(Bytes()).size();
    if (bytes_per_s_ > 0) next_fetch_ns_ += bytes * 1'000'000'000 / bytes_per_s_;
    response_bytes_ =
        response->throttle_time_ms > 0 ? response_bytes_ / 2 : response_bytes_ + bytes / 4;
    return response;
}

}  // namespace walrus::client::backup
