#include "harness/resilience/faultfs/node_disks.h"

#include <fmt/format.h>

#include <algorithm>
#include <filesystem>
#include <utility>

#include "harness/resilience/faultfs/private_mounts.h"

namespace walrus::harness {
namespace {

constexpr std::uint64_t kMaxVolumeBytes = std::uint64_t{1} << 40;
constexpr std::uint64_t kVolumeBlockBytes = 4096;

DiskLimits strictest(const std::vector<DiskLimits>& all) {
    const auto lower = [](std::uint64_t a, std::uint64_t b) {
        return a == 0 || b == 0 ? a + b : std::min(a, b);
    };
    DiskLimits result;
    for (const DiskLimits& limits : all) {
        result = {.latency_ns = std::max(result.latency_ns, limits.latency_ns),
                  .iops = lower(result.iops, limits.iops),
                  .bytes_per_s = lower(result.bytes_per_s, limits.bytes_per_s),
                  .hangs = result.hangs || limits.hangs};
    }
    return result;
}

}  // namespace

Result<std::unique_ptr<NodeDisks>> NodeDisks::create(const std::string& directory,
                                                     std::uint32_t disks,
                                                     std::vector<NodePlace>& places) {
    auto created = std::make_unique<NodeDisks>();
    created->disks_per_node_ = disks;
    for (std::size_t i = 0; i < places.size() * disks; ++i) {
        NodePlace& place = places[i / disks];
        place.data = fmt::format("{}/disk-{}", directory, i / disks + 1);
        Disk disk{.directory =
                      disks == 1 ? place.data : fmt::format("{}/{}", place.data, i % disks + 1)};
        if (disks > 1) place.disks.push_back(disk.directory);
        WALRUS_RETURN_IF_ERROR(make_directories(disk.directory));
        auto file = make_memory_file("walrus-throttle");
        if (!file) return std::move(file).error();
        disk.throttle_file = std::move(*file);
        disk.throttle_path = shared_path(disk.throttle_file);
        auto throttle = DiskThrottle::map(disk.throttle_path);
        if (!throttle) return std::move(throttle).error();
        disk.throttle = std::move(*throttle);
        created->disks_.push_back(std::move(disk));
    }
    return created;
}

Status NodeDisks::mount_volumes(std::uint64_t size_bytes) {
    std::error_code error;
    const std::uint64_t free_bytes = std::filesystem::space(directory(0, 0), error).available;
    if (size_bytes == 0) size_bytes = std::min(kMaxVolumeBytes, free_bytes / disks_.size());
    for (Disk& disk : disks_) {
        auto volume = Volume::create(disk.directory, size_bytes - size_bytes % kVolumeBlockBytes,
                                     disk.throttle_path);
        if (!volume) return std::move(volume).error();
        disk.volume = std::move(*volume);
    }
    WALRUS_RETURN_IF_ERROR(enter_private_mounts());
    for (Disk& disk : disks_) WALRUS_RETURN_IF_ERROR(disk.volume->mount());
    return {};
}

Status NodeDisks::throttle_with(FaultDisk& file_system) {
    for (const Disk& disk : disks_) {
        WALRUS_RETURN_IF_ERROR(file_system.throttle(disk.directory, disk.throttle_path));
    }
    return {};
}

Status NodeDisks::cut_power(std::uint32_t node) {
    for (std::uint32_t disk = 0; disk < disks_per_node_; ++disk)
        WALRUS_RETURN_IF_ERROR(disks_[index(node, disk)].volume->cut_power());
    return {};
}

Status NodeDisks::check_alive() const {
    for (const Disk& disk : disks_) {
        if (disk.volume) WALRUS_RETURN_IF_ERROR(disk.volume->check_alive());
    }
    return {};
}

void NodeDisks::add_limits(std::uint32_t node, std::uint32_t disk, const DiskLimits& limits) {
    Disk& changed = disks_[index(node, disk)];
    changed.limits.push_back(limits);
    changed.throttle->set_limits(strictest(changed.limits));
}

void NodeDisks::remove_limits(std::uint32_t node, std::uint32_t disk, const DiskLimits& limits) {
    Disk& changed = disks_[index(node, disk)];
    const auto found = std::ranges::find(changed.limits, limits);
    if (found != changed.limits.end()) changed.limits.erase(found);
    changed.throttle->set_limits(strictest(changed.limits));
}

}  // namespace walrus::harness
