// Translates TLS, SASL and the authorizer.  The result never admits a client that Kafka would not.
#pragma once

#include "walrus/node/properties/endpoints.h"

namespace walrus::node::properties {

void translate_listener_security(Translation& translation, const Endpoints& endpoints);
void translate_authorizer(Translation& translation);

// Protects the peer listener as Kafka protects its controller listener and inter-broker listener.
// The brokers' own SASL logins become the cluster secret, and their key stores are used for TLS.
// Returns false if that is impossible.
bool secure_peers(Translation& translation, const Endpoints& endpoints, bool is_only_voter);

}  // namespace walrus::node::properties
