// ShardClient: sends the main loop's requests to one ShardBroker, and delivers the replies.
#pragma once

#include <memory>
#include <unordered_map>
#include <utility>
#include <vector>

#include "walrus/broker/shards/shard_broker.h"

namespace walrus::broker {

class RemotePartition;

// Used on the main loop.  It must outlive the member.  After close(), it takes no requests.
class ShardClient {
public:
    // Creates the ShardBroker on the shard's loop.
    ShardClient(Core& core, member::ShardLink link);

    // The caller must keep the result until remove_partition() or close().
    std::shared_ptr<ClusterPartition> add_partition(const PartitionPlace& place);
    void remove_partition(cluster::TopicId id) { partitions_.erase(id); }

    void append(ShardAppend request, AppendCallback done);
    void fetch(ShardFetch request, FetchCallback done);
    // Calls `work(ShardBroker&, reply)` on the shard's loop.  The reply reaches `done` on this
    // loop.
    template <class Reply, class Work>
    void request(std::function<void(Reply)> done, Work work) {
        link_.to_shard.send([&broker = *broker_, work = std::move(work),
                             reply = callbacks_.wrap(std::move(done))] { work(broker, reply); });
    }

    std::uint32_t directory() const { return link_.directory; }
    void add_counters(BrokerCounters& sum) const;
    // Waits for the shard, and responds to all pending appends.
    void close();

private:
    struct PendingFetch {
        cluster::TopicId partition = 0;
        Offset from = {};
        std::weak_ptr<const void> reader = {};
        FetchCallback done = {};
    };

    RemotePartition* find(cluster::TopicId id) const;
    void on_appended(const std::vector<ShardAppendReply>& replies);
    void on_fetched(std::vector<ShardFetchReply>& replies);
    void on_report(const ShardReport& report);
    // The shard does not reply to a fetch whose reader has expired.
    void forget_abandoned_fetches();

    Core& core_;
    const member::ShardLink link_;
    ShardBroker* broker_ = nullptr;  // The shard owns it, and only its loop may use it.
    net::BatchSender<ShardAppend> append_requests_;
    net::BatchSender<ShardFetch> fetch_requests_;
    net::RemoteCallbacks callbacks_;
    std::unordered_map<cluster::TopicId, RemotePartition*> partitions_;
    TicketTable<AppendCallback> appends_;
    TicketTable<PendingFetch> fetches_;
    std::size_t next_fetch_check_ = 0;  // At this many pending fetches, abandoned ones are removed.
    ShardReport report_;
};

}  // namespace walrus::broker
