#include "harness/steps/broker_watch.h"

#include <algorithm>

namespace walrus::harness {
namespace {

// Returns 0 if the process has exited.
std::uint64_t cpu_ns_since(std::uint64_t before_ns, pid_t pid) {
    return std::max(process_cpu_ns(pid), before_ns) - before_ns;
}

}  // namespace

BrokerWatch::BrokerWatch(System& system, PacedClock& clock) : system_(system), clock_(clock) {
    for (const pid_t pid : system.processes()) {
        reset_peak_memory(pid);
        before_[pid].totals = observe_process_totals(std::span(&pid, 1));
    }
}

void BrokerWatch::start_cpu_clocks() {
    for (auto& [pid, before] : before_) before.cpu_ns = process_cpu_ns(pid);
}

void BrokerWatch::stop_cpu_clocks() {
    for (const pid_t pid : system_.processes())
        before_[pid].used_cpu_ns = cpu_ns_since(before_[pid].cpu_ns, pid);
}

Status BrokerWatch::probe(const NodeFacts& broker, const RequestClient& client) {
    constexpr std::uint64_t kProbeIntervalNs = 5'000'000;
    auto ping = client.make_ping(broker.address);
    if (!ping) return std::move(ping).error();
    probes_.emplace_back([this, pid = broker.pid, ping = std::move(*ping),
                          &longest_ns = stalls_ns_.emplace_back()](const std::stop_token& stop) {
        while (!stop.stop_requested()) {
            const std::uint64_t cpu_ns = process_cpu_ns(pid);
            const std::uint64_t begin_ns = clock_.monotonic_ns();
            if (!ping()) return;  // The step has ended this broker.
            const std::uint64_t end_ns = clock_.monotonic_ns();
            // Time in which the broker did not run is the host's fault.
            longest_ns =
                std::max(longest_ns, std::min(end_ns - begin_ns, cpu_ns_since(cpu_ns, pid)));
            clock_.wait_until(end_ns + kProbeIntervalNs);
        }
    });
    return {};
}

BrokerCost BrokerWatch::finish(StepFigures& step) {
    probes_.clear();
    const auto raise = [&](const char* name, std::uint64_t value) {
        step.values[name] = std::max(step.values[name], static_cast<double>(value));
    };
    for (const std::uint64_t stall_ns : stalls_ns_) raise("stall_ns", stall_ns);
    std::uint64_t min_cpu_ns = UINT64_MAX;
    BrokerCost sum{.read_bytes = 0};
    for (const pid_t pid : system_.processes()) {
        Usage& before = before_[pid];
        ProcessTotals after = observe_process_totals(std::span(&pid, 1));
        const BrokerCost cost = broker_cost_between(before.totals, after);
        const std::uint64_t cpu_ns = before.used_cpu_ns;
        sum.cpu_ns += cpu_ns;
        sum.compiler_cpu_ns += cost.compiler_cpu_ns;
        sum.written_bytes += cost.written_bytes;
        *sum.read_bytes += cost.read_bytes.value_or(0);
        // The times of threads are rounded to clock ticks.
        const std::uint64_t thread_ns =
            cost.threads.empty() ? 0 : std::min(cpu_ns, cost.threads.front().cpu_ns);
        raise("busiest_thread_ns", thread_ns);
        const std::uint64_t main_ns = after.threads[pid].cpu_ns;
        raise("main_thread_ns",
              std::min(cpu_ns, main_ns - std::min(main_ns, before.totals.threads[pid].cpu_ns)));
        raise("busiest_broker_ns", cpu_ns);
        if (cpu_ns < min_cpu_ns) {
            min_cpu_ns = cpu_ns;
            step.values["idlest_broker_ns"] = static_cast<double>(cpu_ns);
            step.values["idlest_broker_thread_ns"] = static_cast<double>(thread_ns);
        }
        const ProcessMemory memory = observe_process_memory(pid);
        raise("memory_bytes", memory.resident_bytes);
        raise("peak_memory_bytes", memory.peak_bytes);
    }
    raise("cpu_ns", sum.cpu_ns);
    raise("written_bytes", sum.written_bytes);
    raise("read_bytes", *sum.read_bytes);
    return sum;
}

}  // namespace walrus::harness
