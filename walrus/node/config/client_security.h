// Everything that a broker has loaded from its client security settings and their files.
#pragma once

#include <memory>
#include <vector>

#include "walrus/net/peers/cluster_secret.h"
#include "walrus/node/config/door_settings.h"
#include "walrus/node/config/security_files.h"

namespace walrus::node {

// A copy is cheap, and shares the loaded parts.
struct ClientSecurity {
    net::ServerTls tls = {};                        // For the text and the main Kafka listener.
    std::vector<net::ServerTls> listener_tls = {};  // It has an entry for each of kafka_listeners.
    kafka::Admission admission = {};
    std::shared_ptr<const Rules> rules = {};    // Null if authorization is off.
    AdminAccess admin = {};                     // Its mapper applies to all listeners.
    net::ClusterSecretPtr cluster_secret = {};  // Client security requires it of the peers.
};

// Validates and loads all files.  Fails with kInvalidArgument, for the first one that is rejected.
Result<ClientSecurity> load_client_security(const Config& config,
                                            const oauth::TokenVerifier& tokens, Random& random);

// Returns `security` with one group of files loaded again.  `config` must have the settings from
// which `security` was loaded.  Fails with kInvalidArgument if a file of that group is rejected.
Result<ClientSecurity> with_reloaded_files(ClientSecurity security, const Config& config,
                                           const SecurityFileGroup& group, Random& random);

}  // namespace walrus::node
