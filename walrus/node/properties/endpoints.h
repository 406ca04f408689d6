// Reads Kafka's listeners, with their protocols and advertised addresses.
#pragma once

#include "walrus/node/properties/translation.h"

namespace walrus::node::properties {

// The host of a listener that serves IPv4 and IPv6, or only IPv4 if the kernel has no IPv6.
inline constexpr const char* kAllAddresses = "::";

struct Address {
    std::string host = {};  // Without brackets.  Only an advertised host can be empty.
    std::uint16_t port = 0;

    bool is_wildcard() const { return host.empty() || host == "0.0.0.0" || host == "::"; }
    std::string text() const;
};

// Parses HOST:PORT, where the host may be empty.
std::optional<Address> parse_address(std::string_view text);

struct Endpoint {
    std::string name = {};  // In lower case, like the protocol.
    std::string protocol = {};
    Address bound = {};
    Address advertised = {};  // Only a controller's can be a wildcard.

    bool has_tls() const { return protocol.ends_with("ssl"); }
    bool has_sasl() const { return protocol.starts_with("sasl"); }
    // Returns the name of a property of this listener.
    std::string key(const std::string& property) const {
        return "listener.name." + name + "." + property;
    }
};

struct Endpoints {
    Property source;
    std::vector<Endpoint> clients = {};  // The first one is the inter-broker listener.
    Endpoint controller = {};            // Its port is 0 if this process has no such listener.
    // A dedicated controller has no such listener, but may know its protocol and its credentials.
    Endpoint inter_broker = {};
    bool is_controller_only = false;
};

// Returns nothing if the properties name no listener, or if one is rejected.
std::optional<Endpoints> read_endpoints(Translation& translation);

// Returns true if there is an authorizer, or if a listener of clients has TLS or SASL.
bool asks_for_security(const Translation& translation, const std::optional<Endpoints>& endpoints);

// Sets the listeners of the Kafka protocol, and closes the listeners that Kafka does not have.
void translate_listeners(Translation& translation, const Endpoints& endpoints);

}  // namespace walrus::node::properties
