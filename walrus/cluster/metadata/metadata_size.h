// The memory that the metadata takes on every broker, and the limit for what clients add to it.
//
// Each broker announces its own limit in the metadata entry "cluster/memory/NODE", and the lowest
// one applies.  The broker that proposes a change checks it.  No outcome of a command depends on
// these estimates, so they can change without a cluster version.  The commands in flight can exceed
// the limit by their size.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "walrus/cluster/metadata/cluster_state.h"

namespace walrus::cluster {

// The memory of a metadata entry beyond its name and text.
inline constexpr std::uint64_t kEntryOverheadBytes = 160;

// Returns the estimated memory of the partitions, committed offsets and metadata entries.
std::uint64_t metadata_bytes(const ClusterData& data);
// Returns the lowest limit of the brokers that have not been removed, or UINT64_MAX if none has
// announced one.
std::uint64_t metadata_limit_bytes(const ClusterData& data);
// Returns the command that stores the broker's limit, unless the metadata already has that value.
std::optional<SetNotes> announce_metadata_limit(const ClusterState& state, NodeId node,
                                                std::uint64_t limit_bytes);

// How much a change adds to metadata_bytes().
struct MetadataGrowth {
    std::uint64_t size_bytes = 0;  // It is 0 if the change frees as much as it adds.
    bool is_update = false;        // The change replaces something that exists.
    bool is_transaction = false;   // It belongs to a transactional id.
};

MetadataGrowth growth_of_partitions(std::uint64_t count);
MetadataGrowth growth_of_offsets(const ClusterData& data, const std::string& group,
                                 const std::vector<OffsetWrite>& commits);
// The entries that describe the cluster itself are never limited, so they do not count here.
MetadataGrowth growth_of_entries(const ClusterData& data, const std::vector<Note>& changes);

// Fails with kResourceExhausted if the change would exceed the limit.  An update may exceed the
// limit by an eighth, so that existing groups continue while new ones are rejected.  That of a
// transaction may exceed it by a quarter, which groups and ACLs cannot use up.  The message has the
// numbers and the remedy, but no subject.
Status check_growth_fits(const ClusterData& data, const MetadataGrowth& growth);

}  // namespace walrus::cluster
