// PacedClock: a clock that can also be waited for; the harness's only source of time.
#pragma once

#include <cstdint>

#include "walrus/base/clock.h"

namespace walrus::harness {

inline constexpr double kNsPerSecond = 1e9;

// Thread-safe.
class PacedClock : public Clock {
public:
    // Returns at `deadline_ns` of the monotonic clock, or soon after.
    virtual void wait_until(std::uint64_t deadline_ns) = 0;
    // How it reads the time; for the result file.
    virtual const char* source() const = 0;

    // Calls `is_done` every `interval_ns` until it returns true.  Returns false after the timeout.
    template <class IsDone>
    bool poll_until(std::uint64_t timeout_ns, std::uint64_t interval_ns, IsDone is_done) {
        const std::uint64_t deadline_ns = monotonic_ns() + timeout_ns;
        while (!is_done()) {
            if (monotonic_ns() >= deadline_ns) return false;
            wait_until(monotonic_ns() + interval_ns);
        }
        return true;
    }
};

// The machine's clock.  Reads the processor's time stamp counter directly when it is constant and
// unstopped (about 10 ns a reading, half of clock_gettime), calibrated once against CLOCK_MONOTONIC
// and counted from there; otherwise CLOCK_MONOTONIC.
PacedClock& machine_clock();

// Returns CLOCK_MONOTONIC.  NTP corrects its rate, so it drifts least between machines.
PacedClock& kernel_clock();

}  // namespace walrus::harness
