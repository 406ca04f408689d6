// The LoopBroker of a ClusterBroker.
#pragma once

#include <memory>
#include <vector>

#include "walrus/broker/shards/partition_directory.h"

namespace walrus::broker {

// `main` and `directory` must outlive the result.
std::unique_ptr<LoopBroker> make_loop_broker(MainCore& main, PartitionDirectory& directory,
                                             const std::vector<net::Loop*>& loops,
                                             std::uint32_t index);

}  // namespace walrus::broker
