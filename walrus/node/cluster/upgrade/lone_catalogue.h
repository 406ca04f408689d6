// The catalogue of a node that ran alone (lone_node.h): the topics there are, the ids that were
// given out and the cluster's name, as changes in one topic of its log `meta`.
#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <vector>

#include "walrus/base/result.h"
#include "walrus/wal/wal.h"

namespace walrus::node {

struct StoredConfig {
    std::string name;
    std::string value;
};

struct StoredTopic {
    std::uint64_t id = 0;
    std::string name;
    std::uint32_t partitions = 0;
    std::vector<StoredConfig> configs;
};

struct LoneCatalogue {
    std::string cluster_id = {};  // As clients know it; "": the node never came to serve.
    std::map<std::uint64_t, StoredTopic> topics = {};
    std::uint64_t next_topic_id = 1;
    std::uint64_t next_producer_id = 1;
};

// kCorruption: what is stored makes no sense.
Result<LoneCatalogue> read_catalogue(wal::Wal& log);

}  // namespace walrus::node
