#include "walrus/node/config/security_files.h"

#include <fmt/format.h>

#include <utility>

#include "walrus/base/clock.h"
#include "walrus/net/tls/certificate_dates.h"
#include "walrus/node/config/listener_security.h"
#include "walrus/node/config/peer_credentials.h"

namespace walrus::node {
namespace {

std::vector<std::string> paths_of(const net::TlsFiles& files) {
    return {files.certificate, files.key, files.authority};
}

}  // namespace

std::vector<SecurityFileGroup> security_file_groups(const Config& config) {
    using enum SecurityFileGroup::Kind;
    const bool has_tls = config.client_tls != ClientUse::kOff;
    std::vector<SecurityFileGroup> groups = {
        {kClientTls, "certificates of client_tls",
         paths_of(has_tls ? config.client_tls_files : net::TlsFiles())},
        {kUsers, "users of users_file", {config.client_users}},
        {kJaas, "users of the JAAS file", {config.imported.jaas_file}},
        {kAcls, "ACLs of acl_file", {config.client_rules}},
        {kAdminToken, "contents of admin_token_file", {config.admin_token_file}},
        {kClusterSecret, "contents of cluster_secret_file", {config.cluster_secret_file}},
        {kPeerTls,
         "peer certificates",
         {config.peer_tls_cert, config.peer_tls_key, config.peer_tls_ca,
          config.peer_tls_client_cert, config.peer_tls_client_key}},
    };
    const std::vector<kafka::Listener> listeners = valid_listeners(config);
    for (std::size_t i = 0; i < listeners.size(); ++i)
        groups.push_back({kListenerTls, "certificates of listener " + listeners[i].name,
                          paths_of(listeners[i].tls_files), i});
    for (SecurityFileGroup& group : groups) std::erase(group.paths, "");
    return groups;
}

Result<WatchedFile> read_security_file(std::string_view setting, const std::string& path) {
    WatchedFile file = read_watched_file(path);
    if (file.problem.empty()) return file;
    return Error{Errc::kInvalidArgument, fmt::format("{}: {} {}", setting, path, file.problem)};
}

Status check_tls_files(std::string_view name, const net::TlsFiles& files) {
    const auto now_s = static_cast<std::int64_t>(system_clock().wall_ms() / 1000);
    for (const std::string& path : paths_of(files)) {
        if (path.empty()) continue;
        const Result<WatchedFile> file = read_security_file(name, path);
        if (!file) return file.error();
        if (path != files.certificate) continue;
        const std::string_view problem =
            net::validity_problem(file->content, now_s, files.passwords);
        if (!problem.empty())
            return Error{Errc::kInvalidArgument,
                         fmt::format("{}: certificate {} {}; replace it, or correct this host's "
                                     "clock",
                                     name, path, problem)};
    }
    return {};
}

Status check_peer_files(const Config& config) {
    WALRUS_RETURN_IF_ERROR(check_tls_files("peer TLS", peer_tls_files(config)));
    return check_tls_files("peer TLS", peer_client_tls_files(config));
}

}  // namespace walrus::node
