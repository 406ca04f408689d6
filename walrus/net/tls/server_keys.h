// Selects the certificate of a TLS server by the host name that the client asks for (SNI).
#pragma once

#include <vector>

#include "walrus/net/tls/openssl_objects.h"

struct evp_pkey_st;  // OpenSSL's EVP_PKEY.
struct ssl_ctx_st;   // OpenSSL's SSL_CTX.

namespace walrus::net {

struct ServerKey {
    std::shared_ptr<evp_pkey_st> key;
    std::vector<X509Pointer> chain;  // The key's certificate, followed by its issuers.
};

// Makes `context` present the key whose certificate has the name that a client asks for, and
// otherwise the first key.  `keys` must not be empty.  Returns false if a key does not match its
// certificate or is too weak.  Call it at most once for a context.
bool use_server_keys(ssl_ctx_st* context, std::vector<ServerKey> keys);

// Returns the certificate that expires first among those that `context` can present, or null.
const x509_st* first_expiring_certificate(const ssl_ctx_st* context);

}  // namespace walrus::net
