// Decides how this broker and its peers prove that they belong to the cluster.
#pragma once

#include <string>

#include "walrus/base/result.h"
#include "walrus/net/peers/peer_transport.h"
#include "walrus/node/config/config.h"

namespace walrus::node {

// Returns the cluster secret, or null if the peers need none.  It comes from cluster_secret_file,
// or else from Kafka's inter-broker login.  Without those, a secured broker that has no CA just for
// its peers uses `admin_token`, whose holder already has full access.  Without that, a single
// broker gets a private secret, and so admits no other.  Fails with kInvalidArgument if the file
// cannot be used, or if a secured broker has peers and no secret.
Result<net::ClusterSecretPtr> load_cluster_secret(const Config& config,
                                                  const std::string& admin_token);

// Returns true if any process that reaches the peer listener can join the cluster.
bool has_open_peer_listener(const Config& config);

// Sets the TLS files and the cluster secret in `options`.  Fails as load_cluster_secret() does.
Status set_peer_credentials(const Config& config, net::PeerTransportOptions& options);

// Returns the files with which the broker accepts its peers, and those with which it dials them.
net::TlsFiles peer_tls_files(const Config& config);
net::TlsFiles peer_client_tls_files(const Config& config);

}  // namespace walrus::node
