// What rows and costs of a gate are called wherever they are shown.
#pragma once

#include <string>
#include <vector>

#include "harness/gate/gate_result.h"

namespace walrus::harness {

// How many rows and costs ended in which way.
struct GateTally {
    int regressed = 0;
    int failed = 0;
    int inconclusive = 0;
    int improved = 0;
    int unchanged = 0;
    int timed = 0;      // Rows that were measured.
    int left_out = 0;   // Required rows and programs that were not measured.
    int suspected = 0;  // Inconclusive rows whose pairs point to a regression.
    int missed_limits = 0;
    int inconclusive_limits = 0;
    int excluded = 0;
};
GateTally tally(const GateResult& result);

// Returns a warning if the budget is too short to confirm a regression, or "".  `pair_ns` has the
// duration of one pair for each row or command.
std::string budget_warning(const std::vector<std::uint64_t>& pair_ns, const SessionRules& rules);

// Returns "ROW PERCENT" or "ROW removed" for each Perf-Accept line that the head needs to pass
// against both the base and the anchor.
std::vector<std::string> acceptances(const GateResult& result);

// "-12.3 %"; never "-0.0 %".
std::string percent(double share);
// Returns "52,123 records/s" or "412.30 us", with enough digits to recompute a printed change.
std::string gate_figure_text(FigureUnit unit, double figure, std::string_view unit_name = "");
// Returns both figures of a pair and their change: "base 407,000 records/s, head 418,803 records/s,
// +2.9 %".
std::string pair_text(FigureUnit unit, const MeasuredPair& pair);
// "-12.3 % [-15, -9]", "" without pairs.  For a time it is "speed -12.3 % [-15, -9]".
std::string change_text(const GatedRow& row);
// Typical figures of both builds in the pairs that decided, such as "9,120 records/s".  The row's
// change follows from them.
struct Middles {
    std::string base;
    std::string head;
};
Middles middles_of(const GatedRow& row);
// "regressed", "inconclusive: the time ran out", "failed: ...".
std::string verdict_of(const GatedRow& row);
std::string verdict_of(const CountedCost& cost);
// The smallest loss that the row finds 9 times in 10, and how often it cries wolf.
std::string known_errors(const GatedRow& row);
// "17,383", "1.02".
std::string amount(double value);
// "engine: device flushes".
std::string cost_title(const CountedProgram& program, const CountedCost& cost);

}  // namespace walrus::harness
