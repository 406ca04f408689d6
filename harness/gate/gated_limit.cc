#include "harness/gate/gated_limit.h"

#include <fmt/format.h>

#include <algorithm>

#include "harness/gate/reading.h"
#include "harness/report/expectations.h"

namespace walrus::harness {
namespace {

// Checks the limits as `walrus-harness run` does for a run of one repetition.
std::vector<ExpectationOutcome> limit_outcomes(const Row& row, const Reading& reading) {
    RunResult run;
    run.rows.push_back({.row = row, .systems = {}});
    // The gate counts no flushes, and a report withholds the results of a synced row without them.
    run.rows.back().row.durability = Durability::kProcess;
    WriteFigures& write =
        run.rows.back().systems.emplace_back().repetitions.emplace_back(reading.measured).write;
    if (is_judged_by_latency(row)) {
        // Even a system that keeps up finishes one latency after the load.  That is no loss of
        // rate.
        const std::uint64_t overrun_ns =
            write.window_ns - std::min(write.window_ns, row.workload.duration_ns);
        write.window_ns -= std::min(
            overrun_ns, std::max(write.latency_ns.min(), reading.measured.read.latency_ns.min()));
    }
    return check_expectations(run, summarise_with_all_ratios(run));
}

}  // namespace

LimitVerdict GatedLimit::verdict() const {
    if (pairs >= 3 && 4 * head_misses >= 3 * pairs) return LimitVerdict::kMissed;
    const bool is_noise = 2 * head_misses < pairs && head_misses <= base_misses + pairs / 10;
    return is_noise ? LimitVerdict::kMet : LimitVerdict::kInconclusive;
}

std::string GatedLimit::verdict_text() const {
    if (verdict() == LimitVerdict::kInconclusive) return "inconclusive";
    return verdict() == LimitVerdict::kMet ? "met" : "missed";
}

std::string GatedLimit::text() const {
    if (head_misses == 0) return fmt::format("met in all {} pairs", pairs);
    return fmt::format(
        "{}: the head missed it in {} of {} pairs (last result: {}), and the base in {}",
        verdict_text(), head_misses, pairs, last_miss, base_misses);
}

void check_limits(const Row& row, const Reading& base, const Reading& head,
                  std::vector<GatedLimit>& limits) {
    if (row.expect.empty() && row.steps.empty()) return;
    const std::vector<ExpectationOutcome> of_base = limit_outcomes(row, base);
    const std::vector<ExpectationOutcome> of_head = limit_outcomes(row, head);
    limits.resize(of_head.size());
    for (std::size_t i = 0; i < limits.size(); ++i) {
        GatedLimit& limit = limits[i];
        limit.expectation = of_head[i].expectation;
        ++limit.pairs;
        if (!of_base[i].met) ++limit.base_misses;
        if (of_head[i].met) continue;
        ++limit.head_misses;
        limit.last_miss = of_head[i].measured;
    }
}

}  // namespace walrus::harness
