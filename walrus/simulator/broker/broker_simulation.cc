#include "walrus/simulator/broker/broker_simulation.h"

#include <memory>

#include "walrus/base/log.h"
#include "walrus/simulator/broker/checkers/bucket_checker.h"
#include "walrus/simulator/broker/checkers/health_checker.h"
#include "walrus/simulator/broker/checkers/report_checker.h"
#include "walrus/simulator/broker/compaction_workload.h"
#include "walrus/simulator/broker/conversion.h"
#include "walrus/simulator/broker/expiry_workload.h"
#include "walrus/simulator/broker/fault_injector.h"
#include "walrus/simulator/broker/fetch_workload.h"
#include "walrus/simulator/broker/gray_failure.h"
#include "walrus/simulator/broker/group_workload.h"
#include "walrus/simulator/broker/operator/bucket_operator.h"
#include "walrus/simulator/broker/operator/client_administration.h"
#include "walrus/simulator/broker/operator/cluster_operator.h"
#include "walrus/simulator/broker/operator/config_operator.h"
#include "walrus/simulator/broker/operator/disaster.h"
#include "walrus/simulator/broker/operator/disk_operator.h"
#include "walrus/simulator/broker/operator/inspection.h"
#include "walrus/simulator/broker/operator/purging_consumer.h"
#include "walrus/simulator/broker/operator/report_workload.h"
#include "walrus/simulator/broker/operator/topic_operator.h"
#include "walrus/simulator/broker/pipeline_workload.h"
#include "walrus/simulator/broker/queue_workload.h"
#include "walrus/simulator/broker/space_workload.h"
#include "walrus/simulator/broker/text_workload.h"
#include "walrus/simulator/broker/transaction_workload.h"

