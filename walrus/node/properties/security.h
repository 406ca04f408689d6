// Translates TLS, SASL and the authorizer.  The result never admits a client that Kafka would not.
#pragma once

#include "walrus/node/properties/endpoints.h"

namespace walrus::node::properties {

void translate_listener_security(Translation& translation, const Endpoints& endpoints);
void translate_authorizer(Translation& translation);

// Returns true if the peer listener is as well protected as Kafka's controller listener and
// inter-broker listener.  It uses their key stores if that is safe, and if there are other voters.
bool secure_peers(Translation& translation, const Endpoints& endpoints, bool is_only_voter);

}  // namespace walrus::node::properties
