// Window: the measured part of a run, on the monotonic clock.
#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>

namespace walrus::harness {

// Only what is acknowledged within [begin_ns, end_ns) is measured; sending stops at end_ns and
// in-flight appends are waited for.
struct Window {
    std::uint64_t begin_ns = 0;
    std::uint64_t end_ns = 0;
    std::uint64_t interval_ns = 100'000'000;  // Of every series.
    // If this is before end_ns, no append becomes due from this moment on.  The window stays open,
    // so that every append that was due earlier is still sent and measured.
    std::uint64_t stop_ns = UINT64_MAX;

    std::uint64_t load_end_ns() const { return std::min(stop_ns, end_ns); }
    bool contains(std::uint64_t now_ns) const { return now_ns >= begin_ns && now_ns < end_ns; }
    // Of a moment within the window.
    std::size_t interval_of(std::uint64_t now_ns) const {
        return (now_ns - begin_ns) / interval_ns;
    }
};

}  // namespace walrus::harness
