// Finds the directory of each shard of a broker.  The rules are in spec/replica_store.md.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "walrus/cluster/member/member.h"
#include "walrus/cluster/member/member_file.h"

namespace walrus::member {

struct ShardDirectory {
    std::string store;         // The directory of the shard's replica store.
    std::uint32_t parent = 0;  // As ShardLink::directory.
};

struct ShardLayout {
    std::vector<ShardDirectory> directories = {};  // From shard 1 on.  New shards are last.
    std::uint32_t active = 0;  // New partitions go to this many of them, or to the main shard if 0.
};

// Locates the shards that `file` lists, and places the new ones.  It changes nothing on disk.
// kInvalidArgument: a listed shard is missing, is there twice, or has been replaced.
Result<ShardLayout> plan_shards(const MemberOptions& options, const MemberFile& file);

}  // namespace walrus::member
