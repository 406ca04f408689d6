// The scrubber's status in the admin API and in the metrics.
#pragma once

#include <string>
#include <string_view>

#include "walrus/cluster/member/scrub/scrub_types.h"
#include "walrus/node/admin/exposition.h"

namespace walrus::node {

// Returns the JSON document for an encoded member::ScrubStatus.  Fails if that is malformed.
Result<std::string> scrub_document(std::string_view encoded_status);
void add_scrub_metrics(Exposition& out, const member::ScrubStatus& status);

}  // namespace walrus::node
