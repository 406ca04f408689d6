// How ReplicaStore stays usable when a WAL can hold no further replica.
#include "walrus/cluster/store/replica_limit.h"

#include <utility>

#include "walrus/cluster/store/store.h"

namespace walrus::replica_store {

void ReplicaStore::allow_version3() {
    allows_version3_ = true;
    shared_->wals.request_catalogs();
}

ReplicaUsage ReplicaStore::usage() const {
    ReplicaUsage usage{.limit = options_.max_replicas};
    for (const auto& count : shared_->replica_counts)
        usage.replicas = std::max(usage.replicas, count.load());
    if (allows_version3_) return usage;
    const std::uint64_t fitting =
        max_replicas_without_catalog(options_.ring_size_bytes, options_.file_size_bytes);
    usage.is_limited_by_wal = fitting < usage.limit;
    usage.limit = std::min(usage.limit, fitting);
    return usage;
}

bool ReplicaStore::has_capacity(cluster::Durability kept, ReplicaOrigin origin) const {
    std::uint64_t limit = usage().limit;
    if (origin == ReplicaOrigin::kOtherLeader) limit += limit / 8;
    return deferred_.empty() && shared_->replica_counts.at(static_cast<std::size_t>(kept)) < limit;
}

std::vector<cluster::SegmentKey> ReplicaStore::empty_replicas() const {
    std::vector<cluster::SegmentKey> keys;
    for (const auto& [key, copy] : copies_)
        if (copy.adopted == nullptr && copy.index.places().empty()) keys.push_back(key);
    retired_.visit_from({}, [&](const cluster::SegmentKey& key, const RetiredCopy& copy) {
        if (copy.end.length == 0) keys.push_back(key);
        return true;
    });
    return keys;
}

std::atomic<std::uint64_t>& ReplicaStore::replica_count(const CopyLog& log) {
    return shared_->replica_counts.at(static_cast<std::size_t>(log.durability()));
}

void ReplicaStore::defer(Frame frame) {
    const cluster::SegmentKey key = frame.done.key;
    // copy_for() has made an entry for a stream that the WAL then refused to create.
    if (const auto found = copies_.find(key);
        found != copies_.end() && found->second.end == Offset{}) {
        --replica_count(*found->second.log);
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
