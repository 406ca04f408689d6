#include "harness/scenario/gray_fault_toml.h"

#include <fmt/format.h>

#include <algorithm>
#include <array>

#include "harness/driver/settings.h"
#include "harness/scenario/driver_file.h"
#include "harness/scenario/names.h"
#include "harness/scenario/workload_toml.h"

namespace walrus::harness {
namespace {

constexpr std::uint64_t kMaxDisksPerNode = 8;
constexpr std::uint64_t kMaxIops = 10'000'000;
constexpr std::uint64_t kMinCapBytesPerS = 1'000;
constexpr std::uint64_t kMaxCapBytesPerS = 10'000'000'000;
constexpr std::uint64_t kDefaultDnsDelayNs = 2'000'000'000;
constexpr std::uint64_t kMaxDnsDelayNs = 20'000'000'000;

std::uint64_t read_cap(TomlTable& table, bool is_required) {
    const std::uint64_t cap = table.bytes("bytes_per_s", 0);
    if ((is_required || table.has("bytes_per_s")) &&
        (cap < kMinCapBytesPerS || cap > kMaxCapBytesPerS)) {
        table.problem("bytes_per_s",
                      "must be a size from 1000 to \"10GB\", such as \"2MB\" for 16 Mbit/s");
    }
    return cap;
}

void read_disk_limits(TomlTable& table, std::uint32_t disks, FaultPlan& plan) {
    plan.disk = static_cast<std::uint32_t>(table.count("disk", 0, 1, kMaxDisksPerNode));
    if (plan.disk > disks) {
        table.problem("disk",
                      fmt::format("does not exist; set disks = {} at the top level", plan.disk));
    }
    if (plan.kind == FaultKind::kHungDisk) return;
    plan.delay_ns = table.duration_ns("delay", 0);
    plan.iops = table.count("iops", 0, 1, kMaxIops);
    plan.bytes_per_s = read_cap(table, false);
    if (plan.delay_ns == 0 && plan.iops == 0 && plan.bytes_per_s == 0) {
        table.problem("kind", "throttle-disk needs delay, iops or bytes_per_s");
    }
}

void read_object_store_fault(TomlTable& table, bool has_object_store, FaultPlan& plan) {
    if (!has_object_store) table.problem("kind", "needs object_store = true at the top level");
    if (plan.kind != FaultKind::kSlowObjectStore) return;
    plan.delay_ns = table.duration_ns("delay", 0);
    plan.bytes_per_s = read_cap(table, false);
    if (plan.delay_ns == 0 && plan.bytes_per_s == 0)
        table.problem("kind", "slow-object-store needs delay or bytes_per_s");
}

}  // namespace

std::uint32_t max_targets(const FaultPlan& plan, std::uint32_t nodes, std::uint32_t replicas) {
    std::uint32_t count = 1;
    if (plan.target == Role::kAll) count = nodes;
    if (plan.target == Role::kFollower) count = replicas - 1;
    if (!plan.nodes.empty()) count = static_cast<std::uint32_t>(plan.nodes.size());
    return plan.most == 0 ? count : std::min(count, plan.most);
}

void read_disk_count(TomlTable& table, ResilienceScenario& scenario) {
    scenario.disks = static_cast<std::uint32_t>(table.count("disks", 1, 1, kMaxDisksPerNode));
    if (scenario.disks > 1 && scenario.disk_bytes > 0) {
        table.problem("disks",
                      "cannot be combined with disk, which gives each node one small disk");
    }
}

void read_gray_fault(TomlTable& table, const ResilienceScenario& scenario, FaultPlan& plan) {
    if (needs_namespaces(plan.kind) && scenario.network == NetworkKind::kProxy) {
        table.problem("kind",
                      fmt::format("{} needs network = \"namespaces\" or \"auto\" at the top level",
                                  fault_name(plan.kind)));
    }
    if (limits_disk(plan.kind)) read_disk_limits(table, scenario.disks, plan);
    if (plan.kind == FaultKind::kThrottleLink) {
        plan.bytes_per_s = read_cap(table, true);
        plan.includes_clients = table.flag("clients", false);
    }
    if (plan.kind == FaultKind::kClosePort) {
        plan.peer_node = node_index(table.text("peer", ""));
        if (!plan.peer_node)
            plan.peer = enumerator(table, "peer", plan.peer, std::to_array(kRoles), role_name);
    }
    if (plan.kind == FaultKind::kSlowDns) {
        plan.delay_ns = table.duration_ns("delay", kDefaultDnsDelayNs);
        if (plan.delay_ns == 0 || plan.delay_ns > kMaxDnsDelayNs) {
            table.problem("delay", "must be more than 0 and at most 20s");
        }
    }
    if (is_object_store_fault(plan.kind))
        read_object_store_fault(table, scenario.has_object_store, plan);
    if (plan.lasts && is_permanent(plan.kind)) {
        table.problem("lasts", "does not apply, because this fault is never undone");
    }
}

std::uint32_t replicas_of(const ResilienceScenario& scenario, const SystemSpec& system) {
    if (system.driver == kCommandDriver && !has_kafka_client(system)) return nodes_of(system);
    const std::uint32_t usual =
        durability_of(scenario, system) == Durability::kDisk ? 1 : std::min(3U, nodes_of(system));
    return static_cast<std::uint32_t>(SettingsReader(system.settings).number("replication", usual));
}

bool destroys_quorum(const ResilienceScenario& scenario, const SystemSpec& system) {
    const std::uint32_t replicas = replicas_of(scenario, system);
    std::uint32_t total = 0;
    for (const FaultPlan& plan : scenario.faults) {
        if (plan.kind != FaultKind::kDestroy) continue;
        const std::uint32_t count = max_targets(plan, nodes_of(system), replicas);
        if (2 * (plan.in_turn ? 1 : count) >= replicas) return true;
        total += count * plan.times;
    }
    return total > 0 && 2 * total >= nodes_of(system);
}

Status check_gray_faults_against(const ResilienceScenario& scenario, const SystemSpec& system) {
    const std::uint32_t nodes = nodes_of(system);
    const std::uint32_t replicas = replicas_of(scenario, system);
    for (const FaultPlan& plan : scenario.faults) {
        if (plan.peer_node && *plan.peer_node >= nodes) {
            return Error{
                Errc::kInvalidArgument,
                fmt::format("the fault on line {} has the peer n{}, but the nodes are n1 to n{}",
                            plan.line, *plan.peer_node + 1, nodes)};
        }
        if (plan.kind == FaultKind::kCorrupt && max_targets(plan, nodes, replicas) >= replicas) {
            return Error{
                Errc::kInvalidArgument,
                fmt::format("the fault on line {} could corrupt every replica of a record (the "
                            "replication factor is {}); choose fewer targets, or use bit-flip",
                            plan.line, replicas)};
        }
    }
    if (scenario.check.may_refuse || !destroys_quorum(scenario, system)) return {};
    return Error{
        Errc::kInvalidArgument,
        "destroy would leave no majority of the nodes or replicas; destroy fewer nodes, or set "
        "may_refuse = true under [check] to check only that the survivors serve no wrong data"};
}

}  // namespace walrus::harness
