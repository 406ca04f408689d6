// Warnings about security settings that are valid but leave access open.
//
// They appear in the server log, in `--check-config`, and in GET /v1/node for `walrus-cli doctor`.
#pragma once

#include <string>
#include <vector>

#include "walrus/node/access/caller.h"
#include "walrus/node/config/config.h"
#include "walrus/node/server.h"

namespace walrus::oauth {
class TokenVerifier;
}  // namespace walrus::oauth

namespace walrus::node {

struct SecurityWarning {
    std::string id;       // Stable, for programs, such as "peer_listener_without_tls".
    std::string message;  // The cause and the next step.

    bool operator==(const SecurityWarning&) const = default;
};
using SecurityWarnings = std::vector<SecurityWarning>;

// Returns a warning if other hosts can join the cluster without credentials.
SecurityWarnings config_warnings(const Config& config);

// Returns a warning if unauthenticated clients on other hosts have full access at a listener.
// `acls` are those of the ACL file, or null if there is none.
SecurityWarnings listener_warnings(const Config& config, const OpenPorts& ports, const Rules* acls);

// Returns the warnings about the ACLs and credentials that the broker has now.
SecurityWarnings access_warnings(const Guard& guard);
// Returns the warning about a changed file that was not loaded because of `problem`.
SecurityWarning reload_warning(const std::string& problem);
// Returns the warning about members that may still connect without the cluster secret.
SecurityWarning transition_warning(std::string description);
// Returns a warning for each identity provider whose keys cannot be refreshed.
SecurityWarnings key_warnings(const oauth::TokenVerifier& tokens);

}  // namespace walrus::node
