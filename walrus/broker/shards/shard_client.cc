#include "walrus/broker/shards/shard_client.h"

#include "walrus/broker/shards/remote_partition.h"

namespace walrus::broker {

ShardClient::ShardClient(Core& core, member::ShardLink link)
    : core_(core), link_(std::move(link)), callbacks_(link_.to_main) {
    link_.run_and_wait([&] {
        auto broker = std::make_unique<ShardBroker>(core_, link_, access_);
        broker_ = broker.get();
        counters_ = &broker->core().counters;
        link_.set_watcher(std::move(broker));
    });
}

void ShardClient::close() {
    link_.run_and_wait([this] { broker_->close(); });
    final_counters_ = *std::exchange(counters_, &final_counters_);
}

std::shared_ptr<ClusterPartition> ShardClient::add_partition(const PartitionPlace& place) {
    const auto offsets = std::make_shared<SharedOffsets>();
    link_.to_shard.send(
        [&broker = *broker_, place, offsets] { broker.add_partition(place, offsets); });
    link_.to_shard.flush(false);  // Another loop may send a request for it immediately.
    return std::make_shared<RemotePartition>(core_, place, *this, offsets);
}

}  // namespace walrus::broker
