// StreamSession: runs a Kafka workload against an open system and computes its figures.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "harness/streams/load_generator.h"
#include "harness/streams/phase_monitor.h"
#include "harness/streams/stream_check.h"
#include "harness/workload/load.h"
#include "harness/workload/session.h"

namespace walrus::harness {

struct StreamOptions {
    std::unique_ptr<LoadGenerator> generator = {};  // Null runs the clients in this process.
    LiveProgress progress = {};
    // If this returns true, the load ends with the error "interrupted".  It may be empty.
    std::function<bool()> is_interrupted = {};
};

// Used by one thread.  `system`, `request` and `clock` must outlive the session.
class StreamSession {
public:
    // Creates the topics, connects the clients, and waits until the consumer groups are stable.
    static Result<std::unique_ptr<StreamSession>> open(System& system, const LoadRequest& request,
                                                       PacedClock& clock, StreamOptions options);

    // Runs the row's measure.  Failed deliveries are counted and the load continues, except in a
    // search for the highest rate.  If the load ends early, the report has the reason in
    // first_error, and the figures up to that moment.
    Result<PhaseReport> run_measure();
    // Runs one window of the row's load.  The first failed delivery ends it.
    Result<PhaseReport> run_window(std::uint64_t warmup_ns, std::uint64_t duration_ns);
    // Offers load for `duration_ns`, and measures until all of it has been acknowledged and
    // consumed.
    Result<PhaseReport> run_turn(std::uint64_t duration_ns);
    // Stops the clients, fills in the totals of `write`, and returns what check_streams() needs.
    Result<StreamEvidence> finish(WriteFigures& write);
    // Returns the most by which a worker's clock may have been off, or 0 without workers.
    std::uint64_t clock_error_ns() const { return options_.generator->clock_error_ns(); }

private:
    struct PhaseResult;

    StreamSession(System& system, const LoadRequest& request, PacedClock& clock,
                  StreamOptions options);

    Status start_clients();
    Status wait_for_stable_groups();
    // Returns the next phase of the row's load.  With `duration_ns` 0 it has no time limit.
    StreamPhase next_phase(std::uint64_t warmup_ns, std::uint64_t duration_ns);
    Result<PhaseResult> run_phase(const StreamPhase& phase);
    Result<PhaseReport> run_backlog();
    Result<PhaseReport> search_max_rate();

    Streams& streams_;
    const LoadRequest& request_;
    const Workload& workload_;
    PacedClock& clock_;
    const std::vector<pid_t> brokers_;
    TopicSet topics_;
    StreamOptions options_;
    std::uint32_t phases_ = 0;
    bool tolerates_errors_ = false;
};

}  // namespace walrus::harness
