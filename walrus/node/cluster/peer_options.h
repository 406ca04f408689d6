// What the configuration means to a member of a cluster and to its transport.
#pragma once

#include <functional>
#include <string>

#include "walrus/cluster/member/member.h"
#include "walrus/net/peers/peer_transport.h"
#include "walrus/node/storage.h"

namespace walrus::node {

// Fails as set_peer_credentials() does.
Result<net::PeerTransportOptions> transport_options(const Config& config);
// `peer_address`: what other nodes are told.
member::MemberOptions member_options(const StorageParts& parts, const std::string& peer_address);

// The same from the configuration alone; it differs where any free port is asked for.
std::string configured_peer_address(const Config& config);
// Why other machines cannot reach this member, as far as the configuration tells; "": they can.
std::string unreachable_reason(const Config& config);
// Only this machine can connect to what listens there.
bool is_loopback(const std::string& host);

}  // namespace walrus::node
