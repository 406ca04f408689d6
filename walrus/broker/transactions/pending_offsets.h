// PendingOffsets: finds the transactions that hold an uncommitted offset of a consumer group.
//
// The change that was requested last wins.  A commit or deletion therefore removes the older
// pending offsets of the same group and partition from their transactions.
#pragma once

#include <functional>
#include <map>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "walrus/cluster/metadata/cluster_state.h"

namespace walrus::broker {

// An index over the metadata.  It may name too many transactions, but never too few.  Used by one
// thread at a time.
class PendingOffsets {
public:
    using Key = std::pair<std::string, cluster::TopicId>;  // A consumer group and a partition.

    // Transactions without their superseded offsets, ready to be stored.  Each entry expects the
    // version from which it was made.
    struct Rewrites {
        std::vector<cluster::Note> notes = {};
        // False if the entries did not fit into one command.  Store these, then ask again.
        bool is_complete = true;
    };

    // Replaces what is known about the transactional id.
    void update(const std::string& name, std::set<Key> keys);

    bool contains(const Key& key) const { return names_.contains(key); }
    // Returns the partitions in which the group has pending offsets.
    std::vector<cluster::TopicId> partitions_of(const std::string& group) const;

    // Removes all pending offsets of these groups and partitions.
    Rewrites discard(const cluster::ClusterState& state, const std::set<Key>& keys) const;
    // Removes the pending offsets that were accepted before the offsets that a transaction commits.
    Rewrites discard_older(const cluster::ClusterState& state,
                           const std::vector<cluster::CursorCommit>& committed) const;

private:
    using Predicate = std::function<bool(const cluster::CursorCommit&)>;

    // Removes the offsets that match from every transaction that has one of the keys.
    Rewrites rewrite(const cluster::ClusterState& state, const std::set<Key>& keys,
                     const Predicate& is_superseded) const;

    std::map<Key, std::set<std::string>> names_;
    std::map<std::string, std::set<Key>> keys_;  // The inverse of `names_`.
};

}  // namespace walrus::broker
