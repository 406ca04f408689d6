#include "walrus/net/tls/test_certificates.h"

#include <openssl/evp.h>
#include <openssl/pem.h>
#include <openssl/x509v3.h>

#include <cstdlib>
#include <filesystem>
#include <fstream>
#include <sstream>
#include <utility>

#include "walrus/base/assert.h"

namespace walrus::net {
namespace {

template <class Write>
std::string pem(Write write) {
    const std::unique_ptr<BIO, int (*)(BIO*)> memory(BIO_new(BIO_s_mem()), &BIO_free);
    WALRUS_ASSERT(write(memory.get()) == 1);
    char* text = nullptr;
    const long size = BIO_get_mem_data(memory.get(), &text);
    return {text, static_cast<std::size_t>(size)};
}

std::string pem_of(X509* certificate) {
    return pem([&](BIO* out) { return PEM_write_bio_X509(out, certificate); });
}

std::string pem_of(EVP_PKEY* key) {
    return pem([&](BIO* out) {
        return PEM_write_bio_PrivateKey(out, key, nullptr, nullptr, 0, nullptr, nullptr);
    });
}

void extend(X509* certificate, int extension, const std::string& value) {
    X509_EXTENSION* const made = X509V3_EXT_conf_nid(nullptr, nullptr, extension, value.c_str());
    WALRUS_ASSERT(made != nullptr && X509_add_ext(certificate, made, -1) == 1);
    X509_EXTENSION_free(made);
}

}  // namespace

TestAuthority::TestAuthority(const std::string& name)
    : key_(make_key()), certificate_(nullptr, &X509_free) {
    std::string path = std::filesystem::temp_directory_path() / ("walrus_tls_" + name + "_XXXXXX");
    WALRUS_ASSERT(::mkdtemp(path.data()) != nullptr);
    directory_ = path + "/";
    certificate_ = sign(key_.get(), {.name = name});
    file_ = write("authority.pem", pem_of(certificate_.get()));
}

TestAuthority::~TestAuthority() {
    std::error_code error;
    std::filesystem::remove_all(directory_, error);
}

TlsFiles TestAuthority::issue(const CertificateOptions& options) {
    const Key key = make_key();
    const std::string number = std::to_string(++issued_);
    return {.certificate =
                write("certificate" + number + ".pem", pem_of(sign(key.get(), options).get())),
            .key = write("key" + number + ".pem", pem_of(key.get())),
            .authority = file_};
}

std::string TestAuthority::write(const std::string& name, const std::string& text) const {
    std::ofstream(directory_ + name) << text;
    return directory_ + name;
}

TestAuthority::Key TestAuthority::make_key() {
    EVP_PKEY* const key = EVP_EC_gen("P-256");
    WALRUS_ASSERT(key != nullptr);
    return {key, &EVP_PKEY_free};
}

TestAuthority::Certificate TestAuthority::sign(EVP_PKEY* key,
                                               const CertificateOptions& options) const {
    Certificate made(X509_new(), &X509_free);
    X509* const it = made.get();
    const bool is_authority = certificate_ == nullptr;
    X509_set_version(it, X509_VERSION_3);
    ASN1_INTEGER_set(X509_get_serialNumber(it), 1 + issued_);
    X509_gmtime_adj(X509_getm_notBefore(it), options.from_s);
    X509_gmtime_adj(X509_getm_notAfter(it), options.until_s);
    X509_NAME_add_entry_by_txt(X509_get_subject_name(it), "CN", MBSTRING_ASC,
                               reinterpret_cast<const unsigned char*>(options.name.c_str()), -1, -1,
                               0);
    X509_set_issuer_name(it, X509_get_subject_name(is_authority ? it : certificate_.get()));
    X509_set_pubkey(it, key);
    extend(it, NID_basic_constraints, is_authority ? "critical,CA:TRUE" : "CA:FALSE");
    if (!options.purpose.empty()) extend(it, NID_ext_key_usage, options.purpose);
    if (!options.hosts.empty()) extend(it, NID_subject_alt_name, options.hosts);
    WALRUS_ASSERT(X509_sign(it, key_.get(), EVP_sha256()) > 0);
    return made;
}

std::string read_text(const std::string& path) {
    std::ostringstream text;
    text << std::ifstream(path).rdbuf();
    return text.str();
}

std::string with_password(const std::string& key, const std::string& password) {
    const std::unique_ptr<BIO, int (*)(BIO*)> in(
        BIO_new_mem_buf(key.data(), static_cast<int>(key.size())), &BIO_free);
    const std::unique_ptr<EVP_PKEY, void (*)(EVP_PKEY*)> read(
        PEM_read_bio_PrivateKey(in.get(), nullptr, nullptr, nullptr), &EVP_PKEY_free);
    return pem([&](BIO* out) {
        return PEM_write_bio_PKCS8PrivateKey(out, read.get(), EVP_aes_256_cbc(), password.data(),
                                             static_cast<int>(password.size()), nullptr, nullptr);
    });
}

}  // namespace walrus::net
