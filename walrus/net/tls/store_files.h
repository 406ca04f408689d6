// Loads key stores and truststores into OpenSSL.  A store is a JKS, PKCS #12 or PEM file.
//
// All functions fail with kInvalidArgument, and the message is the cause without the path.
#pragma once

#include "walrus/net/tls/openssl_objects.h"
#include "walrus/net/tls/tls_context.h"

namespace walrus::net {

// Returns the first server key of a key store and its certificate chain as PEM text.
Result<std::string> key_store_pem(std::string_view content, const StorePasswords& passwords);
// Returns the trusted certificates of a truststore.
Result<std::vector<X509Pointer>> read_truststore(const std::string& path,
                                                 const StorePasswords& passwords);

// Makes `context` present the certificates of `files`, which must have passwords.  Of several keys,
// it selects one as server_keys.h describes.
// With `is_client`, it prefers a key for client authentication to the keys of a server.
Status use_key_store(ssl_ctx_st* context, const TlsFiles& files, bool is_client);
// Makes `context` trust the certificates of a truststore, and name them to clients.
Status use_truststore(ssl_ctx_st* context, const std::string& path,
                      const StorePasswords& passwords);

}  // namespace walrus::net
