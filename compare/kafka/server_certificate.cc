#include "compare/kafka/server_certificate.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include "harness/driver/file_descriptor.h"
#include "harness/driver/program.h"

namespace walrus::compare {

Status make_server_certificate(const std::string& directory,
                               const std::vector<std::string>& hosts) {
    if (harness::read_whole_file(directory + kKeyStoreFile)) return {};
    const auto made = harness::run_program(
        {"openssl", "req", "-x509", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:prime256v1",
         "-nodes", "-days", "30", "-subj", "/CN=walrus-harness", "-addext",
         fmt::format("subjectAltName=IP:127.0.0.1,{}", fmt::join(hosts, ",")), "-keyout",
         directory + kKeyFile, "-out", directory + kCertificateFile});
    if (!made) {
        return Error{made.error().code, "cannot create a TLS certificate: " + made.error().message};
    }
    const auto key = harness::read_whole_file(directory + kKeyFile);
    if (!key) return key.error();
    const auto certificate = harness::read_whole_file(directory + kCertificateFile);
    if (!certificate) return certificate.error();
    return harness::write_whole_file(directory + kKeyStoreFile, *key + *certificate);
}

}  // namespace walrus::compare
