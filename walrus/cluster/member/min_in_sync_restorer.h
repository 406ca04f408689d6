// MinInSyncRestorer: raises min.insync.replicas again while a recovered cluster grows.
#pragma once

#include <vector>

#include "walrus/cluster/metadata/cluster_state.h"

namespace walrus::member {

// A key of TopicConfig::settings that holds the partition's min_ack from before the recovery.
inline constexpr const char* kOriginalMinInSyncSetting = "/min-in-sync";
// A metadata entry that exists while some partition may have that key.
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
