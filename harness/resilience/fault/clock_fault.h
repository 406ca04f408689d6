// Faults that set a node's wall clock forward or back.
#pragma once

#include <cstdint>
#include <memory>

#include "harness/resilience/fault/fault.h"

namespace walrus::harness {

std::unique_ptr<Fault> make_clock_fault(const FaultPlan& plan, const FaultTools& tools,
                                        std::uint32_t node);

}  // namespace walrus::harness
