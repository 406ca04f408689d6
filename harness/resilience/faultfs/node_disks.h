// The nodes' disks, each of which can hang or be throttled separately.
#pragma once

#include <cstdint>
#include <memory>
#include <string>
#include <vector>

#include "harness/driver/node_place.h"
#include "harness/resilience/faultfs/disk_throttle.h"
#include "harness/resilience/faultfs/fault_disk.h"
#include "harness/resilience/faultfs/volume.h"

namespace walrus::harness {

// Used by the thread that starts the nodes.  Nodes and disks are numbered from 0.
class NodeDisks {
public:
    // Creates `disks` directories for each node below `directory`, and enters them in `places`.
    // Limits have no effect until mount_volumes() or throttle_with() has been called.
    static Result<std::unique_ptr<NodeDisks>> create(const std::string& directory,
                                                     std::uint32_t disks,
                                                     std::vector<NodePlace>& places);

    // Mounts a Volume on each directory.  With a size of 0, the volumes share the free space.
    Status mount_volumes(std::uint64_t size_bytes);
    // Makes `file_system`, which must cover the directories, apply the limits to each system call.
    Status throttle_with(FaultDisk& file_system);
    bool has_volumes() const { return disks_.front().volume != nullptr; }
    // Applies Volume::cut_power() to each disk of the node.  It requires has_volumes().
    Status cut_power(std::uint32_t node);
    // Fails if a volume broke for a reason other than a fault.
    Status check_alive() const;

    std::uint32_t disks_per_node() const { return disks_per_node_; }
    const std::string& directory(std::uint32_t node, std::uint32_t disk) const {
        return disks_[index(node, disk)].directory;
    }
    DiskCounts counts(std::uint32_t node, std::uint32_t disk) const {
        return disks_[index(node, disk)].throttle->counts();
    }
    // A disk can have several sets of limits.  The strictest value of each limit applies.
    void add_limits(std::uint32_t node, std::uint32_t disk, const DiskLimits& limits);
    void remove_limits(std::uint32_t node, std::uint32_t disk, const DiskLimits& limits);

private:
    struct Disk {
        std::string directory = {};
        FileDescriptor throttle_file = {};
        std::string throttle_path = {};
        std::shared_ptr<DiskThrottle> throttle = {};
        std::unique_ptr<Volume> volume = {};
        std::vector<DiskLimits> limits = {};
    };

    std::size_t index(std::uint32_t node, std::uint32_t disk) const {
        return std::size_t{node} * disks_per_node_ + disk;
    }

    std::uint32_t disks_per_node_ = 1;
    std::vector<Disk> disks_;
};

}  // namespace walrus::harness
