#include "walrus/net/tls/openssl_objects.h"

#include <openssl/err.h>
#include <openssl/pem.h>

namespace walrus::net {

void free_certificate(x509_st* certificate) {
    X509_free(certificate);
}

std::vector<X509Pointer> read_pem_certificates(std::string_view pem) {
    const OpenSslPointer<BIO, BIO_free> input(
        BIO_new_mem_buf(pem.data(), static_cast<int>(pem.size())));
    std::vector<X509Pointer> certificates;
    while (X509* certificate = PEM_read_bio_X509(input.get(), nullptr, nullptr, nullptr)) {
        certificates.emplace_back(certificate);
    }
    ERR_clear_error();  // librdkafka would report the end of the text as its own error.
    return certificates;
}

}  // namespace walrus::net
