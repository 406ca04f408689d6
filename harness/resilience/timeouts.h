// How long a fault injection run waits for the system under test.
#pragma once

#include <cstdint>
#include <string>

#include "harness/scenario/resilience.h"

namespace walrus::harness {

// Returns the time that a node of the named system may take to become ready after a fault.
std::uint64_t restart_timeout_ms(const ResilienceScenario& scenario, const std::string& system);

// Returns the time for which a healed system may acknowledge nothing.
std::uint64_t write_timeout_ns(const ResilienceCheck& check);

// Returns the time after which the worker process counts as hung.  It covers the worker's own
// timeouts, whose errors name the cause.  `slack_ms` is the allowance for unplanned work.
std::uint64_t worker_timeout_ms(const ResilienceScenario& scenario, const SystemSpec& system,
                                std::uint64_t slack_ms);

}  // namespace walrus::harness
