// The admin API of the cluster version: /v1/cluster/version, and holding or releasing it.
#pragma once

#include <string_view>

#include "walrus/cluster/member/member.h"
#include "walrus/node/cluster/member_admin.h"

namespace walrus::node {

// Returns true if `verb` is one that operate_on_version() handles.
bool is_version_verb(std::string_view verb);

// Performs "version", "version-hold" or "version-release", and responds with the version document.
// A change responds once it is committed.  kTimeout: the outcome is unknown, and it is safe to ask
// again.  Call it on the event loop.
void operate_on_version(member::ClusterMember& member, std::string_view verb,
                        const JsonCallback& done);

}  // namespace walrus::node
