#include "walrus/net/tls/certificate_dates.h"

#include <openssl/err.h>
#include <openssl/pem.h>

#include <ctime>
#include <memory>

#include "walrus/net/tls/store_files.h"

namespace walrus::net {

std::string_view validity_problem(std::string_view content, std::int64_t now_s,
                                  const std::optional<StorePasswords>& passwords) {
    const std::string pem =
        passwords ? key_store_pem(content, *passwords).value_or("") : std::string(content);
    const std::unique_ptr<BIO, decltype(&BIO_free)> input(
        BIO_new_mem_buf(pem.data(), static_cast<int>(pem.size())), &BIO_free);
    const std::unique_ptr<X509, decltype(&X509_free)> certificate(
        input ? PEM_read_bio_X509(input.get(), nullptr, nullptr, nullptr) : nullptr, &X509_free);
    ERR_clear_error();
    if (certificate == nullptr) return "";
    std::time_t now = now_s;
    if (X509_cmp_time(X509_get0_notAfter(certificate.get()), &now) < 0) return "has expired";
    if (X509_cmp_time(X509_get0_notBefore(certificate.get()), &now) > 0) return "is not valid yet";
    return "";
}

}  // namespace walrus::net
