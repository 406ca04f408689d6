// PeriodicTask: calls a function at a fixed interval, on a thread of its own.
#pragma once

#include <algorithm>
#include <cstdint>
#include <functional>
#include <stop_token>
#include <thread>
#include <utility>

#include "harness/metrics/paced_clock.h"

namespace walrus::harness {

// The first call is made immediately.  Calls that fall due during a slow call are skipped.  The
// destructor waits for the call in progress, which should return soon after its token is stopped.
class PeriodicTask {
public:
    using Work = std::function<void(const std::stop_token&)>;

    PeriodicTask(PacedClock& clock, std::uint64_t interval_ns, Work work)
        : thread_([&clock, interval_ns, work = std::move(work)](const std::stop_token& stop) {
              run(clock, interval_ns, work, stop);
          }) {}

    void begin_stop() { thread_.request_stop(); }

private:
    static void run(PacedClock& clock, std::uint64_t interval_ns, const Work& work,
                    const std::stop_token& stop) {
        constexpr std::uint64_t kStopCheckNs = 100'000'000;
        for (std::uint64_t due_ns = clock.monotonic_ns(); !stop.stop_requested();) {
            const std::uint64_t now_ns = clock.monotonic_ns();
            if (now_ns < due_ns) {
                clock.wait_until(std::min(due_ns, now_ns + kStopCheckNs));
                continue;
            }
            work(stop);
            due_ns += ((clock.monotonic_ns() - due_ns) / interval_ns + 1) * interval_ns;
        }
    }

    std::jthread thread_;
};

}  // namespace walrus::harness
