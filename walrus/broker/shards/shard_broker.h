// ShardBroker: the partitions of a shard other than the main one, and their compaction.
#pragma once

#include <deque>
#include <map>
#include <memory>
#include <unordered_map>
#include <utility>
#include <vector>

#include "walrus/broker/compaction/compactor.h"
#include "walrus/broker/shards/shard_messages.h"
#include "walrus/broker/transactions/implicit_adds.h"

namespace walrus::broker {

// It is created, used and destroyed on the shard's loop, and serves a ShardClient on the main loop.
class ShardBroker final : public member::MemberWatcher {
public:
    // These run on the main loop.
    struct Handlers {
        std::function<void(std::vector<ShardAppendReply>&)> on_appended;
        std::function<void(std::vector<ShardFetchReply>&)> on_fetched;
        std::function<void(const ShardReport&)> on_report;
    };

    ShardBroker(ClusterBrokerOptions options, ClusterConfigs configs, const member::ShardLink& link,
                Handlers handlers);
    ~ShardBroker() override;
    ShardBroker(const ShardBroker&) = delete;
    ShardBroker& operator=(const ShardBroker&) = delete;
    ShardBroker(ShardBroker&&) = delete;
    ShardBroker& operator=(ShardBroker&&) = delete;

    void add_partition(PartitionPlace place);
    void append(const ShardAppend& request);
    void fetch(ShardFetch& request);
    // Returns the partition, or a stand-in that fails every call if it has been deleted.
    ClusterPartition& partition(cluster::TopicId id);
    // Sends the partition's offsets to the main loop if they have changed.
    void report_offsets(cluster::TopicId id);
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
        ReadableOffsets reported = {};
        bool awaits_producers = false;
    };
    // The context of an append's callback.  It is reused afterwards.
    struct PendingAppend {
        ShardBroker* broker = nullptr;
        std::uint64_t ticket = 0;
        cluster::TopicId partition = 0;
        const void* source = nullptr;
    };
    struct Rejection {
        std::uint64_t number = 0;
        Status status = {};
    };

    static void on_appended(void* context, const AppendResult& result);
    void reply(std::uint64_t ticket, cluster::TopicId id, const AppendResult& result);
    // Returns the error of an earlier batch that the request must not overtake.
    Status check_order(const ShardAppend& request);
    // Reports the offsets, and does so again once a new leader knows its last stable offset.
    void report_after_change(cluster::TopicId id);
    std::vector<cluster::TopicId> partition_ids() const;

    Core core_;
    ImplicitAdds implicit_adds_{core_, nullptr};
    Compactor compactor_{core_};
    const Handlers handlers_;
    net::BatchSender<ShardAppendReply> append_replies_;
    net::BatchSender<ShardFetchReply> fetch_replies_;
    std::unordered_map<cluster::TopicId, Entry> partitions_;
    std::vector<std::shared_ptr<ClusterPartition>> deleted_;  // Callbacks may still need them.
    bool is_freeing_ = false;
    const std::shared_ptr<ClusterPartition> missing_;
    std::deque<PendingAppend> pending_;
    std::vector<PendingAppend*> free_pending_;
    // The latest rejection for each partition and connection, until the main loop knows of all.
    std::map<std::pair<cluster::TopicId, const void*>, Rejection> rejected_;
    std::uint64_t rejections_ = 0;
};

}  // namespace walrus::broker
