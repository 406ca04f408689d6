#include "walrus/net/tls/system_certificates.h"

#include <openssl/x509.h>
#include <unistd.h>

#include <cstdlib>

namespace walrus::net {

std::optional<std::string> find_system_ca_file(
    const std::function<bool(const std::string&)>& exists) {
    if (exists(X509_get_default_cert_file()) || exists(X509_get_default_cert_dir()))
        return std::nullopt;
    for (const char* path : {
             "/etc/ssl/certs/ca-certificates.crt",                 // Debian, Ubuntu, Arch
             "/etc/pki/ca-trust/extracted/pem/tls-ca-bundle.pem",  // RHEL, Fedora, Amazon Linux
             "/etc/ssl/ca-bundle.pem",                             // SUSE
             "/etc/ssl/cert.pem",
         }) {
        if (exists(path)) return path;
    }
    return std::nullopt;
}

void use_system_certificates() {
    const auto file = find_system_ca_file(
        [](const std::string& path) { return ::access(path.c_str(), R_OK) == 0; });
    if (file) ::setenv(X509_get_default_cert_file_env(), file->c_str(), 0);
}

}  // namespace walrus::net
