// Measures the availability of a run from its history, and compares it with the limits.  Pure.
//
// harness/docs/availability.md defines each measure.
#pragma once

#include <array>
#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "harness/resilience/availability/service_gaps.h"
#include "harness/scenario/availability_limits.h"

namespace walrus::harness {

enum class LimitVerdict { kNoLimit, kMet, kNotMeasured, kInconclusive, kMissed };

struct AvailabilityValue {
    // In the unit of the measure's key.  It is infinite for something that never happened.
    std::optional<double> value = {};
    std::string detail = {};  // Where the value occurred, or why there is none.
    std::optional<std::uint64_t> limit = {};
    LimitVerdict verdict = LimitVerdict::kNoLimit;
};
using AvailabilityValues = std::map<AvailabilityMeasure, AvailabilityValue>;

struct Availability {
    AvailabilityValues values = {};  // It has every measure.
    TimeSpan window = {};            // The part of the run that was measured.
    std::uint64_t late_after_ns = 0;
    std::uint64_t partitions = 0;  // The number of partitions whose records were measured.
    // By Service, the gaps that are longer than late_after_ns.
    std::array<std::vector<ServiceGap>, kServiceNames.size()> outages = {};
    std::vector<std::string> disturbances = {};  // The reasons to doubt the run's timing.
};

Availability judge_availability(const History& history, const AvailabilityLimits& limits);

}  // namespace walrus::harness
