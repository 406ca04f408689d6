// The rollovers that a shortage of disk space calls for.
#pragma once

#include "walrus/cluster/metadata/placement.h"
#include "walrus/cluster/segments/output.h"

namespace walrus::cluster {

// Returns the size at which a leader with these disks seals a segment.  `min_stored_bytes` is the
// least that the broker has stored since the segment opened.  Only sealed segments are deleted or
// compacted, so all open segments together must stay small compared with the disks.
std::uint64_t max_segment_bytes(const DiskReport& disks, std::uint64_t min_stored_bytes);

// Returns the leader of the next segment if the open segment, which ends at `end`, should be sealed
// now, or else kNobody.  A rollover is due if it moves the leader or a follower from a full disk to
// one with space, or if it lets retention free space on a low disk.
NodeId leader_after_space_rollover(const ClusterData& data, const Topic& partition, const Mark& end,
                                   const BrokerConditions& conditions);

}  // namespace walrus::cluster
