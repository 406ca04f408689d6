// Adoption: the data of a node that ran alone becomes that of the first member of a new cluster.
//
//   topics with their configs -> metadata     the offsets of groups, the shared cursor -> cursors
//   members of groups         -> notes        the names by which clients know cluster and topics
//   stay records                   -> sealed segments, read from the logs in which they are
//
// Nothing is copied, so it takes as long for much as for little.  What it writes is in the member's
// directory alone until the member is made: after a crash it begins anew.
#pragma once

#include "walrus/base/result.h"
#include "walrus/broker/topics/cluster_configs.h"
#include "walrus/cluster/member/joining/first_member.h"
#include "walrus/node/cluster/upgrade/lone_node.h"
#include "walrus/node/storage.h"

namespace walrus::node {

// Pure.
member::FirstContent first_content(const LoneNode& node, const broker::ClusterConfigs& configs,
                                   cluster::ReplicaId self);

// Makes the member; blocks.  Errors are those of read_lone_node() and ClusterMember::bootstrap().
Status adopt_lone_node(const StorageParts& parts, const member::MemberOptions& options,
                       const broker::ClusterConfigs& configs);

}  // namespace walrus::node
