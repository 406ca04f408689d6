// Decides which replica serves a consumer that has a client.rack (KIP-392).
//
// These decisions rest on heartbeats and may be stale, so a follower also needs a read lease
// (read_leases.h).  A follower never returns a record that the ack quorum does not have.
#pragma once

#include <string_view>

#include "walrus/broker/core.h"

namespace walrus::broker {

// Returns true if this broker stores `from`, is in touch with the cluster, and is not lagging.
bool can_serve_as_follower(const Core& core, const cluster::Topic& partition, Offset from);

// Returns a broker in `rack` that stores `from`.  If there is none, it returns the leader if that
// stores it, or else another broker that does.  The fallback is the leader, which may be kNobody.
cluster::NodeId select_replica(const Core& core, const cluster::Topic& partition, Offset from,
                               std::string_view rack);

}  // namespace walrus::broker
