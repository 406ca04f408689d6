#include "harness/workload/figures.h"

#include <algorithm>
#include <functional>

namespace walrus::harness {

BrokerCost broker_cost_between(const ProcessTotals& begin, const ProcessTotals& end) {
    if (end.cpu_ns < begin.cpu_ns) return {};
    const auto growth = [&](std::uint64_t ProcessTotals::*total) {
        return end.*total - std::min(end.*total, begin.*total);
    };
    std::vector<ThreadCpu> threads;
    for (auto [id, thread] : end.threads) {
        if (const auto before = begin.threads.find(id); before != begin.threads.end()) {
            thread.cpu_ns -= std::min(thread.cpu_ns, before->second.cpu_ns);
            thread.wait_ns -= std::min(thread.wait_ns, before->second.wait_ns);
        }
        if (thread.cpu_ns > 0) threads.push_back(std::move(thread));
    }
    std::ranges::stable_sort(threads, std::greater(), &ThreadCpu::cpu_ns);
    return {.cpu_ns = growth(&ProcessTotals::cpu_ns),
            .written_bytes = growth(&ProcessTotals::written_bytes),
            .read_bytes = growth(&ProcessTotals::read_bytes),
            .compiler_cpu_ns = growth(&ProcessTotals::compiler_cpu_ns),
            .threads = std::move(threads),
            .resident_bytes = end.resident_bytes};
}

}  // namespace walrus::harness
