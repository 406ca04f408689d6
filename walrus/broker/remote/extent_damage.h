// Finds missing and corrupt extents, and decides what becomes of them.
//
// A damaged extent is uploaded again if the brokers have its records.  Otherwise it is listed in a
// metadata entry, which makes checkpoints partial until the extent is sound again or deleted.
#pragma once

#include <vector>

#include "walrus/broker/core.h"
#include "walrus/broker/remote/remote_context.h"

namespace walrus::broker {

struct PartitionExtent {
    cluster::TopicId topic = 0;
    cluster::Extent extent = {};
};

// Reads and verifies the index of an extent, and its blocks that have offsets in [from, to).  It
// blocks.
Status read_back(RemoteContext& remote, cluster::TopicId topic, const cluster::Extent& extent,
                 Offset from, Offset to);
// Returns true if that function's error is caused by the object, and not by an outage.
inline bool is_damage(const Error& error) {
    return error.code == Errc::kNotFound || error.code == Errc::kCorruption;
}

// Lists a damaged extent, so that the controller checks it.  Any loop may call it.
void list_damage(Core& core, const std::vector<PartitionExtent>& extents);

// The remaining functions are used on the main loop.

// Replaces or lists those of the extents that are still in a remote log.  It calls `then` after the
// proposals were sent, unless the broker is closed.
void report_damage(
    Core& core, const std::vector<PartitionExtent>& extents, std::function<void()> then = [] {});
// Returns the listed extents that are still in a remote log.
std::vector<PartitionExtent> listed_damage(const cluster::ClusterState& state);
// Removes `sound` from the list, together with the extents that no longer exist.
void unlist_damage(Core& core, const PartitionExtent& sound = {});

}  // namespace walrus::broker
