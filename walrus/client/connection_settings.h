// Interprets librdkafka's connection properties for the connections that do not use librdkafka.
#pragma once

#include <map>
#include <memory>
#include <optional>
#include <string>

#include "walrus/client/kafka_options.h"
#include "walrus/client/tcp_stream.h"
#include "walrus/oauth/client_credentials.h"

namespace walrus::client {

struct SaslCredentials {
    std::string mechanism = {};
    std::string username = {};
    std::string password = {};
    oauth::ClientCredentials client_credentials = {};  // These two are for OAUTHBEARER.
    std::map<std::string, std::string> extensions = {};
};

struct ConnectionSettings {
    std::shared_ptr<const net::TlsContext> tls = {};  // Null means plaintext.
    bool verifies_host_name = true;
    std::optional<SaslCredentials> sasl = {};
};

// Adds a user's properties ("name=value") to `options`, and spells out what they imply, so that
// librdkafka and KafkaLink connect in the same way.  `options.tls` selects TLS, and a user name
// selects SASL, by default with SCRAM-SHA-256.  OAuth client credentials select OAUTHBEARER.
// kInvalidArgument: librdkafka rejects a property.
Status add_properties(KafkaOptions& options, const std::vector<std::string>& assignments);

// Loads the certificates and keys that `options` names.  kInvalidArgument: one cannot be used.
Result<ConnectionSettings> connection_settings(const KafkaOptions& options);

// Applies the ssl.* properties of `options` to a TLS context that another library owns.
Status apply_tls_properties(ssl_ctx_st* context, const KafkaOptions& options);

// Connects, and completes the TLS handshake if there is one.  It does not authenticate.
Result<TcpStream> open_stream(const Address& address, const ConnectionSettings& settings,
                              std::uint32_t timeout_ms);

}  // namespace walrus::client
