// Runs one generated scenario for `explore` or `shrink`, and shows its progress.
#pragma once

#include <string>

#include "harness/cli/prover.h"
#include "harness/resilience/proof_bundle.h"

namespace walrus::harness {

struct Trial {
    ProofTask task;
    ProofRun run;
    std::string bundle;  // It is deleted if the run passed.
};

struct TrialRunner {
    const std::string& scenario_path;  // Messages name it.
    const Registry& registry;
    const RunOptions& options;  // The bundles go into subdirectories of its bundle directory.
    const Terminal& terminal;

    // Fails if `text` is not a valid scenario of one system.
    Result<ProofTask> parse(const std::string& text) const;
    // Runs the scenario with the bundle `name`.  Fails if the run could not be set up.
    Result<Trial> run(ProofTask task, const std::string& name) const;
};

// Returns a short list such as "kill x3, pause".
std::string faults_summary(const ResilienceScenario& scenario);

}  // namespace walrus::harness
