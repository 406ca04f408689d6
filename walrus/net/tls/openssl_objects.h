// Owners of OpenSSL's objects, and their conversion from PEM.
#pragma once

#include <openssl/err.h>
#include <openssl/pem.h>

#include <memory>
#include <string_view>
#include <vector>

namespace walrus::net {

template <auto Free>
struct OpenSslFree {
    template <class T>
    void operator()(T* object) const {
        Free(object);
    }
};

template <class T, auto Free>
using OpenSslPointer = std::unique_ptr<T, OpenSslFree<Free>>;
using X509Pointer = OpenSslPointer<X509, X509_free>;

// Returns the certificates in PEM text, and skips everything else.
inline std::vector<X509Pointer> read_pem_certificates(std::string_view pem) {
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
