// Finds the stores of a broker, and plans its shards.  The rules are in spec/replica_store.md.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "walrus/cluster/member/member.h"
#include "walrus/cluster/member/member_file.h"

namespace walrus::member {

struct StoreDirectory {
    std::string path;
    std::uint32_t parent = 0;  // As ShardLink::directory.
};

struct ShardPlace {
    std::uint32_t store = 0;      // 0 is the main shard's store, and N is in the folder shard-N.
    std::uint32_t directory = 0;  // As ShardLink::directory.
    bool takes_new_partitions = true;
};

struct ShardLayout {
    std::vector<StoreDirectory> stores = {};  // From store 1 on.  New stores are last.
    std::vector<ShardPlace> shards = {};      // From shard 1 on.  Each of `stores` has one or more.
};

// Locates the stores that `file` lists, and places the new ones.  It changes nothing on disk.
// kInvalidArgument: a listed store is missing, is there twice, or has been replaced.
Result<ShardLayout> plan_shards(const MemberOptions& options, const MemberFile& file);

}  // namespace walrus::member
