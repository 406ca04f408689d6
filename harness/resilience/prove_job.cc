#include "harness/resilience/prove_job.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <filesystem>
#include <utility>

#include "harness/driver/file_descriptor.h"
#include "harness/driver/settings.h"
#include "harness/hosts/placement.h"
#include "harness/hosts/remote_host.h"
#include "harness/resilience/fault/data_fault.h"
#include "harness/resilience/fault/fault.h"
#include "harness/resilience/fault/gray_fault.h"
#include "harness/resilience/fault/object_store_server.h"
#include "harness/resilience/faultfs/fault_disk.h"
#include "harness/resilience/network/host_network.h"
#include "harness/resilience/network/network.h"
#include "harness/resilience/prove.h"
#include "harness/runner/child.h"
#include "harness/runner/stream_jobs.h"
#include "harness/scenario/driver_file.h"
#include "harness/scenario/resilience.h"

namespace walrus::harness {
namespace {

// What outlives the system, and it.
struct Parts {
    std::unique_ptr<Network> network;
    std::unique_ptr<NodeDisks> disks;
    std::unique_ptr<FaultDisk> disk;
    std::unique_ptr<DnsServer> dns;
    std::unique_ptr<NodeClocks> clocks;
    std::unique_ptr<ObjectStoreServer> object_store;
    StepThreads step_threads;
    std::unique_ptr<System> system;

