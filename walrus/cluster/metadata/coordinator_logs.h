// The hidden partitions in which coordinators keep their state (spec/coordinators.md).  Pure.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "walrus/cluster/metadata/cluster_state.h"

namespace walrus::cluster {

// The logs are the partitions 1 to kCoordinatorLogs of this topic.  No client can choose its name.
inline constexpr std::string_view kCoordinatorTopic = "@coordinator";
inline constexpr std::string_view kCoordinatorLogPrefix = "@coordinator/";
inline constexpr std::uint32_t kCoordinatorLogs = 64;

inline bool is_coordinator_log(const Topic& partition) {
    return partition.name.starts_with(kCoordinatorLogPrefix);
}
// Returns true for a partition that belongs to no client's topic.
inline bool is_hidden(const Topic& partition) {
    return partition.is_companion() || is_coordinator_log(partition);
}

// Returns the number of the log that has the state of a group or of a transactional id.
std::uint32_t coordinator_log_number(std::string_view group);
std::string coordinator_log_name(std::uint32_t number);

// Returns the replication factor that a log needs to survive as many failures as a partition with
// `replication_factor` and the metadata log both do.
std::uint32_t coordinator_target_factor(std::uint32_t replication_factor);

// Returns the config of a log that is to have `target_factor` replicas, on the brokers that the
// cluster has now.  Returns nothing if too few of them are live for its segments.
std::optional<TopicConfig> coordinator_log_config(const ClusterData& data,
                                                  std::uint32_t target_factor);

// Returns true if some log has records, or takes them, on only one broker.
bool has_unreplicated_coordinator_log(const ClusterData& data);

}  // namespace walrus::cluster
