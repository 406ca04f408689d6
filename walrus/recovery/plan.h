// Computes the state of a recovered cluster.  The rules are in spec/recovery.md.
#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <vector>

#include "walrus/cluster/metadata/remote_log.h"
#include "walrus/raft/ready.h"
#include "walrus/recovery/inventory.h"
#include "walrus/recovery/report.h"

namespace walrus::recovery {

// Offsets that no survivor has, and the extent in the object store that should have them.
struct Upload {
    LostRange range = {};
    cluster::TopicId partition = 0;
    cluster::Extent extent = {};
};

struct Plan {
    Inventories inventories = {};  // In the order of the broker ids.
    std::uint64_t cluster = 0;
    raft::ConfState members = {};
    raft::Index index = 0;  // The index of the snapshot in `metadata`.
    std::string metadata = {};
    std::map<cluster::NodeId, std::string> peer_addresses = {};
    Report report = {};  // It lacks the uploads until check_uploads() has read them.
    std::vector<Upload> uploads = {};
    std::string bucket_location = {};  // "URL" or "URL at ENDPOINT", or empty if it is unknown.
};

// The result does not depend on the order of `inventories`.
// kInvalidArgument: they do not describe distinct members of one cluster.
Result<Plan> make_plan(Inventories inventories);

}  // namespace walrus::recovery
