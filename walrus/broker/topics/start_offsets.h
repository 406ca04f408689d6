// Lets the partitions of a new topic start at other offsets than 0, for a migration.
#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "walrus/broker/types.h"
#include "walrus/cluster/metadata/cluster_state.h"
#include "walrus/cluster/metadata/start_offset.h"

namespace walrus::broker {

// Removes the config walrus.start.offsets from `spec`, and returns its comma-separated offsets.
// They are those of the first partitions, and the others start at 0. kInvalidArgument: the value is
// malformed, or the cluster version is below 4.
Result<std::vector<std::uint64_t>> take_start_offsets(TopicSpec& spec);

}  // namespace walrus::broker
