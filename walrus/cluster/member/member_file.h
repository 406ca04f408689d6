// MemberFile: the small file that says whose directory it is and where the others are.
//
//   "WMBR" version u8 | phase u8 | drained u8 | cluster u64 | node u64 | peers u32 |
//   peers x (node u64 | address length u32 | address) | cluster version u32 |
//   shards u32 | shards x (disk id u64) | CRC-32C of all before u32
//
// Versions 1 to 4 have no cluster version.  Version 4 is written for cluster version 1, so that the
// broker can be rolled back, and version 5 for any higher one.  Only version 6 has the list of
// shards, and it is written only if that list is not empty.  A build that does not know the file's
// version does not open the directory.  Little-endian.  The file is replaced as a whole: temporary
// name, sync, rename, sync of the directory.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "walrus/base/result.h"
#include "walrus/cluster/metadata/cluster_version.h"
#include "walrus/cluster/metadata/types.h"
#include "walrus/env/env.h"

namespace walrus::member {

enum class MemberPhase : std::uint8_t {
    kBootstrapping,  // The first member of a new cluster is being made.
    kJoining,        // A member is being made; the cluster may know it already.
    kMade,
};

struct MemberFile {
    MemberPhase phase = MemberPhase::kMade;
    bool drained = false;  // Only for a stop: the next start ends it.
    std::uint64_t cluster = 0;
    cluster::NodeId node = cluster::kNobody;
    std::map<cluster::NodeId, std::string> peers = {};  // "host:port", of the transport.
    // Only a build that supports this cluster version may open the directory.
    cluster::ClusterVersion cluster_version = cluster::kClusterVersion1;
    // The disk id of the store of each shard, from shard 1 on.
    std::vector<cluster::DiskId> shard_disks = {};
    bool of_older_build = false;  // Not stored.  An older build may open it.

    bool operator==(const MemberFile&) const = default;
};

std::string encode(const MemberFile& file);
// kCorruption: not a whole file of this version.
Result<MemberFile> decode_member_file(std::string_view bytes);

// Nothing: there is none.  kCorruption: it is damaged.
Result<std::optional<MemberFile>> read_member_file(env::Env& env, const std::string& directory);
// Durable when it returns.  Makes the directory.
Status write_member_file(env::Env& env, const std::string& directory, const MemberFile& file);

}  // namespace walrus::member
