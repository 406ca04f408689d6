// Computes what a sweep reports about one cell from the cell's raw results.  Pure.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "harness/report/result.h"
#include "harness/sweep/sweep_plan.h"
#include "harness/workload/rate_search.h"

namespace walrus::harness {

enum class CellStatus {
    kPending,  // The cell has not run, or was interrupted.
    kError,    // A resumed sweep runs the cell again.
    kOk,
    kInconclusive,  // The range may not be the system's own.
    kViolation,     // Records were lost, duplicated or reordered.
};
std::string_view cell_status_name(CellStatus status);

struct CellResult {
    CellStatus status = CellStatus::kPending;
    RateRange range = {};
    // What ended the search: "latency", "backlog", "consumer lag", "client", "max-rate" or "noise".
    std::string limited_by = {};
    double bytes_per_s = 0;    // At the rate that held.
    std::uint64_t p99_ns = 0;  // Of all steps at the rate that held.
    // The costs of all brokers, in the windows that confirmed a rate.  0 means not known.
    double broker_cpus = 0;
    double broker_cpu_s_per_gb = 0;
    std::uint64_t broker_resident_bytes = 0;
    std::vector<std::string> notes = {};
    std::string version = {};  // Of the system.
    std::uint64_t took_s = 0;

    bool is_lower_bound() const { return limited_by == "client" || range.failed_per_s == 0; }
    bool is_finished() const { return status > CellStatus::kError; }
    bool has_range() const {
        return status == CellStatus::kOk || status == CellStatus::kInconclusive;
    }
};

// `result` must have one row with one system.
CellResult summarise_cell(const RunResult& result);

// Returns the seconds that the unfinished cells from `first` on are expected to take.  The estimate
// comes from the finished cells of the same system, or from the plan while there are none.
std::uint64_t expected_seconds(const SweepPlan& plan, const std::vector<CellResult>& results,
                               std::size_t first);

}  // namespace walrus::harness
