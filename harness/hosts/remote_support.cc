#include "harness/hosts/remote_support.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <array>
#include <set>

#include "harness/driver/external_cluster.h"
#include "harness/driver/settings.h"
#include "harness/scenario/driver_file.h"

namespace walrus::harness {
namespace {

using Obstacles = std::set<std::string>;

// Returns why the fault cannot be injected on another host, or "".
std::string_view why_local_only(FaultKind kind) {
    using enum FaultKind;
    constexpr std::array kRemoteFaults = {
        kKill,       kTerm,    kRollingRestart, kPause,   kRestartStorm, kWipe,
        kWipedFirst, kRecycle, kDecommission,   kDestroy, kIsolate,      kCutPeers,
        kCutClients, kHalves,  kRing,           kOneWay,  kLoadBurst};
    if (std::ranges::count(kRemoteFaults, kind) > 0) return "";
    if (kind == kCommand) return "would not heal by itself if the harness disappeared";
    if (is_clock_fault(kind)) return "needs the harness's library in the node's process";
    if (kind == kBitFlip || kind == kCorrupt) return "needs the node's files on this machine";
    if (kind == kDiskFull || needs_fault_disk(kind) || limits_disk(kind))
        return "needs a simulated disk on this machine";
    return "needs a simulated network on this machine";
}

void check_system(const HostsFile& hosts, const SystemSpec& system, Obstacles& obstacles) {
    const bool is_server =
        system.driver == "walrusd" || system.driver == "kafka" ||
        (system.driver == kCommandDriver && !system.settings.contains("library"));
    if (!is_server) {
        obstacles.insert(fmt::format("system {} is not a server", system.name));
    } else if (nodes_of(system) > hosts.nodes.size()) {
        obstacles.insert(
            fmt::format("system {} needs {} [[node]] tables, but the hosts file has {}",
                        system.name, nodes_of(system), hosts.nodes.size()));
    }
}

// Workers have only librdkafka, and get no credentials.
void check_workers(const std::string& system, const Settings& settings, Obstacles& obstacles) {
    SettingsReader reader(settings);
    if (reader.text("client_library", "") == "java")
        obstacles.insert(
            fmt::format("system {} uses the Java client, which a [[worker]] lacks", system));
    if (reader.flag("tls", false) || reader.text("security", "none") != "none")
        obstacles.insert(
            fmt::format("system {} needs credentials, which a [[worker]] lacks", system));
}

void check_row(const Row& row, Obstacles& obstacles) {
    const auto add = [&](std::string_view what) {
        obstacles.insert(fmt::format("row \"{}\" {}", row.name, what));
    };
    if (!row.steps.empty() || row.has_object_store || row.workload.cold ||
        row.measure == Measure::kScan || row.measure == Measure::kRestart ||
        row.measure == Measure::kFootprint) {
        add("measures the brokers' processes or files; select other rows with --row");
    } else if (!keeps_servers(row)) {
        add("restarts the brokers after each repetition; use --set 'row.*.ending=keep'");
    }
}

Status verdict(const std::string& scenario, const Obstacles& obstacles) {
    if (obstacles.empty()) return {};
    return Error{Errc::kInvalidArgument,
                 fmt::format("cannot run {} with --hosts; change the following, or run it without "
                             "--hosts:\n  {}",
                             scenario, fmt::join(obstacles, "\n  "))};
}

}  // namespace

Status check_runs_on(const HostsFile& hosts, const ResilienceScenario& scenario) {
    Obstacles obstacles;
    for (const FaultPlan& plan : scenario.faults) {
        if (const std::string_view why = why_local_only(plan.kind); !why.empty())
            obstacles.insert(fmt::format("the fault {} {}", fault_name(plan.kind), why));
    }
    if (scenario.disk_bytes > 0 || scenario.disks > 1)
        obstacles.emplace("the size and number of the disks can be set only on this machine");
    if (scenario.has_object_store) obstacles.emplace("object_store works only on this machine");
    if (scenario.sample_every_ns > 0)
        obstacles.emplace("sample_every reads only processes and files on this machine");
    if (scenario.check.final_crash == FinalCrashKind::kPowerLoss)
        obstacles.emplace("check.final_crash = \"power-loss\" needs a simulated disk");
    for (const SystemSpec& system : scenario.systems) {
        check_system(hosts, system, obstacles);
        if (!external_address(system.settings).empty())
            obstacles.insert(fmt::format("system {} already runs at its address", system.name));
    }
    return verdict(scenario.name, obstacles);
}

Status check_runs_on(const HostsFile& hosts, const Scenario& scenario) {
    Obstacles obstacles;
    if (!scenario.conditions.empty())
        obstacles.emplace("conditions are emulated only on this machine");
    for (const Row& row : scenario.rows) {
        if (!hosts.workers.empty() && !row.workload.stream.enabled()) {
            obstacles.insert(fmt::format(
                "row \"{}\" is not a Kafka workload, which a [[worker]] needs", row.name));
        }
        for (const std::string& name : row.systems) {
            const SystemSpec& system = *scenario.find_system(name);
            const Settings settings = merged_settings(system.settings, row.settings);
            if (!external_address(settings).empty()) continue;
            if (!hosts.workers.empty()) check_workers(name, settings, obstacles);
            check_system(hosts, system, obstacles);
            check_row(row, obstacles);
        }
    }
    return verdict(scenario.name, obstacles);
}

}  // namespace walrus::harness
