// Backoff: decides when a state machine that counts ticks repeats a request.
#pragma once

#include <algorithm>
#include <cstdint>

namespace walrus {

class Backoff {
public:
    // Lets one tick pass, and returns true if the request is due again.  The first interval is
    // `first_ticks`.  It doubles with each repetition, up to `max_ticks`.
    bool tick(std::uint32_t first_ticks, std::uint32_t max_ticks) {
        interval_ticks_ = std::max(interval_ticks_, first_ticks);
        if (++waited_ticks_ < interval_ticks_) return false;
        waited_ticks_ = 0;
        interval_ticks_ = std::min(2 * interval_ticks_, max_ticks);
        return true;
    }
    // Begins the current interval again.
    void restart() { waited_ticks_ = 0; }
    // Returns to the first interval.
    void reset() { waited_ticks_ = interval_ticks_ = 0; }

private:
    std::uint32_t waited_ticks_ = 0;
    std::uint32_t interval_ticks_ = 0;
};

}  // namespace walrus
