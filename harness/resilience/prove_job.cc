#include "harness/resilience/prove_job.h"

#include <fmt/format.h>

#include <algorithm>
#include <filesystem>
#include <utility>

#include "harness/driver/settings.h"
#include "harness/resilience/fault/data_fault.h"
#include "harness/resilience/fault/fault.h"
#include "harness/resilience/faultfs/fault_disk.h"
#include "harness/resilience/network/network.h"
#include "harness/resilience/prove.h"
#include "harness/runner/child.h"
#include "harness/scenario/driver_file.h"
#include "harness/scenario/resilience.h"

namespace walrus::harness {
namespace {

// What outlives the system, and it.
struct Parts {
    std::unique_ptr<Network> network;
    std::unique_ptr<FaultDisk> disk;
    std::unique_ptr<NodeClocks> clocks;
    std::unique_ptr<System> system;
};

// Each place where it is in the network; what stands in it of the disk stays.
void put_into(Network* network, std::vector<NodePlace>& places) {
    for (std::uint32_t node = 0; network != nullptr && node < network->nodes(); ++node) {
        std::string data = std::move(places[node].data);
        places[node] = network->place(node);
        if (!data.empty()) places[node].data = std::move(data);
    }
}

// A small disk for each node, so that one can be full while the others are not.
Status give_disks(const std::string& directory, std::uint64_t size_bytes,
                  std::vector<NodePlace>& places) {
    for (NodePlace& place : places) {
        place.data = fmt::format("{}/disk-{}", directory, &place - places.data() + 1);
        std::error_code error;
        std::filesystem::create_directories(place.data, error);
        WALRUS_RETURN_IF_ERROR(mount_private_disk(place.data, size_bytes));
    }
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

std::string network_text(const Network* network, const std::string& warning) {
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

}  // namespace

Status do_prove_job(const Registry& registry, Job job, std::shared_ptr<void>& held) {
    const auto parts = std::make_shared<Parts>();
    held = parts;
    auto scenario = parse_resilience(job.proof.text, job.proof.path, job.proof.overrides);
    if (!scenario) return std::move(scenario).error();
    scenario->seed = job.proof.seed;
    std::vector<NodePlace> places(nodes_of(job.system));
    if (scenario->disk_bytes > 0) {
        WALRUS_RETURN_IF_ERROR(give_disks(job.directory, scenario->disk_bytes, places));
    }
    if (needs_fault_disk(*scenario)) {
        auto mounted = FaultDisk::mount(job.directory);
        if (!mounted) return std::move(mounted).error();
        parts->disk = std::move(*mounted);
    }
    job.row.durability = scenario->load.durability = durability_of(*scenario, job.system);
    job.row.workload.writers = scenario->load.writers;
    scale_start_timeout(registry, scenario->check.timeout_multiplier, job.system);
    if (scenario->load.groups > 0) shorten_group_timeouts(registry, job.system);
    if (const std::uint64_t retention_ns = scenario->load.retention_ns; retention_ns > 0) {
        job.system.settings["topic.retention.ms"] = fmt::format("{}", retention_ns / 1'000'000);
    }
    std::string warning;
    auto network = make_network(scenario->network, nodes_of(job.system), warning);
    if (!network) return std::move(network).error();
    parts->network = std::move(*network);
    if (!warning.empty()) fmt::print(stderr, "walrus-harness: {}\n", warning);
    put_into(parts->network.get(), places);
    if (std::ranges::any_of(scenario->faults, is_clock_fault, &FaultPlan::kind)) {
        auto clocks = NodeClocks::attach(places);
        if (!clocks) return std::move(clocks).error();
        parts->clocks = std::move(*clocks);
    }
    if (parts->disk) register_processes(*parts->disk, places);
    auto opened = open_system(registry, job, std::move(places));
    if (!opened) return std::move(opened).error();
    parts->system = std::move(*opened);
    if (parts->disk) {
        WALRUS_RETURN_IF_ERROR(register_directories(*parts->disk, parts->system->nodes()));
    }
    const Status proved = prove(*parts->system,
                                {.scenario = *scenario,
                                 .system = job.system.name,
                                 .version = version_of(registry, job),
                                 .run_id = job.run_id,
                                 .history = job.proof.history,
                                 .logs = job.proof.logs,
                                 .network = parts->network.get(),
                                 .network_text = network_text(parts->network.get(), warning),
                                 .disk = parts->disk.get(),
                                 .clocks = parts->clocks.get(),
                                 .directory = job.directory,
                                 .has_synchronous_reads = job.system.driver == kCommandDriver},
                                machine_clock());
    Status client = parts->system->check_client();
    if (client) return proved;
    // The history of a broken client must not be judged, because it would blame the system.
    std::error_code ignored;
    std::filesystem::remove(job.proof.history, ignored);
    return client;
}

}  // namespace walrus::harness
