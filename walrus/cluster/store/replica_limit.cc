// How ReplicaStore stays usable when a WAL can hold no further replica.
#include "walrus/cluster/store/replica_limit.h"

#include <utility>

#include "walrus/cluster/store/store.h"

namespace walrus::replica_store {

ReplicaUsage ReplicaStore::usage() const {
    return {.replicas = *std::ranges::max_element(replica_counts_),
            .limit = max_segment_replicas(options_.ring_size_bytes, options_.file_size_bytes)};
}

bool ReplicaStore::has_capacity(cluster::Durability kept, ReplicaOrigin origin) const {
    std::uint64_t limit = max_segment_replicas(options_.ring_size_bytes, options_.file_size_bytes);
    if (origin == ReplicaOrigin::kOtherLeader) limit += limit / 8;
    return deferred_.empty() && replica_counts_.at(static_cast<std::size_t>(kept)) < limit;
}

std::vector<cluster::SegmentKey> ReplicaStore::empty_replicas() const {
    std::vector<cluster::SegmentKey> keys;
    for (const auto& [key, copy] : copies_)
        if (copy.adopted == nullptr && copy.index.places().empty()) keys.push_back(key);
    return keys;
}

std::uint64_t& ReplicaStore::replica_count(const Copy& copy) {
    return replica_counts_.at(static_cast<std::size_t>(copy.log->durability()));
}

void ReplicaStore::defer(Frame frame) {
    const cluster::SegmentKey key = frame.done.key;
    // copy_for() has made an entry for a stream that the WAL then refused to create.
    if (const auto found = copies_.find(key);
        found != copies_.end() && found->second.end == Offset{}) {
        --replica_count(found->second);
        copies_.erase(found);
    }
    deferred_bytes_ += frame.done.cost_bytes;
    deferred_[key].push_back(std::move(frame));
}

// A later write of the same replica may be in `waiting_`, so that queue has to be empty first.
void ReplicaStore::resume_deferred() {
    while (!deferred_.empty() && waiting_.empty() && health_) {
        auto first = deferred_.extract(deferred_.begin());
        for (Frame& frame : first.mapped()) {
            deferred_bytes_ -= frame.done.cost_bytes;
            waiting_.push_back(std::move(frame));
        }
        submit_waiting();
        if (deferred_.contains(first.key())) return;
    }
}

}  // namespace walrus::replica_store
