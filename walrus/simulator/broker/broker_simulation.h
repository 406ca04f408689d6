// Runs a cluster of real brokers under one workload and random faults, in virtual time.
//
// The same options produce the same run.  README.md lists the workloads and their invariants.
#pragma once

#include <array>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "walrus/simulator/broker/sim_context.h"

namespace walrus::broker_sim {

enum class WorkloadKind : std::uint8_t { kTransactions, kGroups, kCompaction, kExpiry, kQueue };
// In the order of WorkloadKind.
inline constexpr std::array<std::string_view, 5> kWorkloadNames = {"transactions", "groups",
                                                                   "compaction", "expiry", "queue"};

enum class GrayFailure : std::uint8_t {
    kHungDisk,
    kSlowDisk,
    kAllDisksSlow,
    kOneWayBlock,
    kFullLinks
};
// In the order of GrayFailure.
inline constexpr std::array<std::string_view, 5> kGrayFailureNames = {
    "progress with a hung disk", "progress with a slow disk", "progress with all disks slow",
    "progress with a one-way block", "progress with full links"};

struct SimulationOptions {
    std::uint64_t seed = 0;
    WorkloadKind workload = WorkloadKind::kTransactions;
    // If set, this one failure and a ProgressWorkload replace the random faults and `workload`.
    std::optional<GrayFailure> gray_failure = {};
    std::size_t brokers = 3;
    bool is_sharded = false;  // Each broker has three event loops and up to three further shards.
    // The brokers share a bucket.  It needs a workload of transactions or of compaction.
    bool has_object_store = false;
    bool has_topic_operator = false;  // A TopicOperator works beside the workload.
    // The build with which all brokers start.  If it is not the newest, they are upgraded and
    // rolled back during the run.  0 stands for the newest build.
    std::uint32_t first_cluster_version = 0;
    std::uint64_t mean_fault_interval_ms = 1'000;  // 0 disables faults.
    // If set, only the planned faults with these numbers are injected.
    std::optional<std::vector<std::uint32_t>> only_faults = {};
    bool traces = false;  // Prints the faults, the clients' requests and the brokers' logs.
};

struct SimulationResult {
    // The name of the first violated invariant, a colon, and the details.
    std::optional<std::string> violation = {};
    std::uint32_t planned_faults = 0;
    std::uint64_t simulated_ms = 0;
    std::uint64_t fingerprint = 0;  // Differs between runs that differ.
    EventCounts counts = {};
};

// Derives the workload, the size of the cluster, its first version and the fault rate from `seed`.
SimulationOptions options_for_seed(std::uint64_t seed);

SimulationResult simulate(const SimulationOptions& options);

}  // namespace walrus::broker_sim
