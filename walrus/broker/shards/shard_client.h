// ShardClient: sends the main loop's requests to one ShardBroker, and delivers the replies.
#pragma once

#include <memory>
#include <optional>
#include <utility>

#include "walrus/broker/shards/shard_broker.h"

namespace walrus::broker {

// It is used on the main loop, and must outlive the member.  A request to the main shard is a
// direct call.  After close(), the other shards take no requests.
class ShardClient {
public:
    // Creates the ShardBroker of the main shard.
    ShardClient(Core& core, TransactionCoordinator& coordinator);
    // Creates the ShardBroker of another shard on its loop, with the settings of `core`.
    ShardClient(const MainCore& core, member::ShardLink link);

    // Calls `work(ShardBroker&, reply)` on the shard's loop.  The reply reaches `done` on this
    // loop.
    template <class Reply, class Work>
    void request(std::function<void(Reply)> done, Work work) {
        if (!link_) return work(*broker_, done);
        link_->to_shard.send(
            [this, work = std::move(work), reply = callbacks_->wrap(std::move(done))] {
                work(*broker_, reply);
            });
    }
    // Creates a partition in a shard other than the main one, and returns its offsets.
    std::shared_ptr<const SharedOffsets> add_partition(const PartitionPlace& place);
    const ShardCounters& counters() const { return *counters_; }
    // Waits for the shard, and responds to all pending appends.
    void close();

    // --- on the shard's loop ---
    // Returns null once the member has destroyed the shard.
    ShardBroker* broker() const { return broker_; }
    // Runs the messages that the main loop has handed over.
    void catch_up() const {
        if (link_ && broker_ != nullptr) link_->to_shard.receive();
    }
    // Any loop may call this one.
    net::Loop& loop() const { return loop_; }

private:
    net::Loop& loop_;
    const std::optional<member::ShardLink> link_;
    std::optional<net::RemoteCallbacks> callbacks_;
    std::unique_ptr<ShardBroker> main_shard_;  // The member owns the other shards.
    ShardBroker* broker_ = nullptr;
    ShardCounters final_counters_;
    const ShardCounters* counters_ = nullptr;
};

}  // namespace walrus::broker
