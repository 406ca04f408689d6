// Describes the requests of the admin listener for the audit log.
#pragma once

#include <optional>

#include "walrus/node/access/audit_log.h"
#include "walrus/node/admin/http_message.h"

namespace walrus::node {

// Returns the event for a request that the gate has rejected with this status.
AuditEvent rejection_event(const HttpRequest& request, int status);

// Returns the event for a request that a route has handled, unless the route changes nothing.
std::optional<AuditEvent> change_event(const HttpRequest& request, int status);

}  // namespace walrus::node
