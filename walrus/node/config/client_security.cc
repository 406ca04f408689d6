#include "walrus/node/config/client_security.h"

#include <utility>

#include "walrus/node/config/listener_security.h"
#include "walrus/node/config/peer_credentials.h"

namespace walrus::node {
namespace {

template <class T>
Status assign_loaded(T& to, Result<T> loaded) {
    if (!loaded) return loaded.error();
    to = *std::move(loaded);
    return {};
}

Status reload_client_files(ClientSecurity& security, const Config& config,
                           const SecurityFileGroup& group, Random& random) {
    using enum SecurityFileGroup::Kind;
    switch (group.kind) {
        case kClientTls: return assign_loaded(security.tls, load_client_tls(config));
        case kListenerTls:
            return assign_loaded(security.listener_tls.at(group.listener),
                                 load_listener_tls(valid_listeners(config).at(group.listener)));
        case kUsers: return load_password_users(config, random, security.admission);
        case kJaas: return load_jaas_users(config, random, security.admission);
        case kAcls: return assign_loaded(security.rules, load_rules(config));
        case kAdminToken: return assign_loaded(security.admin.token, load_admin_token(config));
        case kClusterSecret:
        case kPeerTls: break;
    }
    return {};
}

}  // namespace

Result<ClientSecurity> load_client_security(const Config& config,
                                            const oauth::TokenVerifier& tokens, Random& random) {
    const auto listeners = configured_listeners(config);
    if (!listeners)
        return Error{Errc::kInvalidArgument,
                     listeners.error().message + "; changing a listener requires a restart"};
    ClientSecurity security;
    WALRUS_RETURN_IF_ERROR(assign_loaded(security.tls, load_client_tls(config)));
    for (const kafka::Listener& listener : *listeners)
        WALRUS_RETURN_IF_ERROR(
            assign_loaded(security.listener_tls.emplace_back(), load_listener_tls(listener)));
    WALRUS_RETURN_IF_ERROR(
        assign_loaded(security.admission, load_admission(config, tokens, random)));
    WALRUS_RETURN_IF_ERROR(assign_loaded(security.rules, load_rules(config)));
    WALRUS_RETURN_IF_ERROR(assign_loaded(security.admin, load_admin_access(config, security.tls)));
    WALRUS_RETURN_IF_ERROR(
        assign_loaded(security.cluster_secret, load_cluster_secret(config, security.admin.token)));
    return security;
}

Result<ClientSecurity> with_reloaded_files(ClientSecurity security, const Config& config,
                                           const SecurityFileGroup& group, Random& random) {
    WALRUS_RETURN_IF_ERROR(reload_client_files(security, config, group, random));
    security.admin.tls = security.tls.context;
    // Without its own file, the secret depends on the admin token and on the CAs.
    if (group.kind == SecurityFileGroup::Kind::kClusterSecret || config.cluster_secret_file.empty())
        WALRUS_RETURN_IF_ERROR(assign_loaded(security.cluster_secret,
                                             load_cluster_secret(config, security.admin.token)));
    return security;
}

}  // namespace walrus::node
