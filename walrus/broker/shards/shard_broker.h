// ShardBroker: the partitions of a shard other than the main one, and their compaction.
#pragma once

#include <memory>
#include <unordered_map>
#include <vector>

#include "walrus/broker/compaction/compactor.h"
#include "walrus/broker/shards/cluster_loop_broker.h"
#include "walrus/broker/transactions/implicit_adds.h"

namespace walrus::broker {

// It is created, used and destroyed on the shard's loop.
class ShardBroker final : public member::MemberWatcher {
public:
    // Takes its settings from `main`, and fills in `access`.  The main loop must wait meanwhile.
    ShardBroker(const Core& main, const member::ShardLink& link,
                std::shared_ptr<ShardAccess> access);
    ~ShardBroker() override;
    ShardBroker(const ShardBroker&) = delete;
    ShardBroker& operator=(const ShardBroker&) = delete;
    ShardBroker(ShardBroker&&) = delete;
    ShardBroker& operator=(ShardBroker&&) = delete;

    void add_partition(PartitionPlace place, std::shared_ptr<SharedOffsets> offsets);
    // Returns the partition, or a stand-in that fails every call if it has been deleted.
    ClusterPartition& partition(cluster::TopicId id);
    Core& core() { return core_; }
    // Fails all pending appends.
    void close();

    // --- MemberWatcher ---
    void topic_changed(cluster::TopicId id) override;
    void state_replaced() override;
    void readable(const cluster::SegmentKey& key) override;
    void space_is_gone() override;
    void controller_changed() override {}            // Only the main loop has coordinators.
    void failed(const Error& /*error*/) override {}  // The main loop hears of it instead.

private:
    struct Entry {
        std::shared_ptr<ClusterPartition> partition;
        bool awaits_producers = false;
    };

    // Publishes the offsets until a new leader knows its last stable offset.
    void publish_until_stable(cluster::TopicId id);
    std::vector<cluster::TopicId> partition_ids() const;

    Core core_;
    ImplicitAdds implicit_adds_{core_, nullptr};
    Compactor compactor_{core_};
    const std::shared_ptr<ShardAccess> access_;
    std::unordered_map<cluster::TopicId, Entry> partitions_;
    std::vector<std::shared_ptr<ClusterPartition>> deleted_;  // Callbacks may still need them.
    bool is_freeing_ = false;
    const std::shared_ptr<ClusterPartition> missing_;
};

}  // namespace walrus::broker
