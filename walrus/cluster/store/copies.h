// What stopped nodes hold of each segment, and whether they hold the same.
#pragma once

#include <algorithm>
#include <cstdint>
#include <map>
#include <span>
#include <string>
#include <vector>

#include "walrus/cluster/store/store.h"

namespace walrus::replica_store {

// A node's copies.  The chain hash of a boundary covers every byte before it, and was computed
// again from the bytes on disk: two copies are the same up to a boundary if its hashes are.
struct NodeCopies {
    Identity identity = {};
    // Every boundary of a copy but the one at 0, ascending.
    std::map<cluster::SegmentKey, std::vector<cluster::Mark>> copies = {};
};

// Recovers the store in `options.directory`, as a start of its node would; cluster and node are
// those of the store.  kNotFound: no store is there.  kBusy: the node runs.
Result<NodeCopies> read_copies(Options options);

// Two copies of a segment.
struct CopyPair {
    cluster::SegmentKey key = {};
    cluster::NodeId first = cluster::kNobody;
    cluster::NodeId second = cluster::kNobody;
    std::uint64_t first_length = 0;
    std::uint64_t second_length = 0;
    std::uint64_t same_length = 0;  // Up to the last boundary that both have alike.

    // One is a beginning of the other, byte for byte.
    bool agree() const { return same_length == std::min(first_length, second_length); }
};

// Each copy of a segment with the longest one; by segment.
std::vector<CopyPair> compare_copies(std::span<const NodeCopies> nodes);

}  // namespace walrus::replica_store
