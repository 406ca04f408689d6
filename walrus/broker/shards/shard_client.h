// ShardClient: sends the main loop's own requests to one ShardBroker, and delivers the replies.
#pragma once

#include <memory>
#include <utility>

#include "walrus/broker/shards/shard_broker.h"

namespace walrus::broker {

// Used on the main loop.  It must outlive the member.  After close(), it takes no requests.
class ShardClient {
public:
    // Creates the ShardBroker on the shard's loop.
    ShardClient(Core& core, member::ShardLink link);

    // Creates the partition in the shard, and returns its proxy.
    std::shared_ptr<ClusterPartition> add_partition(const PartitionPlace& place);

    // Calls `work(ShardBroker&, reply)` on the shard's loop.  The reply reaches `done` on this
    // loop.
    template <class Reply, class Work>
    void request(std::function<void(Reply)> done, Work work) {
        link_.to_shard.send([&broker = *broker_, work = std::move(work),
                             reply = callbacks_.wrap(std::move(done))] { work(broker, reply); });
    }

    const std::shared_ptr<ShardAccess>& access() const { return access_; }
    const ShardCounters& counters() const { return *counters_; }
    // Waits for the shard, and responds to all pending appends.
    void close();

private:
    Core& core_;
    const member::ShardLink link_;
    const std::shared_ptr<ShardAccess> access_ = std::make_shared<ShardAccess>();
    ShardBroker* broker_ = nullptr;  // The shard owns it, and only its loop may use it.
    net::RemoteCallbacks callbacks_;
    ShardCounters final_counters_;
    const ShardCounters* counters_ = nullptr;
};

}  // namespace walrus::broker
