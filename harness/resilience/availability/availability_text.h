// The availability of a run as text and as JSON.
#pragma once

#include <nlohmann/json_fwd.hpp>
#include <string>

#include "harness/resilience/availability/availability.h"

namespace walrus::harness {

// Returns "2.31 s", "12.5 %", "unbounded" or "not measured".
std::string measured_text(const AvailabilityKey& key, const AvailabilityValue& found);
// Returns "at most 5.00 s: met", or "" if there is no limit.
std::string limit_text(const AvailabilityKey& key, const AvailabilityValue& found);
// Returns the reason that a limit which was not met adds to the run's outcome.
std::string limit_reason(const AvailabilityKey& key, const AvailabilityValue& found);

// Returns one line for each measure that has a value or a limit.
std::string availability_lines(const Availability& availability);
nlohmann::json availability_json(const Availability& availability);

}  // namespace walrus::harness
