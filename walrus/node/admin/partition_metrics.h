// The series of /metrics that exist for each partition, committed offset or consumer group.
#pragma once

#include "walrus/node/admin/admin_page.h"
#include "walrus/node/admin/admin_source.h"

namespace walrus::node {

// Returns a page with many parts.  A series whose value the broker does not know is omitted, and so
// is a sum or maximum that includes such a value.
AdminPagePtr partition_metrics_page(const AdminSource& source);

}  // namespace walrus::node
