// Faults of a disk: power cuts, syncs that fail, slowness.  They need a FaultDisk under the nodes.
#pragma once

#include <cstdint>
#include <memory>

#include "harness/resilience/fault/fault.h"

namespace walrus::harness {

// For kPowerLoss, kEioOnSync and kSlowDisk.  kPowerLoss also works on the volumes of `tools.disks`.
std::unique_ptr<Fault> make_disk_fault(const FaultPlan& plan, const FaultTools& tools,
                                       std::uint32_t node);

// Fails if the nodes' data directories received too few bytes to hold `acknowledged` records of the
// load.  The system then stores its records elsewhere, and a disk fault proves nothing.  The
// check is stricter if `bytes_elsewhere`, the size of the nodes' other files, could hold the
// records.
Status check_records_on_disk(FaultDisk& disk, const ResilienceLoad& load,
                             std::uint64_t acknowledged, std::uint64_t bytes_elsewhere = 0);

// As check_records_on_disk(), for nodes without a FaultDisk.  It goes by the size of their files.
Status check_records_in_data(const Nodes& nodes, const ResilienceLoad& load,
                             std::uint64_t acknowledged);

// Returns the size of the files in the nodes' working directories, without data and server logs.
std::uint64_t bytes_outside_data(const Nodes& nodes);

}  // namespace walrus::harness
