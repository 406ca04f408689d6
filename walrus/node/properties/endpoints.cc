#include "walrus/node/properties/endpoints.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>

#include "walrus/base/printable.h"
#include "walrus/base/text.h"
#include "walrus/protocol/properties_text.h"

namespace walrus::node::properties {
namespace {

std::vector<std::string> lower_case_list(const std::string& value) {
    return protocol::split_property_list(protocol::lower_case_property(value));
}

std::vector<Endpoint> parse_endpoints(Translation& translation, const Property* list) {
    std::vector<Endpoint> endpoints;
    if (list == nullptr) return endpoints;
    for (const std::string& entry : protocol::split_property_list(list->value)) {
        const std::size_t end = entry.find("://");
        const auto address =
            end == std::string::npos ? std::nullopt : parse_address(entry.substr(end + 3));
        if (address)
            endpoints.push_back(
                {.name = protocol::lower_case_property(entry.substr(0, end)),
                 // Java binds both families, even for 0.0.0.0.
                 .bound = {address->is_wildcard() ? kAllAddresses : address->host, address->port},
                 .advertised = *address});
        else
            translation.reject(
                *list, fmt::format("'{}' must be NAME://HOST:PORT, with a port from 1 to 65535",
                                   printable(entry)));
    }
    return endpoints;
}

std::string protocol_of(Translation& translation, const Property& source, const std::string& name,
                        bool is_controller) {
    const std::set<std::string> known = {"plaintext", "ssl", "sasl_plaintext", "sasl_ssl"};
    std::string found = is_controller && !known.contains(name) ? "plaintext" : name;
    for (std::string entry :
         lower_case_list(translation.take_value({"listener.security.protocol.map"}))) {
        std::erase(entry, ' ');
        if (entry.starts_with(name + ":")) found = entry.substr(name.size() + 1);
    }
    if (!known.contains(found))
        translation.reject(source,
                           fmt::format("listener.security.protocol.map must map the listener '{}' "
                                       "to PLAINTEXT, SSL, SASL_PLAINTEXT or SASL_SSL",
                                       printable(name)));
    return found;
}

// Returns all listeners with their advertised addresses.
std::vector<Endpoint> join_addresses(Translation& translation, const Property* bound,
                                     const Property* advertised) {
    // The images of Apache and Confluent derive the listeners from this variable.
    const bool derives_listeners =
        bound == nullptr && advertised->origin == "KAFKA_ADVERTISED_LISTENERS";
    const Property kafka_default{"PLAINTEXT://:9092", "", "listeners"};
    std::vector<Endpoint> all;
    if (!derives_listeners)
        all = parse_endpoints(translation, bound != nullptr ? bound : &kafka_default);
    for (Endpoint& each : parse_endpoints(translation, advertised)) {
        const auto listener = std::ranges::find(all, each.name, &Endpoint::name);
        if (listener != all.end()) {
            listener->advertised = each.advertised;
        } else if (!derives_listeners) {
            translation.reject(*advertised, fmt::format("listeners has no listener named '{}'",
                                                        printable(each.name)));
        } else {
            each.bound.host = kAllAddresses;
            all.push_back(std::move(each));
        }
    }
    return all;
}

}  // namespace

std::string Address::text() const {
    if (host.find(':') != std::string::npos) return fmt::format("[{}]:{}", host, port);
    return fmt::format("{}:{}", host, port);
}

std::optional<Address> parse_address(std::string_view text) {
    const std::size_t colon = text.rfind(':');
    if (colon == std::string_view::npos) return std::nullopt;
    std::string_view host = text.substr(0, colon);
    if (host.starts_with('[') && host.ends_with(']')) host = host.substr(1, host.size() - 2);
    const auto port = parse_number<std::uint16_t>(text.substr(colon + 1));
    if (!port || *port == 0 || host.find_first_of(" /=@${}<>\"'") != std::string_view::npos)
        return std::nullopt;
    return Address{std::string(host), *port};
}

std::optional<Endpoints> read_endpoints(Translation& translation) {
    const std::size_t earlier_problems = translation.problems.size();
    const Property* const bound = translation.take({"listeners"});
    const Property* const advertised = translation.take({"advertised.listeners"});
    if (bound == nullptr && advertised == nullptr) return std::nullopt;
    Endpoints endpoints{.source = bound != nullptr ? *bound : *advertised};
    endpoints.is_controller_only = lower_case_list(translation.take_value({"process.roles"})) ==
                                   std::vector<std::string>{"controller"};
    std::vector<std::string> controllers =
        lower_case_list(translation.take_value({"controller.listener.names"}));
    if (controllers.empty()) controllers = {"controller"};
    endpoints.controller.name = controllers.front();
    const std::string inter_broker = protocol::lower_case_property(
        translation.take_value({"inter.broker.listener.name", "security.inter.broker.protocol"}));
    for (Endpoint& each : join_addresses(translation, bound, advertised)) {
        if (each.name == controllers.front()) endpoints.controller = each;
        if (std::ranges::count(controllers, each.name) > 0 || endpoints.is_controller_only)
            continue;
        each.protocol = protocol_of(translation, endpoints.source, each.name, false);
        if (each.advertised.is_wildcard()) each.advertised.host = translation.host().name();
        const bool is_first = each.name == (inter_broker.empty() ? "plaintext" : inter_broker);
        endpoints.clients.insert(is_first ? endpoints.clients.begin() : endpoints.clients.end(),
                                 each);
    }
    endpoints.controller.protocol =
        protocol_of(translation, endpoints.source, controllers.front(), true);
    if (!endpoints.clients.empty() && !inter_broker.empty() && inter_broker != "plaintext" &&
        std::ranges::count(controllers, inter_broker) == 0 &&
        endpoints.clients.front().name != inter_broker &&
        endpoints.clients.front().protocol != inter_broker)
        translation.reject(
            endpoints.source,
            fmt::format("the inter-broker listener '{}' is missing", printable(inter_broker)));
    if (!endpoints.clients.empty())
        endpoints.inter_broker = endpoints.clients.front();
    else if (!inter_broker.empty())
        endpoints.inter_broker = {inter_broker,
                                  protocol_of(translation, endpoints.source, inter_broker, true)};
    else
        endpoints.inter_broker = endpoints.controller;
    if (translation.problems.size() > earlier_problems) return std::nullopt;
    if (endpoints.is_controller_only ? endpoints.controller.bound.port != 0
                                     : !endpoints.clients.empty())
        return endpoints;
    translation.reject(endpoints.source,
                       "no listener fits process.roles; check controller.listener.names");
    return std::nullopt;
}

bool asks_for_security(const Translation& translation, const std::optional<Endpoints>& endpoints) {
    return translation.find("authorizer.class.name") != nullptr ||
           (endpoints && std::ranges::any_of(endpoints->clients, [](const Endpoint& each) {
                return each.protocol != "plaintext";
            }));
}

void translate_listeners(Translation& translation, const Endpoints& endpoints) {
    constexpr const char* kSpareAdminPort = "5999";  // The image's health check tries it too.
    const Port admin_port = Config().admin_port;
    bool is_admin_port_taken = endpoints.controller.bound.port == admin_port;
    std::vector<std::string> entries;
    for (const Endpoint& each : endpoints.clients) {
        entries.push_back(fmt::format("{}={}://{}={}", each.name, each.protocol, each.bound.text(),
                                      each.advertised.text()));
        is_admin_port_taken = is_admin_port_taken || each.bound.port == admin_port;
    }
    translation.set("kafka_listeners", fmt::format("{}", fmt::join(entries, ",")),
                    endpoints.source);
    translation.set("kafka_port", "off", endpoints.source);
    if (!translation.has_native("client_port"))
        translation.set("client_port", "off", endpoints.source);
    // Outside a container, other brokers may share the host.
    const bool is_container = translation.imported.uses_variables;
    if (!translation.has_native("admin_port") && (!is_container || is_admin_port_taken))
        translation.set("admin_port", is_container ? kSpareAdminPort : "0", endpoints.source);
}

}  // namespace walrus::node::properties
