#include "walrus/node/config/door_settings.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "walrus/node/config/accepted_acl_file.h"
#include "walrus/node/config/listener_security.h"
#include "walrus/node/config/security_files.h"
#include "walrus/node/properties/jaas.h"

namespace walrus::node {

Result<net::ServerTls> load_client_tls(const Config& config) {
    if (config.client_tls == ClientUse::kOff) return net::ServerTls{};
    WALRUS_RETURN_IF_ERROR(check_tls_files("client TLS", config.client_tls_files));
    auto context = net::TlsContext::load("client TLS", net::TlsRole::kServer,
                                         config.client_tls_files, config.client_tls_auth);
    if (!context) return context.error();
    return net::ServerTls{.context = *std::move(context),
                          .is_required = config.client_tls == ClientUse::kRequired};
}

Status load_password_users(const Config& config, Random& random, kafka::Admission& admission) {
    if (config.client_users.empty()) {
        if (const auto& passwords = config.imported.users)
            admission.users = kafka::Users::from_passwords(*passwords, random);
        return {};
    }
    const Result<WatchedFile> file = read_security_file("users_file", config.client_users);
    if (!file) return file.error();
    auto users = kafka::Users::parse(config.client_users, file->content, random);
    if (!users) return users.error();
    admission.users = *std::move(users);
    return {};
}

Status load_jaas_users(const Config& config, Random& random, kafka::Admission& admission) {
    for (const std::string& listener : config.imported.jaas_listeners) {
        const Result<WatchedFile> file = read_security_file("JAAS file", config.imported.jaas_file);
        if (!file) return file.error();
        const auto passwords = properties::jaas_users(file->content, listener);
        if (!passwords || file->content.find("${") != std::string::npos)
            return Error{Errc::kInvalidArgument,
                         fmt::format("JAAS file {} must have a complete PlainLoginModule for the "
                                     "listener '{}', and no Java system properties",
                                     config.imported.jaas_file, listener)};
        admission.plain_users[listener] = kafka::Users::from_passwords(*passwords, random);
    }
    return {};
}

Result<kafka::Admission> load_admission(const Config& config, const oauth::TokenVerifier& tokens,
                                        Random& random) {
    if (config.client_login == ClientUse::kOff) return kafka::Admission{};
    kafka::Admission admission{.is_required = config.client_login == ClientUse::kRequired,
                               .tokens = config.oauth.is_enabled() ? &tokens : nullptr,
                               .takes_plaintext_tokens = config.oauth.allows_plaintext,
                               .max_session_ms = config.connections_max_reauth_ms};
    if (!config.has_password_users()) return admission;
    WALRUS_RETURN_IF_ERROR(load_password_users(config, random, admission));
    for (const auto& [listener, passwords] : config.imported.plain_users)
        admission.plain_users[listener] = kafka::Users::from_passwords(passwords, random);
    WALRUS_RETURN_IF_ERROR(load_jaas_users(config, random, admission));
    return admission;
}

Result<std::shared_ptr<const Rules>> load_rules(const Config& config) {
    if (!config.has_authorization()) return std::shared_ptr<const Rules>();
    Result<WatchedFile> file = WatchedFile();
    if (!config.client_rules.empty()) {
        file = read_security_file("acl_file", config.client_rules);
        if (!file) return file.error();
        WALRUS_RETURN_IF_ERROR(check_acl_file_is_whole(config, *file));
    }
    const auto rules = Rules::parse(config.client_rules, file->content);
    if (!rules) return rules.error();
    return (*rules)->with_settings(config.super_users, config.allow_everyone_if_no_acl_found);
}

bool knows_clients(const Config& config) {
    return config.client_login != ClientUse::kOff ||
           (config.client_tls != ClientUse::kOff &&
            config.client_tls_auth != net::ClientProof::kNone) ||
           std::ranges::any_of(valid_listeners(config), &kafka::Listener::asks_for_certificates);
}

Result<std::string> load_admin_token(const Config& config) {
    constexpr std::size_t kMinTokenLength = 16;
    const std::string& path = config.admin_token_file;
    if (path.empty() || !config.admin_port) return std::string();
    const Result<WatchedFile> file = read_security_file("admin_token_file", path);
    if (!file) return file.error();
    std::string token = file->content.substr(0, file->content.find_first_of("\r\n"));
    token.erase(token.find_last_not_of(' ') + 1);
    if (token.size() >= kMinTokenLength) return token;
    return Error{Errc::kInvalidArgument,
                 fmt::format("admin_token_file: the first line of {} must be a token of at least "
                             "{} characters, but has {}; create one with `openssl rand -hex 32`",
                             path, kMinTokenLength, token.size())};
}

Result<AdminAccess> load_admin_access(const Config& config, const net::ServerTls& tls) {
    AdminAccess access{.tls = tls.context,
                       .is_tls_only = config.admin_tls_only,
                       .knows_clients = knows_clients(config),
                       .has_rules = config.has_authorization()};
    auto mapper = PrincipalMapper::parse(config.ssl_principal_mapping_rules);
    if (!mapper) return mapper.error();
    access.mapper = *std::move(mapper);
    auto token = load_admin_token(config);
    if (!token) return token.error();
    access.token = *std::move(token);
    return access;
}

void keep_door_settings(const Config& from, Config& to) {
    to.client_tls = from.client_tls;
    to.client_tls_files = from.client_tls_files;
    to.client_tls_auth = from.client_tls_auth;
    to.client_login = from.client_login;
    to.client_users = from.client_users;
    to.client_rules = from.client_rules;
    to.super_users = from.super_users;
    to.allow_everyone_if_no_acl_found = from.allow_everyone_if_no_acl_found;
    to.imported.plain_users = from.imported.plain_users;
    to.imported.jaas_file = from.imported.jaas_file;
    to.imported.jaas_listeners = from.imported.jaas_listeners;
    to.imported.users = from.imported.users;
    to.imported.listener_passwords = from.imported.listener_passwords;
    to.ssl_principal_mapping_rules = from.ssl_principal_mapping_rules;
    to.connections_max_reauth_ms = from.connections_max_reauth_ms;
    to.oauth = from.oauth;
    to.admin_token_file = from.admin_token_file;
    to.cluster_secret_file = from.cluster_secret_file;
    to.imported.peer_secrets = from.imported.peer_secrets;
    to.admin_tls_only = from.admin_tls_only;
    to.admin_allowed_hosts = from.admin_allowed_hosts;
}

}  // namespace walrus::node
