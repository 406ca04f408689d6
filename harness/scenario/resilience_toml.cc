#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <array>
#include <filesystem>
#include <utility>

#include "harness/driver/file_descriptor.h"
#include "harness/driver/settings.h"
#include "harness/driver/streams.h"
#include "harness/scenario/ageing_toml.h"
#include "harness/scenario/anomaly_names.h"
#include "harness/scenario/availability_toml.h"
#include "harness/scenario/driver_file.h"
#include "harness/scenario/fault_toml.h"
#include "harness/scenario/gray_fault_toml.h"
#include "harness/scenario/names.h"
#include "harness/scenario/omb_yaml.h"
#include "harness/scenario/resilience.h"
#include "harness/scenario/scenario_parts.h"
#include "harness/scenario/stream_toml.h"
#include "harness/scenario/toml_reader.h"
#include "harness/scenario/workload_toml.h"

namespace walrus::harness {
namespace {

struct FaultKindFacts {
    FaultKind kind;
    std::string_view name;
    std::uint32_t nodes_to_cut = 0;  // The nodes that a network fault needs; 0 for other faults.
};
constexpr auto kFaultKindFacts = std::to_array<FaultKindFacts>({
    {FaultKind::kKill, "kill"},
    {FaultKind::kTerm, "term"},
    {FaultKind::kRollingRestart, "rolling-restart"},
    {FaultKind::kPause, "pause"},
    {FaultKind::kRestartStorm, "restart-storm"},
    {FaultKind::kWipe, "wipe"},
    {FaultKind::kBitFlip, "bit-flip"},
    {FaultKind::kDiskFull, "disk-full"},
    {FaultKind::kIsolate, "isolate", 2},
    {FaultKind::kCutPeers, "cut-peers", 2},
    {FaultKind::kCutClients, "cut-clients", 1},
    {FaultKind::kHalves, "partition-halves", 2},
    {FaultKind::kRing, "partition-ring", 3},
    {FaultKind::kOneWay, "one-way", 2},
    {FaultKind::kSlow, "slow-network", 1},
    {FaultKind::kPowerLoss, "power-loss"},
    {FaultKind::kEioOnSync, "eio-on-sync"},
    {FaultKind::kSlowDisk, "slow-disk"},
    {FaultKind::kWipedFirst, "wiped-first"},
    {FaultKind::kRecycle, "recycle"},
    {FaultKind::kDecommission, "decommission"},
    {FaultKind::kDelayConnection, "delay-connection", 1},
    {FaultKind::kHungDisk, "hung-disk"},
    {FaultKind::kThrottleDisk, "throttle-disk"},
    {FaultKind::kThrottleLink, "throttle-link", 1},
    {FaultKind::kClosePort, "close-port", 2},
    {FaultKind::kSlowDns, "slow-dns", 2},
    {FaultKind::kCorrupt, "corrupt"},
    {FaultKind::kDestroy, "destroy"},
    {FaultKind::kClockJump, "clock-jump"},
    {FaultKind::kClockSkew, "clock-skew"},
    {FaultKind::kCommand, "command"},
    {FaultKind::kLoadBurst, "load-burst"},
    {FaultKind::kSlowObjectStore, "slow-object-store"},
    {FaultKind::kFailObjectStore, "fail-object-store"},
    {FaultKind::kCutObjectStore, "cut-object-store"},
});
static_assert(kFaultKindFacts.size() == static_cast<std::size_t>(FaultKind::kCutObjectStore) + 1);
constexpr auto kFaultKinds = [] {
    std::array<FaultKind, kFaultKindFacts.size()> kinds{};
    std::ranges::transform(kFaultKindFacts, kinds.begin(), &FaultKindFacts::kind);
    return kinds;
}();
constexpr std::array kNetworks = {NetworkKind::kNone, NetworkKind::kNamespaces, NetworkKind::kProxy,
                                  NetworkKind::kAuto};
constexpr std::array<std::string_view, 2> kDirections = {"in", "out"};
constexpr std::uint64_t kLeastBytesPerS = 1'000;
constexpr std::array kFinalCrashes = {FinalCrashKind::kAuto, FinalCrashKind::kNone,
                                      FinalCrashKind::kKill, FinalCrashKind::kPowerLoss};
constexpr std::array<std::string_view, 4> kKinds = {"measure", "resilience", "suite", "driver"};

constexpr std::uint64_t kMostTopics = 1'000;
constexpr std::uint64_t kMostClients = 256;
constexpr std::uint64_t kMaxLoadPartitions = 2'000;  // Of all topics together.
constexpr std::uint64_t kMostProofRate = 1'000'000;
constexpr std::uint64_t kMostFaults = 1'000;
constexpr std::uint64_t kUsualDelayNs = 100'000'000;
constexpr std::uint64_t kLeastDiskBytes = 16 << 20;

std::uint32_t small(std::uint64_t value) {
    return static_cast<std::uint32_t>(value);
}

// Reads the keys of [load] that describe partitions and consumer groups.
void read_load_groups(TomlTable& table, ResilienceLoad& load) {
    load.stream.partitions =
        small(table.count("partitions", load.stream.partitions, 1, kMaxLoadPartitions));
    if (load.partition_count() > kMaxLoadPartitions) {
        table.problem(
            "partitions",
            fmt::format("{} topics of {} partitions exceed the limit of {} partitions", load.topics,
                        load.stream.partitions, format_count(kMaxLoadPartitions)));
    }
    load.readers = small(table.count("groups", load.readers, 0, kMostClients));
    load.has_share_groups = table.flag("share_groups", load.has_share_groups);
    if (load.has_share_groups && load.readers == 0)
        table.problem("share_groups", "needs groups (the number of share groups)");
    load.is_read_process_write = table.flag("read_process_write", false);
    if (load.is_read_process_write && (load.readers == 0 || load.stream.transaction == 0)) {
        table.problem(
            "read_process_write",
            "needs a consumer group and transactions: set groups = 1 and transaction = 10");
    }
    load.stream.rebalance_every_ns =
        table.duration_ns("rebalance_every", load.stream.rebalance_every_ns);
    if (load.readers > 0 && load.stream.consumers == 0) {
        table.problem("consumers", "is the number of members of each group and must be at least 1");
    }
    if (std::uint64_t{load.readers} * load.stream.consumers > kMostClients) {
        table.problem("groups",
                      fmt::format("{} groups of {} members exceed the limit of {} consumers",
                                  load.readers, load.stream.consumers, kMostClients));
    }
}

void read_load(const toml::table* node, std::string_view name, ResilienceLoad& load,
               ResiliencePhases& phases, Problems& problems) {
    if (node == nullptr) return;
    TomlTable table(*node, fmt::format("[{}]", name), problems);
    const auto durability = read_durability(table);
    load.durability = durability.value_or(load.durability);
    load.has_default_durability = !durability;
    phases.warm_up_ns = table.duration_ns("warmup", phases.warm_up_ns);
    phases.fault_ns = table.duration_ns("duration", phases.fault_ns);
    if (table.text("load", "open") != "open")
        table.problem("load",
                      "must be \"open\", because a fault injection run sends at a fixed rate");
    load.topics = small(table.count("topics", load.topics, 1, kMostTopics));
    load.writers = small(table.count("writers", load.writers, 1, kMostClients));
    load.stream.consumers = small(table.count("consumers", load.stream.consumers, 0, kMostClients));
    load.rate_per_s = table.count("rate_per_s", load.rate_per_s, 1, kMostProofRate);
    if (!read_payload_range(table, load))
        load.payload_bytes = table.bytes("payload_bytes", load.payload_bytes);
    if (load.payload_bytes < kMinPayloadBytes) {
        table.problem("payload_bytes", fmt::format("must be at least {}", kMinPayloadBytes));
    }
    load.outstanding = small(table.count("outstanding", load.outstanding, 1, 1'000'000));
    load.settle_ns = table.duration_ns("settle", load.settle_ns);
    load.stream.transaction = small(table.count("transaction", load.stream.transaction, 0, 10'000));
    load.retention_ns = read_retention_ns(table);
    read_load_groups(table, load);
    read_record_keys(table, load);
    check_record_keys(load, table);
    table.finish();
}

void read_phases(const toml::table* node, ResiliencePhases& phases, Problems& problems) {
    if (node == nullptr) return;
    TomlTable table(*node, "[phases]", problems);
    phases.warm_up_ns = table.duration_ns("warm_up", phases.warm_up_ns);
    phases.steady_ns = table.duration_ns("steady", phases.steady_ns);
    phases.fault_ns = table.duration_ns("fault", phases.fault_ns);
    phases.healed_ns = table.duration_ns("healed", phases.healed_ns);
    table.finish();
    if (phases.steady_ns == 0)
        table.problem(
            "steady",
            "must be more than 0, so that records are acknowledged before the first fault");
    if (phases.healed_ns == 0)
        table.problem("healed", "must be more than 0, so that recovery can be measured");
}

// What only faults of the network have, and what they need.
void read_network_fault(TomlTable& table, const ResilienceScenario& scenario, FaultPlan& plan) {
    if (least_nodes_to_cut(plan.kind) > 0 && scenario.network == NetworkKind::kNone) {
        table.problem("kind",
                      "needs a private network: set network = \"auto\" at the top level (or "
                      "\"namespaces\", \"proxy\")");
    }
    if (plan.kind == FaultKind::kOneWay || plan.kind == FaultKind::kClosePort) {
        const std::string direction = table.text("direction", "in");
        plan.outwards = direction == "out";
        if (!plan.outwards && direction != "in") {
            table.problem("direction", "unknown value \"" + direction + "\"" +
                                           did_you_mean(direction, kDirections));
        }
    }
    if (plan.kind == FaultKind::kHalves || plan.kind == FaultKind::kRing) {
        if (plan.target == Role::kAll || (plan.kind == FaultKind::kRing && plan.nodes.size() > 1)) {
            table.problem("target", "must select one node, which is placed in the minority");
        }
    }
    if (plan.kind != FaultKind::kSlow) return;
    plan.delay_ns = table.duration_ns("delay", 0);
    plan.bytes_per_s = table.bytes("bytes_per_s", 0);
    if (plan.delay_ns == 0 && plan.bytes_per_s == 0) {
        table.problem("kind", "slow-network needs delay or bytes_per_s");
    }
    if (plan.bytes_per_s > 0 && plan.bytes_per_s < kLeastBytesPerS) {
        table.problem("bytes_per_s", fmt::format("must be at least {}", kLeastBytesPerS));
    }
    if (scenario.network != NetworkKind::kProxy) {
        table.problem("kind", "slow-network needs network = \"proxy\" at the top");
    }
}

void read_disk_fault(TomlTable& table, FaultPlan& plan) {
    if (plan.kind == FaultKind::kPowerLoss) {
        plan.torn_bytes = table.bytes("torn", plan.torn_bytes);
        if (plan.torn_bytes != 0 && plan.torn_bytes != 512 && plan.torn_bytes != 4096) {
            table.problem("torn", "must be a sector size, 512 or 4096");
        }
    }
    if (plan.kind == FaultKind::kSlowDisk) {
        plan.delay_ns = table.duration_ns("delay", kUsualDelayNs);
    }
}

void read_fault(const toml::table& node, ResilienceScenario& scenario, Problems& problems) {
    TomlTable table(node, "[[fault]]", problems);
    FaultPlan plan;
    plan.line = table.line();
    // The error for the unknown key "type" already names "kind".
    if (!table.has("kind") && !table.has("type")) table.problem("kind", "is required");
    plan.kind = enumerator(table, "kind", plan.kind, kFaultKinds, fault_name);
    read_fault_target(table, plan);
    read_rolling_restart(table, plan);
    plan.at_ns = table.duration_ns("at", plan.at_ns);
    plan.every_ns = table.duration_ns("every", plan.every_ns);
    plan.times = small(table.count("times", plan.times, 1, kMostFaults));
    plan.duration_ns = table.duration_ns("duration", plan.duration_ns);
    plan.settle_ns = table.duration_ns("settle", plan.settle_ns);
    plan.after_acks = table.count("after_acks", plan.after_acks, 0, INT64_MAX);
    const bool storm = plan.kind == FaultKind::kRestartStorm;
    if (table.has("restarts") && !storm) {
        table.problem("restarts", "is for kind = \"restart-storm\"");
    }
    plan.restarts = small(table.count("restarts", plan.restarts, 1, kMostFaults));
    plan.most = small(table.count("most", plan.most, 1, kMostFaults));
    plan.in_turn = table.flag("in_turn", plan.in_turn);
    plan.lasts = table.flag("lasts", plan.lasts);
    plan.await_may_stop = table.flag("await_may_stop", plan.await_may_stop);
    const bool may_select_many =
        plan.target == Role::kAll || plan.target == Role::kFollower || plan.nodes.size() > 1;
    if (plan.await_may_stop && may_select_many && !plan.in_turn && plan.most != 1) {
        table.problem("await_may_stop", "applies to one node at a time: set in_turn = true");
    }
    read_disk_fault(table, plan);
    if (plan.times > 1 && plan.every_ns == 0) {
        table.problem("every", "is required with times (the interval between the faults)");
    }
    if (plan.kind == FaultKind::kDiskFull && scenario.disk_bytes == 0) {
        table.problem("kind",
                      "disk-full needs a small private disk: set disk at the top level, for "
                      "example disk = \"64MiB\"");
    }
    read_gray_fault(table, scenario, plan);
    read_network_fault(table, scenario, plan);
    read_connection_fault(table, scenario.network, plan);
    read_clock_fault(table, plan);
    read_command_fault(table, plan);
    read_load_burst(table, plan);
    read_step_order(table, plan);
    table.finish();
    scenario.faults.push_back(plan);
}

void read_anomalies(TomlTable& table, std::string_view key, std::vector<std::string>& names,
                    bool may_have_limits = false) {
    names = table.texts(key);
    if (std::erase_if(names, is_limit_text) > 0 && !may_have_limits)
        table.problem(key, "takes only anomalies; put limits into expect under [check]");
    for (const std::string& name : names) {
        if (std::ranges::find(kAnomalies, name) != kAnomalies.end()) continue;
        table.problem(key, fmt::format("no anomaly is called \"{}\"{}", name,
                                       did_you_mean(name, kAnomalies)));
    }
}

void read_check(const toml::table* node, ResilienceCheck& check, Problems& problems) {
    if (node == nullptr) return;
    TomlTable table(*node, "[check]", problems);
    read_anomalies(table, "expect", check.expect, true);
    read_anomalies(table, "allow", check.allow);
    check.expect_of = table.text("expect_of", "");
    check.may_refuse = table.flag("may_refuse", check.may_refuse);
    check.linearizable_reads = table.flag("linearizable_reads", check.linearizable_reads);
    check.timeout_multiplier = table.count("timeout_multiplier", 1, 1, 100);
    check.final_crash =
        enumerator(table, "final_crash", check.final_crash, kFinalCrashes, final_crash_name);
    check.first_ack_within_ns = check.timeout_multiplier * table.duration_ns("first_ack_within", 0);
    check.recovered_within_ns = check.timeout_multiplier * table.duration_ns("recovered_within", 0);
    check.recovery_timeout_ns = table.duration_ns("recovery_timeout", check.recovery_timeout_ns);
    if (check.recovery_timeout_ns < 1'000'000'000) {
        table.problem("recovery_timeout", "must be at least 1s");
    }
    read_flatness(table, check);
    table.finish();
}

void read_system_details(TomlTable& table, const std::string& name, ResilienceScenario& scenario) {
    SystemDetails& details = scenario.system_details[name];
    details.title = table.text("title", name);
    details.source = table.text("source", "");
    details.durability = read_durability(table);
    SystemAnomalies& anomalies = scenario.check.by_system[name];
    read_anomalies(table, "expect", anomalies.expect);
    read_anomalies(table, "allow", anomalies.allow);
}

ResilienceScenario read_resilience(const toml::table& root, const std::string& path,
                                   Problems& problems) {
    ResilienceScenario scenario;
    scenario.path = path;
    TomlTable table(root, "scenario", problems);
    table.text("kind", "");
    scenario.name = table.required_text("name");
    scenario.title = table.text("title", scenario.name);
    scenario.seed = table.count("seed", scenario.seed, 0, INT64_MAX);
    scenario.directory = std::filesystem::path(path).parent_path();
    if (table.has("directory"))
        scenario.directory =
            std::filesystem::path(scenario.directory) / table.text("directory", "");
    scenario.network = enumerator(table, "network", scenario.network, kNetworks, network_name);
    scenario.disk_model =
        enumerator(table, "disk_model", scenario.disk_model, kDiskModels, disk_model_name);
    scenario.disk_state_limit_bytes =
        table.bytes("disk_state_limit", scenario.disk_state_limit_bytes);
    scenario.disk_bytes = table.bytes("disk", 0);
    if (scenario.disk_bytes > 0 && scenario.disk_bytes < kLeastDiskBytes) {
        table.problem("disk", "is too small for any system: at least 16 MiB");
    }
    read_disk_count(table, scenario);
    scenario.has_object_store = table.flag("object_store", false);
    scenario.fault_title = table.text("fault_title", "");
    read_systems(table, scenario.systems, problems,
                 [&](TomlTable& system, const std::string& name) {
                     read_system_details(system, name, scenario);
                 });
    read_load(table.table("load"), key_as_written(root, "load"), scenario.load, scenario.phases,
              problems);
    scenario.load.stream.payload_file =
        find_payload_file(scenario.load.stream.payload_file,
                          std::filesystem::path(scenario.directory) / "scenario.toml");
    read_churn(table.table("churn"), scenario.load.churn, problems);
    read_operator(table.table("operator"), scenario.load.operator_plan, problems);
    read_phases(table.table("phases"), scenario.phases, problems);
    for (const toml::table* fault : table.tables("fault")) read_fault(*fault, scenario, problems);
    check_step_names(scenario.faults, problems);
    read_check(table.table("check"), scenario.check, problems);
    read_availability(table.table("availability"), scenario, problems);
    read_expected_limits(table.table("check"), scenario, problems);
    read_sampling(table, scenario);
    table.finish();
    const ResilienceLoad& load = scenario.load;
    if (load.is_read_process_write &&
        (load.has_share_groups || load.needs_transient_clients() || scenario.check.availability)) {
        table.problem("load",
                      "read_process_write cannot be combined with share_groups, retention, [churn] "
                      "or [availability]");
    }
    const std::string& of = scenario.check.expect_of;
    if (!of.empty() &&
        std::ranges::find(scenario.systems, of, &SystemSpec::name) == scenario.systems.end()) {
        table.problem("check", fmt::format("expect_of: no system is called \"{}\"", of));
    }
    if (scenario.systems.empty())
        table.problem("system", "a scenario needs at least one [[system]]");
    return scenario;
}

}  // namespace

std::string_view network_name(NetworkKind kind) {
    switch (kind) {
        case NetworkKind::kNone: return "none";
        case NetworkKind::kNamespaces: return "namespaces";
        case NetworkKind::kProxy: return "proxy";
        case NetworkKind::kAuto: return "auto";
        case NetworkKind::kHosts: return "hosts";
    }
    return "unknown";
}

std::vector<FaultKind> all_fault_kinds() {
    return {kFaultKinds.begin(), kFaultKinds.end()};
}

std::string_view final_crash_name(FinalCrashKind kind) {
    switch (kind) {
        case FinalCrashKind::kAuto: return "auto";
        case FinalCrashKind::kNone: return "none";
        case FinalCrashKind::kKill: return "kill";
        case FinalCrashKind::kPowerLoss: return "power-loss";
    }
    return "unknown";
}

std::string_view fault_name(FaultKind kind) {
    return std::ranges::find(kFaultKindFacts, kind, &FaultKindFacts::kind)->name;
}

Result<FaultKind> parse_fault_kind(std::string_view name) {
    if (const FaultKind* kind = find_named(kFaultKinds, fault_name, name)) return *kind;
    return Error{Errc::kInvalidArgument,
                 fmt::format("unknown fault \"{}\"{}", name,
                             did_you_mean(name, names_of(kFaultKinds, fault_name)))};
}

std::uint32_t least_nodes_to_cut(FaultKind kind) {
    return std::ranges::find(kFaultKindFacts, kind, &FaultKindFacts::kind)->nodes_to_cut;
}

std::uint32_t least_nodes(FaultKind kind) {
    // Without the node, the others have to be a majority.
    if (kind == FaultKind::kWipedFirst || kind == FaultKind::kRecycle ||
        kind == FaultKind::kDecommission)
        return 3;
    if (is_permanent(kind)) return 2;
    return std::max(1U, least_nodes_to_cut(kind));
}

std::uint32_t nodes_of(const SystemSpec& system) {
    SettingsReader settings(system.settings);
    return small(settings.number("nodes", 1));
}

bool needs_fault_disk(FaultKind kind) {
    return kind == FaultKind::kPowerLoss || kind == FaultKind::kEioOnSync ||
           kind == FaultKind::kSlowDisk;
}

bool needs_fault_disk(const ResilienceScenario& scenario) {
    return std::ranges::any_of(scenario.faults,
                               [](const FaultPlan& plan) { return needs_fault_disk(plan.kind); });
}

Durability durability_of(const ResilienceScenario& scenario, const SystemSpec& system) {
    const auto details = scenario.system_details.find(system.name);
    if (details != scenario.system_details.end() && details->second.durability)
        return *details->second.durability;
    const ResilienceLoad& load = scenario.load;
    return load.has_default_durability && load.durability == Durability::kDisk
               ? default_durability(system)
               : load.durability;
}

ResilienceCheck check_of(ResilienceCheck check, const std::string& system) {
    if (!check.expect_of.empty() && check.expect_of != system) {
        check.expect.clear();
        check.allow.clear();
    }
    const SystemAnomalies& own = check.by_system[system];
    check.expect.insert(check.expect.end(), own.expect.begin(), own.expect.end());
    check.allow.insert(check.allow.end(), own.allow.begin(), own.allow.end());
    return check;
}

std::vector<DueFault> due_faults(const ResilienceScenario& scenario) {
    std::vector<DueFault> due;
    for (const FaultPlan& plan : scenario.faults) {
        for (std::uint32_t i = 0; i < plan.times; ++i) {
            due.push_back({.plan = &plan, .at_ns = plan.at_ns + i * plan.every_ns});
        }
    }
    std::ranges::stable_sort(due, {}, &DueFault::at_ns);
    return due;
}

Result<ResilienceScenario> parse_resilience(std::string_view text, const std::string& path,
                                            const std::vector<Override>& overrides) {
    Problems problems(path);
    const auto root = parse_toml(text, path, overrides);
    if (!root) return root.error();
    ResilienceScenario scenario = read_resilience(*root, path, problems);
    if (!problems.empty()) return problems.error();
    return scenario;
}

Result<ProofTask> load_resilience(const std::string& path, const std::vector<Override>& overrides) {
    auto text = read_whole_file(path);
    if (!text) return std::move(text).error();
    auto scenario = parse_resilience(*text, path, overrides);
    if (!scenario) return std::move(scenario).error();
    WALRUS_RETURN_IF_ERROR(merge_driver_files(scenario->systems, path, scenario->directory));
    return ProofTask{
        .scenario = std::move(*scenario), .text = std::move(*text), .overrides = overrides};
}

namespace {

// kInvalidArgument: a fault needs more nodes than the system has.
Status check_nodes(const ResilienceScenario& scenario, const SystemSpec& system) {
    for (const FaultPlan& plan : scenario.faults) {
        WALRUS_RETURN_IF_ERROR(check_fault_against(plan, system));
        const std::uint32_t least = least_nodes(plan.kind);
        if (nodes_of(system) >= least) continue;
        return Error{
            Errc::kInvalidArgument,
            fmt::format("has {} node(s), and {} needs at least {}: set settings = {{ nodes "
                        "= {} }}",
                        nodes_of(system), fault_name(plan.kind), least, least)};
    }
    return check_gray_faults_against(scenario, system);
}

// Returns an error if the system asks for the Java client, which cannot run every load.
Status check_client_library(const ResilienceLoad& load, const SystemSpec& system) {
    if (SettingsReader(system.settings).text(kClientLibrary, "") != "java") return {};
    if (load.readers > 0 && !load.churn.any()) return {};
    return Error{Errc::kUnsupported,
                 "client_library = \"java\" needs groups = 1 or more in the workload, and does not "
                 "support [churn]"};
}

// Returns an error if a system with these capabilities cannot run the load.
Status check_load(const ResilienceLoad& load, const Capabilities& capabilities) {
    if (load.operator_plan.is_active() && !capabilities.streams)
        return Error{Errc::kUnsupported, "does not support [operator]; use kafka or walrusd"};
    if (load.needs_transient_clients() && !capabilities.streams) {
        return Error{Errc::kUnsupported,
                     "does not support retention or [churn]; use the driver kafka or walrusd"};
    }
    if (load.needs_transient_clients() && load.has_share_groups)
        return Error{Errc::kUnsupported, "cannot combine share_groups with retention or [churn]"};
    if (load.needs_streams() && !capabilities.streams) {
        return Error{Errc::kUnsupported,
                     "does not support partitions, keys or consumer groups; use the driver kafka "
                     "or walrusd"};
    }
    return check_supported(capabilities, load.durability, load.topics, true,
                           load.stream.consumers > 0);
}

}  // namespace

Status check_against(const ResilienceScenario& scenario, const Registry& registry) {
    std::vector<std::string> problems;
    // The parser does not check this, because a saved bundle is judged without the file.
    const std::string& file = scenario.load.stream.payload_file;
    std::error_code error;
    if (!file.empty() && !std::filesystem::is_regular_file(file, error)) {
        problems.push_back(
            fmt::format("{}: payload_file: there is no file {}", scenario.path, file));
    }
    for (const SystemSpec& system : scenario.systems) {
        if (!check_present(system, registry)) continue;  // It is skipped, loudly.
        const auto driver = registry.find(system.driver);
        Status status = driver ? Status() : driver.error();
        if (driver) {
            const auto capabilities = (*driver)->capabilities(system.settings);
            ResilienceLoad load = scenario.load;
            load.durability = durability_of(scenario, system);
            status = capabilities ? check_load(load, *capabilities) : capabilities.error();
        }
        if (status && !scenario.faults.empty() && (*driver)->describe().level != Level::kServer) {
            status =
                Error{Errc::kInvalidArgument,
                      "is an embedded engine, so it has no server process to inject faults into"};
        }
        if (status) status = check_nodes(scenario, system);
        for (const FaultPlan& plan : scenario.faults) {
            if (status) status = check_changes_against(plan, system, **driver);
        }
        if (status) status = check_client_library(scenario.load, system);
        if (status) continue;
        problems.push_back(fmt::format("{}:{}: system {}: {}", scenario.path, system.line,
                                       system.name, status.error().message));
    }
    if (problems.empty()) return {};
    return Error{Errc::kInvalidArgument, fmt::format("{}", fmt::join(problems, "\n"))};
}

Result<DocumentKind> document_kind(const std::string& path) {
    if (is_yaml_path(path)) return DocumentKind::kMeasure;
    const auto text = read_whole_file(path);
    if (!text) return text.error();
    const auto root = parse_toml(*text, path, {});
    if (!root) return root.error();
    const bool has_faults =
        root->contains("fault") || root->contains("phases") || root->contains("check");
    const std::string kind = (*root)["kind"].value_or(
        std::string(has_faults && !root->contains("row") ? "resilience" : "measure"));
    if (kind == "benchmark") return DocumentKind::kMeasure;
    for (std::size_t i = 0; i < kKinds.size(); ++i) {
        if (kKinds[i] == kind) return static_cast<DocumentKind>(i);
    }
    return Error{Errc::kInvalidArgument, fmt::format("{}: kind: unknown value \"{}\"{}", path, kind,
                                                     did_you_mean(kind, kKinds))};
}

}  // namespace walrus::harness
