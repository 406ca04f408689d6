// Resilience scenarios: load at a rate, faults on the way, and what must hold afterwards.
//
// A scenario file with kind = "resilience"; see harness/docs/scenario-reference.md.
#pragma once

#include <array>
#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "harness/driver/disk_model.h"
#include "harness/driver/driver.h"
#include "harness/driver/nodes.h"
#include "harness/scenario/availability_limits.h"
#include "harness/scenario/network_kind.h"
#include "harness/scenario/operator_plan.h"
#include "harness/scenario/scenario.h"
#include "harness/scenario/stream_workload.h"

namespace walrus::harness {

// What is done to a node; and how it is undone.  Fault names are the same in the simulator.
enum class FaultKind {
    kKill,            // SIGKILL.  Started again.
    kTerm,            // SIGTERM.  Started again.
    kRollingRestart,  // As kTerm, for one node after the other, and possibly with new settings.
    kPause,           // SIGSTOP.  SIGCONT.
    kRestartStorm,    // Killed and started again many times, often before it is ready.
    kWipe,        // Killed, and all its data removed.  A new member; where none can be, as it was.
    kWipedFirst,  // All killed, one wiped and started alone.  The others, then as kWipe.
    kRecycle,     // Taken out by way of the others.  A new member, on nothing.
    kDecommission,  // Removed from the cluster while it runs, and not replaced.
    kBitFlip,       // Killed, and one bit of an acknowledged record on its disk flipped.  Started.
    kDiskFull,      // Its file system filled up.  Space given back.
    kPowerLoss,     // Killed, and what was not synced is gone.  Started again.
    kEioOnSync,     // Its next sync fails.  Killed, what that sync was for is gone; started.
    kSlowDisk,      // Each write and sync takes longer.  As fast as before.
    kHungDisk,      // No disk request completes.
    kThrottleDisk,  // The disk has a latency, an IOPS cap or a throughput cap.
    kCorrupt,       // As kBitFlip, while the node keeps running.
    kDestroy,       // The node is killed, loses its data, and never returns.
    // Of the network (harness/resilience/network/links.h); mended.
    kIsolate,          // Nobody reaches it, and it reaches nobody.
    kCutPeers,         // As kIsolate, but clients and it still reach each other.
    kCutClients,       // Clients do not reach it, nor it them; its peers do.
    kHalves,           // It and those after it, a minority, from the others.
    kRing,             // Every node reaches a majority, no two the same one.
    kOneWay,           // Nothing of its peers reaches it; or nothing of it reaches them.
    kClosePort,        // Its peers cannot connect to it, but it can connect to them.
    kThrottleLink,     // All its connections to peers share one capped link.
    kSlowDns,          // Its DNS lookups take longer.
    kSlow,             // Everything to and from it takes longer, or is throttled.
    kDelayConnection,  // The data of one client connection is held back, and delivered later.
    kClockJump,        // The node's wall clock is set forward or back.
    kClockSkew,        // As kClockJump, with a random offset for each node.
    kCommand,          // The user's commands inject and heal it.
    kLoadBurst,        // The writers offer a multiple of their usual rate.
    kSlowObjectStore,  // The object store's responses to the node are delayed or throttled.
    kFailObjectStore,  // They are lost, or they are errors.
    kCutObjectStore,   // The node's traffic to the object store is held back.
};
// Returns the value of `kind` in a scenario, such as "restart-storm".
std::string_view fault_name(FaultKind kind);
// Fails with kInvalidArgument for an unknown name.
Result<FaultKind> parse_fault_kind(std::string_view name);
inline bool is_clock_fault(FaultKind kind) {
    return kind == FaultKind::kClockJump || kind == FaultKind::kClockSkew;
}
inline bool limits_disk(FaultKind kind) {
    return kind == FaultKind::kHungDisk || kind == FaultKind::kThrottleDisk;
}
inline bool is_object_store_fault(FaultKind kind) {
    return kind == FaultKind::kSlowObjectStore || kind == FaultKind::kFailObjectStore ||
           kind == FaultKind::kCutObjectStore;
}
// Returns true for the network faults that a proxy cannot inject.
inline bool needs_namespaces(FaultKind kind) {
    return kind == FaultKind::kThrottleLink || kind == FaultKind::kClosePort ||
           kind == FaultKind::kSlowDns;
}
// Returns true for the faults that healing does not undo.
inline bool is_permanent(FaultKind kind) {
    return kind == FaultKind::kCorrupt || kind == FaultKind::kDestroy ||
           kind == FaultKind::kDecommission;
}
// Returns true for the steps that take as long as they need, whatever their `duration` is.
inline bool is_operation(FaultKind kind) {
    return kind == FaultKind::kCommand || kind == FaultKind::kDecommission ||
           kind == FaultKind::kRecycle || kind == FaultKind::kRollingRestart;
}
// Returns true if the fault needs a disk that can lose unsynced data.
bool needs_fault_disk(FaultKind kind);
std::vector<FaultKind> all_fault_kinds();
// Returns 0 for "n1", and nothing for a name of another form.
std::optional<std::uint32_t> node_index(std::string_view name);
// Whether it is of the network, and how many nodes it needs; 0: it is not.
std::uint32_t least_nodes_to_cut(FaultKind kind);
// How many nodes the fault needs in all.
std::uint32_t least_nodes(FaultKind kind);

// The moment until which a step is in progress, so that another step can happen during it.
enum class StepEnd { kInjected, kHealing, kHealed };

struct FaultPlan {
    FaultKind kind = FaultKind::kKill;
    Role target = Role::kLeader;
    std::uint64_t at_ns = 0;  // After the fault phase began; then every_ns apart.
    std::uint64_t every_ns = 0;
    std::uint32_t times = 1;
    std::uint64_t duration_ns = 500'000'000;  // From the fault to its heal.
    // Not before so many appends were acknowledged since it was due: in the middle of work.
    std::uint64_t after_acks = 0;
    std::uint32_t restarts = 5;     // kRestartStorm.
    std::uint32_t most = 0;         // Of the nodes with the role, drawn by lot; 0: all of them.
    bool in_turn = false;           // One node after the other, each healed before the next.
    bool lasts = false;             // Healed after all other faults, whatever its duration.
    bool outwards = false;          // kOneWay: what it sends is lost, not what it is sent.
    std::uint64_t delay_ns = 0;     // For slow disks, networks, DNS and object stores.
    std::uint64_t torn_bytes = 0;   // kPowerLoss: 512 or 4096: some such sectors survive.
    std::uint64_t bytes_per_s = 0;  // The cap of a disk, a link or each connection.  0 means none.
    // Before each node's fault, wait until the system reports that the node may be stopped.
    bool await_may_stop = false;
    std::uint64_t line = 0;
    std::vector<std::string> nodes = {};  // The named targets.  They replace `target`.
    bool has_target = true;               // False for a fault that concerns no single node.
    std::int64_t clock_offset_ns = 0;
    // kDelayConnection: the bytes with which the delayed data starts.  An empty element is any
    // byte.
    std::vector<std::optional<std::uint8_t>> match = {};
    std::uint64_t iops = 0;         // For kThrottleDisk.  0 means no cap.
    std::uint32_t disk = 0;         // The disk to limit, counted from 1.  0 means every disk.
    bool includes_clients = false;  // For kThrottleLink.
    Role peer = Role::kAll;         // For kClosePort, unless `peer_node` is set.
    std::optional<std::uint32_t> peer_node = {};
    std::string inject_command = {};
    std::string heal_command = {};
    std::string verify_command = {};  // It succeeds only while the command's fault is in effect.
    bool is_setup = false;            // The command only prepares other steps.
    std::uint64_t command_timeout_ns = 0;
    std::uint64_t load_factor = 4;    // For kLoadBurst.
    std::optional<Role> except = {};  // Nodes with this role are removed from the targets.
    std::uint64_t settle_ns = 0;      // The time after healing for which later steps wait.
    std::string name = {};
    // The name of the step during which this one happens.  `at_ns` then counts from its start.
    std::string during = {};
    bool has_at = false;
    Settings changes = {};  // The system settings that kRollingRestart changes.
    // As `await_may_stop`, but only if the system can tell, and has enough replicas to say yes.
    bool prefers_may_stop = false;
    StepEnd end = StepEnd::kHealing;

