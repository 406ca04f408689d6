// Estimates how large a Kafka workload this machine can run.
#pragma once

#include <cstddef>
#include <string>

#include "harness/scenario/scale.h"

namespace walrus::harness {

// `data` is the directory for the brokers' data, which need not exist yet.  Each of the `workers`
// is assumed to be as large as this machine.
MachineCapacity machine_capacity(const std::string& data, std::size_t workers);

}  // namespace walrus::harness
