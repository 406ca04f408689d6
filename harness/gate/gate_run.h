// Runs a gate: counts what a record costs on both builds, then measures rows in pairs.
#pragma once

#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <vector>

#include "harness/driver/driver.h"
#include "harness/gate/accept.h"
#include "harness/gate/build.h"
#include "harness/gate/gate_result.h"
#include "harness/gate/meter.h"
#include "harness/gate/session.h"
#include "harness/gate/thresholds.h"
#include "harness/scenario/scenario.h"
#include "walrus/base/result.h"

namespace walrus::harness {

// The only row or cost that a step of a bisection judges.
struct GateFocus {
    std::string id;
    double threshold = 0;  // As a loss, also for an amount whose rise is otherwise limited.
};

struct GateOptions {
    std::string executable;  // This program.
    std::string out;         // Directory for results and logs; made, must not hold a result.
    std::string data;        // Where systems keep their data; "" = inside `out`.
    std::string command_line;
    SessionRules rules = default_session_rules();
    Thresholds thresholds = {};
    std::optional<GateFocus> focus = {};
    double cost_limit = 0.02;  // Of every cost of a record.
    std::uint64_t seed = 1;
    std::string calibrations = {};  // File of known errors (calibration_file.h); "": none.
    std::string history = {};       // Directory that keeps a small file for each result, or "".
    // Base and head are equal: measures the gate's own errors instead, and adds them to the file.
    bool calibrate = false;
    bool rerun_all = false;  // A suspicion is confirmed with all benchmarks of its command.
    bool counts = true;
    bool times = true;
    std::function<void(const std::string&)> on_progress = {};  // One line about what was done.

    void progress(const std::string& line) const {
        if (on_progress) on_progress(line);
    }
};

// An older commit with which the head is also compared.  See revisions/anchor.h.
struct Anchor {
    // It is empty if there is no anchor, or if the anchor is the base or the head.
    std::optional<Build> build;
    AcceptedLosses accepted;  // The accumulated lines of all commits since the anchor.
    std::vector<std::string> notes;
    std::string problem;  // Why the anchor cannot be measured, or "".
};

// What is compared, and what was said about it.
struct GateSubject {
    Build base;
    Build head;
    Scenario scenario;
    AcceptedLosses accepted;
    BuildOptions build_options = {};
    // If it is set, it measures instead of the scenario.  It gets a directory for temporary files.
    std::function<void(const GateSubject&, const GateOptions&, const std::string&, GateResult&)>
        measure_commands = {};
    Anchor anchor = {};
};

// Every row of the scenario on every one of its systems.
std::vector<GateRow> gate_rows(const Scenario& scenario);

// The following steps are the same for the rows of a scenario and for a user's commands.

// Returns the regression that a commit message accepts for the row or cost `id`.
std::optional<Accepted> accepted_for(const GateSubject& subject, const std::string& id);
// Counts both builds with `count`, and judges the first `kinds` costs.  It repeats that after a
// small rise, because chance only adds to a count.
CountedProgram count_builds(const std::string& name, std::size_t kinds, const GateSubject& subject,
                            const GateOptions& options,
                            const std::function<Result<Costs>(const Build&)>& count);
// Returns a session for the result's rows, which has given up the rows that cannot be measured.
Session begin_session(const GateResult& result, const GateOptions& options, std::uint64_t begin_ns);
// Stores the outcome of each row, and the warning if the budget was too short.
void end_session(const Session& session, const std::string& budget_warning, GateResult& result);
// Adds the calibrated error rates to the rows.  A calibration first measures the rates, from the
// pairs that `pairs_of` returns for a row.  `key_of` names a row in the calibration file.
void add_known_errors(
    const GateOptions& options, GateResult& result,
    const std::function<std::string(std::size_t row)>& key_of,
    const std::function<std::optional<CalibrationPairs>(std::size_t row)>& pairs_of);

// Compares the head with the base, and then with the anchor.
// Writes gate.json, comment.md and junit.xml into `out`, whatever the verdict, and also when it is
// interrupted.  An error: nothing could be begun; kInvalidArgument when the scenario is to blame.
Result<GateResult> run_gate(const GateSubject& subject, const Registry& registry,
                            const GateOptions& options);

}  // namespace walrus::harness
