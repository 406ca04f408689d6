// Owners of OpenSSL's objects, and their conversion from PEM.
#pragma once

#include <memory>
#include <string_view>
#include <vector>

struct x509_st;  // OpenSSL's X509.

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

void free_certificate(x509_st* certificate);
using X509Pointer = OpenSslPointer<x509_st, free_certificate>;

// Returns the certificates in PEM text, and skips everything else.
std::vector<X509Pointer> read_pem_certificates(std::string_view pem);

}  // namespace walrus::net
