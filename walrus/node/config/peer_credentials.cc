#include "walrus/node/config/peer_credentials.h"

#include <fmt/format.h>

#include <algorithm>
#include <set>
#include <sstream>
#include <vector>

#include "walrus/cluster/member/member_file.h"
#include "walrus/env/posix_env.h"
#include "walrus/node/access/acl_index.h"
#include "walrus/node/cluster/peer_options.h"
#include "walrus/node/config/door_settings.h"
#include "walrus/node/config/listener_security.h"
#include "walrus/node/config/security_files.h"
#include "walrus/protocol/properties_text.h"

namespace walrus::node {
namespace {

constexpr std::size_t kMinClusterSecretLength = 16;

Result<std::vector<std::string>> read_cluster_secrets(const std::string& path) {
    constexpr std::string_view kByteOrderMark = "\xEF\xBB\xBF";
    Result<WatchedFile> file = read_security_file("cluster_secret_file", path);
    if (!file) return file.error();
    if (file->content.starts_with(kByteOrderMark)) file->content.erase(0, kByteOrderMark.size());
    std::ranges::replace(file->content, '\r', '\n');
    std::vector<std::string> secrets;
    std::istringstream lines(file->content);
    for (std::string line; std::getline(lines, line);)
        if (const std::string_view secret = protocol::trim_property(line); !secret.empty())
            secrets.emplace_back(secret);
    // A comment would otherwise be a secret that many know.
    const auto is_usable = [](const std::string& secret) {
        return secret.size() >= kMinClusterSecretLength && !secret.starts_with('#') &&
               std::ranges::all_of(secret, [](char each) { return each > ' ' && each <= '~'; });
    };
    if (!secrets.empty() && secrets.size() <= net::ClusterSecret::kMaxSecrets &&
        std::ranges::all_of(secrets, is_usable))
        return secrets;
    return Error{Errc::kInvalidArgument,
                 fmt::format("cluster_secret_file: {} must have 1 to {} lines, each with at least "
                             "{} ASCII characters and no spaces or comments; create it with "
                             "`openssl rand -hex 32`",
                             path, net::ClusterSecret::kMaxSecrets, kMinClusterSecretLength)};
}

// Returns the subject of a CA whose client certificates the peers would accept, or "".
std::string authority_shared_with_clients(const Config& config) {
    std::vector<net::TlsFiles> clients = {config.client_tls_files};
    for (const kafka::Listener& listener : valid_listeners(config))
        clients.push_back(listener.tls_files);
    for (const net::TlsFiles& files : clients)
        if (std::string shared =
                net::shared_authority(config.peer_tls_ca, files.authority, files.passwords);
            !shared.empty())
            return shared;
    return "";
}

// Returns why the peers have to prove a cluster secret, or "" if they do not.
std::string need_for_secret(const Config& config) {
    const bool is_secured =
        knows_clients(config) || config.has_authorization() || !config.admin_token_file.empty();
    if (!is_secured || config.imported.peer_rule != KafkaPeerRule::kNone) return "";
    if (config.peer_tls_cert.empty())
        return "a broker with authentication, authorization or an admin token must authenticate "
               "its peers too";
    const std::string shared = authority_shared_with_clients(config);
    if (shared.empty()) return "";
    return fmt::format(
        "peer_tls_ca trusts the certificate authority '{}' of clients, so a client's certificate "
        "could join the cluster",
        shared);
}

bool has_or_seeks_peers(const Config& config) {
    const std::string own = configured_peer_address(config);
    if (!config.join.empty() ||
        std::ranges::any_of(config.seeds, [&](const std::string& seed) { return seed != own; }))
        return true;
    const auto file = member::read_member_file(env::posix_env(), config.cluster_dir());
    return file && file->has_value() && !file->value_or(member::MemberFile()).peers.empty();
}

// Returns a function that is true for the subjects of the brokers' certificates: those of this
// broker, those whose common name is a voter's host, and those of Kafka's super.users.
Result<std::function<bool(const std::string&)>> broker_filter(const Config& config) {
    const std::string& mapping = config.imported.peer_mapping_rules;
    const auto mapper = PrincipalMapper::parse(mapping.empty() ? "DEFAULT" : mapping);
    if (!mapper) return mapper.error();
    const auto rules = Rules().with_settings(config.imported.peer_principals, false);
    if (!rules) return rules.error();
    std::set<std::string> principals;
    for (const Rule& rule : (*rules)->all()) principals.insert(principal_key(rule.who));
    std::set<std::string> own_subjects;
    for (const net::TlsRole role : {net::TlsRole::kPeer, net::TlsRole::kPeerDialer}) {
        const auto own = net::TlsContext::load("peer TLS", role, peer_tls_files(config),
                                               net::ClientProof::kRequired);
        if (!own) return own.error();
        own_subjects.insert((*own)->subject());
    }
    return std::function([=, mapper = *mapper, seeds = config.seeds](const std::string& subject) {
        const std::optional<std::string> principal = mapper ? mapper->map(subject) : subject;
        return own_subjects.contains(subject) ||
               (principal && principals.contains(principal_key(*principal))) ||
               std::ranges::any_of(seeds, [&](const std::string& seed) {
                   return (subject + ',')
                       .starts_with(fmt::format("CN={},", seed.substr(0, seed.rfind(':'))));
               });
    });
}

}  // namespace

Result<net::ClusterSecretPtr> load_cluster_secret(const Config& config,
                                                  const std::string& admin_token) {
    Result<std::vector<std::string>> secrets = config.imported.peer_secrets;
    if (!config.cluster_secret_file.empty())
        secrets = read_cluster_secrets(config.cluster_secret_file);
    if (!secrets) return secrets.error();
    if (secrets->empty()) {
        const std::string need = need_for_secret(config);
        if (need.empty()) return net::ClusterSecretPtr();
        if (admin_token.empty() && !has_or_seeks_peers(config))
            return net::ClusterSecret::make_private();
        if (admin_token.empty())
            return Error{Errc::kInvalidArgument,
                         fmt::format("cluster_secret_file: must be set, because {}; create the "
                                     "file with `openssl rand -hex 32`, and give all brokers the "
                                     "same one",
                                     need)};
        secrets->push_back(admin_token);
    }
    return std::make_shared<const net::ClusterSecret>(*secrets);
}

bool has_open_peer_listener(const Config& config) {
    const bool has_mutual_tls =
        !config.peer_tls_cert.empty() && !config.imported.is_peer_tls_one_way;
    return !has_mutual_tls && config.cluster_secret_file.empty() &&
           config.imported.peer_secrets.empty() && need_for_secret(config).empty();
}

Status set_peer_credentials(const Config& config, net::PeerTransportOptions& options) {
    const Result<std::string> token = load_admin_token(config);
    if (!token) return token.error();
    const auto secret = load_cluster_secret(config, *token);
    if (!secret) return secret.error();
    options.secret_policy.secret = *secret;
    options.tls = peer_tls_files(config);
    options.client_tls = peer_client_tls_files(config);
    options.is_tls_mutual = !config.imported.is_peer_tls_one_way;
    if (config.imported.peer_rule != KafkaPeerRule::kBrokerNames) return {};
    auto filter = broker_filter(config);
    if (!filter) return filter.error();
    options.admits_subject = *std::move(filter);
    return {};
}

net::TlsFiles peer_tls_files(const Config& config) {
    return {.certificate = config.peer_tls_cert,
            .key = config.peer_tls_key,
            .authority = config.peer_tls_ca,
            .passwords = config.imported.peer_passwords};
}

net::TlsFiles peer_client_tls_files(const Config& config) {
    net::TlsFiles files = peer_tls_files(config);
    if (config.peer_tls_client_cert.empty()) return files;
    files.certificate = config.peer_tls_client_cert;
    files.key = config.peer_tls_client_key;
    return files;
}

}  // namespace walrus::node
