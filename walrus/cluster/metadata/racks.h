// Racks: the failure domain of each broker, such as an availability zone.
//
// A broker stores its rack in the metadata entry "cluster/rack/NODE", which earlier releases keep
// unchanged.  All brokers without a rack count as one rack, whose name is "".
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <span>
#include <string_view>

#include "walrus/cluster/metadata/cluster_state.h"

namespace walrus::cluster {

std::string_view rack_of(const ClusterData& data, NodeId node);
// Returns the command that stores the broker's rack, or removes it if `rack` is empty.
SetNotes announce_rack(NodeId node, std::string_view rack);
// Updates ClusterData::racks for a metadata entry that now has this text.  Ignores other entries.
void index_rack(ClusterData& data, std::string_view entry, std::string_view text);

// Returns how many of `replicas` are in the same rack as `node`, not counting the one on `except`.
std::size_t replicas_in_rack_of(const ClusterData& data, std::span<const ReplicaId> replicas,
                                NodeId node, NodeId except = kNobody);

struct ReplicaMove {
    NodeId from = kNobody;
    NodeId to = kNobody;

    bool operator==(const ReplicaMove&) const = default;
};

// The load of each live broker, in replicas or in bytes.
using BrokerLoads = std::map<NodeId, std::uint64_t>;
// Returns a load of 0 for each live broker.
BrokerLoads empty_loads(const ClusterData& data);

// Returns a move between two brokers of `loads` that spreads `replicas` over more racks.  If there
// is none, it returns a move that keeps the spread and evens out two loads that differ by more
// than a tenth and by at least `min_difference`.  The replica on `pinned` stays.  With `home`, a
// replica moves only from another broker to a broker of that segment.
std::optional<ReplicaMove> best_replica_move(const ClusterData& data,
                                             std::span<const ReplicaId> replicas,
                                             const BrokerLoads& loads, std::uint64_t min_difference,
                                             NodeId pinned = kNobody,
                                             const Segment* home = nullptr);

}  // namespace walrus::cluster
