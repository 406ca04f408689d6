// PhaseMonitor: follows one phase of a Kafka workload until its clients are done.
#pragma once

#include <sys/types.h>

#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <vector>

#include "harness/metrics/resource_use.h"
#include "harness/streams/load_generator.h"
#include "harness/workload/figures.h"
#include "harness/workload/load.h"

namespace walrus::harness {

// Receives one line about the running load, about once a second.
using LiveProgress = std::function<void(const std::string&)>;

// Everything that is referred to must outlive the monitor.
struct MonitorTools {
    LoadGenerator& generator;
    Streams& streams;
    const TopicSet& topics;
    const LoadRequest& request;
    PacedClock& clock;
    const std::vector<pid_t>& brokers;
    const LiveProgress& progress;                 // May be empty.
    const std::function<bool()>& is_interrupted;  // May be empty.
    bool tolerates_errors;                        // A failed delivery does not end the phase.
};

// A snapshot of the clients and of the brokers' processes.
struct PhaseMoment {
    std::uint64_t at_ns = 0;
    GeneratorStatus clients;
    ResourceTotals resources;
    std::vector<std::string> metrics = {};  // Streams::scrape_brokers(), without local brokers.
};

struct PhaseObservation {
    PhaseMoment begin;  // The beginning of the window.
    PhaseMoment end;    // The end of the window, or of the work if that came first.
    // For a backlog, the first moment at which the groups had caught up.
    std::optional<PhaseMoment> caught_up;
    std::vector<std::uint64_t> lag;  // Summed over the groups, at the end of each interval.
    Activity begin_activity;
    Activity end_activity;
    GeneratorStatus last_status;
    std::string error;  // Why the phase ended early, or "".
};

// Watches the phase that the generator has begun.  It returns when the producers are done and, if
// the phase consumes, every group has reached the last acknowledged record of each partition.
// Fails only if the generator cannot be reached.
Result<PhaseObservation> monitor_phase(const MonitorTools& tools, const StreamPhase& phase);

}  // namespace walrus::harness
