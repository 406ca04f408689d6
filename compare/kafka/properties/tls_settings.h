// The TLS settings of Kafka's Java client that librdkafka lacks: protocol versions, TLS 1.3 cipher
// suites, a client certificate chain in memory, and trust in an intermediate CA.
#pragma once

#include <string>

#include "harness/driver/driver.h"
#include "walrus/client/rdkafka.h"

namespace walrus::compare {

// If this property is "true", a trusted certificate need not be a root, as in Java.
inline constexpr const char* kPartialChainProperty = "ssl.ca.partial.chain";

struct TlsSettings {
    bool allows_tls12 = true;
    bool allows_tls13 = true;
    std::string tls13_suites;  // In OpenSSL's syntax.  If it is empty, OpenSSL's default applies.
    std::string chain_pem;     // It is empty unless the client's certificate comes with issuers.
    bool accepts_partial_chain = false;
};

// Returns these settings, and leaves only what librdkafka understands in `properties`.  Fails with
// kInvalidArgument if they allow no protocol version or no cipher suite.
Result<TlsSettings> take_tls_settings(harness::Settings& properties);

// Creates a client from `conf` and `properties`, which may include these settings.  Fails with
// kUnsupported if a restriction of versions or cipher suites cannot be enforced.
Result<client::RdHandle> new_kafka_client(rd_kafka_type_t type, client::RdConf conf,
                                          harness::Settings properties);

}  // namespace walrus::compare
