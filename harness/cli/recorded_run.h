// Opens the bundle that `replay` or `shrink` was given, and prepares its scenario and its files.
#pragma once

#include <optional>
#include <string>
#include <vector>

#include "harness/scenario/resilience.h"
#include "harness/scenario/scenario_files.h"

namespace walrus::harness {

struct RecordedRunArguments {
    std::string bundle = {};
    std::string files = {};  // A directory that replaces the bundle's copies.
    std::vector<Override> overrides = {};
};

class RecordedRun {
public:
    enum class Kind { kFaults, kBenchmark, kCrashPoint };

    // The path can also be the output of `explore` or `shrink` with one failure.  Fails, and says
    // what to pass, if the path is no bundle.
    static Result<RecordedRun> open(RecordedRunArguments arguments);

    Kind kind() const { return kind_; }
    const std::string& bundle() const { return arguments_.bundle; }

    // Chooses the directory in which the runs get their copy of the bundle's files.
    void place_files_in(const std::string& data_directory);
    // Makes that copy again, so that no run changes the bundle or sees what an earlier run wrote.
    Status refresh_files() const;
    // Deletes that copy.
    void remove_files() const;
    // Returns the sentences that say where the files come from, if that could surprise the user.
    std::vector<std::string> notes() const;

    // Return the scenario of the bundle, whose paths lead to the files.  Call refresh_files()
    // first.
    Result<ProofTask> load_faults() const;
    Result<Scenario> load_benchmark() const;
    // Fails, and says what to copy or to pass, if files that the scenario needs are missing.
    Status check_files(const std::vector<SystemSpec>& systems,
                       const std::vector<FaultPlan>& faults) const;

private:
    // Decides where the files that were left out of the bundle come from.
    void choose_files();
    // Returns the directory from which the scenario's paths start, or "" if it has none.
    std::string directory() const;

    RecordedRunArguments arguments_;
    Kind kind_ = Kind::kFaults;
    std::optional<FilesRecord> record_;
    std::vector<std::string> borrowed_;  // Left-out files that the original directory still has.
    std::vector<std::string> missing_;   // Left-out files that it no longer has.
    bool uses_originals_ =
        false;  // A borrowed file cannot be copied, so the run is in the original.
    std::string data_directory_;
};

}  // namespace walrus::harness
