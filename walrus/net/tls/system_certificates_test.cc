#include "walrus/net/tls/system_certificates.h"

#include <gtest/gtest.h>
#include <openssl/x509.h>

#include <set>

namespace walrus::net {
namespace {

std::optional<std::string> ca_file_on_host_with(const std::set<std::string>& paths) {
    return find_system_ca_file([&](const std::string& path) { return paths.contains(path); });
}

TEST(SystemCertificates, AnOpenSslOfAnotherDistributionGetsTheFileOfTheHost) {
    const std::string red_hat = "/etc/pki/ca-trust/extracted/pem/tls-ca-bundle.pem";
    EXPECT_EQ(ca_file_on_host_with({red_hat}), red_hat);
    EXPECT_EQ(ca_file_on_host_with({}), std::nullopt);
}

TEST(SystemCertificates, TheOpenSslOfTheHostKeepsItsDefaults) {
    const std::string suse = "/etc/ssl/ca-bundle.pem";
    EXPECT_EQ(ca_file_on_host_with({suse, X509_get_default_cert_file()}), std::nullopt);
    EXPECT_EQ(ca_file_on_host_with({suse, X509_get_default_cert_dir()}), std::nullopt);
}

}  // namespace
}  // namespace walrus::net
