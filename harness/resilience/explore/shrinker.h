// Reduces a failing scenario to the steps that its failure needs, for `explore` and `shrink`.
#pragma once

#include <map>
#include <nlohmann/json_fwd.hpp>
#include <optional>
#include <string>
#include <vector>

#include "harness/resilience/explore/failure_signature.h"
#include "harness/resilience/explore/trial.h"

namespace walrus::harness {

// Writes failure.toml and failure.json after each step, so that an interruption loses nothing.
class Shrinker {
public:
    // `comment` becomes the first line of failure.toml.  The time limit starts now.
    Shrinker(const TrialRunner& runner, ShrinkOptions limits, FailureSignature signature,
             std::string comment);

    // Runs the scenario until it has the failure.  Returns nothing if the failure does not recur,
    // and fails if the run cannot be set up.
    Result<std::optional<Trial>> reproduce(const std::string& text);
    // Shrinks a run that has the failure.  Fails if the result cannot be saved.
    Status shrink(Trial failure);

    // These three describe the result of shrink().
    std::string text() const;
    nlohmann::json json() const;
    ExitCode exit_code() const;

private:
    // What the runs of one candidate have shown.
    struct Evidence {
        int runs = 0;
        int without_failure = 0;  // Valid runs that passed, or that failed in another way.
    };

    // Runs a candidate until it has the failure, or until `attempts` valid runs had none.  Returns
    // nothing if invalid runs or the time limit left that open.
    std::optional<bool> still_fails(const std::string& text, int attempts);
    Result<Trial> run_once(const std::string& text);
    bool has_time() const;
    Status save() const;
    std::string failure_path() const;

    const TrialRunner& runner_;
    const ShrinkOptions limits_;
    const FailureSignature signature_;
    const std::string comment_;
    const std::uint64_t end_ns_;
    std::optional<Trial> failure_;  // The smallest run that has the failure.
    std::size_t original_faults_ = 0;
    std::map<std::string, Evidence> evidence_;  // By the text of the candidate.
    std::vector<std::string> unproven_;         // Remaining parts that may be unnecessary.
    bool is_flaky_ = false;  // The same scenario has both passed and had the failure.
    int runs_ = 0;
    int replays_ = 0;
    int reproduced_ = 0;
};

// Shrinks the recorded failure of the task's only system, and prints the progress and the result.
ExitCode shrink_bundle(const ProofTask& task, const std::string& bundle,
                       const ShrinkOptions& limits, const Registry& registry,
                       const RunOptions& options, const Terminal& terminal);

}  // namespace walrus::harness
