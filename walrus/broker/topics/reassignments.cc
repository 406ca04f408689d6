#include "walrus/broker/topics/reassignments.h"

#include <fmt/format.h>

#include <algorithm>
#include <optional>

#include "walrus/broker/partition/replica_status.h"
#include "walrus/broker/topics/topic_config_table.h"
#include "walrus/cluster/metadata/reassignment.h"
#include "walrus/cluster/metadata/removed_brokers.h"

namespace walrus::broker {
namespace {

constexpr std::uint64_t kReassignmentCheckMs = 100;
constexpr std::size_t kReassignmentCheckSegments = 5'000;
constexpr std::size_t kReassignmentProposals = 128;

bool is_target_complete(const Core& core, const cluster::Topic& partition,
                        const std::vector<cluster::NodeId>& target) {
    const SegmentSummary segments = summarize_segments(partition);
    return partition.last().state == cluster::SegmentState::kOpen &&
           std::ranges::all_of(target, [&](cluster::NodeId id) {
               return has_whole_partition(core, partition, segments, id);
           });
}

bool has_added_replicas(const cluster::Topic* partition) {
    return partition != nullptr && std::ranges::any_of(partition->segments, [&](const auto& entry) {
               if (partition->is_companion() && entry.second.length == 0) return false;
               return !cluster::added_replicas(partition->config, entry.second.replicas).empty();
           });
}

// An assignment can name a removed broker if it was proposed at the time of the removal.
bool needs_monitoring(const Core& core, const cluster::Topic& partition) {
    return cluster::has_reassignment(partition.config) ||
           cluster::without_removed_brokers(core.state(), partition.config).has_value();
}

// Returns the config that ends the partition's reassignment, or nothing if it cannot end yet.
std::optional<cluster::TopicConfig> config_after_reassignment(const Core& core,
                                                              const cluster::Topic& partition) {
    if (auto released = cluster::without_removed_brokers(core.state(), partition.config))
        return released;
    const std::vector<cluster::NodeId> target = cluster::reassignment_of(partition.config).target;
    if (!target.empty()) {
        if (!is_target_complete(core, partition, target)) return std::nullopt;
        const auto completed = assigned_to(core, partition.config, {target.begin(), target.end()});
        return completed ? std::optional(*completed) : std::nullopt;
    }
    if (has_added_replicas(&partition) ||
        has_added_replicas(core.topic(partition.compacted.companion)))
        return std::nullopt;
    cluster::TopicConfig restored = partition.config;
    cluster::set_reassignment(restored, {});
    return restored;
}

}  // namespace

Result<cluster::TopicConfig> assigned_to(const Core& core, cluster::TopicConfig config,
                                         const std::vector<BrokerId>& nodes) {
    cluster::set_reassignment(config, {});
    if (!nodes.empty() && nodes.size() != config.replication_factor) {
        auto changed = core.configs.changed(
            config, {{std::string(kReplicationConfig), std::to_string(nodes.size())}});
        if (!changed) return changed;
        config = *std::move(changed);
    }
    config.assigned.assign(nodes.begin(), nodes.end());
    for (const BrokerId id : nodes) {
        const cluster::Node* const node = core.state().node(static_cast<cluster::NodeId>(id));
        if (node == nullptr || node->state == cluster::NodeState::kRemoved)
            return Error{
                Errc::kInvalidArgument,
                fmt::format("cannot assign a replica to broker {}: the cluster has no such broker",
                            id)};
    }
    if (const char* fault = cluster::fault_of(config)) return Error{Errc::kInvalidArgument, fault};
    return config;
}

Result<cluster::TopicConfig> with_target(const Core& core, const cluster::Topic& partition,
                                         const std::vector<BrokerId>& nodes) {
    auto completed = assigned_to(core, partition.config, nodes);
    if (completed && completed->replication_factor < partition.config.replication_factor)
        WALRUS_RETURN_IF_ERROR(check_quorums(*completed, completed->replication_factor));
    if (!completed || is_target_complete(core, partition, completed->assigned)) return completed;
    cluster::Reassignment reassignment = cluster::reassignment_of(partition.config);
    reassignment.target = completed->assigned;
    if (reassignment.original.empty()) reassignment.original = partition.config.assigned;
    if (reassignment.original.empty()) {
        PartitionInfo info;
        describe_replicas(core, partition, {}, info);
        reassignment.original.assign(info.replicas.begin(), info.replicas.end());
    }
    const std::size_t brokers = reassignment.original.size() + reassignment.adding().size();
    if (brokers > cluster::kMaxReplicas)
        return Error{Errc::kInvalidArgument,
                     fmt::format("cannot reassign partition {}: it would have {} replicas during "
                                 "the move, and the limit is {}; move it in several steps",
                                 partition.name, brokers, cluster::kMaxReplicas)};
    cluster::TopicConfig config = partition.config;
    cluster::set_reassignment(config, reassignment);
    return core.configs.changed(config, {});  // This keeps the settings within their size limit.
}

Result<cluster::TopicConfig> without_target(const cluster::Topic& partition) {
    if (!cluster::has_reassignment(partition.config))
        return Error{
            Errc::kInvalidArgument,
            fmt::format("cannot cancel the reassignment of partition {}: the new assignment has "
                        "taken effect; reassign it to its original brokers instead",
                        partition.name)};
    cluster::TopicConfig config = partition.config;
    cluster::set_reassignment(config, {.original = cluster::reassignment_of(config).original});
    return config;
}

void ReassignmentMonitor::update(const cluster::Topic& partition) {
    if (partition.is_companion() || !needs_monitoring(core_, partition)) return;
    if (partitions_.empty()) core_.later([this] { check_some(); }, kReassignmentCheckMs);
    partitions_.insert(partition.id);
}

void ReassignmentMonitor::check_some() {
    std::size_t cost = 0;
    auto at = partitions_.lower_bound(next_);
    while (at != partitions_.end() && cost++ < kReassignmentCheckSegments &&
           proposed_.size() < kReassignmentProposals) {
        const cluster::TopicId id = *at++;
        const cluster::Topic* const partition = core_.topic(id);
        if (partition == nullptr || !needs_monitoring(core_, *partition)) {
            partitions_.erase(id);
            continue;
        }
        if (core_.member->controller() != core_.self() || proposed_.contains(id)) continue;
        cost += partition->segments.size();
        const auto config = config_after_reassignment(core_, *partition);
        if (!config) continue;
        proposed_.insert(id);
        core_.member->propose(
            cluster::UpdateTopic{id, partition->version, *config},
            [this, id](const Result<cluster::CommandResult>&) { proposed_.erase(id); });
    }
    next_ = at == partitions_.end() ? 0 : *at;
    if (!partitions_.empty()) core_.later([this] { check_some(); }, kReassignmentCheckMs);
}

}  // namespace walrus::broker
