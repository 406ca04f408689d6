// Recognises a command that prints stored results instead of measuring, and judges such results.
//
// Pairs of such runs would repeat one measurement, and so would turn its noise into a certainty.
#pragma once

#include <cstdint>
#include <map>
#include <string>

#include "harness/gate/command/command_meter.h"

namespace walrus::harness {

// What two runs of a command on one build reported.
struct RepeatedRun {
    const std::map<std::string, BenchmarkFigure>& first;
    const std::map<std::string, BenchmarkFigure>& second;
    const std::string& output;    // The text of the second run's results.
    std::uint64_t started_at_ms;  // The wall clock before the first run.
};

// Returns true if both runs have the same figures, and those cannot be new measurements.  That is
// so if their samples vary, or if they come from a file that is older than the runs.  Other
// constant output is taken for a deterministic benchmark.
bool is_stored_output(const BenchmarkCommand& command, const Build& build, const RepeatedRun& runs);

// Sets the outcome of `row` from the samples within two figures, which must be comparable.
// `rules.alarm_level` is the chance of a false alarm in this row.
void judge_stored_figures(const BenchmarkFigure& base, const BenchmarkFigure& head,
                          const DecisionRules& rules, GatedRow& row);

}  // namespace walrus::harness
