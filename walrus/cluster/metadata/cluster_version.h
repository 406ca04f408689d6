// The cluster version: which stored formats and peer messages the brokers of a cluster may use.
//
// A broker writes only what every build that supports the current cluster version can read, so a
// cluster is upgraded one broker at a time.  The version is raised in two phases:
//
//   1. Every member has announced support for a higher version.  The controller sets it as the
//      target.  Each broker records the target in its member file, which keeps an older build from
//      opening the data directory, and then confirms.
//   2. Every member has confirmed.  The controller makes the target the cluster version.
//
// With a single phase, a broker could be rolled back between the controller's decision and its
// commit, and the older build would then apply commands that it does not understand.  All of this
// state is kept in metadata entries (notes), which builds without cluster versions store unchanged.
// The encoding and the list of versions are in spec/metadata.md.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "walrus/cluster/metadata/command.h"

namespace walrus::cluster {

struct ClusterData;

using ClusterVersion = std::uint32_t;

// The formats of the releases that had no cluster version.
inline constexpr ClusterVersion kClusterVersion1 = 1;
inline constexpr ClusterVersion kClusterVersion2 = 2;
inline constexpr ClusterVersion kClusterVersion3 = 3;
inline constexpr ClusterVersion kClusterVersion4 = 4;
inline constexpr ClusterVersion kClusterVersion5 = 5;
inline constexpr ClusterVersion kClusterVersion6 = 6;
inline constexpr ClusterVersion kClusterVersion7 = 7;
inline constexpr ClusterVersion kClusterVersion8 = 8;
inline constexpr ClusterVersion kClusterVersion9 = 9;
// The highest version that this build supports.
inline constexpr ClusterVersion kMaxClusterVersion = kClusterVersion9;

// The content of the metadata entry "cluster/version".
struct VersionState {
    ClusterVersion current = kClusterVersion1;
    ClusterVersion target = kClusterVersion1;  // Above `current` between the two phases.
    bool held = false;                         // An operator has forbidden raising the version.
    // The version of the entry, or 0 if there is none.  It identifies one attempt to raise.
    Index entry_version = 0;

    bool operator==(const VersionState&) const = default;
};

// The content of the metadata entry "cluster/version/NODE": what one run of a broker supports.
struct VersionSupport {
    BootId boot = 0;
    ClusterVersion max = kClusterVersion1;
    bool holds = false;   // The broker's configuration forbids raising the version.
    Index confirmed = 0;  // The attempt whose target is durable in the broker's member file.

    bool operator==(const VersionSupport&) const = default;
};

VersionState version_state(const ClusterData& data);

// Returns what the registered run of `node` supports.  A run that has announced nothing supports
// the current cluster version and no higher one.
VersionSupport version_support(const ClusterData& data, const Node& node);

// Returns the command that stores `state`, provided that the entry still has its `entry_version`.
SetNotes set_version_state(const VersionState& state);
bool sets_version_state(const SetNotes& command);
SetNotes announce_version_support(NodeId node, const VersionSupport& support);

// Returns the command that records which release has created the cluster, by the highest cluster
// version that the release supports.
SetNotes record_cluster_origin(ClusterVersion version);
// Returns the version that record_cluster_origin() has stored, or 0 if the cluster is older.
ClusterVersion cluster_origin(const ClusterData& data);

// Returns the command with which the controller begins, completes or abandons raising the version.
// Returns nothing if the controller has to wait.
std::optional<SetNotes> next_version_step(const ClusterData& data);

}  // namespace walrus::cluster
