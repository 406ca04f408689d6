// Decides whether two runs ended in the same way.  This code is pure.
#pragma once

#include <string>
#include <string_view>

#include "harness/resilience/judgement.h"

namespace walrus::harness {

// Returns the kind of a judgement's reason, without its counts, times and node names.  Examples are
// "lost-write" and "crash: exited unexpectedly".
std::string symptom_of(std::string_view reason);

// The outcome of a run, and the symptom of its first reason if the run is a violation.  The other
// symptoms vary with the timing, because they are mostly consequences of the first.
struct FailureSignature {
    explicit FailureSignature(const ProofJudgement& judgement);

    bool is_violation() const { return outcome >= ProofOutcome::kGrowth; }
    // Returns true if the judgement has this outcome and this symptom.
    bool matches(const ProofJudgement& judgement) const;
    // Returns a text such as "safety violation (lost-write)" or "passed".
    std::string text() const;

    ProofOutcome outcome;
    std::string symptom;
};

}  // namespace walrus::harness
