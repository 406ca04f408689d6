#include "walrus/net/tls/store_files.h"

#include <openssl/pem.h>
#include <openssl/ssl.h>
#include <openssl/x509v3.h>

#include <algorithm>
#include <cerrno>
#include <fstream>
#include <system_error>

#include "walrus/net/tls/key_store.h"
#include "walrus/net/tls/server_keys.h"

namespace walrus::net {
namespace {

Result<std::string> read_store_file(const std::string& path) {
    constexpr std::size_t kMaxStoreBytes = 4 << 20;
    std::ifstream file(path, std::ios::binary);
    if (!file) return Error{Errc::kInvalidArgument, std::generic_category().message(errno)};
    std::string content(kMaxStoreBytes, '\0');
    file.read(content.data(), kMaxStoreBytes);
    if (!file.eof())
        return Error{Errc::kInvalidArgument, "it is not a readable file of less than 4 MiB"};
    content.resize(static_cast<std::size_t>(file.gcount()));
    return content;
}

// Returns at least one PEM text, with a certificate chain and its key.  It leaves out the keys that
// cannot be presented for the X509_PURPOSE `purpose`, unless the store has no others.
Result<std::vector<std::string>> usable_entries(std::string_view content,
                                                const StorePasswords& passwords, int purpose) {
    const auto is_usable = [purpose](const std::string& pem) {
        const std::vector<X509Pointer> chain = read_pem_certificates(pem);
        return !chain.empty() && X509_check_purpose(chain[0].get(), purpose, 0) == 1;
    };
    if (store_format(content) == StoreFormat::kPem) return std::vector{std::string(content)};
    const auto identities = key_identities(
        content, passwords.key_store, passwords.key.empty() ? passwords.key_store : passwords.key);
    if (!identities) return identities.error();
    std::vector<std::string> entries;
    for (const ClientIdentity& identity : *identities)
        entries.push_back(identity.chain_pem + identity.key_pem);
    if (std::ranges::any_of(entries, is_usable))
        std::erase_if(entries, [&](const std::string& pem) { return !is_usable(pem); });
    else
        entries.resize(1);
    return entries;
}

Result<std::vector<std::string>> read_key_store(const std::string& path,
                                                const StorePasswords& passwords, int purpose) {
    const auto content = read_store_file(path);
    if (!content) return content.error();
    return usable_entries(*content, passwords, purpose);
}

std::shared_ptr<EVP_PKEY> read_private_key(const std::string& pem, std::string password) {
    const OpenSslPointer<BIO, BIO_free> input(
        BIO_new_mem_buf(pem.data(), static_cast<int>(pem.size())));
    return {PEM_read_bio_PrivateKey(input.get(), nullptr, nullptr, password.data()),
            &EVP_PKEY_free};
}

}  // namespace

Result<std::string> key_store_pem(std::string_view content, const StorePasswords& passwords) {
    const auto entries = usable_entries(content, passwords, X509_PURPOSE_SSL_SERVER);
    if (!entries) return entries.error();
    return entries->front();
}

Result<std::vector<X509Pointer>> read_truststore(const std::string& path,
                                                 const StorePasswords& passwords) {
    const auto content = read_store_file(path);
    if (!content) return content.error();
    const auto trusted = trusted_certificates(*content, passwords.truststore, Pkcs12Trust::kAsJava);
    if (!trusted) return trusted.error();
    return read_pem_certificates(trusted->pem);
}

Status use_key_store(ssl_ctx_st* context, const TlsFiles& files, bool is_client) {
    const int purpose = is_client ? X509_PURPOSE_SSL_CLIENT : X509_PURPOSE_SSL_SERVER;
    const auto chains = read_key_store(files.certificate, *files.passwords, purpose);
    if (!chains) return chains.error();
    const auto key_texts = files.key == files.certificate
                               ? chains
                               : read_key_store(files.key, *files.passwords, purpose);
    if (!key_texts) return key_texts.error();
    std::vector<ServerKey> keys;
    for (std::size_t i = 0; i < std::min(chains->size(), key_texts->size()); ++i) {
        keys.push_back({read_private_key((*key_texts)[i], files.passwords->key),
                        read_pem_certificates((*chains)[i])});
        if (keys.back().key == nullptr || keys.back().chain.empty())
            return Error{Errc::kInvalidArgument,
                         "it lacks a certificate or a private key, or ssl.key.password is wrong"};
    }
    if (use_server_keys(context, std::move(keys))) return {};
    return Error{Errc::kInvalidArgument,
                 "its key does not match its certificate, or is too weak for OpenSSL"};
}

Status use_truststore(ssl_ctx_st* context, const std::string& path,
                      const StorePasswords& passwords) {
    const auto certificates = read_truststore(path, passwords);
    if (!certificates) return certificates.error();
    for (const X509Pointer& certificate : *certificates) {
        X509_STORE_add_cert(SSL_CTX_get_cert_store(context), certificate.get());
        SSL_CTX_add_client_CA(context, certificate.get());
    }
    trust_intermediate_authorities(context);
    return {};
}

}  // namespace walrus::net
