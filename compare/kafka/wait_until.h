// Waiting for what another process does, by looking again and again.
#pragma once

#include <cstdint>

#include "harness/metrics/paced_clock.h"

namespace walrus::compare {

// Calls `is_done` until it says so; false: the time was over first.
template <class IsDone>
bool wait_until(std::uint64_t patience_ns, IsDone is_done) {
    constexpr std::uint64_t kLookNs = 20'000'000;
    return harness::machine_clock().poll_until(patience_ns, kLookNs, is_done);
}

}  // namespace walrus::compare
