// The LoopBroker of a ClusterBroker.
#pragma once

#include <functional>
#include <memory>
#include <vector>

#include "walrus/broker/shards/partition_directory.h"
#include "walrus/net/mailbox.h"

namespace walrus::broker {

// How a shard's own loop reaches the shard.  Other loops may use only `loop`.
struct ShardAccess {
    net::Loop* loop = nullptr;
    Core* core = nullptr;              // It is null once the shard has been closed.
    net::Mailbox* metadata = nullptr;  // It is null for the main shard.
    std::function<ClusterPartition*(cluster::TopicId)> find = {};
};

// `main` and `directory` must outlive the result.  `shards` starts with the main shard.
std::unique_ptr<LoopBroker> make_loop_broker(Core& main, PartitionDirectory& directory,
                                             std::vector<std::shared_ptr<ShardAccess>> shards,
                                             const std::vector<net::Loop*>& loops,
                                             std::uint32_t index);

}  // namespace walrus::broker
