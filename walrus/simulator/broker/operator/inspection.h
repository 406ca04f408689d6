// The read-only requests of monitoring tools.
#pragma once

#include "walrus/simulator/broker/operator/routine.h"

namespace walrus::broker_sim {

// Asks one broker about the cluster, and the coordinator about the workloads' groups and
// transactions.  It is a Routine::Plan.
void plan_inspection(Routine& routine, std::uint64_t round);

}  // namespace walrus::broker_sim
