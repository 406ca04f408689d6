// Faults of the network: links that are cut or slow.
#pragma once

#include <cstdint>
#include <memory>

#include "harness/resilience/fault/fault.h"

namespace walrus::harness {

// `plan.kind` is one of them; `node` is its target.
std::unique_ptr<Fault> make_network_fault(const FaultPlan& plan, const FaultTools& tools,
                                          std::uint32_t node);

}  // namespace walrus::harness
