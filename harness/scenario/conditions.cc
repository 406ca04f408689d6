#include "harness/scenario/conditions.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <array>
#include <set>

#include "harness/driver/external_cluster.h"
#include "harness/driver/settings.h"
#include "harness/scenario/toml_reader.h"

namespace walrus::harness {
namespace {

constexpr std::string_view kCloudVolume = "cloud-volume";
constexpr std::string_view kThreeZones = "three-zones";
constexpr std::array kConditionNames = {kCloudVolume, kThreeZones};

std::uint32_t nodes_in_row(const SystemSpec& system, const Row& row) {
    const Settings settings = merged_settings(system.settings, row.settings);
    return static_cast<std::uint32_t>(SettingsReader(settings).number("nodes", 1));
}

}  // namespace

Conditions conditions_of(const Scenario& scenario) {
    Conditions values;
    std::vector<std::string> parts;
    if (std::ranges::count(scenario.conditions, kCloudVolume) > 0) {
        values.disk_latency_ns = 1'000'000;
        values.disk_iops = 3'000;
        values.disk_bytes_per_s = 125'000'000;
        parts.push_back(fmt::format("{} (1 ms, 3,000 IOPS, 125 MB/s)", kCloudVolume));
    }
    if (std::ranges::count(scenario.conditions, kThreeZones) > 0) {
        values.zones = 3;
        values.round_trip_ns = 1'000'000;
        values.link_bytes_per_s = 125'000'000;
        parts.push_back(fmt::format("{} (1 ms round trip, 1 Gbit/s)", kThreeZones));
    }
    values.text = fmt::format("{}", fmt::join(parts, ", "));
    return values;
}

std::uint32_t max_nodes(const Scenario& scenario) {
    std::uint32_t nodes = 1;
    for (const SystemSpec& system : scenario.systems) {
        nodes = std::max(nodes, nodes_in_row(system, {}));
        for (const Row& row : scenario.rows) nodes = std::max(nodes, nodes_in_row(system, row));
    }
    return nodes;
}

void read_conditions(TomlTable& table, Scenario& scenario) {
    const std::vector<std::string> names = table.is_list("conditions")
                                               ? table.texts("conditions")
                                               : std::vector{table.text("conditions", "none")};
    for (const std::string& name : std::set(names.begin(), names.end())) {
        if (name == "none") continue;
        scenario.conditions.push_back(name);
        if (std::ranges::count(kConditionNames, name) > 0) continue;
        table.problem("conditions", fmt::format("unknown value \"{}\"{}", name,
                                                did_you_mean(name, kConditionNames)));
    }
}

Status check_conditions(const Scenario& scenario, const SystemSpec& system, const Row& row) {
    if (scenario.conditions.empty()) return {};
    if (row.has_object_store)
        return Error{Errc::kInvalidArgument, "conditions cannot be combined with object_store"};
    if (!external_address(merged_settings(system.settings, row.settings)).empty()) {
        return Error{Errc::kInvalidArgument,
                     "conditions cannot apply to a running cluster; remove the setting address"};
    }
    const std::uint32_t zones = conditions_of(scenario).zones;
    if (nodes_in_row(system, row) >= zones) return {};
    return Error{
        Errc::kInvalidArgument,
        fmt::format(
            "the conditions need a node in each zone; set nodes = {} in the system's settings",
            zones)};
}

}  // namespace walrus::harness
