// The admin API's listings of topics and consumer groups.  A value that the broker does not know is
// null, and so is a sum that includes such a value.
#pragma once

#include <cstdint>
#include <optional>
#include <string>

#include "walrus/node/admin/admin_page.h"
#include "walrus/node/admin/admin_source.h"

namespace walrus::node {

struct ListingQuery {
    // The listing ends after this many partitions or offsets, and then has "truncated": true.
    std::uint64_t limit = UINT64_MAX;
    std::optional<std::string> group = {};  // The group "" has the cursors of the text protocol.
};

// GET /v1/topics.
AdminPagePtr topics_page(const AdminSource& source, const ListingQuery& query = {});
// GET /v1/topics/TOPIC.  Fails with kNotFound.
AdminPagePtr topic_page(const AdminSource& source, std::string topic);
// GET /v1/groups.  Fails with kClosed if the committed offsets may be outdated.
AdminPagePtr groups_page(const AdminSource& source, const ListingQuery& query = {});

}  // namespace walrus::node
