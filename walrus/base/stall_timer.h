// StallTimer: counts the ticks during which pending work has made no progress.
#pragma once

#include <cstdint>
#include <utility>

namespace walrus {

class StallTimer {
public:
    // Advances by one tick, and returns the length of the current stall.  `progress` is any number
    // that changes whenever work completes.
    std::uint32_t tick(bool is_pending, std::uint64_t progress) {
        const bool has_progressed = std::exchange(progress_, progress) != progress;
        ticks_ = is_pending && !has_progressed ? ticks_ + 1 : 0;
        return ticks_;
    }
    std::uint32_t ticks() const { return ticks_; }

private:
    std::uint64_t progress_ = 0;
    std::uint32_t ticks_ = 0;
};

}  // namespace walrus
