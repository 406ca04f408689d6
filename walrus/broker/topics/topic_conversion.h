// The config that a topic gets with its record, after an upgrade or a restore.
#pragma once

#include <optional>
#include <string>
#include <vector>

#include "walrus/broker/topics/cluster_configs.h"
#include "walrus/cluster/metadata/cluster_state.h"

namespace walrus::broker {

// Returns the value of the config `name` that keeps every record which one of `values` keeps.  For
// a config that does not affect that, it is the first value.  Returns nothing for cleanup policies
// that have nothing in common.  `values` must not be empty.
std::optional<std::string> safest_value(std::string_view name,
                                        const std::vector<std::string>& values);

// Returns the distinct configs of the visible partitions, starting with that of partition 0.
std::vector<cluster::TopicConfig> partition_configs(const cluster::ClusterData& data,
                                                    const cluster::Topic& first);

// Returns one config for a topic with these partition_configs().  Where they differ, it has the
// safest value and lists a conflict.  A value that differs from `defaults`, which are those of the
// cluster, becomes the topic's own.  So no partition deletes more than it did before.
Result<cluster::ConfigChange> converted_config(const ClusterConfigs& broker_configs,
                                               const std::vector<cluster::TopicConfig>& partitions,
                                               const std::string& defaults);

}  // namespace walrus::broker
