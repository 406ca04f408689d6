// MinInSyncRestorer: raises min.insync.replicas again while a recovered cluster grows.
#pragma once

#include <vector>

#include "walrus/cluster/metadata/cluster_state.h"
#include "walrus/cluster/metadata/topics/partition_config.h"

namespace walrus::member {

using cluster::kOriginalMinInSyncSetting;
// A metadata entry that exists while some partition may have that setting.
inline constexpr const char* kLoweredMinInSyncNote = "cluster/lowered-min-in-sync";

// Lets so many brokers accept writes, and remembers the original value.  Returns false if they
// suffice anyway.  Otherwise the caller must also set kLoweredMinInSyncNote.
bool lower_min_in_sync(cluster::TopicConfig& config, std::uint32_t brokers);

class MinInSyncRestorer {
public:
    // Checks the next slice of partitions, and returns the commands for the controller to propose.
    // A command that gets lost is returned again in the next pass.
    std::vector<cluster::CommandBody> next_commands(const cluster::ClusterState& state);

private:
    cluster::TopicId next_ = 0;
    bool has_found_any_ = false;  // In the current pass.
};

}  // namespace walrus::member
