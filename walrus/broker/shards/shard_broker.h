// ShardBroker: the partitions of one shard, and their compaction.
#pragma once

#include <memory>
#include <unordered_map>
#include <vector>

#include "walrus/broker/compaction/compactor.h"
#include "walrus/broker/partition/partition.h"
#include "walrus/broker/transactions/implicit_adds.h"

namespace walrus::broker {

// It is created, used and destroyed on the shard's loop.  The main shard shares the Core of the
// ClusterBroker, which passes the member's notifications on to it.
class ShardBroker : public member::MemberWatcher {
public:
    // `core` must outlive the shard.  Only the main shard has a `coordinator`.
    ShardBroker(Core& core, TransactionCoordinator* coordinator);

    // The partition keeps `published` up to date, unless that is null.
    ClusterPartition& add_partition(PartitionPlace place, std::shared_ptr<SharedOffsets> published);
    // Returns null if the partition has been deleted.
    ClusterPartition* find(cluster::TopicId id) const;
    // Returns the partition, or a stand-in that fails every call if it has been deleted.
    ClusterPartition& partition(cluster::TopicId id) const;
    Core& core() const { return core_; }
    Compactor& compactor() { return compactor_; }
    // Fails all pending and later calls.
    void close();

    // --- MemberWatcher ---
    void topic_changed(cluster::TopicId id) override;
    void state_replaced() override;
    void readable(const cluster::SegmentKey& key) override;
    void space_is_gone() override;
    void controller_changed() override {}            // Only the ClusterBroker has coordinators.
    void failed(const Error& /*error*/) override {}  // The ClusterBroker hears of it instead.

private:
    struct Entry {
        std::shared_ptr<ClusterPartition> partition;
        bool awaits_producers = false;
    };

    // Publishes the offsets until a new leader knows its last stable offset.
    void publish_until_stable(cluster::TopicId id);
    std::vector<cluster::TopicId> partition_ids() const;

    Core& core_;
    ImplicitAdds implicit_adds_;
    TransactionQueries transaction_queries_{core_};
    Compactor compactor_{core_};
    std::unordered_map<cluster::TopicId, Entry> partitions_;
    std::vector<std::shared_ptr<ClusterPartition>> deleted_;  // Callbacks may still need them.
    bool is_freeing_ = false;
    const std::shared_ptr<ClusterPartition> missing_;
};

}  // namespace walrus::broker
