// AllowedHosts: the names under which the admin listener serves requests without credentials.
//
// A web page can point its own DNS name at the broker's address (DNS rebinding).  The browser then
// lets the page read the responses, but the Host header still carries the page's name.
#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "walrus/node/config/config.h"

namespace walrus::node {

class AllowedHosts {
public:
    // Allows IP addresses and localhost.
    AllowedHosts() = default;
    // Also allows this host's name, the names that `config` binds to or advertises, and its
    // admin_allowed_hosts.
    explicit AllowedHosts(const Config& config);

    // Checks the value of a Host header, with or without a port.
    bool allows(std::string_view host_header) const;

private:
    // Each is a name in lower case, "*.DOMAIN" or "*".
    std::vector<std::string> patterns_ = {"localhost", "*.localhost"};
};

}  // namespace walrus::node
