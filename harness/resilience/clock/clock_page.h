// The memory that the harness shares with the clock library in a node.
#pragma once

#include <atomic>
#include <cstdint>

namespace walrus::harness {

// The environment variable with the path of the file that holds the page.
inline constexpr const char* kClockPageVariable = "WALRUS_HARNESS_CLOCK";

struct ClockPage {
    std::atomic<std::int64_t> offset_ns;       // The harness writes it.
    std::atomic<std::int64_t> seen_offset_ns;  // The node writes the offset that it last applied.
};

}  // namespace walrus::harness
