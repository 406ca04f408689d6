// Finds the broker that a data directory belongs to, for brokers that get their ids from seeds.
#pragma once

#include <cstdint>
#include <optional>
#include <string>

#include "walrus/env/env.h"
#include "walrus/node/config/config.h"

namespace walrus::node {

struct StoredIdentity {
    std::uint32_t id = 0;
    // Unless it is 0, the broker has begun to join this cluster.  It has neither records nor votes.
    std::uint64_t joining_cluster = 0;
};

// Returns the identity in data_dir, or nothing if the broker needs a new one.  If node_id is set,
// it considers only that id.  Fails if a directory cannot be read, if there are several brokers, or
// if this instance was removed from the cluster.
Result<std::optional<StoredIdentity>> find_stored_identity(const ResolvedConfig& resolved,
                                                           env::Env& disk);

// Records durably that the cluster has removed this broker.  Any instance other than
// `instance_id` may then use data_dir for a new broker.
Status record_removal(const Config& config, env::Env& disk, const std::string& instance_id);

// Deletes the files of a join that cannot finish.  They contain no records.
Status discard_join(const Config& config, env::Env& disk);

}  // namespace walrus::node
