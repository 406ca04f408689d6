// Finds the times in which a partition had work to do and completed none.  Pure.
#pragma once

#include <array>
#include <cstdint>
#include <string_view>
#include <vector>

#include "harness/resilience/history/history.h"

namespace walrus::harness {

enum class Service { kWrites, kReads, kCommits };
inline constexpr std::array<std::string_view, 3> kServiceNames = {"writes", "reads", "commits"};

struct ServiceGap {
    std::uint32_t partition = 0;
    TimeSpan time = {};
};

// Returns the gaps that overlap `window`, for the given appends of `history`.  A record is work
// from the time at which it is due, so a write gap is also a gap in reads and commits.  A gap
// starts no earlier than the window.  If service never resumes, the gap ends with the window.
std::vector<ServiceGap> service_gaps(const History& history,
                                     const std::vector<const AppendOp*>& appends, Service service,
                                     TimeSpan window);

// Returns the time for which at least one of the gaps lasted.
std::uint64_t covered_ns(std::vector<ServiceGap> gaps);

}  // namespace walrus::harness
