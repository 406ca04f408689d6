// RequestMemory: how much of the memory budget a Kafka request reserves before it starts.
//
// A Produce request reserves its batches, and a large Fetch request the state of its partitions.
// The size of another response is not known in advance.  So an API whose recent responses were
// large reserves their size, and any other API never waits.
#pragma once

#include <algorithm>
#include <array>
#include <cstdint>

#include "walrus/base/big_endian.h"
#include "walrus/net/connection_handler.h"
#include "walrus/protocol/kafka/api.h"

namespace walrus::node::kafka {

// Shared by the connections of one event loop.
class RequestMemory {
public:
    // Returns the API key with which a frame begins, or -1 if it is too short.
    static std::int16_t api_key_of(Bytes frame) {
        return frame.size() < 2 ? std::int16_t{-1} : load_be<std::int16_t>(frame.data());
    }

    net::MemoryNeed need_of(Bytes frame) const {
        const std::int16_t key = api_key_of(frame);
        if (is(key, ApiKey::kProduce))
            return {net::MemoryKind::kAppends, frame.size() + kProduceStateBytes};
        if (is(key, ApiKey::kFetch) && frame.size() >= kLargeFetchBytes)
            return {net::MemoryKind::kFetchRequests, frame.size() * kFetchStatePerByte};
        if (!is_estimated(key)) return {};
        const std::uint64_t bytes = response_bytes_[static_cast<std::size_t>(key)];
        // A ShareFetch request may wait for records, so it must not hold up other responses.
        return {is(key, ApiKey::kShareFetch) ? net::MemoryKind::kCatchUpFetches
                                             : net::MemoryKind::kResponses,
                bytes >= kLargeResponseBytes ? bytes : 0};
    }

    // Updates the estimate of an API.  It follows a larger response immediately, and decays slowly.
    void note_response(std::int16_t key, std::uint64_t size_bytes) {
        if (!is_estimated(key)) return;
        std::uint64_t& estimate = response_bytes_[static_cast<std::size_t>(key)];
        estimate = std::max(size_bytes, estimate - estimate / 8);
    }

private:
    using ApiKey = protocol::kafka::ApiKey;

    static constexpr std::size_t kKeys =
        static_cast<std::size_t>(protocol::kafka::kApis.back().key) + 1;
    static constexpr std::uint64_t kProduceStateBytes = 512;
    static constexpr std::uint64_t kLargeFetchBytes = 2 << 10;
    // A partition takes about 30 bytes in the request, and 300 while the fetch runs.
    static constexpr std::uint64_t kFetchStatePerByte = 10;
    static constexpr std::uint64_t kLargeResponseBytes = 16 << 10;

    static bool is(std::int16_t key, ApiKey api) { return key == static_cast<std::int16_t>(api); }
    // The group protocols are exempt: a rebalance must not wait, and can take minutes.
    static bool is_estimated(std::int16_t key) {
        return key >= 0 && static_cast<std::size_t>(key) < kKeys && !is(key, ApiKey::kProduce) &&
               !is(key, ApiKey::kFetch) && !is(key, ApiKey::kJoinGroup) &&
               !is(key, ApiKey::kSyncGroup) && !is(key, ApiKey::kConsumerGroupHeartbeat) &&
               !is(key, ApiKey::kOffsetCommit) && !is(key, ApiKey::kShareGroupHeartbeat) &&
               !is(key, ApiKey::kShareAcknowledge);
    }

    std::array<std::uint64_t, kKeys> response_bytes_ = {};
};

}  // namespace walrus::node::kafka
