// The metrics of the group coordinator: its limits, and the expiry of committed offsets.
#pragma once

#include "walrus/broker/groups/group_types.h"
#include "walrus/broker/share/share_groups.h"
#include "walrus/node/admin/exposition.h"

namespace walrus::node {

void add_group_coordinator(const broker::GroupStats& stats, Exposition& out);
void add_share_groups(const broker::ShareGroups& groups, Exposition& out);

}  // namespace walrus::node
