// Chooses the systems for an OpenMessaging workload, and reads that project's Kafka driver files.
#pragma once

#include <string>
#include <vector>

#include "harness/scenario/scenario.h"

namespace walrus::harness {

struct OmbTarget {
    std::vector<SystemSpec> systems;
    Durability durability = Durability::kDisk;
    bool is_engine = false;  // The system is embedded, so it has no partitions or groups.
};

// Returns what the options select.  Without any, that is one walrusd in durability class disk.  An
// override of system.0.driver selects that driver, and gives the system its name.
//
// Fails with kInvalidArgument if the driver file is invalid or is not for Kafka.
Result<OmbTarget> choose_omb_target(const OmbOptions& options,
                                    const std::vector<Override>& overrides);

}  // namespace walrus::harness
