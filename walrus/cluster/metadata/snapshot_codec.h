// A snapshot of the cluster's state as bytes.  Layout: spec/metadata.md.
#pragma once

#include <cstdint>
#include <string>

#include "walrus/base/bytes.h"
#include "walrus/base/result.h"
#include "walrus/cluster/metadata/cluster_state.h"

namespace walrus::cluster {

// What is written; all before it are read.
inline constexpr std::uint8_t kSnapshotVersion = 4;
// What is written from cluster version 3.
inline constexpr std::uint8_t kExtendedSnapshotVersion = 5;

std::string encode(const ClusterData& data);
// kCorruption: not a snapshot of a known version, or a state that no commands lead to.
Result<ClusterData> decode_snapshot(Bytes bytes);

}  // namespace walrus::cluster
