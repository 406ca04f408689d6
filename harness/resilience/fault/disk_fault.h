// Faults of a disk: power cuts, syncs that fail, slowness.  They need a FaultDisk under the nodes.
#pragma once

#include <cstdint>
#include <memory>

#include "harness/resilience/fault/fault.h"

namespace walrus::harness {

// For kPowerLoss, kEioOnSync and kSlowDisk.
std::unique_ptr<Fault> make_disk_fault(const FaultPlan& plan, const FaultTools& tools,
                                       std::uint32_t node);

}  // namespace walrus::harness
