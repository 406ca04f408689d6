// Named conditions: the slower hardware that a benchmark can be run on.
#pragma once

#include <cstdint>
#include <string>

#include "harness/scenario/scenario.h"

namespace walrus::harness {

class TomlTable;

// A value of 0 leaves that part of the host as it is.
struct Conditions {
    std::uint64_t disk_latency_ns = 0;
    std::uint64_t disk_iops = 0;
    std::uint64_t disk_bytes_per_s = 0;
    std::uint32_t zones = 0;
    std::uint64_t round_trip_ns = 0;     // Between two zones.
    std::uint64_t link_bytes_per_s = 0;  // From one node to all its peers.
    std::string text = {};               // The names with their values, for reports.
};

Conditions conditions_of(const Scenario& scenario);
// Returns the number of nodes of the scenario's largest system.
std::uint32_t max_nodes(const Scenario& scenario);

// Reads the top-level key `conditions`, which is a name or a list of names.
void read_conditions(TomlTable& table, Scenario& scenario);
// Fails with kInvalidArgument if the conditions cannot apply to the system in this row.
Status check_conditions(const Scenario& scenario, const SystemSpec& system, const Row& row);

}  // namespace walrus::harness
