#include "harness/workload/figures.h"

#include <algorithm>

namespace walrus::harness {

BrokerCost broker_cost_between(const ProcessTotals& begin, const ProcessTotals& end) {
    if (end.cpu_ns < begin.cpu_ns) return {};
    const auto growth = [&](std::uint64_t ProcessTotals::*total) {
        return end.*total - std::min(end.*total, begin.*total);
    };
    return {.cpu_ns = growth(&ProcessTotals::cpu_ns),
            .written_bytes = growth(&ProcessTotals::written_bytes),
            .read_bytes = growth(&ProcessTotals::read_bytes),
            .compiler_cpu_ns = growth(&ProcessTotals::compiler_cpu_ns),
            .threads = threads_between(begin, end),
            .resident_bytes = end.resident_bytes};
}

}  // namespace walrus::harness
