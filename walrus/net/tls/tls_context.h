// TlsContext: what one side of TLS shows, and whom it trusts.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <string>

#include "walrus/base/result.h"

struct ssl_ctx_st;  // OpenSSL's SSL_CTX.

namespace walrus::net {

// Kafka's ssl.keystore.password, ssl.key.password and ssl.truststore.password.
struct StorePasswords {
    std::string key_store = {};
    std::string key = {};
    std::string truststore = {};
};

// Files in PEM form.
struct TlsFiles {
    std::string certificate =
        {};                      // What is shown, and behind it those that lead to the authority's.
    std::string key = {};        // Of the certificate; without a password.
    std::string authority = {};  // Whoever shows a certificate of these is trusted.
    // If it is set, the files may also be JKS or PKCS #12 stores, and the key may be encrypted.
    std::optional<StorePasswords> passwords = {};

    bool empty() const { return certificate.empty() && key.empty() && authority.empty(); }
};

enum class TlsRole : std::uint8_t {
    // A broker that accepts its peers, and one that dials them.  They use TLS 1.3, and do not check
    // host names.  Both take ClientProof::kRequired for mutual TLS.
    kPeer,
    kPeerDialer,
    kServer,  // Serves clients, also older ones: TLS 1.2 or 1.3.
    // Of such a server.  Shows a certificate if it has one; without an authority the system's are
    // trusted.
    kClient,
};

// Whether a server's clients have to say who they are; `authority` tells whether they may.
enum class ClientProof : std::uint8_t { kNone, kAsked, kRequired };

// Does not change: new files make a new one.
class TlsContext {
public:
    // kInvalidArgument: a file cannot be read or used, or they do not belong together; the message
    // begins with `name`.  A certificate that is out of its time is only warned of: the others have
    // their own clocks.
    static Result<std::shared_ptr<const TlsContext>> load(std::string name, TlsRole role,
                                                          const TlsFiles& files,
                                                          ClientProof proof = ClientProof::kNone);

    ssl_ctx_st* get() const { return context_.get(); }
    TlsRole role() const { return role_; }
    // Returns the subject of the certificate that is presented by default, which must exist.
    std::string subject() const;
    // When the certificate that is shown ends, in seconds since 1970; 0: there is none.
    std::int64_t expires_s() const;

private:
    struct Free {
        void operator()(ssl_ctx_st* context) const;
    };

    TlsContext(std::string name, TlsRole role, ClientProof proof);
    Status trust(const TlsFiles& files);
    Status show(const TlsFiles& files);
    Status check_own_certificate(const TlsFiles& files) const;
    Status check_chain(const TlsFiles& files) const;
    Error unusable(std::string_view what, const std::string& path, const std::string& cause) const;

    const std::string name_;
    const TlsRole role_;
    const ClientProof proof_;
    std::unique_ptr<ssl_ctx_st, Free> context_;
};

// Makes every certificate in the context's trust store a trust anchor, as Java does.  By default
// OpenSSL trusts an intermediate CA only together with its root, and so with all its siblings.
void trust_intermediate_authorities(ssl_ctx_st* context);

// Returns the subject of a CA in the file `issuing` whose certificates are also accepted by a
// server that trusts the file `trusted`.  That is the case if both files have the same CA, or if
// the CA descends from a trusted one.  Returns "" if there is none, or a file cannot be read.
std::string shared_authority(const std::string& trusted, const std::string& issuing,
                             const std::optional<StorePasswords>& issuing_passwords = {});

}  // namespace walrus::net
