// Faults after which a node is another member: it lost its disk, or was taken out of the system.
#pragma once

#include <cstdint>
#include <memory>

#include "harness/resilience/fault/fault.h"

namespace walrus::harness {

// For kWipe, kWipedFirst, kRecycle, kDecommission and kDestroy.
std::unique_ptr<Fault> make_membership_fault(const FaultPlan& plan, const FaultTools& tools,
                                             std::uint32_t node);

}  // namespace walrus::harness
