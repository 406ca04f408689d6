#include "walrus/node/memory/memory_limit.h"

#include <sys/resource.h>
#include <unistd.h>

#include <algorithm>
#include <fstream>
#include <string_view>
#include <vector>

#include "walrus/node/cgroups.h"

namespace walrus::node {
namespace {

using OptionalLimit = std::optional<std::uint64_t>;

OptionalLimit lower_limit(OptionalLimit a, OptionalLimit b) {
    if (a && b) return std::min(*a, *b);
    return a ? a : b;
}

OptionalLimit soft_limit(int resource) {
    rlimit limit{};
    if (::getrlimit(resource, &limit) != 0 || limit.rlim_cur == RLIM_INFINITY) return std::nullopt;
    return limit.rlim_cur;
}

// Without a limit, cgroup v2 writes "max" and cgroup v1 a number close to 2^63.
OptionalLimit read_limit_file(const std::string& path) {
    std::uint64_t bytes = 0;
    if (std::ifstream(path) >> bytes && bytes < std::uint64_t{1} << 62) return bytes;
    return std::nullopt;
}

// Returns the number after `key` in a file such as /proc/meminfo.
std::optional<std::uint64_t> read_statistic(const std::string& path, std::string_view key) {
    std::ifstream file(path);
    std::uint64_t value = 0;
    for (std::string word; file >> word;)
        if (word == key && file >> value) return value;
    return std::nullopt;
}

OptionalLimit cgroup_limit(const std::string& directory, bool is_v2) {
    if (!is_v2) return read_limit_file(directory + "/memory.limit_in_bytes");
    return lower_limit(read_limit_file(directory + "/memory.max"),
                       read_limit_file(directory + "/memory.high"));
}

OptionalLimit cgroup_available(const std::string& directory, bool is_v2) {
    const OptionalLimit limit = cgroup_limit(directory, is_v2);
    if (!limit) return limit;
    const auto used = [&](std::string_view key) {
        return read_statistic(directory + "/memory.stat", key).value_or(0);
    };
    return *limit - std::min(*limit, is_v2 ? used("anon") + used("shmem") + used("sock")
                                           : used("total_rss") + used("total_shmem"));
}

OptionalLimit lowest_of(const std::vector<Cgroup>& cgroups,
                        OptionalLimit (*value)(const std::string& directory, bool is_v2)) {
    OptionalLimit lowest;
    for (const Cgroup& cgroup : cgroups)
        lowest = lower_limit(lowest, value(cgroup.directory, cgroup.is_v2));
    return lowest;
}

}  // namespace

std::optional<std::uint64_t> read_cgroup_memory_limit(const std::string& root) {
    return lowest_of(find_cgroups("memory", root), cgroup_limit);
}

std::optional<std::uint64_t> read_available_memory(const std::string& root) {
    OptionalLimit of_host = read_statistic(root + "/proc/meminfo", "MemAvailable:");
    if (of_host) *of_host *= 1024;
    // Parsing the mount table costs more than all the rest, and a process rarely changes its
    // cgroup.
    constexpr std::uint64_t kReadsPerSearch = 32;
    thread_local std::vector<Cgroup> cgroups;
    thread_local std::string searched_root;
    thread_local std::uint64_t reads = 0;
    if (reads++ % kReadsPerSearch == 0 || root != searched_root) {
        cgroups = find_cgroups("memory", root);
        searched_root = root;
    }
    return lower_limit(of_host, lowest_of(cgroups, cgroup_available));
}

MemoryLimits read_memory_limits() {
    return {.physical_bytes = static_cast<std::uint64_t>(::sysconf(_SC_PHYS_PAGES)) *
                              static_cast<std::uint64_t>(::sysconf(_SC_PAGESIZE)),
            .cgroup_bytes = read_cgroup_memory_limit(),
            .data_bytes = soft_limit(RLIMIT_DATA),
            .address_space_bytes = soft_limit(RLIMIT_AS)};
}

BudgetSize default_memory_budget(const MemoryLimits& limits) {
    BudgetSize budget{limits.physical_bytes / 2, "half of the host's memory"};
    const auto consider = [&](OptionalLimit limit, std::uint64_t divisor, const char* origin) {
        if (limit && *limit / divisor < budget.bytes) budget = {*limit / divisor, origin};
    };
    consider(limits.cgroup_bytes, 2, "half of the cgroup limit");
    consider(limits.data_bytes, 2, "half of RLIMIT_DATA");
    consider(limits.address_space_bytes, 4, "a quarter of RLIMIT_AS");
    if (budget.bytes < kMinMemoryBudgetBytes) return {kMinMemoryBudgetBytes, "the minimum"};
    return budget;
}

std::uint64_t default_metadata_limit_bytes(const MemoryLimits& limits, std::uint64_t budget_bytes) {
    const std::uint64_t total_bytes = 2 * default_memory_budget(limits).bytes;
    const std::uint64_t left_bytes =
        std::max(total_bytes - std::min(total_bytes, budget_bytes), total_bytes / 8);
    return left_bytes / 8 * 5;
}

}  // namespace walrus::node
