// A whole load: everything a row asks for, against one open system.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <string>

#include "harness/driver/driver.h"
#include "harness/metrics/machine.h"
#include "harness/metrics/paced_clock.h"
#include "harness/scenario/scenario.h"
#include "harness/workload/figures.h"
#include "harness/workload/journal.h"

namespace walrus::harness {

class LoadSession;
struct PhaseReport;

struct LoadRequest {
    Row row;
    std::uint64_t seed = 0;
    std::uint64_t run_id = 0;
    BlockDevice device;                // Whose counters are read at both ends of the window.
    std::string files = {};            // Of the system: where a cold reader finds nothing cached.
    std::uint32_t slower_percent = 0;  // A deliberate delay of every append.
    bool watches_machine = true;       // For figures.activity.
    // Just before the system was opened; for its footprint.
    Activity before = {};
    std::uint64_t begin_ns = 0;
    std::function<bool()> is_interrupted = {};  // A rate search checks it before each step.
};

struct LoadReport {
    WriteFigures write;  // Without what only the caller knows: open_ns, configuration, counters.
    ReadFigures read;    // Empty when the row has no readers.
    Journal journal;
    std::string first_error;     // Of any writer or reader; "" when all went well.
    std::uint64_t begin_ns = 0;  // When the measurement window began, or 0.
};

// Makes the topics, runs writers and readers as the row's measure asks, merges what they saw.  An
// error means that the load could not begin; a failed append is first_error of the report.
//
//   append, scan, restart, tail   one window; with workload.max_bytes it ends when that much
//                                 payload is acknowledged
//   max-rate                      one window per step of the search
//   catch-up, drain               workload.max_bytes are written, then the readers begin
//   footprint                     one record, then nothing (footprint.h)
Result<LoadReport> run_load(System& system, const LoadRequest& request, PacedClock& clock);

// The first_error of a load that a signal has ended.
inline constexpr const char* kLoadInterrupted = "interrupted";

// Returns the interval at which a search step of this length samples its backlog.
std::uint64_t search_interval_ns(std::uint64_t duration_ns);
// Searches for the highest sustained rate.  Returns the figures of the last step, which is the
// confirming one when there is one.
using RunSearchStep = std::function<Result<PhaseReport>(std::uint64_t rate_per_s, bool confirms)>;
Result<PhaseReport> search_max_rate(const Row& row, std::uint64_t start_per_s,
                                    const RunSearchStep& run_step);

// A load in turns, for rows whose measure is one window (kAppend, kTail): the system rests between
// them.  `system`, `request` and `clock` outlive the session.
Result<std::unique_ptr<LoadSession>> begin_turns(System& system, const LoadRequest& request,
                                                 PacedClock& clock);
// Offers load for `duration_ns`, and measures until all of it has been acknowledged and read.
Result<PhaseReport> take_turn(LoadSession& session, const Row& row, std::uint64_t duration_ns);

}  // namespace walrus::harness
