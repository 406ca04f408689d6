#include "harness/resilience/resource_sampler.h"

#include <fmt/format.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <filesystem>
#include <span>
#include <utility>

#include "harness/driver/file_descriptor.h"
#include "harness/metrics/process_cost.h"
#include "walrus/base/text.h"

namespace walrus::harness {
namespace {

// Returns the CPU time of a process.  One source is exact but omits the threads that have ended,
// and the other includes them but counts in clock ticks.  Neither is ever too high.
std::uint64_t cpu_time_ns(pid_t pid) {
    const std::span pids(&pid, 1);
    return std::max(observe_process_cost(pids).value_or(ProcessCost{}).cpu_ns,
                    observe_process_totals(pids).cpu_ns);
}

}  // namespace

std::optional<std::uint64_t> anonymous_memory_bytes(pid_t pid) {
    constexpr std::string_view kField = "\nRssAnon:";
    const std::string status = read_whole_file(fmt::format("/proc/{}/status", pid)).value_or("");
    const std::size_t field = status.find(kField);
    const std::size_t digits = status.find_first_of("0123456789", field);
    if (digits == std::string::npos) return std::nullopt;
    return leading_number(std::string_view(status).substr(digits)) * 1024;
}

std::uint64_t allocated_bytes(const std::string& directory) {
    constexpr std::uint64_t kBlockBytes = 512;
    std::uint64_t bytes = 0;
    // A broker deletes files meanwhile, so an error must only skip the entry that it concerns.
    std::error_code error;
    for (std::filesystem::directory_iterator entry(directory, error), end; entry != end;
         entry.increment(error)) {
        struct stat facts {};
        if (::lstat(entry->path().c_str(), &facts) != 0) continue;
        bytes += static_cast<std::uint64_t>(facts.st_blocks) * kBlockBytes;
        if (S_ISDIR(facts.st_mode)) bytes += allocated_bytes(entry->path());
    }
    return bytes;
}

ResourceSampler::ResourceSampler(Nodes& nodes, HistoryWriter& history, PacedClock& clock)
    : nodes_(nodes), admin_(nodes.broker_admin()), history_(history), clock_(clock) {
    for (std::uint32_t node = 0; node < nodes.count(); ++node) facts_.push_back(nodes.facts(node));
}

void ResourceSampler::sample() {
    std::unique_lock lock(mutex_);
    const std::vector<NodeFacts> all = facts_;
    lock.unlock();
    ResourceSample sample{.at_ns = clock_.monotonic_ns(),
                          .harness_memory_bytes = anonymous_memory_bytes(::getpid()).value_or(0)};
    for (std::uint32_t node = 0; node < all.size(); ++node) {
        const NodeFacts& facts = all[node];
        BrokerSample broker{.node = facts.name,
                            .pid = static_cast<std::uint64_t>(facts.pid),
                            .disk_bytes = allocated_bytes(facts.data),
                            .cpu_ns = cpu_time_ns(facts.pid)};
        // This comes after the other readings, because it shows that the process was alive.
        const auto memory_bytes = anonymous_memory_bytes(facts.pid);
        if (!memory_bytes) continue;
        broker.memory_bytes = *memory_bytes;
        const std::string metrics = admin_ == nullptr ? "" : admin_->metrics(node);
        if (const auto count = sum_of_metric(metrics, "walrus_segment_replicas"))
            broker.replicas = static_cast<std::uint64_t>(*count);
        if (const auto count = sum_of_metric(metrics, "walrus_segments"))
            broker.segments = static_cast<std::uint64_t>(*count);
        sample.brokers.push_back(std::move(broker));
    }
    sample.busy = !neighbours_.look().empty();
    history_.sample(sample);
}

void ResourceSampler::node_healed(std::uint32_t node, std::uint64_t started_ns, bool kept_data) {
    const std::uint64_t now_ns = clock_.monotonic_ns();
    const NodeFacts facts = nodes_.facts(node);
    const std::lock_guard lock(mutex_);
    const bool is_new_process = std::exchange(facts_[node], facts).pid != facts.pid;
    // The fault wiped-first also restarts the other nodes.
    for (std::uint32_t other = 0; !kept_data && other < facts_.size(); ++other) {
        facts_[other] = nodes_.facts(other);
    }
    if (!is_new_process || !kept_data) return;
    history_.restart({.node = facts.name,
                      .at_ns = now_ns,
                      .wall_ns = now_ns - started_ns,
                      .cpu_ns = cpu_time_ns(facts.pid)});
}

}  // namespace walrus::harness
