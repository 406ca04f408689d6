#include "compare/kafka/properties/truststore.h"

#include <openssl/err.h>
#include <openssl/pem.h>
#include <openssl/pkcs12.h>

#include <algorithm>
#include <cstdint>
#include <memory>

namespace walrus::compare {
namespace {

using Certificate = std::unique_ptr<X509, decltype(&X509_free)>;

const unsigned char* unsigned_data(std::string_view text) {
    return reinterpret_cast<const unsigned char*>(text.data());
}

std::string certificate_pem(const Certificate& certificate) {
    const std::unique_ptr<BIO, decltype(&BIO_free)> out(BIO_new(BIO_s_mem()), BIO_free);
    if (certificate == nullptr || PEM_write_bio_X509(out.get(), certificate.get()) != 1) return "";
    char* data = nullptr;
    const long size = BIO_ctrl(out.get(), BIO_CTRL_INFO, 0, static_cast<void*>(&data));
    return {data, static_cast<std::size_t>(size)};
}

// Takes big-endian fields from the front of a JKS file.  Reads past the end return nothing.
class JksReader {
public:
    explicit JksReader(std::string_view content) : rest_(content) {}

    bool at_end() const { return rest_.empty(); }
    std::string_view take(std::size_t size) {
        const std::string_view taken = rest_.substr(0, size);
        rest_.remove_prefix(taken.size());
        return taken;
    }
    std::size_t number(std::size_t size) {
        std::size_t value = 0;
        for (const char byte : take(size)) value = value << 8 | static_cast<unsigned char>(byte);
        return value;
    }
    // Takes a field that starts with its length.
    std::string_view field(std::size_t length_size) { return take(number(length_size)); }

private:
    std::string_view rest_;
};

std::string jks_certificates(std::string_view content) {
    constexpr std::size_t kPrivateKeyEntry = 1;
    JksReader reader(content);
    reader.take(4);  // The magic number.
    const bool names_types = reader.number(4) >= 2;
    std::string pem;
    for (std::size_t entries = reader.number(4); entries > 0 && !reader.at_end(); --entries) {
        const bool is_key = reader.number(4) == kPrivateKeyEntry;
        reader.field(2);  // The alias.
        reader.take(8);   // The creation time.
        if (is_key) reader.field(4);
        for (std::size_t left = is_key ? reader.number(4) : 1; left > 0 && !reader.at_end();
             --left) {
            if (names_types) reader.field(2);
            const std::string_view der = reader.field(4);
            const unsigned char* data = unsigned_data(der);
            const Certificate certificate(d2i_X509(nullptr, &data, static_cast<long>(der.size())),
                                          X509_free);
            if (!is_key) pem += certificate_pem(certificate);
        }
    }
    return pem;
}

Result<std::string> pkcs12_certificates(std::string_view content, const std::string& password) {
    const unsigned char* data = unsigned_data(content);
    const std::unique_ptr<PKCS12, decltype(&PKCS12_free)> store(
        d2i_PKCS12(nullptr, &data, static_cast<long>(content.size())), PKCS12_free);
    if (store == nullptr) {
        return Error{Errc::kInvalidArgument, "it is not a PEM, JKS or PKCS #12 file"};
    }
    EVP_PKEY* key = nullptr;
    X509* own = nullptr;
    STACK_OF(X509)* others = nullptr;
    if (PKCS12_parse(store.get(), password.c_str(), &key, &own, &others) != 1) {
        return Error{Errc::kInvalidArgument,
                     "ssl.truststore.password is wrong, or the file uses an outdated cipher; "
                     "'keytool -list -rfc' prints the certificates as PEM for ssl.ca.location"};
    }
    EVP_PKEY_free(key);
    std::string pem = certificate_pem(Certificate(own, X509_free));
    while (sk_X509_num(others) > 0) {
        pem += certificate_pem(Certificate(sk_X509_shift(others), X509_free));
    }
    sk_X509_free(others);
    return pem;
}

}  // namespace

StoreFormat store_format(std::string_view content) {
    if (content.starts_with("\xfe\xed\xfe\xed")) return StoreFormat::kJks;
    return content.find("-----BEGIN ") == std::string_view::npos ? StoreFormat::kPkcs12
                                                                 : StoreFormat::kPem;
}

Result<std::string> trusted_certificates(std::string_view content, const std::string& password) {
    const StoreFormat format = store_format(content);
    if (format == StoreFormat::kPem) return std::string(content);
    auto pem = format == StoreFormat::kJks ? Result<std::string>(jks_certificates(content))
                                           : pkcs12_certificates(content, password);
    ERR_clear_error();  // librdkafka would report these errors as its own.
    if (pem && pem->empty()) return Error{Errc::kInvalidArgument, "it has no trusted certificate"};
    return pem;
}

}  // namespace walrus::compare
