// prove: one system under load, broken as a scenario says, and everything written down.
#pragma once

#include <cstdint>
#include <string>

#include "harness/driver/driver.h"
#include "harness/metrics/paced_clock.h"
#include "harness/resilience/clock/node_clocks.h"
#include "harness/resilience/ending/final_crash_plan.h"
#include "harness/resilience/fault/dns_server.h"
#include "harness/resilience/faultfs/fault_disk.h"
#include "harness/resilience/faultfs/node_disks.h"
#include "harness/resilience/network/network.h"
#include "harness/resilience/network/object_store_proxy.h"
#include "harness/resilience/steps/step_threads.h"
#include "harness/scenario/resilience.h"

namespace walrus::harness {

struct ProveRequest {
    const ResilienceScenario& scenario;
    std::string system = {};   // Its name in the scenario.
    std::string version = {};  // As its driver says.
    std::uint64_t run_id = 0;
    std::string history = {};       // Path of the file to write.
    std::string logs = {};          // Directory for the nodes' logs.
    Network* network = nullptr;     // Between the nodes; outlives the system.
    std::string network_text = {};  // What it is, for the history.
    FaultDisk* disk = nullptr;      // Under the nodes, for faults that need it.
    NodeClocks* clocks = nullptr;   // Null unless the scenario has clock faults.
    std::string directory = {};     // The run's working directory, for the files of faults.
    // Each read asks the system.  A Kafka client instead returns what it has prefetched, so its
    // empty reads say nothing about the end of the log.
    bool has_synchronous_reads = false;
    // A broker of Apache Kafka that was cut off serves its old log until it hears of its successor.
    bool has_stale_leaders = false;
    NodeDisks* disks = nullptr;  // Null unless the disks are limited or there are several.
    DnsServer* dns = nullptr;    // Null unless the scenario has slow DNS.
    bool destroys_quorum = false;
    ObjectStoreProxy* object_store = nullptr;  // Null unless the scenario has an object store.
    FinalCrashPlan final_crash = {};           // A power cut needs `disk`, or volumes in `disks`.
    StepThreads* step_threads = nullptr;       // A scenario with faults needs them.
};

// Phases: warm-up, steady, fault (until every fault is healed), healed, final.  In the last one
// nothing is sent any more, every topic is read from its start to its end, and the consumers have
// time to get what is left.  All nodes then crash and restart, and everything is read again.  An
// error means that there is no history worth judging; whatever else happens is in it.
Status prove(System& system, const ProveRequest& request, PacedClock& clock);

}  // namespace walrus::harness
