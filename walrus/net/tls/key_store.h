// Reads Java's key stores and truststores, and converts them to PEM.
#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "walrus/base/result.h"

namespace walrus::net {

enum class StoreFormat { kPem, kJks, kPkcs12 };

// Detects the format from the content, since keytool writes PKCS #12 into files named *.jks.
StoreFormat store_format(std::string_view content);

struct TrustedCertificates {
    std::string pem;
    bool are_all_roots = true;  // False if a certificate is not self-signed.
};

// Java trusts the entries that keytool has marked, and a key's own certificate without its issuers.
enum class Pkcs12Trust { kAll, kAsJava };

// Returns the trusted certificates of a store in any of the three formats.  As in Java, a JKS file
// is checked for integrity only if there is a password.  Fails with kInvalidArgument.
Result<TrustedCertificates> trusted_certificates(std::string_view content,
                                                 const std::string& password,
                                                 Pkcs12Trust trust = Pkcs12Trust::kAll);

struct ClientIdentity {
    std::string key_pem;    // Not encrypted.  It is empty if the store has no private key.
    std::string chain_pem;  // The client's certificate, followed by its issuers.
};

// Returns the private keys of a JKS or PKCS #12 file, in its order.  Only JKS uses `key_password`.
// Fails with kInvalidArgument.
Result<std::vector<ClientIdentity>> key_identities(std::string_view content,
                                                   const std::string& store_password,
                                                   const std::string& key_password);
// Returns the first result of key_identities().
Result<ClientIdentity> client_identity(std::string_view content, const std::string& store_password,
                                       const std::string& key_password);

}  // namespace walrus::net
