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

// These set the users of users_file, and those of the JAAS file, in `admission`.  They fail with
// kInvalidArgument if the file cannot be used, and the caller must then discard `admission`.
Status load_password_users(const Config& config, Random& random, kafka::Admission& admission);
Status load_jaas_users(const Config& config, Random& random, kafka::Admission& admission);

// Returns how clients authenticate.  The result refers to `tokens` if OAUTHBEARER is on.
// Fails as the two functions above do.
Result<kafka::Admission> load_admission(const Config& config, const oauth::TokenVerifier& tokens,
                                        Random& random);

// Loads the ACL file.  Returns null if authorization is off, which allows every request.  Fails
// with kInvalidArgument if the file cannot be used or was cut short, or as Rules::parse() does.
Result<std::shared_ptr<const Rules>> load_rules(const Config& config);

// Clients can prove who they are.
bool knows_clients(const Config& config);

// Returns the first line of admin_token_file, or "" if the admin listener has no token.  Fails with
// kInvalidArgument if the file cannot be used, or if the token is short enough to be guessed.
Result<std::string> load_admin_token(const Config& config);

// Returns who may use the admin listener.  Fails as load_admin_token() does.
Result<AdminAccess> load_admin_access(const Config& config, const net::ServerTls& tls);

// `to` has the settings of `from`, for all of them.
void keep_door_settings(const Config& from, Config& to);

}  // namespace walrus::node
