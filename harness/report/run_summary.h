// The summary that ends a run of several benchmark scenarios.
#pragma once

#include <span>
#include <string>

#include "harness/report/result.h"

namespace walrus::harness {

struct FinishedRun {
    std::string name = {};
    RunResult result = {};         // It has no rows if the scenario could not be started.
    std::string report_path = {};  // Empty if no report was written.
    int exit_code = 0;
};

// Returns one line for each row, with its first system and its baseline, and then the reports'
// paths.  Long names are shortened to fit 100 columns, but paths never are.
std::string render_run_summary(std::span<const FinishedRun> runs);

}  // namespace walrus::harness
