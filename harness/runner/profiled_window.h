// The child's side of a profiled repetition: it tells the parent's recorder which time counts.
#pragma once

#include <functional>

#include "harness/runner/job.h"
#include "harness/workload/load.h"

namespace walrus::harness {

// Returns the result of `load`.  If the job is profiled and its row measures the load, perf records
// the load's measurement window.
Result<LoadReport> run_profiled_load(const Job& job, System& system,
                                     const std::function<Result<LoadReport>()>& load);

// Returns the result of `step`, which restarts or scans `system`.  If the job is profiled and its
// row has the given `measure`, perf records the step.
Status run_profiled_read(const Job& job, Measure measure, const std::unique_ptr<System>& system,
                         const std::function<Status()>& step);

}  // namespace walrus::harness
