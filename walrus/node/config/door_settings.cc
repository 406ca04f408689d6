#include "walrus/node/config/door_settings.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <fstream>
#include <utility>

#include "walrus/base/log.h"
#include "walrus/node/config/listener_security.h"
#include "walrus/node/properties/jaas.h"

namespace walrus::node {

Result<net::ServerTls> load_client_tls(const Config& config) {
    if (config.client_tls == ClientUse::kOff) return net::ServerTls{};
    auto context = net::TlsContext::load("client TLS", net::TlsRole::kServer,
                                         config.client_tls_files, config.client_tls_auth);
    if (!context) return context.error();
    return net::ServerTls{.context = *std::move(context),
                          .is_required = config.client_tls == ClientUse::kRequired};
}

Result<kafka::Admission> load_admission(const Config& config, const oauth::TokenVerifier& tokens,
                                        Random& random) {
    if (config.client_login == ClientUse::kOff) return kafka::Admission{};
    kafka::Admission admission{.is_required = config.client_login == ClientUse::kRequired,
                               .tokens = config.oauth.is_enabled() ? &tokens : nullptr,
                               .takes_plaintext_tokens = config.oauth.allows_plaintext,
                               .max_session_ms = config.connections_max_reauth_ms};
    if (!config.has_password_users()) return admission;
    auto users = config.client_users.empty()
                     ? kafka::Users::from_passwords(*config.imported.users, random)
                     : kafka::Users::load(config.client_users, random);
    if (!users) return users.error();
    for (const auto& [listener, passwords] : config.imported.plain_users)
        admission.plain_users[listener] = kafka::Users::from_passwords(passwords, random);
    for (const std::string& listener : config.imported.jaas_listeners) {
        const Result<std::string> text = read_config_text(config.imported.jaas_file);
        if (!text) return text.error();
        const auto passwords = properties::jaas_users(*text, listener);
        if (!passwords || text->find("${") != std::string::npos)
            return Error{Errc::kInvalidArgument,
                         fmt::format("JAAS file {} must have a complete PlainLoginModule for the "
                                     "listener '{}', and no Java system properties",
                                     config.imported.jaas_file, listener)};
        admission.plain_users[listener] = kafka::Users::from_passwords(*passwords, random);
    }
    admission.users = *std::move(users);
    return admission;
}

Result<std::shared_ptr<const Rules>> load_rules(const Config& config, IneffectiveAcls policy) {
    if (!config.has_authorization()) return std::shared_ptr<const Rules>();
    auto rules =
        config.client_rules.empty() ? Rules::parse("", "") : Rules::load(config.client_rules);
    if (rules)
        rules = (*rules)->with_settings(config.super_users, config.allow_everyone_if_no_acl_found);
    if (!rules || (*rules)->problems().empty()) return rules;
    const std::vector<std::string>& problems = (*rules)->problems();
    if (policy == IneffectiveAcls::kReject)
        return Error{Errc::kInvalidArgument, fmt::format("{}", fmt::join(problems, "\n"))};
    for (const std::string& problem : problems) log(LogLevel::kError, problem);
    return rules;
}

bool knows_clients(const Config& config) {
    return config.client_login != ClientUse::kOff ||
           (config.client_tls != ClientUse::kOff &&
            config.client_tls_auth != net::ClientProof::kNone) ||
           std::ranges::any_of(valid_listeners(config), &kafka::Listener::asks_for_certificates);
}

Result<AdminAccess> load_admin_access(const Config& config, const net::ServerTls& tls) {
    AdminAccess access{.tls = tls.context,
                       .is_tls_only = config.admin_tls_only,
                       .knows_clients = knows_clients(config),
                       .has_rules = config.has_authorization()};
    auto mapper = PrincipalMapper::parse(config.ssl_principal_mapping_rules);
    if (!mapper) return mapper.error();
    access.mapper = *std::move(mapper);
    const std::string& path = config.admin_token_file;
    if (path.empty()) return access;
    std::ifstream file(path);
    std::string& token = access.token;
    std::getline(file, token);
    while (!token.empty() && (token.back() == '\r' || token.back() == ' ')) token.pop_back();
    if (!token.empty()) return access;
    return Error{Errc::kInvalidArgument,
                 fmt::format("admin_token_file: {}: {}", path,
                             file.is_open() ? "the first line must be the token, but it is empty"
                                            : "cannot be read")};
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
    to.admin_tls_only = from.admin_tls_only;
    to.admin_allowed_hosts = from.admin_allowed_hosts;
}

}  // namespace walrus::node
