// What the settings client_tls..., client_login, client_users, client_rules and admin_token_file
// say, as the doors take it.
#pragma once

#include "walrus/base/result.h"
#include "walrus/net/frame_server.h"
#include "walrus/node/access/principal_mapper.h"
#include "walrus/node/access/rules.h"
#include "walrus/node/admin/admin_access.h"
#include "walrus/node/config/config.h"
#include "walrus/node/kafka/users.h"

namespace walrus::node {

// kInvalidArgument: a file cannot be used.
Result<net::ServerTls> load_client_tls(const Config& config);

// Returns how clients authenticate.  The result refers to `tokens` if OAUTHBEARER is on.
// kInvalidArgument: as Users::load().
Result<kafka::Admission> load_admission(const Config& config, const oauth::TokenVerifier& tokens,
                                        Random& random);

// What to do about an ACL that can never match.  A start only logs it, because earlier releases
// accepted such files and an upgrade must not stop a broker.
enum class IneffectiveAcls : std::uint8_t { kReject, kLog };

// Loads the ACL file.  Returns null if none is configured, which allows every request.  Fails with
// kInvalidArgument as Rules::load() does, or because of `policy`.
Result<std::shared_ptr<const Rules>> load_rules(const Config& config, IneffectiveAcls policy);

// Clients can prove who they are.
bool knows_clients(const Config& config);

// kInvalidArgument: admin_token_file cannot be read, or its first line is empty.
Result<AdminAccess> load_admin_access(const Config& config, const net::ServerTls& tls);

// `to` has the settings of `from`, for all of them.
void keep_door_settings(const Config& from, Config& to);

}  // namespace walrus::node
