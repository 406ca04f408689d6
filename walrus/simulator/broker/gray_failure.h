// Injects one partial failure into a healthy cluster, and checks progress while it lasts.
//
// Each failure leaves a healthy, connected majority, and a healthy quorum of every partition.
#pragma once

#include "walrus/simulator/broker/broker_simulation.h"
#include "walrus/simulator/broker/progress_workload.h"

namespace walrus::broker_sim {

// Returns when the failure has ended.  Violations go to the cluster's SimContext.
void run_gray_failure(GrayFailure failure, BrokerCluster& cluster, ProgressWorkload& workload);

}  // namespace walrus::broker_sim
