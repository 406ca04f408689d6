// OpenTransactionIndex: metadata entries that name the unfinished transactions, so that a new
// coordinator finds them without reading every transactional id.
//
// The entries are written in the command that begins or finishes the transaction.  The index is
// used only after a coordinator has declared it complete, which it does when the last transaction
// from before cluster version 3 has ended or has got its entry.
#pragma once

#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "walrus/cluster/metadata/cluster_state.h"

namespace walrus::broker {

// An object tracks, for one coordinator epoch, the transactions that lack an entry.  Used by one
// thread at a time.
class OpenTransactionIndex {
public:
    static bool is_complete(const cluster::ClusterState& state);
    // Returns up to `limit` ids with an entry that follow `after` in ascending order.
    static std::vector<std::string> names_after(const cluster::ClusterState& state,
                                                std::string_view after, std::size_t limit);
    // Returns the index of the command that began the producer's unfinished transaction, or 0 if
    // there is none.  It tells that transaction from all others of the producer.
    static cluster::Index began(const cluster::ClusterState& state, cluster::ProducerId producer);

    // Returns the change to store together with the id's next state, if one is needed.
    static std::optional<cluster::Note> change_for(const cluster::ClusterState& state,
                                                   const std::string& name, bool is_unfinished);
    // Records the id's state after it was loaded or stored.
    void update(const cluster::ClusterState& state, const std::string& name, bool is_unfinished);

    // Returns the entry that declares the index complete, if that is true and not declared yet.
    // update() must have been called for every unfinished transaction.
    std::optional<cluster::Note> completion(const cluster::ClusterState& state) const;

private:
    // The ids whose transaction is unfinished without an entry.
    std::set<std::string> missing_;
};

}  // namespace walrus::broker
