// The topic defaults of a cluster.
//
// Each broker announces its own defaults in a metadata entry.  A default of the cluster changes
// when all brokers have announced the same new value.  So neither an election nor one broker with a
// wrong setting changes what is deleted.  All texts have the form of cluster::kDefaultsSetting.
#pragma once

#include <map>
#include <string>
#include <vector>

#include "walrus/cluster/metadata/cluster_state.h"

namespace walrus::broker {

// The metadata entry with the defaults that are in force.
inline constexpr const char* kTopicDefaultsNote = "cluster/topic-defaults";
// Returns the name of the entry in which a broker announces its defaults.
std::string topic_defaults_note(cluster::NodeId broker);

using AnnouncedDefaults = std::map<cluster::NodeId, std::string>;
// Leaves out the brokers that were removed, and those that have announced nothing yet.
AnnouncedDefaults announced_defaults(const cluster::ClusterState& state);

// Returns the names of the configs whose defaults differ between the brokers.
std::vector<std::string> disputed_defaults(const AnnouncedDefaults& announced);
// Returns the defaults that follow `current`, which is empty in a cluster that has none yet.
std::string agreed_defaults(const std::string& current, const AnnouncedDefaults& announced);

}  // namespace walrus::broker
