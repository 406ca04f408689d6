#include "harness/scenario/scale.h"

#include <fmt/format.h>

#include <algorithm>
#include <string>

#include "harness/driver/external_cluster.h"
#include "harness/driver/settings.h"
#include "walrus/base/text.h"

namespace walrus::harness {
namespace {

constexpr std::uint64_t kMaxScaleFactor = 100'000'000;

// Rounds down, but never to zero.
template <class Count>
void divide(Count& count, std::uint64_t divisor) {
    if (count > 0) count = static_cast<Count>(std::max<std::uint64_t>(1, count / divisor));
}

void scale_workload(Workload& workload, std::uint64_t factor) {
    const std::uint64_t within_topic = std::max<std::uint64_t>(1, factor / workload.topics);
    divide(workload.topics, factor);
    divide(workload.rate_per_s, factor);
    divide(workload.max_bytes, factor);
    divide(workload.writers, within_topic);
    divide(workload.stream.consumers, within_topic);
    if (workload.stream.topic.empty()) divide(workload.stream.partitions, within_topic);
}

// Returns the most replicas that a broker of the harness keeps for the row, or 0 if all its systems
// are external clusters.
std::uint64_t local_replicas(const Scenario& scenario, const Row& row) {
    std::uint64_t replicas = 0;
    for (const std::string& name : row.systems) {
        Settings settings = merged_settings(scenario.find_system(name)->settings, row.settings);
        if (!external_address(settings).empty()) continue;
        const std::uint64_t nodes =
            std::clamp<std::uint64_t>(leading_number(settings["nodes"]), 1, 3);
        const std::uint64_t given = leading_number(settings["replication"]);
        replicas = std::max(replicas, given > 0 ? given : nodes);
    }
    return replicas;
}

// Returns "" if the workload fits.
std::string excess_of(const Workload& workload, std::uint64_t replicas,
                      const MachineCapacity& capacity) {
    const std::uint64_t clients = producer_count(workload) + consumer_count(workload);
    if (clients > capacity.clients) {
        return fmt::format("{} clients, but at most {} can run here", format_count(clients),
                           format_count(capacity.clients));
    }
    const std::uint64_t partitions = replicas * workload.topics * workload.stream.partitions;
    if (partitions > capacity.partitions) {
        return fmt::format("{} partition replicas, but brokers on this machine can hold about {}",
                           format_count(partitions), format_count(capacity.partitions));
    }
    const double seconds = static_cast<double>(workload.warmup_ns + workload.duration_ns) / 1e9;
    const double bytes =
        static_cast<double>(replicas) *
        (static_cast<double>(workload.max_bytes) +
         static_cast<double>(workload.rate_per_s * mean_payload_bytes(workload)) * seconds);
    if (bytes <= static_cast<double>(capacity.disk_bytes)) return "";
    return fmt::format("{:.0f} GiB of disk space, but {} are free", bytes / (1 << 30),
                       format_bytes(capacity.disk_bytes));
}

// Returns "" if every row fits after it is divided by `factor`.
std::string first_excess(const Scenario& scenario, const MachineCapacity& capacity,
                         std::uint64_t factor) {
    for (const Row& row : scenario.rows) {
        if (!row.workload.stream.enabled()) continue;
        Workload workload = row.workload;
        scale_workload(workload, factor);
        const std::string excess = excess_of(workload, local_replicas(scenario, row), capacity);
        if (!excess.empty()) return fmt::format("row \"{}\" needs {}", row.name, excess);
    }
    return "";
}

}  // namespace

void scale_down(Scenario& scenario, std::uint64_t factor) {
    const auto is_stream = [](const Row& row) { return row.workload.stream.enabled(); };
    if (factor <= 1 || std::ranges::none_of(scenario.rows, is_stream)) return;
    const std::string label = fmt::format(" (scaled down {} times)", format_count(factor));
    scenario.title += label;
    for (Row& row : scenario.rows) {
        if (!is_stream(row)) continue;
        const std::string written = describe(row.workload);
        scale_workload(row.workload, factor);
        scenario.notes.push_back(fmt::format("--scale-down {}: ran {} instead of {}", factor,
                                             describe(row.workload), written));
    }
}

Status check_capacity(const Scenario& scenario, const MachineCapacity& capacity) {
    const std::string excess = first_excess(scenario, capacity, 1);
    if (excess.empty()) return {};
    std::uint64_t too_small = 1;
    std::uint64_t enough = kMaxScaleFactor;
    while (enough - too_small > 1) {
        const std::uint64_t middle = (too_small + enough) / 2;
        (first_excess(scenario, capacity, middle).empty() ? enough : too_small) = middle;
    }
    const std::string advice =
        first_excess(scenario, capacity, enough).empty()
            ? fmt::format("use a larger machine, or run a smaller version with --scale-down {}",
                          enough)
            : "use a larger machine or a smaller workload";
    return Error{Errc::kResourceExhausted,
                 fmt::format("{}: {}; {}", scenario.path, excess, advice)};
}

}  // namespace walrus::harness
