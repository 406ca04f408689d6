// Measures how busy the threads, disks and connections of a system under test were.
#pragma once

#include <sys/types.h>

#include <cstdint>
#include <map>
#include <optional>
#include <span>
#include <string>
#include <vector>

#include "harness/metrics/block_device.h"
#include "harness/metrics/connections.h"
#include "harness/metrics/process_cost.h"

namespace walrus::harness {

struct DiskUse {
    std::string name;
    DeviceCounters device;           // The traffic of all processes.
    std::uint64_t system_bytes = 0;  // What the system's processes that use it read and wrote.
};

// The totals at one moment.
struct ResourceTotals {
    std::uint64_t at_ns = 0;
    std::uint64_t host_busy_ns = 0;
    std::uint64_t client_cpu_ns = 0;
    ProcessTotals system;
    std::map<std::string, DiskUse> disks = {};
    std::map<std::uint64_t, ConnectionUse> connections = {};
};

// Observes the processes of a system, and this process as their client unless it is one of them.
// The disks are `device` and those on which the system has files open for writing.  The call reads
// a few files per thread and per descriptor, so it belongs at the ends of a measurement.
ResourceTotals observe_resources(std::span<const pid_t> system, const BlockDevice& device);

// The use of resources between two observations.  Of each kind, only the busiest are kept.
struct ResourceUse {
    std::uint64_t elapsed_ns = 0;  // 0 if nothing was measured.
    std::uint64_t host_busy_ns = 0;
    std::uint64_t system_cpu_ns = 0;
    std::uint64_t client_cpu_ns = 0;      // Only clients on this host count.
    std::vector<ThreadCpu> threads = {};  // The system's, in descending order of CPU time.
    std::optional<DiskUse> disk = {};
    // The connection that spent the most time sending while data was waiting for the network.
    std::optional<ConnectionUse> connection = {};
};

ResourceUse resources_between(const ResourceTotals& begin, const ResourceTotals& end);

}  // namespace walrus::harness
