// Decides whether a client program limited the appends.  This code is pure.
#pragma once

#include <fmt/format.h>

#include <cstdint>

#include "harness/driver/driver.h"
#include "harness/driver/settings.h"

namespace walrus::compare {

// Totals over the client processes that append.  The harness sends a ping before some appends.  A
// ping does not reach the system, so its latency is the time that a request waits for the client.
struct ClientTimings {
    std::uint64_t appends = 0;
    std::uint64_t append_ns = 0;
    std::uint64_t pings = 0;
    std::uint64_t ping_ns = 0;
    std::uint64_t elapsed_ns = 0;
    std::uint64_t busy_ns = 0;  // The time during which at least one request was in flight.
    std::uint64_t cpu_ns = 0;
};

// The client is the bottleneck if it accounts for more than half of the time of the appends.
inline harness::ClientBottleneck find_bottleneck(const ClientTimings& timings) {
    constexpr std::uint64_t kMinPings = 3;
    if (timings.appends == 0 || timings.pings < kMinPings || timings.busy_ns == 0) return {};
    const std::uint64_t append_ns = timings.append_ns / timings.appends;
    const std::uint64_t ping_ns = timings.ping_ns / timings.pings;
    const bool is_saturated = 2 * timings.busy_ns > timings.elapsed_ns;
    if (2 * ping_ns > append_ns) {
        return {
            fmt::format("a request waited {} for the client program, and a whole append took {}",
                        harness::format_duration(ping_ns), harness::format_duration(append_ns)),
            is_saturated};
    }
    if (2 * timings.cpu_ns <= timings.busy_ns) return {};
    return {fmt::format("the client program used the CPU for {} % of the time that appends took",
                        100 * timings.cpu_ns / timings.busy_ns),
            is_saturated};
}

}  // namespace walrus::compare
