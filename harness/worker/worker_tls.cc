#include "harness/worker/worker_tls.h"

#include <openssl/hmac.h>
#include <openssl/ssl.h>

#include <algorithm>
#include <string_view>

#include "walrus/base/assert.h"

namespace walrus::harness {
namespace {

// The name of the key in the handshake, which is public.  It is also the label of the derivation.
constexpr std::string_view kKeyIdentity = "walrus-worker";

// Returns the slot of an SSL_CTX that points to its key.
int key_slot() {
    static const int kSlot = SSL_CTX_get_ex_new_index(0, nullptr, nullptr, nullptr, nullptr);
    return kSlot;
}

// Copies the connection's key to `to`.  Returns its size, or 0 to fail the handshake.
unsigned copy_key(SSL* connection, unsigned char* to, unsigned capacity) {
    const auto& key = *static_cast<const WorkerKey::Bytes*>(
        SSL_CTX_get_ex_data(SSL_get_SSL_CTX(connection), key_slot()));
    if (capacity < key.size()) return 0;
    std::ranges::copy(key, to);
    return static_cast<unsigned>(key.size());
}

unsigned find_key(SSL* connection, const char* identity, unsigned char* key, unsigned capacity) {
    return identity != nullptr && identity == kKeyIdentity ? copy_key(connection, key, capacity)
                                                           : 0;
}

unsigned offer_key(SSL* connection, const char* /*hint*/, char* identity,
                   unsigned identity_capacity, unsigned char* key, unsigned capacity) {
    if (identity_capacity <= kKeyIdentity.size()) return 0;
    *std::ranges::copy(kKeyIdentity, identity).out = '\0';
    return copy_key(connection, key, capacity);
}

}  // namespace

WorkerKey::WorkerKey(const std::string& token) {
    WALRUS_ASSERT(HMAC(EVP_sha256(), token.data(), static_cast<int>(token.size()),
                       reinterpret_cast<const unsigned char*>(kKeyIdentity.data()),
                       kKeyIdentity.size(), bytes_.data(), nullptr) != nullptr);
}

void WorkerKey::secure(ssl_ctx_st* context) {
    WALRUS_ASSERT(context != nullptr);
    WALRUS_ASSERT(SSL_CTX_set_ex_data(context, key_slot(), &bytes_) == 1);
    WALRUS_ASSERT(SSL_CTX_set_min_proto_version(context, TLS1_3_VERSION) == 1);
    // OpenSSL uses the key of these callbacks only with SHA-256.
    WALRUS_ASSERT(SSL_CTX_set_ciphersuites(context, "TLS_AES_128_GCM_SHA256") == 1);
    // The HTTP client would take a pending close_notify alert for a connection that is still open.
    // Content-Length already reveals a truncated message.
    SSL_CTX_set_quiet_shutdown(context, 1);
}

void WorkerKey::secure_server(ssl_ctx_st* context) {
    secure(context);
    SSL_CTX_set_num_tickets(context, 0);
    SSL_CTX_set_psk_server_callback(context, &find_key);
}

void WorkerKey::secure_client(ssl_ctx_st* context) {
    secure(context);
    SSL_CTX_set_psk_client_callback(context, &offer_key);
    // A server can ignore the key and present a certificate.  That handshake must fail.
    SSL_CTX_set_verify(context, SSL_VERIFY_PEER, [](int, X509_STORE_CTX*) { return 0; });
}

}  // namespace walrus::harness
