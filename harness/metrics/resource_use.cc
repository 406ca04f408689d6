#include "harness/metrics/resource_use.h"

#include <fmt/format.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <filesystem>
#include <set>
#include <utility>

#include "harness/metrics/machine.h"
#include "harness/metrics/paced_clock.h"
#include "harness/metrics/process_times.h"
#include "walrus/base/text.h"

namespace walrus::harness {
namespace {

constexpr std::size_t kStoredSystemThreads = 16;

struct OpenDescriptors {
    std::set<std::uint64_t> sockets;       // Their inodes.
    std::map<dev_t, std::string> written;  // One descriptor's path for each file system.
};

OpenDescriptors descriptors_of(pid_t pid) {
    namespace fs = std::filesystem;
    OpenDescriptors found;
    std::error_code error;
    for (fs::directory_iterator entry(fmt::format("/proc/{}/fd", pid), error);
         !error && entry != fs::directory_iterator(); entry.increment(error)) {
        const fs::path& path = entry->path();
        if (leading_number(path.filename().string()) <= STDERR_FILENO) continue;
        struct stat target {};
        if (::stat(path.c_str(), &target) != 0) continue;
        if (S_ISSOCK(target.st_mode)) found.sockets.insert(target.st_ino);
        if (!S_ISREG(target.st_mode) || found.written.contains(target.st_dev)) continue;
        // The permissions of the link show how the file was opened.
        struct stat link {};
        if (::lstat(path.c_str(), &link) == 0 && (link.st_mode & S_IWUSR) != 0)
            found.written[target.st_dev] = path;
    }
    return found;
}

void add_disks(const OpenDescriptors& descriptors, const BlockDevice& given,
               const ProcessTotals& process, ResourceTotals& totals) {
    std::map<std::string, BlockDevice> devices = {{given.name(), given}};
    for (const auto& [file_system, path] : descriptors.written) {
        const BlockDevice device = BlockDevice::under(path);
        devices.emplace(device.name(), device);
    }
    for (const auto& [name, device] : devices) {
        if (!device.valid()) continue;
        DiskUse& disk = totals.disks[name];
        disk = {name, device.counters(),
                disk.system_bytes + process.read_bytes + process.written_bytes};
    }
}

void add_connections(pid_t pid, const OpenDescriptors& descriptors, ResourceTotals& totals) {
    if (descriptors.sockets.empty()) return;
    for (auto& [inode, connection] : observe_connections(pid))
        if (descriptors.sockets.contains(inode)) totals.connections[inode] = std::move(connection);
}

std::optional<DiskUse> busiest_disk(const ResourceTotals& begin, const ResourceTotals& end) {
    std::optional<DiskUse> busiest;
    for (const auto& [name, after] : end.disks) {
        const auto before = begin.disks.find(name);
        if (before == begin.disks.end()) continue;
        const DiskUse use{name, after.device - before->second.device,
                          growth(before->second.system_bytes, after.system_bytes)};
        if (!busiest || use.device.busy_ns() > busiest->device.busy_ns()) busiest = use;
    }
    return busiest;
}

std::optional<ConnectionUse> busiest_connection(const ResourceTotals& begin,
                                                const ResourceTotals& end) {
    const auto network_ns = [](const ConnectionUse& use) {
        return growth(use.receiver_limited_ns, use.sending_ns);
    };
    std::optional<ConnectionUse> busiest;
    for (const auto& [inode, after] : end.connections) {
        const auto found = begin.connections.find(inode);
        const ConnectionUse before =
            found == begin.connections.end() ? ConnectionUse{} : found->second;
        const ConnectionUse use{
            .name = after.name,
            .sent_bytes = growth(before.sent_bytes, after.sent_bytes),
            .sending_ns = growth(before.sending_ns, after.sending_ns),
            .receiver_limited_ns = growth(before.receiver_limited_ns, after.receiver_limited_ns),
            .unsent_bytes = std::max(before.unsent_bytes, after.unsent_bytes)};
        if (use.unsent_bytes > 0 && (!busiest || network_ns(use) > network_ns(*busiest)))
            busiest = use;
    }
    return busiest;
}

}  // namespace

ResourceTotals observe_resources(std::span<const pid_t> system, const BlockDevice& device) {
    ResourceTotals totals;
    totals.at_ns = machine_clock().monotonic_ns();
    totals.host_busy_ns = processor_times().busy_us * 1000;
    if (device.valid()) totals.disks[device.name()] = {device.name(), device.counters()};
    for (const pid_t& pid : system) {
        ProcessTotals process = observe_process_totals({&pid, 1});
        const OpenDescriptors descriptors = descriptors_of(pid);
        add_disks(descriptors, device, process, totals);
        add_connections(pid, descriptors, totals);
        totals.system.add(std::move(process));
    }
    if (const pid_t own = ::getpid(); std::ranges::count(system, own) == 0) {
        totals.client_cpu_ns = process_cpu_ns(own);
        add_connections(own, descriptors_of(own), totals);
    }
    return totals;
}

ResourceUse resources_between(const ResourceTotals& begin, const ResourceTotals& end) {
    std::vector<ThreadCpu> threads = threads_between(begin.system, end.system);
    threads.resize(std::min(threads.size(), kStoredSystemThreads));
    return {.elapsed_ns = growth(begin.at_ns, end.at_ns),
            .host_busy_ns = growth(begin.host_busy_ns, end.host_busy_ns),
            .system_cpu_ns = growth(begin.system.cpu_ns, end.system.cpu_ns),
            .client_cpu_ns = growth(begin.client_cpu_ns, end.client_cpu_ns),
            .threads = std::move(threads),
            .disk = busiest_disk(begin, end),
            .connection = busiest_connection(begin, end)};
}

}  // namespace walrus::harness
