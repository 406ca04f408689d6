#include "walrus/net/tls/store_files.h"

#include <openssl/err.h>
#include <openssl/pem.h>
#include <openssl/ssl.h>

#include <cerrno>
#include <fstream>
#include <system_error>

#include "walrus/net/tls/key_store.h"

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

Result<std::string> read_key_store(const std::string& path, const StorePasswords& passwords) {
    const auto content = read_store_file(path);
    return content ? key_store_pem(*content, passwords) : content;
}

}  // namespace

Result<std::string> key_store_pem(std::string_view content, const StorePasswords& passwords) {
    if (store_format(content) == StoreFormat::kPem) return std::string(content);
    const auto identity = client_identity(
        content, passwords.key_store, passwords.key.empty() ? passwords.key_store : passwords.key);
    if (!identity) return identity.error();
    return identity->chain_pem + identity->key_pem;
}

Result<std::vector<X509Pointer>> read_truststore(const std::string& path,
                                                 const StorePasswords& passwords) {
    const auto content = read_store_file(path);
    if (!content) return content.error();
    const auto trusted = trusted_certificates(*content, passwords.truststore, Pkcs12Trust::kAsJava);
    if (!trusted) return trusted.error();
    return read_pem_certificates(trusted->pem);
}

Status use_key_store(ssl_ctx_st* context, const TlsFiles& files) {
    const auto chain_pem = read_key_store(files.certificate, *files.passwords);
    if (!chain_pem) return chain_pem.error();
    const auto key_pem =
        files.key == files.certificate ? chain_pem : read_key_store(files.key, *files.passwords);
    if (!key_pem) return key_pem.error();
    const OpenSslPointer<BIO, BIO_free> input(
        BIO_new_mem_buf(key_pem->data(), static_cast<int>(key_pem->size())));
    std::string password = files.passwords->key;
    const OpenSslPointer<EVP_PKEY, EVP_PKEY_free> key(
        PEM_read_bio_PrivateKey(input.get(), nullptr, nullptr, password.data()));
    const std::vector<X509Pointer> chain = read_pem_certificates(*chain_pem);
    if (key == nullptr || chain.empty())
        return Error{Errc::kInvalidArgument,
                     "it lacks a certificate or a private key, or ssl.key.password is wrong"};
    bool is_used = SSL_CTX_use_cert_and_key(context, chain[0].get(), key.get(), nullptr, 1) == 1;
    for (std::size_t i = 1; i < chain.size(); ++i)
        is_used = is_used && SSL_CTX_ctrl(context, SSL_CTRL_CHAIN_CERT, 1, chain[i].get()) == 1;
    ERR_clear_error();
    if (is_used) return {};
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
