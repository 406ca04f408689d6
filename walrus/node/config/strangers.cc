#include "walrus/node/config/strangers.h"

#include <fmt/format.h>

#include <algorithm>

#include "walrus/node/config/door_settings.h"
#include "walrus/node/kafka/listener.h"

namespace walrus::node {
namespace {

bool is_reached_from_elsewhere(const OpenPort& door) {
    return door.port != 0 && !door.host.starts_with("127.") && door.host != "::1" &&
           door.host != "localhost";
}

// No rules at all, or one that lets everybody do everything.
bool rules_let_everybody(const Config& config) {
    const auto rules = load_rules(config);
    if (!rules) return false;  // The server does not start with them.
    if (*rules == nullptr) return true;
    return std::ranges::any_of((*rules)->all(), [](const Rule& rule) {
        return rule.allows && !rule.on && rule.host.empty() && rule.has_all_operations() &&
               (rule.who == "*" || rule.who == kAnonymous);
    });
}

}  // namespace

std::string open_to_strangers(const Config& config, const OpenPorts& ports) {
    const bool shows_certificate = config.client_tls == ClientUse::kRequired &&
                                   config.client_tls_auth == net::ClientProof::kRequired;
    const bool is_shut = shows_certificate || config.client_login == ClientUse::kRequired ||
                         !rules_let_everybody(config);
    std::string doors;
    const auto add = [&doors](std::string_view name, const OpenPort& door) {
        if (is_reached_from_elsewhere(door))
            doors += fmt::format("{}{} {}", doors.empty() ? "" : ", ", name, door.text());
    };
    if (!is_shut) {
        add("kafka", ports.kafka);
        add("client", ports.client);
    }
    for (const kafka::Listener& each :
         kafka::parse_listeners(config.kafka_listeners).value_or(std::vector<kafka::Listener>())) {
        const bool asks = each.needs_login ||
                          (each.has_tls && config.client_tls_auth == net::ClientProof::kRequired);
        if (!asks && rules_let_everybody(config)) add("kafka-" + each.name, {each.host, each.port});
    }
    if (config.admin_token_file.empty() && !knows_clients(config) && rules_let_everybody(config))
        add("admin", ports.admin);
    if (doors.empty()) return {};
    return fmt::format(
        "who reaches {} may do everything there; client_login, client_tls_auth, client_rules, "
        "admin_token_file or a firewall keeps strangers out",
        doors);
}

}  // namespace walrus::node
