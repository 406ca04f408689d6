// Finds the host's CA certificates for a program that brings its own OpenSSL, as the release
// archive does.  OpenSSL knows only the paths of the system on which it was built.
#pragma once

#include <functional>
#include <optional>
#include <string>

namespace walrus::net {

// Returns the host's file of CA certificates.  Returns nothing if OpenSSL's own default file or
// directory exists, or if the host has none of the usual files.  `exists` tests a path.
std::optional<std::string> find_system_ca_file(
    const std::function<bool(const std::string&)>& exists);

// Sets SSL_CERT_FILE to the result of find_system_ca_file(), unless the user has set that variable.
// The variable also reaches librdkafka and walrus/http, which create their own TLS contexts.  Call
// this function before the program starts a thread.
void use_system_certificates();

}  // namespace walrus::net
