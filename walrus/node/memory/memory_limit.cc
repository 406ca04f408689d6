#include "walrus/node/memory/memory_limit.h"

#include <sys/resource.h>
#include <unistd.h>

#include <algorithm>
#include <fstream>
#include <sstream>
#include <string_view>
#include <vector>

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

bool lists_memory_controller(const std::string& list) {
    return ("," + list + ",").find(",memory,") != std::string::npos;
}

// Returns the path of the process's cgroup in the v2 hierarchy or in v1's memory hierarchy.
std::optional<std::string> own_cgroup(const std::string& root, bool is_v2) {
    std::ifstream file(root + "/proc/self/cgroup");
    for (std::string line; std::getline(file, line);) {
        std::istringstream fields(line);
        std::string hierarchy;
        std::string controllers;
        std::string path;
        std::getline(std::getline(std::getline(fields, hierarchy, ':'), controllers, ':'), path);
        if (is_v2 ? controllers.empty() : lists_memory_controller(controllers)) return path;
    }
    return std::nullopt;
}

// Replaces the octal escapes of /proc/self/mountinfo, such as \134 for a backslash.
std::string unescape_mount_path(std::string_view text) {
    std::string path;
    for (std::size_t i = 0; i < text.size(); ++i) {
        if (text[i] != '\\' || i + 3 >= text.size()) {
            path += text[i];
            continue;
        }
        path += static_cast<char>((text[i + 1] - '0') * 64 + (text[i + 2] - '0') * 8 +
                                  (text[i + 3] - '0'));
        i += 3;
    }
    return path;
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

using CgroupValue = OptionalLimit (*)(const std::string& directory, bool is_v2);

// Returns the lowest value from the cgroup `path` below `mount_point` up to the mount point.
OptionalLimit lowest_limit_upwards(const std::string& mount_point, std::string path, bool is_v2,
                                   CgroupValue value) {
    OptionalLimit lowest;
    for (;;) {
        lowest = lower_limit(lowest, value(mount_point + path, is_v2));
        const std::size_t slash = path.rfind('/');
        if (slash == std::string::npos) return lowest;
        path.resize(slash);
    }
}

OptionalLimit lowest_of_cgroups(const std::string& root, CgroupValue value) {
    OptionalLimit lowest;
    std::ifstream mounts(root + "/proc/self/mountinfo");
    // A line is: ID PARENT DEVICE ROOT MOUNT_POINT OPTIONS [TAGS...] - TYPE SOURCE OPTIONS
    for (std::string line; std::getline(mounts, line);) {
        // This runs regularly, and a host with containers has thousands of other mounts.
        const auto has = [&](std::string_view text) {
            return line.find(text) != std::string::npos;
        };
        if (!has(" - cgroup2 ") && !(has(" - cgroup ") && has("memory"))) continue;
        std::istringstream words(line);
        std::vector<std::string> fields;
        for (std::string field; words >> field;) fields.push_back(field);
        if (fields.size() < 10) continue;
        const std::string& type = fields[fields.size() - 3];
        const bool is_v2 = type == "cgroup2";
        if (!is_v2 && (type != "cgroup" || !lists_memory_controller(fields.back()))) continue;
        const std::optional<std::string> cgroup = own_cgroup(root, is_v2);
        if (!cgroup) continue;
        // A container often mounts only its own part of the hierarchy.
        const std::string top = fields[3] == "/" ? "" : unescape_mount_path(fields[3]);
        const bool is_below = (*cgroup + "/").starts_with(top + "/");
        lowest = lower_limit(
            lowest, lowest_limit_upwards(root + unescape_mount_path(fields[4]),
                                         is_below ? cgroup->substr(top.size()) : "", is_v2, value));
    }
    return lowest;
}

}  // namespace

std::optional<std::uint64_t> read_cgroup_memory_limit(const std::string& root) {
    return lowest_of_cgroups(root, cgroup_limit);
}

std::optional<std::uint64_t> read_available_memory(const std::string& root) {
    OptionalLimit of_host = read_statistic(root + "/proc/meminfo", "MemAvailable:");
    if (of_host) *of_host *= 1024;
    return lower_limit(of_host, lowest_of_cgroups(root, cgroup_available));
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

}  // namespace walrus::node
