// ProofJudgement: what a history proves about a system, given what its scenario asks for.  Pure.
#pragma once

#include <nlohmann/json_fwd.hpp>
#include <optional>
#include <string>
#include <vector>

#include "harness/resilience/availability/availability.h"
#include "harness/resilience/history/curves.h"
#include "harness/resilience/history/history.h"
#include "harness/resilience/history/history_checker.h"
#include "harness/resilience/history/recovery.h"
#include "harness/scenario/resilience.h"

namespace walrus::harness {

// Worst last, but for kInvalid: an anomaly that was found was found, whatever else went wrong.
enum class ProofOutcome {
    kPassed,
    kInvalid,   // It proves nothing: a fault nobody saw, no work, an expected anomaly missing.
    kTooBusy,   // It was late, or never came, while others had the machine.
    kGrowth,    // A curve that must be flat kept growing.
    kLiveness,  // The system did not come back, or not in time.
    kSafety,    // An anomaly that the scenario does not allow, or a crash.
};
// "passed", "invalid", "inconclusive", "not flat", "liveness violation", "safety violation".
std::string_view outcome_text(ProofOutcome outcome);

// Returns a plain description of an anomaly.  The names themselves are Jepsen's.
std::string_view anomaly_meaning(AnomalyKind kind);

struct ProofJudgement {
    ProofOutcome outcome = ProofOutcome::kPassed;
    std::vector<std::string> reasons;  // Of an outcome other than kPassed, worst first.
    HistoryVerdict verdict;
    RecoveryFigures recovery;
    std::vector<std::string> expected;  // Names of anomalies found that the scenario allows.
    std::vector<Curve> curves;          // Empty unless the run was sampled.
    std::vector<std::string> flat;      // The names of the curves that the scenario checks.
    std::optional<Availability> availability = {};  // Present if the scenario has that table.
};

ProofJudgement judge(const History& history, const ResilienceCheck& check);

// Returns true if the run has a power cut and an anomaly or a violation.  Only then do the reports
// describe the power cuts, and does the bundle keep the disk states.
bool explains_power_cuts(const History& history, const ProofJudgement& judgement);

// Returns a sentence for each fault that counts although nothing shows its effect.
std::vector<std::string> unproved_effects(const History& history);

// The same as JSON; the same judgement gives the same document.
nlohmann::json judgement_json(const History& history, const ProofJudgement& judgement);
// For a terminal; several lines.
std::string judgement_text(const History& history, const ProofJudgement& judgement);

}  // namespace walrus::harness
