#include "walrus/net/tls/server_keys.h"

#include <openssl/err.h>
#include <openssl/ssl.h>
#include <openssl/x509v3.h>

#include <algorithm>
#include <span>

namespace walrus::net {
namespace {

using ServerKeys = std::vector<ServerKey>;

// Returns the slot in which an SSL_CTX owns its ServerKeys.  A connection keeps its SSL_CTX alive,
// so it can still select a key after a reload has replaced the TlsContext.
int keys_index() {
    static const int kIndex =
        CRYPTO_get_ex_new_index(CRYPTO_EX_INDEX_SSL_CTX, 0, nullptr, nullptr, nullptr,
                                [](void*, void* keys, CRYPTO_EX_DATA*, int, long, void*) {
                                    delete static_cast<ServerKeys*>(keys);
                                });
    return kIndex;
}

bool is_valid_now(const ServerKey* key) {
    return X509_cmp_current_time(X509_get0_notBefore(key->chain[0].get())) < 0 &&
           X509_cmp_current_time(X509_get0_notAfter(key->chain[0].get())) > 0;
}

// Makes `key` the connection's key for its algorithm.  Returns false if OpenSSL rejects it.
bool use_key(SSL* connection, const ServerKey& key) {
    bool is_used =
        SSL_use_cert_and_key(connection, key.chain[0].get(), key.key.get(), nullptr, 1) == 1;
    for (const X509Pointer& issuer : std::span(key.chain).subspan(1))
        is_used = is_used && SSL_ctrl(connection, SSL_CTRL_CHAIN_CERT, 1, issuer.get()) == 1;
    return is_used;
}

// Replaces the connection's keys with those that have the requested name, if there are any. OpenSSL
// calls it during the handshake, which fails unless the result is 1.
int select_keys(SSL* connection, void* keys) {
    const char* const name = SSL_get_servername(connection, TLSEXT_NAMETYPE_host_name);
    if (name == nullptr || SSL_is_server(connection) == 0) return 1;
    std::vector<const ServerKey*> named;
    for (const ServerKey& key : *static_cast<const ServerKeys*>(keys))
        if (X509_check_host(key.chain[0].get(), name, 0, 0, nullptr) == 1) named.push_back(&key);
    if (named.empty()) return 1;
    if (std::ranges::any_of(named, is_valid_now))
        std::erase_if(named, [](const ServerKey* key) { return !is_valid_now(key); });
    SSL_certs_clear(connection);
    // OpenSSL keeps the last key of each algorithm, and presents one that the client supports.
    std::ranges::reverse(named);
    return std::ranges::all_of(named,
                               [&](const ServerKey* key) { return use_key(connection, *key); })
               ? 1
               : 0;
}

}  // namespace

bool use_server_keys(ssl_ctx_st* context, std::vector<ServerKey> keys) {
    const OpenSslPointer<SSL, SSL_free> trial(SSL_new(context));
    const ServerKey& first = keys.front();
    bool is_used =
        trial != nullptr &&
        std::ranges::all_of(keys,
                            [&](const ServerKey& key) { return use_key(trial.get(), key); }) &&
        SSL_CTX_use_cert_and_key(context, first.chain[0].get(), first.key.get(), nullptr, 1) == 1;
    for (const X509Pointer& issuer : std::span(first.chain).subspan(1))
        is_used = is_used && SSL_CTX_ctrl(context, SSL_CTRL_CHAIN_CERT, 1, issuer.get()) == 1;
    ERR_clear_error();
    if (!is_used || keys.size() == 1) return is_used;
    auto owned = std::make_unique<ServerKeys>(std::move(keys));
    if (SSL_CTX_set_ex_data(context, keys_index(), owned.get()) != 1) return false;
    SSL_CTX_set_cert_cb(context, &select_keys, owned.release());
    return true;
}

const x509_st* first_expiring_certificate(const ssl_ctx_st* context) {
    const X509* earliest = SSL_CTX_get0_certificate(context);
    const auto* const keys =
        static_cast<const ServerKeys*>(SSL_CTX_get_ex_data(context, keys_index()));
    if (keys == nullptr) return earliest;
    for (const ServerKey& key : *keys)
        if (ASN1_TIME_compare(X509_get0_notAfter(key.chain[0].get()),
                              X509_get0_notAfter(earliest)) < 0)
            earliest = key.chain[0].get();
    return earliest;
}

}  // namespace walrus::net
