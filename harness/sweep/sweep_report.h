// Renders the results of a sweep.  Pure.
#pragma once

#include <nlohmann/json_fwd.hpp>
#include <string>
#include <vector>

#include "harness/sweep/cell_result.h"

namespace walrus::harness {

struct Sweep {
    SweepPlan plan;
    std::vector<CellResult> results;  // One for each cell of the plan.
};

// Returns the directory of the cell's bundle, relative to the sweep's, such as "cells/007".
std::string cell_path(std::size_t index);

// Returns a title such as "Highest rate with p99 within 20.0 ms".
std::string sweep_title(const Sweep& sweep);
// Returns the answer, in a few sentences for each system.
std::vector<std::string> sweep_answers(const Sweep& sweep);
// Returns true if the cell held the target rate, or any rate if the sweep has no target.
bool holds_target(const Sweep& sweep, const CellResult& result);

struct SweepTable {
    std::vector<std::vector<std::string>> rows;  // The titles, and then one row for each cell.
    std::size_t left_columns = 0;                // These identify the cell.
    std::vector<std::string> remarks;
};
SweepTable sweep_table(const Sweep& sweep);
// Returns a cell's range in words, such as "12,000 records/s held, 12,500 failed (latency)".
std::string describe_cell(const CellResult& result);

std::string render_sweep_text(const Sweep& sweep);
std::string render_sweep_markdown(const Sweep& sweep);
std::string render_sweep_page(const Sweep& sweep);
std::string render_sweep_csv(const Sweep& sweep);
nlohmann::json sweep_json(const Sweep& sweep);

}  // namespace walrus::harness
