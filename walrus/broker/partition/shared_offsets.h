// SharedOffsets: how far a partition can be read, published by its shard for the main loop.
#pragma once

#include <atomic>
#include <cstdint>
#include <optional>

#include "walrus/broker/types.h"

namespace walrus::broker {

// One thread stores, and any thread loads.  The order of the accesses keeps a loaded last stable
// offset at or below the loaded high watermark.
class SharedOffsets {
public:
    void store(const ReadableOffsets& offsets) {
        open_bytes_.store(offsets.open_bytes, std::memory_order_relaxed);
        high_watermark_.store(offsets.high_watermark.value, std::memory_order_relaxed);
        stable_.store(offsets.stable ? offsets.stable->value : kUnknown, std::memory_order_release);
    }
    // The log start offset is not set, because the metadata has it.
    ReadableOffsets load() const {
        const std::uint64_t stable = stable_.load(std::memory_order_acquire);
        return {.high_watermark = Offset{high_watermark_.load(std::memory_order_relaxed)},
                .stable = stable == kUnknown ? std::nullopt : std::optional(Offset{stable}),
                .open_bytes = open_bytes_.load(std::memory_order_relaxed)};
    }

private:
    static constexpr std::uint64_t kUnknown = UINT64_MAX;

    std::atomic<std::uint64_t> high_watermark_ = 0;
    std::atomic<std::uint64_t> stable_ = kUnknown;
    std::atomic<std::uint64_t> open_bytes_ = 0;
};

}  // namespace walrus::broker
