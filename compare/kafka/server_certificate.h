// The TLS certificate of brokers that the harness starts.
#pragma once

#include <string>
#include <vector>

#include "walrus/base/result.h"

namespace walrus::compare {

// The files in a certificate directory.  The certificate is self-signed, so it is also the CA.
inline constexpr const char* kCertificateFile = "/tls-certificate.pem";
inline constexpr const char* kKeyFile = "/tls-key.pem";
inline constexpr const char* kKeyStoreFile = "/tls-keystore.pem";  // The key and the certificate.

// Creates these files in `directory` for the IP addresses `hosts`, unless they exist.  Needs the
// program openssl.
// Each of `hosts` has the form "IP:10.0.0.1" or "DNS:name".
Status make_server_certificate(const std::string& directory, const std::vector<std::string>& hosts);

}  // namespace walrus::compare
