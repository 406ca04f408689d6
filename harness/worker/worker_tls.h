// Encrypts the connections of workers with TLS 1.3 and a pre-shared key (RFC 8446, section 2.2).
//
// The key is derived from the token, so the handshake proves to each side that the other has the
// token.  The token itself is never sent, and there are no certificates.
#pragma once

#include <array>
#include <string>

struct ssl_ctx_st;  // OpenSSL's SSL_CTX.

namespace walrus::harness {

// It must outlive the contexts that it secures.
class WorkerKey {
public:
    explicit WorkerKey(const std::string& token);
    WorkerKey(const WorkerKey&) = delete;
    WorkerKey& operator=(const WorkerKey&) = delete;

    // These make every handshake of `context` fail unless the other side has the same key.
    void secure_server(ssl_ctx_st* context);
    void secure_client(ssl_ctx_st* context);

    using Bytes = std::array<unsigned char, 32>;

private:
    // Applies the settings that both sides share.
    void secure(ssl_ctx_st* context);

    Bytes bytes_{};
};

}  // namespace walrus::harness
