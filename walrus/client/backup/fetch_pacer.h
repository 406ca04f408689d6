// FetchPacer: keeps the Fetch requests of a copy within a rate limit and within the source's quota.
#pragma once

#include <cstdint>

#include "walrus/client/kafka_link.h"
#include "walrus/protocol/kafka/fetch_messages.h"

namespace walrus::client::backup {

// Used by one thread at a time.
class FetchPacer {
public:
    // A rate of 0 means no limit.
    explicit FetchPacer(std::uint64_t bytes_per_s = 0) : bytes_per_s_(bytes_per_s) {}

    // Waits until the rate allows another request, lowers its size limit if necessary, and sends
    // it.  The response may have no records if its `throttle_time_ms` is positive.
    Result<protocol::kafka::FetchResponse> fetch(KafkaLink& link,
                                                 protocol::kafka::FetchRequest request);

private:
    static constexpr std::uint64_t kMinResponseBytes = 64 << 10;
    static constexpr std::uint64_t kMaxResponseBytes = 16 << 20;

    const std::uint64_t bytes_per_s_;
    // Kafka discards a whole response that exceeds the quota, so this limit shrinks until one fits.
    std::uint64_t response_bytes_ = kMaxResponseBytes;
    std::uint64_t next_fetch_ns_ = 0;
};

}  // namespace walrus::client::backup