    // Returns true if the step begins at a time, and not when the earlier steps have ended.
    bool is_timed() const { return (has_at || !during.empty()) && after_acks == 0; }
};

// Returns the highest number of nodes that one repetition of the plan can hit.
std::uint32_t max_targets(const FaultPlan& plan, std::uint32_t nodes, std::uint32_t replicas);

// Short-lived clients and topics beside the load.  An interval of 0 turns that kind of churn off.
struct ChurnPlan {
    std::uint64_t group_every_ns = 0;
    std::uint64_t producer_every_ns = 0;
    std::uint64_t transactional_id_every_ns = 0;
    std::uint64_t topic_every_ns = 0;
    std::uint32_t topic_partitions = 4;
    std::uint32_t records = 4;  // The number of records that each producer and each topic gets.

    // Returns the number of writers that the churn adds to the history.
    std::uint32_t writers() const {
        return (producer_every_ns > 0 ? 1U : 0U) + (transactional_id_every_ns > 0 ? 1U : 0U);
    }
    bool any() const { return writers() > 0 || group_every_ns > 0 || topic_every_ns > 0; }
};

// A workload at a fixed rate, whose appends have one record each.  `readers` is the number of
// consumer groups.  Without groups, stream.consumers is the number of consumers that each read
// every partition.
struct ResilienceLoad : Workload {
    ResilienceLoad() {
        load = Load::kOpen;
        rate_per_s = 500;
        payload_bytes = 200;
        outstanding = 10'000;
        stream.partitions = 1;
        stream.rebalance_every_ns = 2'000'000'000;
    }

