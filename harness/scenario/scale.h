// Decides whether a machine can run a Kafka workload, and scales a workload down on request.
#pragma once

#include <cstdint>

#include "harness/scenario/scenario.h"

namespace walrus::harness {

struct MachineCapacity {
    std::uint64_t clients = 0;  // Producers and consumers, on this machine or on all workers.
    // These two limit only brokers that the harness starts, and count every replica.
    std::uint64_t partitions = 0;
    std::uint64_t disk_bytes = 0;
};

// Divides the rate, the backlog and the number of topics of each Kafka workload by `factor`.  If
// there are fewer topics than that, the rest of the factor divides the partitions and clients of
// the remaining topic.  The title states the factor.
void scale_down(Scenario& scenario, std::uint64_t factor);

// Fails with kResourceExhausted if a Kafka workload exceeds `capacity`.  The message names the
// limit and the smallest factor for scale_down() that makes the scenario fit.
Status check_capacity(const Scenario& scenario, const MachineCapacity& capacity);

}  // namespace walrus::harness
