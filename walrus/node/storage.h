// What the server passes to its storage (cluster/cluster_storage.h), and what a data directory
// holds.
#pragma once

#include <cstdint>
#include <functional>
#include <string>
#include <vector>

#include "walrus/base/result.h"
#include "walrus/env/env.h"
#include "walrus/net/peers/cluster_secret.h"
#include "walrus/node/config/config.h"
#include "walrus/node/memory/memory_plan.h"
#include "walrus/node/platform/platform.h"
#include "walrus/wal/options.h"

namespace walrus::node {

// What a storage is made of; all of it outlives the storage.
struct StorageParts {
    const Config& config;
    Platform& platform;
    net::Loop& loop;
    env::Env& disk;
    FixedMemory memory = {};
    ObjectStoreMemory object_store_memory = {};
    wal::ReadCache* read_cache = nullptr;
    std::uint32_t shards = 0;                  // As member::ShardOptions::count.
    std::vector<net::Loop*> shard_loops = {};  // The further loops that run shards.
    // Where clients find this node, "host:port"; "": nowhere.
    std::string text_address = {};
    std::string kafka_address = {};
    std::uint16_t kafka_port = 0;
    net::ClusterSecretPtr cluster_secret = {};  // It is null if the peers need none.
    // These two are those of ClusterBrokerOptions.
    std::function<void(std::uint32_t log)> coordinator_changed = {};
    std::function<void()> metadata_applied = {};
    // The process must end.
    std::function<void(const Error&)> failed = {};
    // Opening ends, without a storage, where the disk would be touched.
    bool only_checks = false;
};

// A server ran alone here, which is not yet the first member of a cluster (cluster/adoption.h).
bool holds_lone_data(const Config& config, env::Env& disk);
// Nothing was ever stored for this node here.
bool is_unused(const Config& config, env::Env& disk);

}  // namespace walrus::node
