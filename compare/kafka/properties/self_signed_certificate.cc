#include "compare/kafka/properties/self_signed_certificate.h"

#include <fmt/format.h>
#include <fmt/ranges.h>
#include <openssl/err.h>
#include <openssl/pem.h>
#include <openssl/x509v3.h>

#include "walrus/net/tls/openssl_objects.h"

namespace walrus::compare {
namespace {

constexpr int kValidDays = 50 * 365;

bool add_extension(X509* certificate, int id, const std::string& value) {
    const net::OpenSslPointer<X509_EXTENSION, X509_EXTENSION_free> extension(
        X509V3_EXT_conf_nid(nullptr, nullptr, id, value.c_str()));
    return extension != nullptr && X509_add_ext(certificate, extension.get(), -1) == 1;
}

bool fill_and_sign(X509* certificate, EVP_PKEY* key, const std::string& name,
                   const std::vector<std::string>& hosts) {
    const std::vector<unsigned char> name_bytes(name.begin(), name.end());
    const net::OpenSslPointer<X509_NAME, X509_NAME_free> subject(X509_NAME_new());
    return X509_NAME_add_entry_by_txt(subject.get(), "CN", MBSTRING_ASC, name_bytes.data(),
                                      static_cast<int>(name_bytes.size()), -1, 0) == 1 &&
           X509_set_version(certificate, X509_VERSION_3) == 1 &&
           ASN1_INTEGER_set(X509_get_serialNumber(certificate), 1) == 1 &&
           X509_set_subject_name(certificate, subject.get()) == 1 &&
           X509_set_issuer_name(certificate, subject.get()) == 1 &&
           X509_time_adj_ex(X509_getm_notBefore(certificate), -kValidDays, 0, nullptr) != nullptr &&
           X509_time_adj_ex(X509_getm_notAfter(certificate), kValidDays, 0, nullptr) != nullptr &&
           X509_set_pubkey(certificate, key) == 1 &&
           add_extension(certificate, NID_basic_constraints, "critical,CA:TRUE") &&
           (hosts.empty() || add_extension(certificate, NID_subject_alt_name,
                                           fmt::format("{}", fmt::join(hosts, ",")))) &&
           X509_sign(certificate, key, EVP_sha256()) > 0;
}

// Removes and returns the text in a memory BIO.
std::string take_text(BIO* memory) {
    std::string text(BIO_ctrl_pending(memory), '\0');
    BIO_read(memory, text.data(), static_cast<int>(text.size()));
    return text;
}

}  // namespace

Result<CertificateAndKey> make_self_signed_certificate(const std::string& name,
                                                       const std::vector<std::string>& hosts) {
    const net::OpenSslPointer<EVP_PKEY, EVP_PKEY_free> key(
        EVP_PKEY_Q_keygen(nullptr, nullptr, "EC", "P-256"));
    const net::X509Pointer certificate(X509_new());
    const net::OpenSslPointer<BIO, BIO_free> certificate_pem(BIO_new(BIO_s_mem()));
    const net::OpenSslPointer<BIO, BIO_free> key_pem(BIO_new(BIO_s_mem()));
    if (key != nullptr && fill_and_sign(certificate.get(), key.get(), name, hosts) &&
        PEM_write_bio_X509(certificate_pem.get(), certificate.get()) == 1 &&
        PEM_write_bio_PrivateKey(key_pem.get(), key.get(), nullptr, nullptr, 0, nullptr, nullptr) ==
            1) {
        return CertificateAndKey{take_text(certificate_pem.get()), take_text(key_pem.get())};
    }
    const char* const cause = ERR_reason_error_string(ERR_peek_last_error());
    ERR_clear_error();
    return Error{Errc::kIo, fmt::format("cannot create the TLS certificate of {}: {}", name,
                                        cause != nullptr ? cause : "OpenSSL gives no reason")};
}

}  // namespace walrus::compare
