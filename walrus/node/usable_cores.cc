#include "walrus/node/usable_cores.h"

#include <sched.h>

#include <algorithm>
#include <fstream>
#include <thread>

#include "walrus/node/cgroups.h"

namespace walrus::node {

std::uint32_t cgroup_cores(const std::string& root) {
    std::int64_t lowest = UINT32_MAX;
    for (const Cgroup& cgroup : find_cgroups("cpu", root)) {
        // Without a quota, cgroup v2 writes "max" and cgroup v1 writes -1.
        std::int64_t quota_us = 0;
        std::int64_t period_us = 0;
        if (cgroup.is_v2) {
            std::ifstream(cgroup.directory + "/cpu.max") >> quota_us >> period_us;
        } else {
            std::ifstream(cgroup.directory + "/cpu.cfs_quota_us") >> quota_us;
            std::ifstream(cgroup.directory + "/cpu.cfs_period_us") >> period_us;
        }
        if (quota_us > 0 && period_us > 0)
            lowest = std::min(lowest, (quota_us - 1) / period_us + 1);
    }
    return static_cast<std::uint32_t>(lowest);
}

std::uint32_t usable_cores() {
    cpu_set_t mask{};
    const std::uint32_t cores = ::sched_getaffinity(0, sizeof mask, &mask) == 0
                                    ? static_cast<std::uint32_t>(CPU_COUNT(&mask))
                                    : std::thread::hardware_concurrency();
    return std::min(cores, cgroup_cores());
}

std::uint32_t default_loops(std::uint32_t cores) {
    constexpr std::uint32_t kMaxDefaultLoops = 16;
    return cores < 4 ? 1 : std::min(cores - 1, kMaxDefaultLoops);
}

std::uint32_t default_shards(std::uint32_t loops, std::uint64_t budget_bytes) {
    constexpr std::uint64_t kBudgetPerShardBytes = 128 << 20;
    const auto count = static_cast<std::uint32_t>(
        std::min<std::uint64_t>(loops - 1, budget_bytes / kBudgetPerShardBytes));
    return count < 2 ? 0 : count;
}

}  // namespace walrus::node
