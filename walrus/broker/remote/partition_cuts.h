// The leader's part in a checkpoint: it reports where each of its partitions ends.
#pragma once

#include <functional>
#include <vector>

#include "walrus/broker/call_codec.h"
#include "walrus/broker/core.h"

namespace walrus::broker {

// Asks the shards of this broker.  Leaves out the partitions that it cannot vouch for.  It is used
// on the main loop.
void cut_partitions(MainCore& core, const CutCall& call,
                    std::function<void(std::vector<PartitionCut>)> done);

}  // namespace walrus::broker
