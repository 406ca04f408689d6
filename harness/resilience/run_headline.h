// The result of one run in one sentence.
#pragma once

#include <string>
#include <vector>

#include "harness/cli/prover.h"
#include "harness/resilience/proof_bundle.h"

namespace walrus::harness {

struct RunHeadline {
    std::string sentence;  // "walrusd lost 929 of 2,885 acknowledged records".
    std::string outcome;   // "safety violation".
    Severity severity = Severity::kUnproven;
};

// Returns true if the run left a history.
bool is_judged(const ProofRun& run);
// Returns true if the scenario expects or allows the anomaly, and the run has it.
bool is_expected(const ProofRun& run, AnomalyKind kind);

// Returns the errors of the nodes that exited when they were restarted, or of a read that failed
// after the final crash.  They quote the system's own messages.
std::vector<std::string> reopen_errors(const ProofRun& run);

RunHeadline headline_of(const ProofRun& run);

}  // namespace walrus::harness
