// What the host takes from a busy guest for the guest's own disk traffic.
//
// Where the disk of a virtual machine is emulated within the machine's own share of processors,
// traffic shows up as steal as soon as every processor is busy, though nobody else is there.  A
// system that writes at once would then look disturbed, one that leaves it to the page cache would
// not.  So the price is measured: traffic of known kinds beside threads that only spin.
#pragma once

#include <cstdint>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "harness/metrics/block_device.h"
#include "harness/metrics/paced_clock.h"
#include "walrus/base/result.h"

namespace walrus::harness {

enum class Traffic {
    kNone,
    kBulk,    // Writes of 1 MiB.
    kSmall,   // Writes of 4 KiB.
    kSynced,  // Writes of 4 KiB, durable one by one.
};
std::string_view traffic_name(Traffic traffic);

// A stretch of time in which every processor was busy.
struct HostWindow {
    Traffic traffic = Traffic::kNone;
    std::uint64_t elapsed_ns = 0;
    std::uint64_t steal_us = 0;
    DeviceCounters device;
};

// Prices of the device's traffic in processor time; zeros: the host takes nothing for it.
struct HostCost {
    bool known = false;  // False: not measured, or somebody else was there all the time.
    double ns_per_byte = 0;
    double ns_per_request = 0;
    double ns_per_flush = 0;

    // What the host may have taken for `device` at most: less when processors were idle meanwhile.
    double explained_us(const DeviceCounters& device) const;
};

// The lowest price that any window shows, so that a passing neighbour is not taken for the disk.
// One that stays takes time without any traffic too: then the prices are not known.
HostCost host_cost_of(std::span<const HostWindow> windows);

// Three rounds of every kind, `window_ns` each, with a file of its own in `directory`, which it
// removes; needs 64 MiB there.  Ends early when the host takes nothing; empty where the file
// system has no O_DIRECT.
Result<std::vector<HostWindow>> measure_host_windows(const std::string& directory,
                                                     std::uint64_t window_ns, PacedClock& clock);

}  // namespace walrus::harness
