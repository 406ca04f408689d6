// The restart of one node in a rolling restart, which may change its program or configuration.
#pragma once

#include <cstdint>
#include <memory>

#include "harness/resilience/fault/fault.h"

namespace walrus::harness {

// For kRollingRestart.
std::unique_ptr<Fault> make_restart_fault(const FaultPlan& plan, const FaultTools& tools,
                                          std::uint32_t node);

}  // namespace walrus::harness