namespace walrus::broker_sim {
namespace {

constexpr std::uint64_t kFaultPeriodMs = 12'000;
// The time that the cluster, and then the workload, gets to finish after the last fault.
// Below cluster version 3, a KIP-848 group's session timeout is not stored, so a new coordinator
// waits for the default of 45 s before the group becomes empty and its offsets can expire.
constexpr std::uint64_t kRecoveryTimeoutMs = 60'000;

// Any uneven traffic moves the partitions whose leaders do not rotate, and does so within a second.
cluster::LoadBalanceOptions load_balancing_for(const SimulationOptions& options) {
    if (options.gray_failure) return {};
    return {.period_ms = 300,
            .window_periods = 4,
            .recent_periods = 2,
            .overload_periods = 2,
            .min_bytes_per_second = 1,
            .cool_down_ms = 1'000};
}

// Files, snapshots and intervals are small, so that a short run crosses their boundaries.
BrokerSettings settings_for(const SimulationOptions& options, SimContext& context) {
    BrokerSettings settings;
    node::Config& config = settings.config;
    config.loops = options.loops;
    config.monitor_check_ms = 2'000;
    config.retention_check_interval_ms = 700;
    config.group_min_session_timeout_ms = kSessionTimeoutMs;
    const std::size_t factor =
        options.replicas != 0 ? options.replicas : std::min<std::size_t>(options.brokers, 3);
    config.topic_defaults = {{"walrus.replication.factor", std::to_string(factor)}};
    // Rotation causes many more changes of leader than the default does.
    if (options.seed % 4 != 3)
        config.topic_defaults.push_back({"walrus.leader.rotation", "replicas"});
    if (context.one_in(2)) config.rack = "rack-";  // Each broker appends 0, 1 or 2.
    if (context.one_in(3)) config.memory_budget = node::kMinMemoryBudgetBytes;
    if (context.one_in(8)) config.read_cache_bytes = 32 << 20;
    if (options.workloads.contains(WorkloadKind::kSpace))
        SpaceWorkload::configure(settings, context);
    else if (options.workloads.contains(WorkloadKind::kDiskOperator) ||
             (options.loops > 1 && !context.one_in(3)))
        config.extra_data_dirs = {std::string(kSecondDisk)};
    settings.has_random_loops = options.loops > 1;
    // The shorter timeout of the other runs causes more failovers.
    if (options.gray_failure)
        config.broker_session_timeout_ms = node::Config().broker_session_timeout_ms;
    if (!options.gray_failure) settings.long_stalls_until_ms = kFaultPeriodMs + 1'000;
    if (options.first_cluster_version != 0) settings.max_version = options.first_cluster_version;
    const std::uint64_t small = context.random().next();  // Each bit shrinks one constant.
    settings.machine.tuning.member = [small, load = load_balancing_for(options)](
                                         member::MemberOptions& member) {
        member.load_balance = load;
        member.repair.piece_bytes = 16 << 10;
        member.snapshot_entries = (small & 1) != 0 ? 40 : 400;
        member.send_window = {.min_bytes = (small & 2) != 0 ? 512U : 16'384U, .max_bytes = 1 << 20};
    };
    settings.machine.tuning.broker = [small,
                                      loops = options.loops](broker::ClusterBrokerOptions& broker) {
        // The shards share this memory.  With less, compaction would not finish in time.
        if ((small & 12) == 12) broker.compaction_key_bytes = std::uint64_t{400} * loops;
        if ((small & 16) != 0) broker.remote_cache_bytes = 4'096;
        if ((small & 32) != 0) broker.tail_cache_bytes = 4'096;
    };
    if (options.workloads.contains(WorkloadKind::kExpiry)) ExpiryWorkload::configure(settings);
    if (options.workloads.contains(WorkloadKind::kClientAdministration)) enable_security(settings);
    QueueWorkload::configure(settings);
    return settings;
}

std::unique_ptr<Workload> start_workload(WorkloadKind kind, BrokerCluster& cluster) {
    using enum WorkloadKind;
    switch (kind) {
        case kSpace: return std::make_unique<SpaceWorkload>(cluster);
        case kTransactions: return std::make_unique<TransactionWorkload>(cluster);
        case kGroups: return std::make_unique<GroupWorkload>(cluster);
        case kCompaction: return std::make_unique<CompactionWorkload>(cluster);
        case kExpiry: return std::make_unique<ExpiryWorkload>(cluster);
        case kQueue: return std::make_unique<QueueWorkload>(cluster);
        case kFetches: return std::make_unique<FetchWorkload>(cluster);
        case kText: return std::make_unique<TextWorkload>(cluster);
        case kClientAdministration: return start_client_administration(cluster);
        case kInspection: return std::make_unique<Routine>(cluster, plan_inspection);
        case kTopicOperator: return std::make_unique<TopicOperator>(cluster, "managed");
        case kClusterOperator: return std::make_unique<ClusterOperator>(cluster, kFaultPeriodMs);
        case kPipeline: return std::make_unique<PipelineWorkload>(cluster);
        case kReports: return std::make_unique<ReportWorkload>(cluster);
        case kDiskOperator: return std::make_unique<DiskOperator>(cluster, kFaultPeriodMs);
        case kConfigOperator: return start_config_operator(cluster);
        case kPurges: return std::make_unique<PurgingConsumer>(cluster);
        case kBucketOperator: return std::make_unique<BucketOperator>(cluster);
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

void run_with_gray_failure(GrayFailure failure, BrokerCluster& cluster) {
    ProgressWorkload clients(cluster);
    run_gray_failure(failure, cluster, clients);
    await_progress(cluster.context(), [&] { return clients.finish(); });
    await_progress(cluster.context(), [&] {
        return cluster.is_healthy() ? check_health(cluster) : "a broker is not live";
    });
}

// Returns the number of planned faults.
std::uint32_t run_with_random_faults(const SimulationOptions& options, BrokerCluster& cluster) {
    SimContext& context = cluster.context();
    BucketChecker* const bucket = cluster.bucket();
    std::map<WorkloadKind, std::unique_ptr<Workload>> workloads;
    for (const WorkloadKind kind : options.workloads)
        workloads[kind] = start_workload(kind, cluster);
    FaultInjector faults(cluster, {.seed = options.seed,
                                   .duration_ms = kFaultPeriodMs,
                                   .mean_interval_ms = options.mean_fault_interval_ms,
                                   .oldest_version = cluster.settings().max_version,
                                   .only = options.only_faults});
    ReportChecker reports(cluster);
    context.run_until([] { return false; }, kFaultPeriodMs);
    if (bucket != nullptr) bucket->end_faults();

    // An operation can take effect late, so the repair continues during all later checks.
    const auto await_while_healthy = [&](const std::function<std::string()>& step) {
        await_progress(context, [&] {
            std::string missing = faults.repair();
            for (const WorkloadKind kind : {WorkloadKind::kClusterOperator, WorkloadKind::kSpace})
                if (std::string more = workloads.contains(kind) ? workloads[kind]->finish() : "";
                    !more.empty())
                    missing = std::move(more);
            return missing.empty() ? step() : missing;
        });
    };
    await_while_healthy([] { return ""; });
    context.trace("the cluster is healthy again");
    std::set<WorkloadKind> unfinished = options.workloads;
    await_while_healthy([&] {
        std::string missing;
        std::erase_if(unfinished, [&](WorkloadKind kind) {
            const std::string more = workloads[kind]->finish();
            if (missing.empty()) missing = more;
            return more.empty();
        });
        return missing;
    });
    cluster.stop_clients();
    if (bucket != nullptr) await_while_healthy([&] { return bucket->check_checkpoints(cluster); });
    await_while_healthy([&] { return check_health(cluster); });
    await_while_healthy([&] { return reports.finish(); });
    std::optional<Disaster> disaster;
    if (options.ends_in_disaster && !context.violation()) {
        disaster.emplace(cluster);
        if (bucket != nullptr)
            await_progress(context, [&] { return bucket->check_refills(cluster); });
        await_progress(context, [&] { return disaster->finish(); });
        cluster.stop_clients();
    }
    if (bucket != nullptr) await_progress(context, [&] { return bucket->finish(cluster); });
    return faults.planned();
}

}  // namespace

SimulationOptions options_for_seed(std::uint64_t seed) {
    using enum WorkloadKind;
    SeededRandom random(seed ^ 0x6f7074696f6e73);
    SimulationOptions options{.seed = seed};
    if (random.chance(1, 2)) options.loops = static_cast<std::uint32_t>(2 + random.below(3));
    if (random.chance(1, 6)) {
        options.gray_failure = static_cast<GrayFailure>(random.below(kGrayFailureNames.size()));
        if (random.chance(1, 3)) options.brokers = 5;
        return options;
    }
    if (random.chance(1, 3)) options.brokers = 1 + random.below(9);
    options.mean_fault_interval_ms = 600 + random.below(1'400);
    std::set<WorkloadKind>& workloads = options.workloads;
    if (random.chance(1, 5)) options.first_cluster_version = cluster::kMinServedVersion;
    // The short retentions of the expiry workload would break the clients of the other workloads.
    if (random.chance(1, 10)) workloads = {kExpiry};
    while (workloads.empty())
        for (const WorkloadKind kind :
             {kTransactions, kGroups, kCompaction, kQueue, kFetches, kText, kClientAdministration})
            if (random.chance(1, 4) && (options.first_cluster_version == 0 ||
                                        (kind != kQueue && kind != kClientAdministration)))
                workloads.insert(kind);
    for (const WorkloadKind kind : {kInspection, kTopicOperator, kClusterOperator})
        if (random.chance(1, 2)) workloads.insert(kind);
    if (options.first_cluster_version == 0 && random.chance(1, 10)) {
        workloads.insert(kSpace);
        options.brokers = std::array<std::size_t, 4>{1, 3, 4, 4}.at(random.below(4));
    } else if (!workloads.contains(kExpiry)) {
        options.has_object_store = random.chance(1, 4);
        options.ends_in_disaster = random.chance(1, 3);
    }
    if (random.chance(1, 8)) workloads.insert(kPipeline);
    // The disks of the space workload are sized for three replicas, and the short retention of the
    // expiry workload would remove the committed offset of the reports.
    if (!workloads.contains(kSpace) && random.chance(1, options.brokers == 3 ? 6 : 2))
        options.replicas = static_cast<std::uint32_t>(1 + random.below(options.brokers));
    if (options.first_cluster_version == 0 && !workloads.contains(kSpace)) {
        if (!workloads.contains(kExpiry) && random.chance(1, 4)) workloads.insert(kReports);
        if (random.chance(1, 6)) workloads.insert(kDiskOperator);
    }
    if (options.has_object_store) add_object_store(options);
    options.converts_older_data =
        options.first_cluster_version == 0 && options.brokers >= 3 && random.chance(1, 10);
    // A new topic default pauses retention, which these two workloads depend on.
    if (options.first_cluster_version == 0 && !workloads.contains(kSpace) &&
        !workloads.contains(kExpiry) && random.chance(1, 3) && !options.has_object_store)
        workloads.insert(kConfigOperator);
    return options;
}

void add_object_store(SimulationOptions& options) {
    // The checkers of the bucket expect constant topic defaults, and delete all topics at the end.
    options.workloads.erase(WorkloadKind::kConfigOperator);
    using enum WorkloadKind;
    SeededRandom random(options.seed ^ 0x6275636b6574);
    options.has_object_store = true;
    options.gray_failure.reset();
    options.workloads.erase(kExpiry);
    options.workloads.erase(kSpace);
    if (random.chance(1, 2)) options.workloads.insert(kPurges);
    if (random.chance(3, 4)) options.workloads.insert(kBucketOperator);
}

std::string describe(const SimulationOptions& options) {
    std::string text = fmt::format("{} brokers, {} loops", options.brokers, options.loops);
    if (options.replicas != 0) text += fmt::format(", replication factor {}", options.replicas);
    if (options.gray_failure)
        text.append(", ").append(
            kGrayFailureNames.at(static_cast<std::size_t>(*options.gray_failure)));
    for (const WorkloadKind kind : options.workloads)
        text.append(", ").append(kWorkloadNames.at(static_cast<std::size_t>(kind)));
    if (options.has_object_store) text += ", object store";
    if (options.converts_older_data) text += ", after a conversion";
    if (options.first_cluster_version != 0)
        text += fmt::format(", from cluster version {}", options.first_cluster_version);
    return text;
}

SimulationResult simulate(const SimulationOptions& options) {
    SimContext context(options.seed, options.traces);
    if (options.traces)
        set_log_sink(
            [&context](LogLevel, std::string_view line) { context.trace("log: {}", line); });
    BrokerSettings settings = settings_for(options, context);
    std::optional<BucketChecker> bucket;
    if (options.has_object_store) bucket.emplace(context).configure(settings);
    SimulationResult result;
    BrokerCluster cluster(context, options.brokers, settings, bucket ? &*bucket : nullptr,
                          options.replicas);
    const bool is_formed =
        cluster.form() && (!options.converts_older_data || convert_older_data(cluster));
    if (is_formed && options.gray_failure)
        run_with_gray_failure(*options.gray_failure, cluster);
    else if (is_formed)
        result.planned_faults = run_with_random_faults(options, cluster);
    if (options.traces && context.violation()) trace_state(cluster);
    if (options.traces) set_log_sink({});
    result.violation = context.violation();
    result.simulated_ms = context.now_ms();
    result.fingerprint = cluster.versions().last_history_hash() ^ context.random().next();
    result.counts = context.counts();
    return result;
}

}  // namespace walrus::broker_sim
