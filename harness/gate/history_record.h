// The gate's history: a directory with one small file for each result, which `history` reads.
#pragma once

#include <string>

#include "harness/gate/gate_result.h"
#include "walrus/base/result.h"

namespace walrus::harness {

// Writes the result to `history`/COMMIT-`run_name`.gate.json, unless it is incomplete or does not
// compare two different commits.  `run_name` is random, so that the histories of parallel CI jobs
// merge without conflicts.  The file is a gate.json without pairs, paths and command line.
Status keep_in_history(const GateResult& result, const std::string& history,
                       const std::string& run_name);

}  // namespace walrus::harness
