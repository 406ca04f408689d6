// Faults that leave a node running, but slow down or block its disk, link, ports, DNS lookups or
// object store.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <string>

#include "harness/resilience/fault/fault.h"

namespace walrus::harness {

// Returns why the scenario's disk limits cannot apply to block devices, or nothing if they can or
// if there are no limits.
std::optional<std::string> why_disk_limits_use_fuse(const ResilienceScenario& scenario);

// Returns a fault of the kind kHungDisk, kThrottleDisk, kThrottleLink, kClosePort or kSlowDns, or
// one of the object store.  `tools` must have the part that the kind acts on.
std::unique_ptr<Fault> make_gray_fault(const FaultPlan& plan, const FaultTools& tools,
                                       std::uint32_t node);

}  // namespace walrus::harness