    Durability durability = Durability::kDisk;
    bool has_default_durability = true;  // The file names no class, so each system gets its own.
    std::uint64_t settle_ns = 20'000'000'000;  // For consumers to get everything, at the end.
    std::uint64_t retention_ns = 0;  // The topics' retention.ms.  0 means that no record expires.
    ChurnPlan churn = {};
    bool has_share_groups = false;  // The groups are share groups instead of consumer groups.
    // Each group copies the records to output topics, and commits its offsets in those
    // transactions.
    bool is_read_process_write = false;
    OperatorPlan operator_plan = {};

    // Returns the number of partitions of all topics together.
    std::uint32_t partition_count() const { return topics * stream.partitions; }
    // Returns true if the load can only run on a system that has System::streams().
    bool needs_streams() const {
        return stream.partitions > 1 || stream.keys > 0 || readers > 0 ||
               needs_transient_clients() || operator_plan.is_active();
    }
    // Returns true if the load can only run on a system that has Nodes::transient_clients().
    bool needs_transient_clients() const { return retention_ns > 0 || churn.any(); }
};

struct ResiliencePhases {
    std::uint64_t warm_up_ns = 1'000'000'000;
    std::uint64_t steady_ns = 2'000'000'000;
    std::uint64_t fault_ns = 5'000'000'000;  // At least; until all faults are healed.
    std::uint64_t healed_ns = 3'000'000'000;
};

// The curves that a scenario can require to be flat.
inline constexpr std::array<std::string_view, 9> kFlatCurveNames = {
    "memory",       "disk",        "segment-replicas", "segments",   "cpu",
    "restart-time", "restart-cpu", "latency-p50",      "latency-p99"};

// The anomalies that one system adds to the lists of ResilienceCheck.
struct SystemAnomalies {
    std::vector<std::string> expect = {};
    std::vector<std::string> allow = {};
};

// The crash that ends a run.  kAuto is the strongest one that the durability class must survive.
enum class FinalCrashKind { kAuto, kNone, kKill, kPowerLoss };
std::string_view final_crash_name(FinalCrashKind kind);

struct ResilienceCheck {
    // Anomalies (their names) that no system can avoid here: must be found, and no others.
    std::vector<std::string> expect = {};
    // The one system that `expect` and `allow` are for: a defective one, the others being its
    // controls.  "": all of them.
    std::string expect_of = {};
    // May be found.
    std::vector<std::string> allow = {};
    // A node may refuse to start after a fault, in so many words: then nothing of it can be read.
    bool may_refuse = false;
    // Of every fault; 0: not checked.  From its begin, and from the beginning of its heal.
    std::uint64_t first_ack_within_ns = 0;
    std::uint64_t recovered_within_ns = 0;
    // Scales the timeouts for starting and restarting nodes.  The two limits above already include
    // it.
    std::uint64_t timeout_multiplier = 1;
    // The curves that must be flat in the second half of the run.
    std::vector<std::string> flat = {};
    // The growth from the third quarter of the run to the fourth that still counts as flat.
    std::uint64_t size_tolerance_percent = 5;
    std::uint64_t time_tolerance_percent = 25;
    std::map<std::string, SystemAnomalies> by_system = {};
    // The time after which a node that is not ready, or a partition that accepts no append, counts
    // as not recovering.  It does not include `timeout_multiplier`.
    std::uint64_t recovery_timeout_ns = 60'000'000'000;
    // A consumer's read that ends before an already acknowledged record is the anomaly stale-read.
    bool linearizable_reads = false;
    std::optional<AvailabilityLimits> availability = {};
    FinalCrashKind final_crash = FinalCrashKind::kAuto;
};

// Returns the check with the anomalies that are expected of and allowed for one system.
ResilienceCheck check_of(ResilienceCheck check, const std::string& system);

// The keys of a [[system]] that only fault injection scenarios have.
struct SystemDetails {
    std::string title = {};
    std::string source = {};                    // Where the expected result was published.
    std::optional<Durability> durability = {};  // It replaces that of the load.
};

struct ResilienceScenario {
    std::string name = {};
    std::string title = {};
    std::uint64_t seed = 1;
    std::vector<SystemSpec> systems = {};  // Each runs once, on its own.
    ResilienceLoad load;
    ResiliencePhases phases;
    std::vector<FaultPlan> faults = {};
    ResilienceCheck check;
    NetworkKind network = NetworkKind::kNone;
    // Data of each node on a file system in memory of this size, of its own; 0: where --data says.
    std::uint64_t disk_bytes = 0;
    // The archives of the data directories around all power cuts of a run may be this large.
    std::uint64_t disk_state_limit_bytes = std::uint64_t{1} << 30;
    std::uint32_t disks = 1;            // The number of disks of each node.
    std::uint64_t sample_every_ns = 0;  // The interval for sampling the brokers.  0 means never.
    std::string path = {};
    // Relative paths start here, and fault commands run here.  It is "" for the working directory.
    std::string directory = {};
    std::string fault_title = {};  // The scenario's column in the table of losses.
    std::map<std::string, SystemDetails> system_details = {};  // By the system's name.
    bool has_object_store = false;
    DiskModel disk_model = DiskModel::kPosix;
};

Durability durability_of(const ResilienceScenario& scenario, const SystemSpec& system);

// How many nodes the system will have: its setting "nodes", or one.
std::uint32_t nodes_of(const SystemSpec& system);

// Returns the number of nodes that store each record.
std::uint32_t replicas_of(const ResilienceScenario& scenario, const SystemSpec& system);
// Returns true if the kDestroy faults can leave no majority of the nodes or of a record's replicas.
bool destroys_quorum(const ResilienceScenario& scenario, const SystemSpec& system);

// When which fault begins, in order; times of one plan are at + i * every.
struct DueFault {
    const FaultPlan* plan = nullptr;
    std::uint64_t at_ns = 0;
};
std::vector<DueFault> due_faults(const ResilienceScenario& scenario);

// Some fault needs a disk that can lose what was not synced (harness/resilience/faultfs).
bool needs_fault_disk(const ResilienceScenario& scenario);

// kInvalidArgument with one line per problem, as parse_scenario.
Result<ResilienceScenario> parse_resilience(std::string_view text, const std::string& path,
                                            const std::vector<Override>& overrides = {});
// A scenario with the text it was read from: the child reads it again.
struct ProofTask {
    ResilienceScenario scenario;
    std::string text;
    std::vector<Override> overrides;
};

// kNotFound, kInvalidArgument: as parse_resilience.
Result<ProofTask> load_resilience(const std::string& path, const std::vector<Override>& overrides);

// Problems with drivers, settings and what they can do.
Status check_against(const ResilienceScenario& scenario, const Registry& registry);

// What a file is, by its key `kind`: "measure" (the default; YAML is one too), "resilience",
// "suite" or "driver".
enum class DocumentKind { kMeasure, kResilience, kSuite, kDriver };
Result<DocumentKind> document_kind(const std::string& path);

struct SuiteEntry {
    std::string path = {};  // As seen from the working directory.
    std::vector<Override> overrides = {};
};

// A suite: a list of scenario files, by paths from its own place.
struct Suite {
    std::string name = {};
    std::string title = {};
    std::vector<SuiteEntry> scenarios = {};  // A file is listed once for each of its variants.
};
Result<Suite> load_suite(const std::string& path);

}  // namespace walrus::harness
