// Finds the topics that need an operator's attention, for `walrus-cli doctor`.
#pragma once

#include <string>
#include <vector>

#include "walrus/cluster/metadata/cluster_state.h"

namespace walrus::broker {

struct TopicWarning {
    // It is "config-conflict", "orphaned-partitions", "unfinished-change" or "different-defaults".
    std::string kind;
    std::string topic;    // It is empty for "different-defaults".
    std::string message;  // It includes the remedy.
};

std::vector<TopicWarning> topic_warnings(const cluster::ClusterState& state);

}  // namespace walrus::broker
