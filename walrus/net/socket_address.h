// The addresses of listeners that serve both IPv4 and IPv6.
#pragma once

#include <string>

namespace walrus::net {

// Returns the host to which a listener for `host` binds.  An empty host and "::" stand for all
// addresses of both families.  For them, the result is "::", or "0.0.0.0" if the kernel has no
// IPv6. The caller must turn IPV6_V6ONLY off.
std::string host_to_bind(const std::string& host);

// Returns a client's numeric address in the form that the client uses.  An IPv6 socket reports the
// IPv4 client 10.0.0.1 as ::ffff:10.0.0.1.
std::string unmapped_address(std::string address);

}  // namespace walrus::net
