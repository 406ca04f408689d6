// The text and the JSON for retention, churn and curves.  A run without them gets nothing.
#pragma once

#include <nlohmann/json_fwd.hpp>
#include <string>

#include "harness/resilience/judgement.h"

namespace walrus::harness {

// Returns the verdict of a curve's worst series, and says so if the scenario does not check it.
std::string curve_verdict_label(const Curve& curve, const ProofJudgement& judgement);

// Returns one line about retention and one for each kind of churn.
std::string retention_and_churn_text(const History& history, const HistoryVerdict& verdict);
// Returns one line for each kind of fault, with the longest times.
std::string fault_summary_text(const History& history, const RecoveryFigures& recovery);
// Draws the worst series of each curve with block characters, below a row that marks the faults.
std::string curves_text(const History& history, const ProofJudgement& judgement);

// Adds the keys "retention", "churn" and "curves" to the document of a run.
void add_ageing_json(const History& history, const ProofJudgement& judgement,
                     nlohmann::json& document);

}  // namespace walrus::harness
