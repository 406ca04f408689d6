// The rollovers that a shortage of disk space calls for.
#pragma once

#include "walrus/cluster/metadata/placement.h"
#include "walrus/cluster/segments/output.h"

namespace walrus::cluster {

// Returns the leader of the next segment if the open segment, which ends at `end`, should be sealed
// now, or else kNobody.  A rollover is due if it moves the leader or a follower from a full disk to
// one with space, or if it lets retention free space on a low disk.
NodeId leader_after_space_rollover(const ClusterData& data, const Topic& partition, const Mark& end,
                                   const BrokerConditions& conditions);

}  // namespace walrus::cluster
