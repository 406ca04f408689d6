// Certificates that tests make for themselves.
#pragma once

#include <openssl/x509.h>

#include <memory>
#include <string>

#include "walrus/net/tls/tls_context.h"

namespace walrus::net {

struct CertificateOptions {
    std::string name = "node";
    long from_s = -3600;  // Valid, from now.
    long until_s = 3600;
    std::string purpose = "";  // Such as "serverAuth"; "": any.
    std::string hosts = "";    // Such as "IP:127.0.0.1"; "": none.
};

// An authority with a key of its own; its files go with it.
class TestAuthority {
public:
    explicit TestAuthority(const std::string& name);
    ~TestAuthority();
    TestAuthority(const TestAuthority&) = delete;
    TestAuthority& operator=(const TestAuthority&) = delete;

    // Files of one with a certificate of this authority, who trusts this one alone.
    TlsFiles issue(const CertificateOptions& options = {});
    const std::string& file() const { return file_; }
    // A file in this authority's directory.
    std::string write(const std::string& name, const std::string& text) const;

private:
    using Key = std::unique_ptr<EVP_PKEY, void (*)(EVP_PKEY*)>;
    using Certificate = std::unique_ptr<X509, void (*)(X509*)>;

    static Key make_key();
    Certificate sign(EVP_PKEY* key, const CertificateOptions& options) const;

    std::string directory_;
    std::string file_;
    Key key_;
    Certificate certificate_;  // Null while it is being made.
    int issued_ = 0;
};

std::string read_text(const std::string& path);
// A key in PEM form, encrypted.
std::string with_password(const std::string& key, const std::string& password);

}  // namespace walrus::net
