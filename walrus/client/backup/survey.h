// Reads the topics, topic configs and committed offsets of a Walrus or Kafka cluster.
#pragma once

#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "walrus/base/result.h"
#include "walrus/client/backup/manifest.h"
#include "walrus/client/kafka_nodes.h"

namespace walrus::client::backup {

// The topic config in which Walrus reports a topic's replication factor.
inline constexpr std::string_view kReplicationFactorConfig = "walrus.replication.factor";

struct Survey {
    std::vector<Topic> topics;  // Sorted by name.  The partitions have no offsets or pieces yet.
    std::vector<Group> groups;  // Sorted by name.  Groups without committed offsets are omitted.
    std::vector<std::string> share_groups;  // Their state cannot be read with OffsetFetch.
};

// Describes the topics of the last refresh() of `nodes`, except internal topics, and every consumer
// group.  Never returns a partial result.  kNotLeader means that the caller should refresh the
// metadata and retry.
Result<Survey> survey_cluster(KafkaNodes& nodes);

using Configs = std::vector<std::pair<std::string, std::string>>;
// Returns the configs that were set on each of `topics`, in the same order.  The entry of a deleted
// topic is empty.
Result<std::vector<Configs>> topic_configs(KafkaNodes& nodes,
                                           const std::vector<std::string>& topics);

}  // namespace walrus::client::backup
