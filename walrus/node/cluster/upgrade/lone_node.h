// The data directory of a server that ran alone, outside of any cluster.  It is read for ever:
//
//   user_data/meta/          topics, ids and the cluster's name (lone_catalogue.h)
//   user_data/disk/          a log for each durability class; a partition is a topic of it,
//   user_data/process/       "<topic id>:<partition>:<name>", with a batch in each record
//   user_data/os-interval/
//   user_data/producers/     short cuts (lone_producers.h)
//   offsets/                 what groups have read (spec/offset_store.md)
#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <vector>

#include "walrus/base/result.h"
#include "walrus/base/strong.h"
#include "walrus/broker/partition/time_index.h"
#include "walrus/broker/types.h"
#include "walrus/cluster/metadata/types.h"
#include "walrus/env/env.h"
#include "walrus/wal/options.h"

namespace walrus::node {

struct LonePartition {
    std::string topic = {};  // Of the log of its topic's class.
    Offset start = {};       // First kept; perhaps inside a batch.
    Offset end = {};
    // Between batches, ascending, from the first batch to the end; none without records.
    std::vector<Offset> bounds = {};
    std::uint64_t size_bytes = 0;
    std::string producers = {};  // ProducerTable::encode(), at the end.
    broker::TimeIndex times = {};
};

struct LoneTopic {
    std::uint64_t id = 0;  // As TopicUuids have it.
    std::string name = {};
    std::vector<broker::ConfigEntry> configs = {};  // That were set; is_default: or perhaps not.
    wal::DurabilityClass durability = wal::DurabilityClass::kDisk;
    std::vector<LonePartition> partitions = {};
};

struct LoneNode {
    std::string cluster_id = {};  // As clients know it.
    std::vector<LoneTopic> topics = {};
    std::uint64_t next_topic_id = 1;
    std::uint64_t next_producer_id = 1;
    std::vector<broker::GroupOffset> offsets = {};
    std::map<std::string, std::string> groups = {};  // OffsetStore::kept_group() of each.
    std::uint64_t wall_ms = 0;                       // Now.
};

struct LoneOptions {
    std::string directory;  // With user_data and offsets.
    std::uint64_t file_size_bytes = 64 << 20;
    std::uint64_t ring_size_bytes = 32 << 20;
    wal::Backend backend = wal::Backend::kAuto;
    bool allow_uring = true;
    env::Env* env = nullptr;  // Null: the real one.
};

// Blocks.  From then on the logs give nothing up by themselves.  kBusy, kIo, kNoSpace, kCorruption,
// kUnsupported.
Result<LoneNode> read_lone_node(const LoneOptions& options);

}  // namespace walrus::node