    // Fails if a client, a volume or the object store broke.
    Status check_intact() const {
        WALRUS_RETURN_IF_ERROR(system->check_client());
        if (disks) WALRUS_RETURN_IF_ERROR(disks->check_alive());
        return object_store ? object_store->check_alive() : Status();
    }
};

// A small disk for each node, so that one can be full while the others are not.
Status give_disks(const std::string& directory, std::uint64_t size_bytes,
                  std::vector<NodePlace>& places) {
    for (NodePlace& place : places) {
        place.data = fmt::format("{}/disk-{}", directory, &place - places.data() + 1);
        WALRUS_RETURN_IF_ERROR(make_directories(place.data));
        WALRUS_RETURN_IF_ERROR(mount_private_disk(place.data, size_bytes));
    }
    return {};
}

// Creates the disks that the faults need.  Limits apply to block devices where possible.  They
// apply to the FUSE file system if the host has no such devices, or if other faults need FUSE.
Status set_up_disks(const ResilienceScenario& scenario, const std::string& directory,
                    std::vector<NodePlace>& places, Parts& parts) {
    const bool has_limits = std::ranges::any_of(scenario.faults, limits_disk, &FaultPlan::kind);
    if (has_limits || scenario.disks > 1) {
        auto disks = NodeDisks::create(directory, scenario.disks, places);
        if (!disks) return std::move(disks).error();
        parts.disks = std::move(*disks);
    }
    if (has_limits && !why_disk_limits_use_fuse(scenario))
        return parts.disks->mount_volumes(scenario.disk_bytes);
    if (scenario.disk_bytes > 0) {
        WALRUS_RETURN_IF_ERROR(give_disks(directory, scenario.disk_bytes, places));
    }
    if (!has_limits && !needs_fault_disk(scenario)) return {};
    auto mounted = FaultDisk::mount(directory);
    if (!mounted) return std::move(mounted).error();
    parts.disk = std::move(*mounted);
    WALRUS_RETURN_IF_ERROR(parts.disk->set_model(disk_model_of(scenario)));
    return has_limits ? parts.disks->throttle_with(*parts.disk) : Status();
}

// Plans the final crash, and mounts the FUSE file system if only that crash needs it.
Result<FinalCrashPlan> set_up_final_crash(const Registry& registry,
                                          const ResilienceScenario& scenario, const Job& job,
                                          Parts& parts) {
    if (!job.hosts_file.empty()) return plan_final_crash_on_hosts(scenario, job.system);
    const auto driver = registry.find(job.system.driver);
    FinalCrashPlan plan = plan_final_crash(scenario, job.system);
    if (!driver || (*driver)->describe().level != Level::kServer) return plan;
    if (plan.kind != FinalCrashKind::kPowerLoss || parts.disk) return plan;
    if (parts.disks && parts.disks->has_volumes()) return plan;
    if (job.proof.needs_plain_disk) {
        return plan.reduced_to(FinalCrashKind::kKill,
                               "the system uses a file operation that FUSE does not support",
                               "turn off its use of O_TMPFILE and extended attributes");
    }
    auto mounted = FaultDisk::mount(job.directory);
    if (mounted) {
        parts.disk = std::move(*mounted);
        WALRUS_RETURN_IF_ERROR(parts.disk->set_model(disk_model_of(scenario)));
        return plan;
    }
    if (scenario.check.final_crash == FinalCrashKind::kPowerLoss) return mounted.error();
    return plan.reduced_to(FinalCrashKind::kKill,
                           "this host cannot inject one: " + mounted.error().message,
                           "run on a host with FUSE");
}

// Creates the network and the name server, and adds them to `places`, which keep their disks.
Status set_up_network(const ResilienceScenario& scenario, const std::string& directory,
                      std::vector<NodePlace>& places, Parts& parts, std::string& warning) {
    const NetworkKind kind =
        std::ranges::any_of(scenario.faults, needs_namespaces, &FaultPlan::kind)
            ? NetworkKind::kNamespaces
            : scenario.network;
    auto network = make_network(kind, static_cast<std::uint32_t>(places.size()), warning);
    if (!network) return std::move(network).error();
    parts.network = std::move(*network);
    if (!warning.empty()) fmt::print(stderr, "walrus-harness: {}\n", warning);
    for (std::uint32_t node = 0; parts.network && node < places.size(); ++node) {
        NodePlace on_disk = std::exchange(places[node], parts.network->place(node));
        places[node].data = std::move(on_disk.data);
        places[node].disks = std::move(on_disk.disks);
    }
    if (std::ranges::count(scenario.faults, FaultKind::kSlowDns, &FaultPlan::kind) == 0) return {};
    auto dns = DnsServer::start(*parts.network, directory, places);
    if (!dns) return std::move(dns).error();
    parts.dns = std::move(*dns);
    return {};
}

Status set_up_object_store(const std::string& directory, std::vector<NodePlace>& places,
                           Parts& parts) {
    auto server = ObjectStoreServer::start(parts.network.get(),
                                           ObjectStoreServer::directory_beside(directory), places);
    if (!server) return std::move(server).error();
    parts.object_store = std::move(*server);
    return {};
}

// Makes each node report its process to the disk whenever the node starts.
void register_processes(FaultDisk& disk, std::vector<NodePlace>& places) {
    for (std::uint32_t node = 0; node < places.size(); ++node) {
        places[node].started = [&disk, node, next = std::move(places[node].started)](pid_t pid) {
            disk.set_node_process(node, pid);
            if (next) next(pid);
        };
    }
}

Status register_directories(FaultDisk& disk, const Nodes* nodes) {
    for (std::uint32_t node = 0; nodes != nullptr && node < nodes->count(); ++node) {
        WALRUS_RETURN_IF_ERROR(disk.set_node_directory(node, nodes->facts(node).data));
    }
    return {};
}

std::string network_text(const Network* network, const std::string& warning,
                         const std::vector<NodePlace>& places) {
    std::vector<std::string> hosts;
    for (const NodePlace& place : places) {
        if (!place.remote) continue;
        hosts.push_back(
            fmt::format("n{} on {} ({})", hosts.size() + 1, place.remote->name(), place.host));
    }
    if (!hosts.empty()) return fmt::format("{}", fmt::join(hosts, ", "));
    if (network == nullptr) return "";
    if (!warning.empty()) return warning;
    return std::string(network_name(network->kind()));
}

// Multiplies the system's start_timeout setting, if its driver has that setting.
void scale_start_timeout(const Registry& registry, std::uint64_t multiplier, SystemSpec& system) {
    constexpr std::uint64_t kNsPerMs = 1'000'000;
    const auto driver = registry.find(system.driver);
    if (multiplier == 1 || !driver) return;
    const std::uint64_t timeout_ns =
        SettingsReader(system.settings).duration_ns("start_timeout", kStartTimeoutMs * kNsPerMs);
    Settings scaled = system.settings;
    scaled["start_timeout"] = fmt::format("{}ms", timeout_ns / kNsPerMs * multiplier);
    if ((*driver)->capabilities(scaled)) system.settings = std::move(scaled);
}

// Shortens the timeouts of group members, unless the scenario sets them.  A member that could not
// leave blocks its group for one session timeout, and 6 s is the shortest that brokers accept.
void shorten_group_timeouts(const Registry& registry, SystemSpec& system) {
    const auto driver = registry.find(system.driver);
    if (!driver) return;
    Settings shortened = system.settings;
    for (const auto& [name, value] :
         Settings{{"session.timeout.ms", "6000"}, {"heartbeat.interval.ms", "300"}}) {
        if (!shortened.contains("client." + name)) shortened.try_emplace("consumer." + name, value);
    }
    if ((*driver)->capabilities(shortened)) system.settings = std::move(shortened);
}

// Makes Apache Kafka sync its internal topics if the durability class needs that, unless the
// scenario decides.  The class is otherwise a topic config, which covers neither offsets nor
// transactions.
void sync_internal_topics(const ResilienceLoad& load, SystemSpec& system) {
    if (system.driver != "kafka" || system.settings.contains("address")) return;
    if (load.durability >= Durability::kDisk &&
        (load.readers > 0 || load.stream.transaction > 0 || load.churn.any()))
        system.settings.try_emplace("broker.log.flush.interval.messages", "1");
}

// Adds the settings that the scenario implies for the system.
void adapt_settings(const Registry& registry, const ResilienceScenario& scenario,
                    SystemSpec& system) {
    scale_start_timeout(registry, scenario.check.timeout_multiplier, system);
    // A driver file also serves benchmarks, which are the only runs that need a warm broker.
    if (has_kafka_client(system)) system.settings.try_emplace("warm_up", "0s");
    if (scenario.load.readers > 0) shorten_group_timeouts(registry, system);
    if (const std::uint64_t retention_ns = scenario.load.retention_ns; retention_ns > 0) {
        system.settings["topic.retention.ms"] = fmt::format("{}", retention_ns / 1'000'000);
    }
    sync_internal_topics(scenario.load, system);
}

// Returns the system's version.  A host runs its own copy of a driver file's installed program,
// whereas the version command runs here.
std::string tested_version(const Registry& registry, const Job& job) {
    const bool may_differ = !job.hosts_file.empty() && job.system.driver == kCommandDriver;
    return version_of(registry, job) + (may_differ ? " (on the harness's machine)" : "");
}

// Starts the system, and then everything that needs its running nodes.
Status start_system(const Registry& registry, const ResilienceScenario& scenario, const Job& job,
                    Parts& parts) {
    auto opened = open_system(registry, job);
    if (!opened) return std::move(opened).error();
    parts.system = std::move(*opened);
    if (parts.disk)
        WALRUS_RETURN_IF_ERROR(register_directories(*parts.disk, parts.system->nodes()));
    if (job.hosts_file.empty() || scenario.network == NetworkKind::kNone) return {};
    auto network = make_host_network(job.places);
    if (!network) return std::move(network).error();
    parts.network = std::move(*network);
    return {};
}

// Sets up the run around `job.places`, and runs it.
Status set_up_and_prove(const Registry& registry, Job& job, Parts* parts) {
    auto scenario = parse_resilience(job.proof.text, job.proof.path, job.proof.overrides);
    if (!scenario) return std::move(scenario).error();
    scenario->seed = job.proof.seed;
    std::vector<NodePlace>& places = job.places;
    std::string warning;
    WALRUS_RETURN_IF_ERROR(set_up_disks(*scenario, job.directory, places, *parts));
    const auto final_crash = set_up_final_crash(registry, *scenario, job, *parts);
    if (!final_crash) return final_crash.error();
    if (job.hosts_file.empty())
        WALRUS_RETURN_IF_ERROR(set_up_network(*scenario, job.directory, places, *parts, warning));
    if (scenario->has_object_store)
        WALRUS_RETURN_IF_ERROR(set_up_object_store(job.directory, places, *parts));
    job.row.durability = scenario->load.durability = durability_of(*scenario, job.system);
    job.row.name = scenario->name;
    job.row.workload = scenario->load;
    adapt_settings(registry, *scenario, job.system);
    if (std::ranges::any_of(scenario->faults, is_clock_fault, &FaultPlan::kind)) {
        auto clocks = NodeClocks::attach(places);
        if (!clocks) return std::move(clocks).error();
        parts->clocks = std::move(*clocks);
    }
    if (parts->disk) register_processes(*parts->disk, places);
    WALRUS_RETURN_IF_ERROR(start_system(registry, *scenario, job, *parts));
    warm_up(registry, job, *parts->system, {});
    return prove(*parts->system,
                 {.scenario = *scenario,
                  .system = job.system.name,
                  .version = tested_version(registry, job),
                  .run_id = job.run_id,
                  .history = job.proof.history,
                  .logs = job.proof.logs,
                  .network = parts->network.get(),
                  .network_text = network_text(parts->network.get(), warning, job.places),
                  .disk = parts->disk.get(),
                  .clocks = parts->clocks.get(),
                  .directory = job.directory,
                  .has_synchronous_reads =
                      job.system.driver == kCommandDriver && !has_kafka_client(job.system),
                  .has_stale_leaders = job.system.driver == "kafka",
                  .disks = parts->disks.get(),
                  .dns = parts->dns.get(),
                  .destroys_quorum = destroys_quorum(*scenario, job.system),
                  .object_store = parts->object_store ? &parts->object_store->proxy() : nullptr,
                  .final_crash = *final_crash,
                  .step_threads = &parts->step_threads},
                 machine_clock());
}

}  // namespace

Status do_prove_job(const Registry& registry, Job job, std::shared_ptr<void>& held) {
    const auto parts = std::make_shared<Parts>();
    held = parts;
    job.places.resize(nodes_of(job.system));
    if (!job.hosts_file.empty()) {
        auto places = place_on_hosts(job.hosts_file, nodes_of(job.system), job.directory);
        if (!places) return std::move(places).error();
        job.places = std::move(*places);
    }
    Status proved = set_up_and_prove(registry, job, parts.get());
    Status intact = check_hosts_intact(job.places);
    if (intact && parts->system) intact = parts->check_intact();
    if (const Status released = release_hosts(job.places); proved) proved = released;
    if (intact) return proved;
    // The history would wrongly blame the system.
    std::error_code ignored;
    std::filesystem::remove(job.proof.history, ignored);
    return intact;
}

}  // namespace walrus::harness
