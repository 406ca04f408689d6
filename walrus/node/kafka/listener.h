// Listener: one more port for Kafka's clients, with a protocol and an advertised address of its
// own.
//
//   NAME=PROTOCOL://HOST:PORT=ADVERTISED_HOST:PORT outside=SASL_SSL://0.0.0.0:9094=a.example:443
//
// Its clients are told of each node what that advertises under the same name.
#pragma once

#include "walrus/broker/broker.h"
#include "walrus/net/tls/tls_context.h"
#include "walrus/protocol/kafka/wire.h"

namespace walrus::node::kafka {

struct Listener {
    std::string name = {};
    bool has_tls = false;
    bool needs_login = false;
    std::string host = {};
    std::uint16_t port = 0;
    std::string advertised = {};  // "host:port"
    // config/listener_security.h sets the following fields.
    net::TlsFiles tls_files = {};
    net::ClientProof tls_auth = net::ClientProof::kNone;
    std::vector<std::string> mechanisms = {};  // If it is empty, all safe mechanisms are offered.

    bool asks_for_certificates() const { return tls_auth != net::ClientProof::kNone; }
};

// With commas between them.  kInvalidArgument.
Result<std::vector<Listener>> parse_listeners(std::string_view text);
// For broker::listeners_note().
std::string advertised_lines(const std::vector<Listener>& listeners);
// As the clients of `listener` reach it (null: those of kafka_port): without nodes that lack it.
broker::ClusterDescription cluster_at(broker::Broker& broker, const Listener* listener);
// Returns the hint that names `leader`, and adds the leader's address at `listener` to `endpoints`
// unless it is there.  Returns no hint if the leader lacks the listener.
protocol::kafka::LeaderHint hint_leader(const broker::CurrentLeader& leader,
                                        const Listener* listener,
                                        std::vector<protocol::kafka::LeaderEndpoint>& endpoints);

}  // namespace walrus::node::kafka
