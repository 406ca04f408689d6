#include "walrus/node/config/config_check.h"

#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <filesystem>
#include <set>
#include <string_view>
#include <utility>

#include "walrus/base/amount.h"
#include "walrus/base/printable.h"
#include "walrus/net/tls/tls_hello.h"
#include "walrus/node/cluster/peer_options.h"
#include "walrus/node/config/listener_security.h"
#include "walrus/node/config/oauth_settings.h"
#include "walrus/node/config/object_store_settings.h"
#include "walrus/node/config/share_settings.h"

namespace walrus::node {
namespace {

bool is_any_address(std::string_view host) {
    return host == "0.0.0.0" || host == "::";
}

bool is_peer_address(std::string_view text) {
    const std::size_t colon = text.rfind(':');
    if (colon == std::string_view::npos || colon == 0) return false;
    const auto port = parse_amount(text.substr(colon + 1), AmountKind::kCount);
    return port && *port > 0 && *port <= 65'535 && text.find('/') == std::string_view::npos;
}

void check_seeds(const Config& config, std::vector<std::string>& problems) {
    constexpr std::size_t kMaxSeeds = 64;
    if (config.seeds.empty()) return;
    const bool restores_alone = config.bootstrap && config.restore_from_object_store;
    if ((config.bootstrap && !restores_alone) || !config.join.empty())
        problems.emplace_back(
            "seeds: cannot be combined with bootstrap, join or initial_peer; remove those "
            "settings");
    if (config.raft_port == 0)
        problems.emplace_back(
            "raft_port: must not be 0 with seeds, because the peer address identifies the broker");
    if (config.seeds.size() > kMaxSeeds)
        return problems.push_back(
            fmt::format("seeds: the list has {} addresses, and the limit is {}; three are enough",
                        config.seeds.size(), kMaxSeeds));
    std::set<std::string> seen;
    for (const std::string& seed : config.seeds) {
        if (!is_peer_address(seed) || seed.find_first_of(" @;") != std::string::npos)
            problems.push_back(
                fmt::format("seeds: '{}': must be HOST:PORT of a broker's peer listener, such as "
                            "10.0.0.1:6000; separate several with commas",
                            seed));
        else if (!seen.insert(seed).second)
            problems.push_back(fmt::format("seeds: {} is listed twice", seed));
    }
    if (restores_alone && config.seeds.front() != configured_peer_address(config))
        problems.push_back(
            fmt::format("restore_from_object_store: only the first of the seeds ({}) may restore "
                        "the cluster, and this broker is {}; start it without this setting",
                        config.seeds.front(), configured_peer_address(config)));
}

void check_cluster(const Config& config, std::vector<std::string>& problems) {
    if (config.bootstrap && !config.join.empty())
        problems.emplace_back(
            "bootstrap, join: a broker either creates a cluster or joins one; remove one of the "
            "two settings");
    std::vector<std::string> peers = config.initial_peer;
    if (!config.join.empty() && (peers.empty() || peers.front() != config.join))
        peers.push_back(config.join);
    for (const std::string& peer : peers)
        if (!is_peer_address(peer))
            problems.push_back(fmt::format(
                "join: '{}': must be HOST:PORT of a broker's peer listener, such as 10.0.0.1:6000",
                peer));
    const std::string advertised = config.advertised_raft_host();
    const bool is_in_cluster = config.expects_peers();
    if (is_in_cluster && is_any_address(advertised))
        problems.push_back(
            fmt::format("raft_advertise_host: must be set to this broker's address, because other "
                        "brokers cannot connect to {}",
                        advertised));
}

void check_peer_tls(const Config& config, std::vector<std::string>& problems) {
    const std::array<std::pair<const char*, const std::string*>, 3> files = {
        {{"peer_tls_cert", &config.peer_tls_cert},
         {"peer_tls_key", &config.peer_tls_key},
         {"peer_tls_ca", &config.peer_tls_ca}}};
    std::string absent;
    for (const auto& [name, path] : files)
        if (path->empty()) absent += (absent.empty() ? "" : ", ") + std::string(name);
    const bool is_none =
        config.peer_tls_cert.empty() && config.peer_tls_key.empty() && config.peer_tls_ca.empty();
    if (config.peer_tls_client_cert.empty() != config.peer_tls_client_key.empty() ||
        (is_none && !config.peer_tls_client_cert.empty()))
        problems.emplace_back(
            "peer_tls_client_cert, peer_tls_client_key: must be set together, and require "
            "peer_tls_cert");
    // A key store of Kafka may rely on the system's CAs.
    if (!absent.empty() && !is_none && !config.imported.is_peer_tls_one_way)
        problems.push_back(
            fmt::format("{}: must be set, because TLS between brokers requires a certificate, its "
                        "private key and a CA",
                        absent));
}

void check_client_tls(const Config& config, std::vector<std::string>& problems) {
    const net::TlsFiles& files = config.client_tls_files;
    if (config.admin_tls_only && config.client_tls == ClientUse::kOff)
        problems.emplace_back(
            "admin_tls_only: requires client_tls, because the admin listener presents "
            "client_tls_cert");
    if (config.client_tls == ClientUse::kOff) return;
    std::string absent = files.certificate.empty() ? "client_tls_cert" : "";
    if (files.key.empty()) absent += (absent.empty() ? "" : ", ") + std::string("client_tls_key");
    if (!absent.empty())
        problems.push_back(
            fmt::format("{}: must be set when client_tls is allowed or required", absent));
    if (config.client_tls_auth != net::ClientProof::kNone && files.authority.empty())
        problems.emplace_back(
            "client_tls_ca: must be set when client_tls_auth is asked or required, so that client "
            "certificates can be verified");
    constexpr std::uint32_t kLikeTls = net::shortest_like_tls(net::LengthOrder::kBigEndian);
    if (config.client_tls == ClientUse::kAllowed && config.max_request_bytes >= kLikeTls)
        problems.push_back(fmt::format(
            "max_request_bytes: must be below {} while client_tls is "
            "allowed, because a larger request cannot be distinguished from a TLS handshake",
            kLikeTls));
}

void check_client_login(const Config& config, std::vector<std::string>& problems) {
    if (config.client_login != ClientUse::kOff && !config.has_password_users() &&
        !config.oauth.is_enabled())
        problems.emplace_back(
            "users_file: must be set when client_authentication is "
            "allowed or required, unless sasl_oauthbearer_expected_issuer turns OAUTHBEARER on");
    check_oauth_settings(config, problems);
    if (const auto listeners = configured_listeners(config); !listeners)
        problems.push_back(listeners.error().message);
}

// Rejects security settings that another setting switches off.  Their author expects a protection
// that the broker would not give.
void check_settings_take_effect(const Config& config, std::vector<std::string>& problems) {
    if (!config.client_users.empty() && config.client_login == ClientUse::kOff)
        problems.emplace_back(
            "users_file: has no effect while client_authentication "
            "is off; set that to required, or remove users_file");
    const bool has_tls = config.client_tls != ClientUse::kOff;
    const net::TlsFiles& files = config.client_tls_files;
    if (!has_tls && !(files.certificate.empty() && files.key.empty()))
        problems.emplace_back(
            "client_tls_cert, client_tls_key: have no effect while client_tls is off; set that to "
            "required, or remove both settings");
    const auto listeners = configured_listeners(config);
    if (!listeners || std::ranges::any_of(*listeners, &kafka::Listener::asks_for_certificates))
        return;
    const bool asks_for_certificates = config.client_tls_auth != net::ClientProof::kNone;
    if (asks_for_certificates && !has_tls)
        problems.emplace_back(
            "client_tls_ca, client_tls_auth: have no effect while client_tls is off; set that to "
            "required, or remove both settings");
    const std::string& mapping = config.ssl_principal_mapping_rules;
    if (!mapping.empty() && mapping != "DEFAULT" && !asks_for_certificates)
        problems.emplace_back(
            "ssl_principal_mapping_rules (ssl.principal.mapping.rules): has no effect, because no "
            "listener asks for client certificates; set client_tls_ca (Kafka: ssl.client.auth), "
            "or remove the rules");
}

struct DoorSetting {
    std::string_view name;
    std::string_view host;
    std::uint64_t port;  // 0: any free one, or shut.
};

void check_doors(const Config& config, std::vector<std::string>& problems) {
    const bool is_in_cluster = config.expects_peers();
    const std::array<DoorSetting, 4> doors = {
        {{"text_port", config.client_host, config.client_port.value_or(0)},
         {"kafka_port", config.kafka_host, config.kafka_port.value_or(0)},
         {"admin_port", config.admin_host, config.admin_port.value_or(0)},
         {"raft_port", config.raft_host, is_in_cluster ? config.raft_port : 0U}}};
    for (std::size_t i = 0; i < doors.size(); ++i)
        for (std::size_t j = i + 1; j < doors.size(); ++j) {
            const bool meet = doors[i].host == doors[j].host || is_any_address(doors[i].host) ||
                              is_any_address(doors[j].host);
            if (doors[i].port != 0 && doors[i].port == doors[j].port && meet)
                problems.push_back(
                    fmt::format("{}, {}: both are {}; each listener needs its own port",
                                doors[i].name, doors[j].name, doors[i].port));
        }
    if (!config.client_port && !config.kafka_port && config.kafka_listeners.empty() &&
        !config.imported.is_seed_registry)
        problems.emplace_back(
            "text_port, kafka_port: both are off; enable at least one client listener");
    const std::string advertised = config.advertised_kafka_host();
    if (config.kafka_port && is_any_address(advertised))
        problems.push_back(
            fmt::format("kafka_advertise_host: must be set to this broker's address, because "
                        "clients cannot connect to {}",
                        advertised));
}

void check_extra_data_dirs(const Config& config, std::vector<std::string>& problems) {
    if (std::ranges::count(config.extra_data_dirs, "") > 0)
        problems.emplace_back("extra_data_dirs: a directory name must not be empty");
    std::set<std::filesystem::path> seen;
    for (const std::string& directory : config.node_dirs()) {
        std::error_code error;
        const auto path =
            std::filesystem::weakly_canonical(std::filesystem::absolute(directory, error), error);
        if (!error && !seen.insert(path).second)
            problems.push_back(
                fmt::format("extra_data_dirs: {} is listed twice, or is the same as data_dir",
                            path.parent_path().string()));
    }
}

}  // namespace

std::vector<std::string> problems_of(const Config& config) {
    std::vector<std::string> problems;
    if (config.data_dir.empty()) problems.emplace_back("data_dir: must not be empty");
    check_extra_data_dirs(config, problems);
    check_cluster(config, problems);
    check_seeds(config, problems);
    check_object_store_settings(config, problems);
    check_share_settings(config, problems);
    check_peer_tls(config, problems);
    check_client_tls(config, problems);
    check_client_login(config, problems);
    check_settings_take_effect(config, problems);
    if (config.rack.size() > 255 || printable(config.rack) != config.rack ||
        config.rack.starts_with(' ') || config.rack.ends_with(' '))
        problems.emplace_back(
            "rack: must be at most 255 bytes of text, without control characters or surrounding "
            "spaces");
    if (config.io_backend == wal::Backend::kUring && config.disable_io_uring)
        problems.emplace_back(
            "io_backend, disable_io_uring: the uring backend requires io_uring; change one of the "
            "two settings");
    if (config.ring_size_bytes % 4096 != 0 || config.log_file_bytes % 4096 != 0)
        problems.emplace_back("ring_size_bytes, wal_file_bytes: must be multiples of 4096");
    if (config.log_file_bytes < config.ring_size_bytes)
        problems.push_back(
            fmt::format("wal_file_bytes: {} must not be below ring_size_bytes "
                        "({}), because the largest record batch must fit into one WAL file",
                        config.log_file_bytes, config.ring_size_bytes));
    if (config.group_min_session_timeout_ms > config.group_max_session_timeout_ms)
        problems.emplace_back(
            "group_min_session_timeout_ms: must not be above group_max_session_timeout_ms");
    check_doors(config, problems);
    return problems;
}

}  // namespace walrus::node
