#include "harness/workload/client_limit.h"

#include <fmt/format.h>
#include <unistd.h>

#include <algorithm>
#include <utility>

namespace walrus::harness {
namespace {

constexpr std::size_t kStoredClientThreads = 16;
// On a busy host, a thread that wakes up often mostly waits for a CPU although it has little work.
constexpr double kMinWorkingThreadShare = 0.15;
// A step far above the result can saturate the client although the system failed first.
constexpr double kDecidingStepFactor = 1.25;

}  // namespace

ClientCpuMeter::ClientCpuMeter(const std::vector<pid_t>& java_clients, std::uint64_t now_ns)
    : pids_{::getpid()}, begin_ns_(now_ns) {
    pids_.insert(pids_.end(), java_clients.begin(), java_clients.end());
    for (const pid_t& pid : pids_) begin_.push_back(observe_process_totals({&pid, 1}));
}

std::vector<ClientCost> ClientCpuMeter::read(std::uint64_t now_ns) const {
    std::vector<ClientCost> costs;
    for (std::size_t i = 0; i < pids_.size(); ++i) {
        BrokerCost cost = broker_cost_between(begin_[i], observe_process_totals({&pids_[i], 1}));
        cost.threads.resize(std::min(cost.threads.size(), kStoredClientThreads));
        costs.push_back({.name = i == 0 ? "harness" : "Java client",
                         .elapsed_ns = now_ns - std::min(now_ns, begin_ns_),
                         .cpu_ns = cost.cpu_ns,
                         .threads = std::move(cost.threads)});
    }
    return costs;
}

std::uint64_t ClientCpuMeter::last_moment_ns(const Window& window) {
    constexpr std::uint64_t kLeadNs = 50'000'000;
    return window.load_end_ns() - std::min(kLeadNs, (window.load_end_ns() - window.begin_ns) / 10);
}

std::string saturated_client(const std::vector<ClientCost>& clients, const BrokerCost& brokers) {
    std::uint64_t local_cpu_ns = 0;
    for (const ClientCost& client : clients) local_cpu_ns += client.is_remote ? 0 : client.cpu_ns;
    for (const ClientCost& client : clients) {
        if (client.elapsed_ns < kMinJudgedNs) continue;
        const auto share = [&](std::uint64_t ns) {
            return std::min(1.0, static_cast<double>(ns) / static_cast<double>(client.elapsed_ns));
        };
        // If the brokers occupy the CPUs for which the thread waits, they are the limit.
        const bool counts_wait =
            client.is_remote || brokers.scraped_brokers > 0 || local_cpu_ns > brokers.cpu_ns;
        for (const ThreadCpu& measured : client.threads) {
            const ThreadCpu thread = without_polling(measured);
            if (is_compiler_thread(thread) || share(thread.cpu_ns) < kMinWorkingThreadShare ||
                share(thread.cpu_ns + (counts_wait ? thread.wait_ns : 0)) < kSaturatedShare) {
                continue;
            }
            return fmt::format(
                "thread {} of the {} ran for {:.0f} % of the time, and waited for a CPU for {:.0f} "
                "%",
                thread.name, client.name, 100 * share(thread.cpu_ns), 100 * share(thread.wait_ns));
        }
    }
    return "";
}

bool has_reached_offered_rate(const WriteFigures& write, const ReadFigures& read) {
    const double offered =
        static_cast<double>(write.offered_rate_per_s) * static_cast<double>(write.window_ns) / 1e9;
    const bool is_tail = read.readers > 0 && read.backlog_records == 0;
    const std::uint64_t delivered =
        is_tail ? std::min(write.records, read.records / read.readers) : write.records;
    return offered > 0 && static_cast<double>(delivered) >= kReachedRateShare * offered;
}

bool decides_search(const WriteFigures& write, const SearchStep& step) {
    std::uint64_t result = write.sustained_rate_per_s;
    for (const SearchStep& other : write.search)
        if (other.sustained && write.has_unconfirmed_search())
            result = std::max(result, other.rate_per_s);
    return !step.sustained && step.rate_per_s >= result &&
           static_cast<double>(step.rate_per_s) <=
               kDecidingStepFactor * static_cast<double>(result);
}

std::string client_limit_of(const WriteFigures& write, const ReadFigures& read) {
    for (const SearchStep& step : write.search)
        if (!step.saturated_client.empty() && decides_search(write, step))
            return step.saturated_client;
    if (!write.search.empty() || has_reached_offered_rate(write, read)) return "";
    return saturated_client(write.clients, read.backlog_records > 0 ? read.broker : write.broker);
}

}  // namespace walrus::harness
