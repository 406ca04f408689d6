// Checks the premise of a secured run: the brokers reject the clients that they should reject.
#pragma once

#include "compare/kafka/server_spec.h"

namespace walrus::compare {

// The protection that the setting `security`, or the settings broker.* of walrusd, ask for.
struct SecurityClaims {
    bool offers_tls = false;
    bool requires_tls = false;
    bool requires_authentication = false;

    bool any() const { return requires_tls || requires_authentication; }
};

SecurityClaims security_claims(const ServerKind& kind);

// Connects to a ready broker without TLS and without credentials, as far as `kind` claims that this
// must fail.  Fails with kInvalidArgument if the broker serves such a client, and with kTimeout if
// it neither serves nor rejects the client.
Status check_rejects_anonymous(const ServerKind& kind, const ServerSpec& spec,
                               std::uint64_t timeout_ms);

}  // namespace walrus::compare
