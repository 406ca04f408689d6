#include "walrus/simulator/broker/broker_simulation.h"

#include <memory>

#include "walrus/base/log.h"
#include "walrus/simulator/broker/checkers/bucket_checker.h"
#include "walrus/simulator/broker/compaction_workload.h"
#include "walrus/simulator/broker/expiry_workload.h"
#include "walrus/simulator/broker/fault_injector.h"
#include "walrus/simulator/broker/gray_failure.h"
#include "walrus/simulator/broker/group_workload.h"
#include "walrus/simulator/broker/queue_workload.h"
#include "walrus/simulator/broker/topic_operator.h"
#include "walrus/simulator/broker/transaction_workload.h"

namespace walrus::broker_sim {
namespace {

constexpr std::uint64_t kFaultPeriodMs = 12'000;
// The time that the cluster, and then the workload, gets to finish after the last fault.
// Below cluster version 3, a KIP-848 group's session timeout is not stored, so a new coordinator
// waits for the default of 45 s before the group becomes empty and its offsets can expire.
constexpr std::uint64_t kRecoveryTimeoutMs = 60'000;

// Files, snapshots and intervals are small, so that a short run crosses their boundaries.
BrokerSettings settings_for(const SimulationOptions& options, SimContext& context) {
    BrokerSettings settings;
    settings.member.ring_size_bytes = settings.member.log_file_bytes = 256 << 10;
    settings.member.snapshot_entries = context.one_in(2) ? 40 : 400;
    settings.member.monitor_ticks = 40;
    if (options.seed / 4 % 2 == 1)
        settings.member.rack = "rack-";  // Each broker appends 0, 1 or 2.
    settings.is_sharded = options.is_sharded;
    settings.long_stalls_until_ms = kFaultPeriodMs + 1'000;  // The cluster forms first.
    // This is the default of walrusd.  The shorter timeout of the other runs causes more failovers.
    if (options.gray_failure) settings.member.suspect_ticks = 30;
    if (options.gray_failure) settings.long_stalls_until_ms = 0;
    settings.member.send_window = {.min_bytes = context.one_in(2) ? 512U : 16'384U,
                                   .max_bytes = 1 << 20};
    if (options.first_cluster_version != 0)
        settings.member.max_cluster_version = options.first_cluster_version;
    settings.broker.compaction_interval_ms = 700;
    // Up to three shards divide this memory.  With less, compaction would not finish in time.
    if (context.one_in(4)) settings.broker.compaction_key_bytes = options.is_sharded ? 1200 : 400;
    settings.groups.min_session_timeout_ms = kSessionTimeoutMs;
    if (options.workload == WorkloadKind::kExpiry && !options.gray_failure)
        ExpiryWorkload::configure(settings);
    QueueWorkload::configure(settings);
    return settings;
}

void use_object_store(BrokerSettings& settings, BucketChecker& bucket, SimContext& context) {
    settings.object_store = &bucket.store();
    settings.remote = {.object_bytes = context.one_in(2) ? 2'048U : 65'536U,
                       .check_interval_ms = 300,
                       .checkpoint_interval_ms = context.between(300, 2'000),
                       .checkpoints_kept = static_cast<std::uint32_t>(context.between(1, 3)),
                       .cleanup_interval_ms = 400,
                       .reservation_timeout_ms = context.one_in(4) ? 400U : 4'000U};
    if (context.one_in(3)) settings.broker.remote_cache_bytes = 4'096;
    if (settings.member.max_cluster_version < cluster::kClusterVersion6) return;
    settings.broker.topic_defaults = {{"remote.storage.enable", "true"},
                                      {"local.retention.ms", context.one_in(2) ? "0" : "2000"}};
}

std::unique_ptr<Workload> start_workload(WorkloadKind kind, BrokerCluster& cluster) {
    switch (kind) {
        case WorkloadKind::kTransactions: return std::make_unique<TransactionWorkload>(cluster);
        case WorkloadKind::kGroups: return std::make_unique<GroupWorkload>(cluster);
        case WorkloadKind::kCompaction: return std::make_unique<CompactionWorkload>(cluster);
        case WorkloadKind::kExpiry: return std::make_unique<ExpiryWorkload>(cluster);
        case WorkloadKind::kQueue: return std::make_unique<QueueWorkload>(cluster);
    }
    return nullptr;
}

// Calls `step` until it returns "".  Records a violation with its last result if it never does.
void await_progress(SimContext& context, const std::function<std::string()>& step) {
    std::string missing;
    const auto is_done = [&] {
        missing = step();
        return missing.empty();
    };
    if (!context.run_until(is_done, kRecoveryTimeoutMs))
        context.fail("no-progress", "{} ms after the last fault, {}", kRecoveryTimeoutMs, missing);
}

// Returns true if every shard has the same metadata of its partitions as the main loop.
bool shards_are_current(BrokerHost& host) {
    for (const auto& [id, partition] : host.member().state().data().topics) {
        const cluster::Topic* const known = host.shard_of(partition.name)->state().topic(id);
        if (known == nullptr) return false;
        cluster::Topic completed = *known;
        completed.cursors = partition.cursors;
        if (completed != partition) return false;
    }
    return true;
}

// Returns "" once all brokers have applied the same commands, and checks that their states agree.
std::string compare_states(BrokerCluster& cluster) {
    const cluster::ClusterState& first = cluster.host(1).member().state();
    for (NodeId id = 2; id <= cluster.size(); ++id)
        if (cluster.host(id).member().state().applied_index() != first.applied_index())
            return "the brokers have not applied the same metadata";
    for (NodeId id = 2; id <= cluster.size(); ++id)
        if (cluster.host(id).member().state().state_hash() != first.state_hash())
            cluster.context().fail("history-hash", "the states of brokers 1 and {} differ", id);
    for (NodeId id = 1; id <= cluster.size(); ++id)
        if (!shards_are_current(cluster.host(id)))
            return "a shard has other metadata than its broker";
    return "";
}

}  // namespace

SimulationOptions options_for_seed(std::uint64_t seed) {
    SeededRandom random(seed ^ 0x6f7074696f6e73);
    SimulationOptions options{.seed = seed};
    options.workload = static_cast<WorkloadKind>(seed % 4);
    if (random.chance(1, 8)) options.brokers = 5;
    if (random.chance(1, 3))
        options.first_cluster_version =
            static_cast<std::uint32_t>(1 + random.below(cluster::kMaxClusterVersion - 1));
    options.mean_fault_interval_ms = 600 + random.below(1'400);
    options.is_sharded = random.chance(1, 2);
    if (random.chance(1, 3)) {
        options.gray_failure = static_cast<GrayFailure>(random.below(kGrayFailureNames.size()));
        options.first_cluster_version = 0;
        if (random.chance(1, 4)) options.brokers = 5;
    }
    const bool writes_records = options.workload == WorkloadKind::kTransactions ||
                                options.workload == WorkloadKind::kCompaction;
    options.has_object_store = writes_records && !options.gray_failure && random.chance(1, 2);
    if (!writes_records && seed / 4 % 3 == 1) {
        options.workload = WorkloadKind::kQueue;
        options.first_cluster_version = 0;
    }
    options.has_topic_operator = random.chance(1, 3);
    return options;
}

SimulationResult simulate(const SimulationOptions& options) {
    SimContext context(options.seed, options.traces);
    if (options.traces)
        set_log_sink(
            [&context](LogLevel, std::string_view line) { context.trace("log: {}", line); });
    BrokerSettings settings = settings_for(options, context);
    std::optional<BucketChecker> bucket;
    if (options.has_object_store) use_object_store(settings, bucket.emplace(context), context);
    SimulationResult result;
    std::unique_ptr<Workload> workload;  // Brokers complete its requests when they are destroyed.
    std::optional<TopicOperator> topic_operator;
    BrokerCluster cluster(context, options.brokers, settings, bucket ? &*bucket : nullptr);
    const bool is_formed = cluster.form();
    if (is_formed && options.gray_failure) {
        auto clients = std::make_unique<ProgressWorkload>(cluster);
        run_gray_failure(*options.gray_failure, cluster, *clients);
        workload = std::move(clients);
        await_progress(context, [&] { return workload->finish(); });
        await_progress(context, [&] {
            return cluster.is_healthy() ? compare_states(cluster) : "a broker is not live";
        });
    } else if (is_formed) {
        workload = start_workload(options.workload, cluster);
        if (options.has_topic_operator && !bucket) topic_operator.emplace(cluster);
        FaultInjector faults(cluster, {.seed = options.seed,
                                       .duration_ms = kFaultPeriodMs,
                                       .mean_interval_ms = options.mean_fault_interval_ms,
                                       .oldest_version = settings.member.max_cluster_version,
                                       .only = options.only_faults});
        result.planned_faults = faults.planned();
        context.run_until([] { return false; }, kFaultPeriodMs);
        if (bucket) bucket->end_faults();
        await_progress(context, [&] { return faults.repair(); });
        context.trace("the cluster is healthy again");
        if (topic_operator) await_progress(context, [&] { return topic_operator->finish(); });
        await_progress(context, [&] { return workload->finish(); });
        await_progress(context, [&] { return compare_states(cluster); });
        if (bucket) await_progress(context, [&] { return bucket->finish(cluster); });
    }
    if (options.traces) set_log_sink({});
    result.violation = context.violation();
    result.simulated_ms = context.now_ms();
    result.fingerprint = cluster.versions().last_history_hash() ^ context.random().next();
    result.counts = context.counts();
    return result;
}

}  // namespace walrus::broker_sim
