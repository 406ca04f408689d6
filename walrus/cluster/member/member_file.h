// MemberFile: the small file that says whose directory it is and where the others are.
//
//   "WMBR" version u8 | phase u8 | drained u8 | cluster u64 | node u64 | peers u32 |
//   peers x (node u64 | address length u32 | address) | cluster version u32 |
//   shards u32 | shards x (disk id u64) | recoveries u32 | recoveries x (cluster u64) |
//   has placement u8 | partitions u32 | partitions x (id u64 | store u32 | former stores u32 |
//   former stores x (store u32 | last segment u64)) | CRC-32C of all before u32
//
// Versions 1 to 4 have no cluster version, and are only read.  Version 6 adds the list of shards
// and version 7 that of recoveries.  Each is written only if its list is not empty.  Version 8 adds
// the placement, and is written only by a broker that records one.  A build that does not know the
// file's version does not open the directory.  Little-endian.  The file is replaced as a whole:
// temporary name, sync, rename, sync of the directory.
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
    kRecovering,  // A recovery from a lost majority has begun, and has to be completed.
};

// The stores that may have replicas of a partition.  Store 0 is `replicas`, and N is in `shard-N`.
struct StoredPlacement {
    cluster::TopicId partition = 0;
    std::uint32_t store = 0;  // It takes the new replicas.
    // Each store that did so earlier, with the last segment that it may have.
    std::map<std::uint32_t, cluster::SegmentNumber> former = {};

    bool operator==(const StoredPlacement&) const = default;
};

struct MemberFile {
    MemberPhase phase = MemberPhase::kMade;
    bool drained = false;       // Only for a stop: the next start ends it.
    std::uint64_t cluster = 0;  // The number with which the stores are marked.
    cluster::NodeId node = cluster::kNobody;
    std::map<cluster::NodeId, std::string> peers = {};  // "host:port", of the transport.
    // Only a build that supports this cluster version may open the directory.
    cluster::ClusterVersion cluster_version = cluster::kClusterVersion1;
    // The disk id of each store from store 1 on, or 0 if an operator has had the store forgotten.
    std::vector<cluster::DiskId> shard_disks = {};
    // The cluster's new number after each recovery from a lost majority.
    std::vector<std::uint64_t> recoveries = {};
    // A broker with several stores records this.  A partition that is not
    // listed has replicas only in store 0.
    std::optional<std::vector<StoredPlacement>> placement = {};
    bool of_older_build = false;  // Not stored.  An older build may open it.

    // Returns the number by which the brokers recognise each other.
    std::uint64_t current_cluster() const {
        return recoveries.empty() ? cluster : recoveries.back();
    }
    std::vector<std::uint64_t> former_clusters() const;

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
