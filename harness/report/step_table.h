// The figures and the table of a row with steps.
#pragma once

#include <string>
#include <vector>

#include "harness/report/summary.h"

namespace walrus::harness {

// Returns the median of each value of each step, with the rates and costs that follow from them.
std::vector<StepFigures> summarise_steps(const SystemResult& system);

// Returns a value of a step as the reports show it.  The end of its name gives its unit.
std::string step_value_text(const std::string& name, double value);

// Returns the titles and then one row for each step and line.  `lines` belong to one scenario row.
// Columns without a value are left out.
std::vector<std::vector<std::string>> step_rows(const std::vector<const Line*>& lines);

// Returns one sentence for each metric that a step of the line has read.
std::vector<std::string> step_metrics(const Line& line);

// Adds the brokers' CPU time for each operation of the measured steps.
void add_operation_costs(const Row& row, const SystemResult& system, Line& line);

}  // namespace walrus::harness
