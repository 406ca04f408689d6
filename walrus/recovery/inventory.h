// Inventory: everything that a recovery needs to know about one surviving broker.
#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <vector>

#include "walrus/cluster/metadata/types.h"
#include "walrus/env/env.h"

namespace walrus::recovery {

struct Inventory {
    std::uint64_t cluster = 0;
    cluster::ReplicaId broker = {};
    std::uint64_t nonce = 0;  // It gives every recovery another cluster number.
    std::uint64_t wall_ms = 0;
    std::uint64_t last_term = 0;  // These two name the last entry of the Raft log.
    std::uint64_t last_index = 0;
    cluster::Epoch highest_epoch = {};  // The highest that any replica has promised.
    std::string metadata = {};          // A snapshot of the state after the last entry.
    std::map<cluster::SegmentKey, cluster::Mark> replicas = {};  // The ends of those with records.
};
using Inventories = std::vector<Inventory>;

std::string encode(const Inventories& inventories);
// Replaces the file atomically and durably.
Status write_inventories(env::Env& env, const std::string& path, const Inventories& inventories);
Result<Inventories> read_inventories(env::Env& env, const std::string& path);

}  // namespace walrus::recovery
