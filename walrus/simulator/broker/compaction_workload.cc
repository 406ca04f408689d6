#include "walrus/simulator/broker/compaction_workload.h"

#include <algorithm>

namespace walrus::broker_sim {

std::vector<broker::ConfigEntry> compacted_topic_configs(std::uint64_t tombstone_retention_ms) {
    return {{"cleanup.policy", "compact"},
            {"min.cleanable.dirty.ratio", "0"},
            {"delete.retention.ms", std::to_string(tombstone_retention_ms)},
            {"walrus.segment.records", "24"}};
}

CompactionWorkload::CompactionWorkload(BrokerCluster& cluster) : cluster_(cluster) {
    constexpr std::int32_t kPartitions = 2;
    SimContext& context = cluster.context();
    const std::uint64_t retention_ms = context.between(2'000, 6'000);
    cluster.create_topic(
        {"compacted", kPartitions, cluster.replicas(), compacted_topic_configs(retention_ms)});
    // The keys in use change over time, so that old values and tombstones stay the latest.
    const auto next_record = [&context] {
        const std::uint64_t newest = context.now_ms() / 400;
        const std::uint64_t age =
            context.one_in(10) ? context.between(0, 20) : context.between(0, 3);
        return SimRecord{.key = fmt::format("key{}", newest - std::min(newest, age)),
                         .is_tombstone = context.one_in(4)};
    };
    for (std::int32_t index = 0; index < kPartitions; ++index)
        partitions_.emplace_back(cluster, broker::TopicPartition{"compacted", index},
                                 CheckedPartition::Options{next_record, 200, retention_ms});
}

std::string CompactionWorkload::finish() {
    bool is_idle = true;
    for (CheckedPartition& each : partitions_) is_idle &= each.stop_writing();
    if (!is_idle) return "a batch is not acknowledged";
    for (CheckedPartition& each : partitions_)
        if (!is_compacted(each.partition())) return "a sealed segment is not compacted";
    bool is_verified = true;
    for (CheckedPartition& each : partitions_) is_verified &= each.verify();
    return is_verified ? "" : "a consumer has not reached the end of its partition";
}

bool CompactionWorkload::is_compacted(const broker::TopicPartition& partition) {
    const auto topic = cluster_.first_member().broker().describe(partition.topic);
    if (!topic) return false;
    const auto& info = topic->partitions.at(static_cast<std::size_t>(partition.partition));
    return info.compacted_end >= info.segments.back().base_offset;
}

}  // namespace walrus::broker_sim
