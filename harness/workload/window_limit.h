// Decides whether the clients' window, which is the workload's `outstanding`, limited the rate.
//
// A full window proves nothing, because a saturated system fills any window.  The two cases differ
// in what a larger window does.  If the window was the limit, the system acknowledges more records.
// If the system is saturated, the additional records only wait longer.
#pragma once

#include <cstdint>
#include <functional>

#include "harness/scenario/scenario.h"
#include "harness/workload/session.h"

namespace walrus::harness {

// Present in WriteFigures::counters if the window limited the rate.  The value is the evidence.
inline constexpr const char* kWindowLimit = "window_limit";

// A short open load after the measurement.  Its figures are not part of the result.
struct WindowProbe {
    std::uint64_t rate_per_s = 0;
    std::uint32_t outstanding = 0;
    std::uint64_t warmup_ns = 0;
    std::uint64_t duration_ns = 0;
};

using RunWindowProbe = std::function<Result<PhaseReport>(const WindowProbe&)>;

// Sets kWindowLimit in `measured` if probes show that the window kept a fixed rate from being
// reached, or a rate search from finding a higher rate.  It runs no probe unless the window can
// have been full.  The error of a probe becomes the first_error of `measured`.
void check_window_limit(const Row& row, const RunWindowProbe& run_probe, PhaseReport& measured);

}  // namespace walrus::harness
