// Prover: the proving half of the harness as the command line sees it; harness/resilience has it. A
// build that only measures is without one.
#pragma once

#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "harness/cli/commands.h"
#include "harness/report/bundle.h"
#include "harness/runner/job.h"
#include "harness/runner/runner.h"
#include "harness/scenario/resilience.h"

namespace walrus::harness {

// Whether a scenario's deliberate defect of a server was caught, and as what.
struct MatrixRow {
    std::string defect;  // The scenario's name is the defect's.
    std::string title;
    std::vector<std::string> expected;  // Anomalies.
    std::vector<std::string> found;
    std::string controls;  // "walrusd: passed".
    bool caught = false;
    std::string why_not;  // Of a defect that was not caught.
    std::string bundle;
};

// How alarming the result of a run is, mildest first.
enum class Severity { kPassed, kUnproven, kViolation };

// One system of one scenario on the page of a suite.
struct SuiteRow {
    std::string scenario = {};
    std::string title = {};
    std::string outcome = {};   // "passed", "safety violation", "skipped".
    std::string sentence = {};  // "walrusd lost 929 of 2,885 acknowledged records".
    Severity severity = Severity::kUnproven;
    std::string picture = {};  // An SVG element that shows the records over time; may be empty.
    std::string bundle = {};   // Empty if the run left none.
};

// One system under the faults of one scenario, in the table of losses.
struct LossCell {
    std::string system = {};  // Its title.
    std::string version = {};
    std::string durability = {};
    std::string fault = {};
    std::string source = {};
    std::string outcome = {};
    std::uint64_t acknowledged = 0;
    std::uint64_t lost = 0;
    bool is_counted = false;   // Every acknowledged record was looked for.
    bool is_expected = false;  // The run passed the scenario's checks.
};

// One system under the faults of one scenario, in the picture of unavailable seconds.
struct OutageBar {
    std::string fault = {};  // The scenario's title.
    std::string system = {};
    std::string durability = {};
    std::optional<std::uint64_t> unavailable_ns = {};  // Absent if the run does not show it.
    std::uint64_t late_after_ns = 0;
    std::string remark = {};
    bool is_disturbed = false;
};

struct ExploreOptions {
    std::string system;               // It may be empty if the scenario has only one.
    std::vector<std::string> faults;  // Empty means all that the system must survive.
    std::uint64_t seed = 1;
    std::uint64_t duration_ns = 0;
    std::uint64_t shrink_ns = 0;
    std::uint64_t max_runs = UINT64_MAX;
    std::string only = {};        // "crash-points" or "schedules".  Empty means both.
    std::string replay = {};      // The directory of a finding to check again, instead of a search.
    std::uint64_t records = 600;  // The length of the recorded run.
    std::uint64_t max_record_bytes = 20'000;
    std::uint64_t max_states = UINT64_MAX;
    std::vector<std::string> operations = {};  // Names, "all" or "none".  Empty means the default.
};

struct ShrinkOptions {
    std::uint64_t duration_ns = 0;
    // Restores the copy of a bundle's files.  It is null if the scenario uses the user's own files.
    std::function<Status()> refresh_files = {};
};

struct ProofEnd {
    ExitCode code = ExitCode::kSetupFailed;
    bool skipped = false;               // Nothing was run for want of what it needs.
    std::optional<MatrixRow> row = {};  // Of a scenario with a deliberate defect.
    std::vector<SuiteRow> suite_rows = {};
    std::vector<LossCell> losses = {};
    std::vector<OutageBar> outages = {};
};

class Prover {
public:
    virtual ~Prover() = default;

    // Runs one, prints what came out and where the page is.  Thread-safe.
    virtual ProofEnd run(const ProofTask& task, const Registry& registry, const RunOptions& options,
                         const Terminal& terminal) = 0;
    // Prints the matrix; of several scenarios also as matrix.json and matrix.html in `directory`.
    virtual Status report_matrix(const std::vector<MatrixRow>& rows, const std::string& directory,
                                 Output output) = 0;
    // Writes suite.html, and availability.svg where it applies, in `directory` if several scenarios
    // ran.  `paths` are the files that the user named.  `ends` has no value for a scenario that a
    // signal kept from starting.
    virtual Status report_suite(const std::vector<std::string>& paths,
                                const std::vector<std::optional<ProofEnd>>& ends,
                                const std::string& directory, Output output) = 0;
    // Prints the table of losses, and writes losses.svg and losses.json in `directory` unless that
    // is empty.
    virtual Status report_losses(const std::vector<LossCell>& cells, const std::string& directory,
                                 Output output) = 0;
    // Runs the scenario's load under random faults, and prints the result.
    virtual ExitCode explore(const ProofTask& task, const ExploreOptions& limits,
                             const Registry& registry, const RunOptions& options,
                             const Terminal& terminal) = 0;
    // Returns the names of the systems that ran for a bundle, or only of those with a violation.
    // Fails if there are none.
    virtual Result<std::vector<std::string>> recorded_systems(const std::string& bundle,
                                                              bool only_violations) = 0;
    // Runs the scenario of `bundle` again, and prints whether the outcomes are the recorded ones.
    virtual ExitCode replay(const ProofTask& task, const std::string& bundle,
                            const Registry& registry, const RunOptions& options,
                            const Terminal& terminal) = 0;
    // Reduces the violation that `bundle` recorded for the task's only system, and prints the
    // result.
    virtual ExitCode shrink(const ProofTask& task, const std::string& bundle,
                            const ShrinkOptions& limits, const Registry& registry,
                            const RunOptions& options, const Terminal& terminal) = 0;
    // Fails, and says what to do, if this user cannot inject the fault on this host.
    virtual Status check_can_inject(FaultKind kind) = 0;
    // Returns the function that sets up a benchmark's named conditions.
    virtual TestbedFactory testbed_factory() = 0;
    // Returns the function that starts the object store of a row with steps.
    virtual RowObjectStoreFactory object_store_factory() = 0;
    // The child's side of run(), as ProveJob.
    virtual Status do_job(const Registry& registry, const Job& job,
                          std::shared_ptr<void>& held) = 0;

    // True: the directory holds the bundle of a resilience scenario.
    virtual bool is_bundle(const std::string& path) = 0;
    // `path`: a bundle, or a history alone (then nothing is expected, allowed or timed, unless
    // `scenario` names the file that says so).
    virtual ExitCode judge(const std::string& path, const std::string& scenario, Output output) = 0;
    // Judges the bundles again, and returns the picture of their unavailable seconds as SVG.  Fails
    // if a bundle has no table [availability].
    virtual Result<std::string> draw_outages(const std::vector<std::string>& bundles) = 0;
    // Hashes every file, judges every history again and compares with what the bundle says.
    virtual Result<Verification> verify(const std::string& bundle) = 0;
};

// Of a build without one.
Error no_prover();

}  // namespace walrus::harness
