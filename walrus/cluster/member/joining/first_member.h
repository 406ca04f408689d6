// The first member of a new cluster: made in steps of which each may be the last before a crash.
#pragma once

#include <functional>

#include "walrus/base/result.h"
#include "walrus/cluster/member/member.h"
#include "walrus/cluster/metadata/cluster_state.h"
#include "walrus/cluster/store/adopted.h"

namespace walrus::member {

// What a cluster begins with that is not empty.
struct FirstContent {
    cluster::ClusterData metadata = {};  // Its applied_index is above 0.
    replica_store::Adoption records = {};
};
// For the copies that `self` will have.  Called once for each try.
using MakeFirstContent = std::function<Result<FirstContent>(cluster::ReplicaId self)>;

// ClusterMember::bootstrap() of a cluster that begins with what `make` makes; null: with nothing.
Status make_first_member(const MemberOptions& options, const MakeFirstContent& make);

}  // namespace walrus::member
