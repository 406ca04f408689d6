// The metadata of a decommission, and the end of assignments that name a removed broker.
#pragma once

#include <optional>
#include <string>

#include "walrus/cluster/metadata/cluster_state.h"

namespace walrus::cluster {

// Returns the name of the entry that exists while the broker is being decommissioned.  Its text is
// the state to which a cancellation returns the broker: "live" or "draining".
std::string decommission_note(NodeId broker);

// Returns the config without its dependence on removed brokers, or nothing if it has none.  A
// reassignment to such a broker is cancelled, and an assignment gives way to automatic placement.
std::optional<TopicConfig> without_removed_brokers(const ClusterState& state,
                                                   const TopicConfig& config);

}  // namespace walrus::cluster
