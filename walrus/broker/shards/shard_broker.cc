#include "walrus/broker/shards/shard_broker.h"

#include <algorithm>

#include "walrus/broker/remote/remote_reader.h"

namespace walrus::broker {

ShardBroker::ShardBroker(Core& core, TransactionCoordinator* coordinator)
    : core_(core),
      implicit_adds_(core, coordinator),
      missing_(
          std::make_shared<ClusterPartition>(core, PartitionPlace{.name = "(deleted)"}, nullptr)) {
    core_.shard_broker = this;
    core_.implicit_adds = &implicit_adds_;
    core_.transaction_queries = &transaction_queries_;
    compactor_.wait();
}

void ShardBroker::close() {
    core_.is_closed = true;
    compactor_.close();
    core_.reads.close();
    core_.compressions.stop();
    if (core_.remote_reader != nullptr) core_.remote_reader->close();
    for (const cluster::TopicId id : partition_ids()) partition(id).close();
    for (const auto& each : deleted_) each->close();
}

// --- partitions ---

std::vector<cluster::TopicId> ShardBroker::partition_ids() const {
    std::vector<cluster::TopicId> ids;
    ids.reserve(partitions_.size());
    for (const auto& [id, entry] : partitions_) ids.push_back(id);
    std::ranges::sort(ids);
    return ids;
}

ClusterPartition* ShardBroker::find(cluster::TopicId id) const {
    const auto found = partitions_.find(id);
    return found == partitions_.end() ? nullptr : found->second.partition.get();
}

ClusterPartition& ShardBroker::partition(cluster::TopicId id) const {
    ClusterPartition* const found = find(id);
    return found == nullptr ? *missing_ : *found;
}

ClusterPartition& ShardBroker::add_partition(PartitionPlace place,
                                             std::shared_ptr<SharedOffsets> published) {
    const cluster::TopicId id = place.topic;
    partitions_.emplace(id, Entry{std::make_shared<ClusterPartition>(core_, std::move(place),
                                                                     std::move(published))});
    core_.counters.partitions = partitions_.size();
    publish_until_stable(id);
    return partition(id);
}

void ShardBroker::topic_changed(cluster::TopicId id) {
    constexpr std::uint64_t kFreeDeletedMs = 1'000;
    const auto found = partitions_.find(id);
    if (found == partitions_.end() || core_.is_closed) return;
    found->second.partition->changed();
    if (core_.topic(id) != nullptr) return publish_until_stable(id);
    core_.fine_times.erase(id);
    deleted_.push_back(std::move(partitions_.extract(found).mapped().partition));
    core_.counters.partitions = partitions_.size();
    if (std::exchange(is_freeing_, true)) return;
    const auto free_idle = [this] {
        is_freeing_ = false;
        std::erase_if(deleted_, [](const auto& each) { return each->is_idle(); });
    };
    core_.later(free_idle, kFreeDeletedMs);
}

void ShardBroker::state_replaced() {
    for (const cluster::TopicId id : partition_ids()) topic_changed(id);
}

void ShardBroker::space_is_gone() {
    for (const cluster::TopicId id : partition_ids()) partition(id).space_is_gone();
}

void ShardBroker::readable(const cluster::SegmentKey& key) {
    partition(key.topic).grown();
}

void ShardBroker::publish_until_stable(cluster::TopicId id) {
    constexpr std::uint64_t kRecheckMs = 100;
    if (core_.is_main_shard) return;  // The main shard publishes nothing.
    Entry& entry = partitions_.at(id);
    entry.partition->publish_offsets();
    if (entry.partition->readable_offsets().stable || !entry.partition->is_led_here() ||
        std::exchange(entry.awaits_producers, true))
        return;
    const auto recheck = [this, id] {
        const auto found = partitions_.find(id);
        if (found == partitions_.end() || core_.is_closed) return;
        found->second.awaits_producers = false;
        publish_until_stable(id);
    };
    core_.later(recheck, kRecheckMs);
}

}  // namespace walrus::broker
