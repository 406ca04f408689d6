// The checks that only long runs have: flat curves, churn, expired records and stalls.  Pure.
#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <vector>

#include "harness/resilience/judgement.h"

namespace walrus::harness {

struct ChurnFigures {
    std::uint64_t completed = 0;
    std::uint64_t failed = 0;
    // The same counts for the fourth quarter of the run and the time after it.
    std::uint64_t completed_late = 0;
    std::uint64_t failed_late = 0;
    std::string last_error = {};
};

// Returns the figures of each kind of churn that the history has.
std::map<std::string, ChurnFigures> churn_figures(const History& history);

// Returns a value with its unit, such as "1.5 MiB" or "12.0 % of a CPU".
std::string curve_value_text(std::uint64_t value, CurveUnit unit);
// Returns the numbers behind a verdict, such as "40 MiB, then 44 MiB; rise 4 MiB, allowed 2 MiB".
std::string growth_text(const Growth& growth, CurveUnit unit);

struct AgeingFinding {
    ProofOutcome outcome = ProofOutcome::kPassed;
    std::string reason = {};
};

// Returns the reasons against a pass.  `judgement` needs only its verdict, curves and `flat`.
std::vector<AgeingFinding> ageing_findings(const History& history, const ProofJudgement& judgement);

}  // namespace walrus::harness
