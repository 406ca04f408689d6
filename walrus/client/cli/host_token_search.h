// Finds the host token (client/host_token.h) of a broker on this host.
#pragma once

#include <map>
#include <optional>
#include <string>
#include <vector>

#include "walrus/client/address.h"

namespace walrus::client {

// The environment variables that start with WALRUS_ or KAFKA_, by name.
using BrokerVariables = std::map<std::string, std::string, std::less<>>;

// Returns glob patterns for the data directories that the brokers of this host may have.  They come
// from the broker's variables, from its configuration file, and from the standard places.
std::vector<std::string> data_directory_patterns(const BrokerVariables& variables);

struct FoundHostToken {
    std::string token;
    // The token may be sent only to this address.  The host name can also resolve to others.
    std::string ip_address;
};

// Returns the token of the broker that listens on `admin`.  Returns nothing unless a running broker
// in this network namespace has written a readable token for that address.
std::optional<FoundHostToken> find_host_token(const std::vector<std::string>& directory_patterns,
                                              const Address& admin);

}  // namespace walrus::client
