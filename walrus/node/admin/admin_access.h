// Who may ask the admin port for what.  The table: walrus/docs/security/admin-api.md.
#pragma once

#include <memory>
#include <string>
#include <string_view>

#include "walrus/net/tls/tls_context.h"
#include "walrus/node/access/caller.h"

namespace walrus::node {

struct AdminAccess {
    std::string token = {};                           // "": there is none.
    std::shared_ptr<const net::TlsContext> tls = {};  // Null: plain HTTP only.
    bool is_tls_only = false;                         // For other machines.
    bool knows_clients = false;                       // By passwords or certificates.
    bool has_rules = false;
    // A certificate that maps to no principal proves nothing.  Null maps every certificate.
    std::shared_ptr<const PrincipalMapper> mapper = {};
    bool has_stored_security = false;

    // Returns true if every request except a health check needs credentials, also from loopback.
    bool is_secured() const {
        return knows_clients || has_rules || has_stored_security || !token.empty();
    }
};

struct AdminVisit {
    bool changes = false;  // A POST.
    std::string path = {};
    std::string host = {};
    bool has_tls = false;
    std::string certified = {};    // "": no certificate.
    bool has_token = false;        // The right one.
    std::string restored_as = {};  // The new name in a request to restore a topic, or "".
};

// This endpoint has the SCRAM credentials, so even an unsecured broker serves it only to loopback.
inline constexpr const char* kAccessPath = "/v1/access";

bool is_health_check(std::string_view path);

enum class AdminEntry : std::uint8_t { kFree, kByRules, kNeedsProof, kNeedsTls };
AdminEntry admin_entry(const AdminAccess& access, const AdminVisit& visit);

// For kByRules, on the loop.  kFenced: no rule allows it.  kClosed: the rules are not known yet.
Status check_admin_rules(Guard& guard, const AdminVisit& visit);

}  // namespace walrus::node
