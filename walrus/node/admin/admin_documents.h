// The admin server's answers as text: JSON of /v1 and the health checks, Prometheus' exposition of
// /metrics.  Called on the loop; what may be long is a page, or written elsewhere (admin_page.h).
#pragma once

#include <functional>
#include <string>
#include <string_view>

#include "walrus/base/result.h"
#include "walrus/node/admin/admin_page.h"
#include "walrus/node/admin/admin_source.h"
#include "walrus/node/admin/listings.h"

namespace walrus::node {

std::string node_json(const AdminSource& source);
std::string config_json(const AdminSource& source);
std::string version_json();
// {"error": "..."}
std::string error_json(std::string_view message);

struct Readiness {
    bool is_ready = false;
    std::string document;  // With the reasons.
};
Readiness readiness(const AdminSource& source);

// Records from `offset` on, `limit` at most: what a person wants to look at.  Answers on the loop.
struct MessagesQuery {
    std::string topic;
    std::int32_t partition = 0;
    std::uint64_t offset = 0;
    std::uint64_t limit = 10;
};
void messages_json(const AdminSource& source, const MessagesQuery& query,
                   std::function<void(Writing)> done);

AdminPagePtr metrics_page(const AdminSource& source);

}  // namespace walrus::node
