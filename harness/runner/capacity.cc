#include "harness/runner/capacity.h"

#include <sys/resource.h>
#include <unistd.h>

#include <algorithm>
#include <filesystem>
#include <system_error>
#include <thread>

namespace walrus::harness {

MachineCapacity machine_capacity(const std::string& data, std::size_t workers) {
    // A librdkafka client has about five threads, and two pipes and a socket for each broker.
    constexpr std::uint64_t kClientsPerCore = 250;
    constexpr std::uint64_t kMemoryPerClient = 8 << 20;
    constexpr std::uint64_t kFilesPerClient = 16;
    constexpr std::uint64_t kPartitionsPerCore = 5'000;
    const std::uint64_t cores = std::max(1U, std::thread::hardware_concurrency());
    const auto memory = static_cast<std::uint64_t>(::sysconf(_SC_PHYS_PAGES)) *
                        static_cast<std::uint64_t>(::sysconf(_SC_PAGESIZE));
    rlimit files{.rlim_cur = 0, .rlim_max = RLIM_INFINITY};
    ::getrlimit(RLIMIT_NOFILE, &files);
    const std::uint64_t clients = std::min({cores * kClientsPerCore, memory / kMemoryPerClient,
                                            std::uint64_t{files.rlim_max} / kFilesPerClient});

    std::error_code error;
    std::filesystem::path existing = std::filesystem::absolute(data, error);
    while (existing.has_relative_path() && !std::filesystem::exists(existing, error)) {
        existing = existing.parent_path();
    }
    return {.clients = clients * std::max<std::size_t>(1, workers),
            .partitions = cores * kPartitionsPerCore,
            .disk_bytes = std::filesystem::space(existing, error).available};
}

}  // namespace walrus::harness
