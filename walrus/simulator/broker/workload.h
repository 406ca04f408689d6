// Workload: the simulated clients of one area of the broker, with their checkers.
#pragma once

#include <memory>
#include <string>

#include "walrus/simulator/broker/broker_cluster.h"

namespace walrus::broker_sim {

// The constructor creates the topics and starts the clients.  The checkers report violations to the
// SimContext while the clients run.
class Workload {
public:
    virtual ~Workload() = default;

    // Winds the clients down and runs the final checks.  It is called repeatedly once the cluster
    // is healthy again.  Returns what it still waits for, or "" when it has finished.
    virtual std::string finish() = 0;
};

}  // namespace walrus::broker_sim
