// The state of a partition reassignment (KIP-455), from cluster version 5 on.
//
// The partition keeps its replication factor and its assignment while the target brokers get
// additional replicas.  Nothing is removed before the reassignment is complete, so it can be
// cancelled.  The state is kept in TopicConfig::settings, as spec/metadata.md describes.
#pragma once

#include <vector>

#include "walrus/cluster/metadata/metadata.h"

namespace walrus::cluster {

struct Reassignment {
    std::vector<NodeId> original = {};  // Empty if there is no reassignment.
    std::vector<NodeId> target = {};    // Empty after a cancellation.

    bool is_running() const { return !target.empty(); }
    // Returns true while the replicas that a cancelled reassignment added are being removed.
    bool is_cancelled() const { return target.empty() && !original.empty(); }
    // Returns the target brokers that are not original ones.
    std::vector<NodeId> adding() const;
    // Returns the original brokers that are not in the target.
    std::vector<NodeId> removing() const;
};

// Returns true if a reassignment is running, or was cancelled and is not yet undone.
bool has_reassignment(const TopicConfig& config);
Reassignment reassignment_of(const TopicConfig& config);
void set_reassignment(TopicConfig& config, const Reassignment& reassignment);

// Returns true if an assignment or a reassignment excludes the partition from balancing.
bool is_pinned(const TopicConfig& config);

// Returns the replicas beyond the replication factor that are not on the original brokers.
std::vector<ReplicaId> added_replicas(const TopicConfig& config,
                                      const std::vector<ReplicaId>& replicas);

}  // namespace walrus::cluster
