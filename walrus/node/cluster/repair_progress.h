// The progress of repair, for the admin API and the metrics.
#pragma once

#include <nlohmann/json.hpp>

#include "walrus/node/admin/exposition.h"
#include "walrus/node/cluster/cluster_facts.h"

namespace walrus::node {

// Both functions run on the event loop.
nlohmann::ordered_json repair_json(const member::ClusterMember& member, const ClusterFacts& facts);
void add_repair_metrics(Exposition& out, const member::ClusterMember& member,
                        const ClusterFacts& facts);

}  // namespace walrus::node
