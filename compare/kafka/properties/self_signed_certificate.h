// Creates the TLS certificates of the brokers that the harness starts, and of their clients.
#pragma once

#include <string>
#include <vector>

#include "walrus/base/result.h"

namespace walrus::compare {

struct CertificateAndKey {
    std::string certificate_pem;
    std::string key_pem;  // It is unencrypted, in the format PKCS #8.
};

// Creates a P-256 key and a certificate for "CN=`name`" that is its own CA.  Each of `hosts` has
// the form "IP:10.0.0.1" or "DNS:name".  The certificate is valid for decades in both directions,
// because a fault can shift a broker's clock.
Result<CertificateAndKey> make_self_signed_certificate(const std::string& name,
                                                       const std::vector<std::string>& hosts);

}  // namespace walrus::compare
