#include "walrus/node/config/security_warnings.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <utility>

#include "walrus/node/access/access_store.h"
#include "walrus/node/config/door_settings.h"
#include "walrus/node/config/listener_security.h"
#include "walrus/node/config/peer_credentials.h"
#include "walrus/oauth/token_verifier.h"

namespace walrus::node {
namespace {

bool is_loopback_host(const std::string& host) {
    static const std::vector<AddressRange> kLoopback = parse_hosts("localhost").value();
    const auto address = parse_ip_address(host);
    if (!address) return host == "localhost";
    return std::ranges::any_of(kLoopback,
                               [&](const AddressRange& range) { return range.contains(*address); });
}

bool allows_everything_to_anonymous(const Rules* acls) {
    return acls == nullptr || acls->is_unprotected(Resource::kCluster, "") ||
           std::ranges::any_of(acls->all(), [](const Rule& rule) {
               return rule.allows && !rule.on && rule.host.empty() && rule.has_all_operations() &&
                      (rule.who == "*" || rule.who == kAnonymous);
           });
}

}  // namespace

SecurityWarnings config_warnings(const Config& config) {
    if (is_loopback_host(config.raft_host) || !has_open_peer_listener(config)) return {};
    return {{"peer_listener_without_tls",
             fmt::format(
                 "the peer listener on {} (raft_host) has no authentication, so any host that can "
                 "connect can join the cluster; set cluster_secret_file, or restrict raft_port "
                 "with a firewall",
                 config.raft_host)}};
}

SecurityWarnings listener_warnings(const Config& config, const OpenPorts& ports,
                                   const Rules* acls) {
    if (!allows_everything_to_anonymous(acls)) return {};
    std::vector<std::string> open;
    const auto add = [&open](std::string_view name, const OpenPort& listener) {
        if (listener.port != 0 && !is_loopback_host(listener.host))
            open.push_back(fmt::format("{} {}", name, listener.text()));
    };
    const bool tls_authenticates = config.client_tls_auth == net::ClientProof::kRequired;
    if (config.client_login != ClientUse::kRequired &&
        !(config.client_tls == ClientUse::kRequired && tls_authenticates)) {
        if (config.kafka_port) add("kafka", ports.kafka);
        add("client", ports.client);
    }
    for (const kafka::Listener& each : valid_listeners(config))
        if (!each.needs_login && each.tls_auth != net::ClientProof::kRequired)
            add("kafka-" + each.name, {each.host, each.port});
    if (config.admin_token_file.empty() && !knows_clients(config) && !config.has_authorization())
        add("admin", ports.admin);
    if (open.empty()) return {};
    return {
        {"unauthenticated_listeners",
         fmt::format(
             "listeners {} accept unauthenticated clients with full access; set "
             "client_authentication, client_tls_auth, acl_file or admin_token_file, or restrict "
             "them with a firewall",
             fmt::join(open, ", "))}};
}

SecurityWarning reload_warning(const std::string& problem) {
    return {"security_reload_failed",
            fmt::format("the previous security files stay in effect until this is corrected: {}",
                        problem)};
}

SecurityWarning transition_warning(std::string description) {
    return {"cluster_secret_not_in_force", std::move(description)};
}

SecurityWarnings key_warnings(const oauth::TokenVerifier& tokens) {
    SecurityWarnings warnings;
    for (const oauth::KeyStatus& status : tokens.key_status()) {
        const bool has_keys = status.keys != nullptr && status.keys->size() > 0;
        if (status.is_failing || (status.keys != nullptr && !has_keys))
            warnings.push_back(
                {"oauth_keys_unavailable",
                 fmt::format("the broker gets no keys for OAUTHBEARER from {}, so it {}; `walrusd "
                             "--check-config` shows the cause",
                             status.source,
                             has_keys ? "would reject tokens after a key rotation"
                                      : "accepts none of that provider's tokens")});
    }
    return warnings;
}

SecurityWarnings access_warnings(const Guard& guard) {
    SecurityWarnings warnings;
    if (std::string obstacle = guard.unenforced_acls(); !obstacle.empty())
        warnings.push_back({"stored_acls_not_enforced", std::move(obstacle)});
    if (const AccessStore* store = guard.store();
        store != nullptr && !store->ineffective_acls().empty())
        warnings.push_back(
            {"ineffective_acls",
             fmt::format("{} ACLs that the cluster stores can never match; replace them with "
                         "`walrus-cli acls`; the first is: {}",
                         store->ineffective_acls().size(),
                         store->ineffective_acls().begin()->second)});
    if (const std::vector<std::string> shadowed = guard.shadowed_users(); !shadowed.empty())
        warnings.push_back(
            {"shadowed_credentials",
             fmt::format("{} users of the credentials file (users_file) also have a password "
                         "stored in the cluster, which would start to work if they were removed "
                         "from the file; remove it with `walrus-cli users delete {}`",
                         shadowed.size(), shadowed.front())});
    return warnings;
}

}  // namespace walrus::node
