// How ReplicaStore moves replicas between their active and their retired form.
#include <utility>

#include "walrus/cluster/store/store.h"

namespace walrus::replica_store {

void ReplicaStore::retire(const cluster::SegmentKey& key) {
    const auto found = copies_.find(key);
    // An adopted replica needs its record, and the number of such replicas never grows.
    if (found == copies_.end() || found->second.adopted != nullptr) return;
    Copy& copy = found->second;
    if (copy.end == Offset{}) return;  // Its first write is still waiting.
    retired_.assign(key, RetiredCopy({.stream = copy.stream,
                                      .upto = copy.end,
                                      .promised = copy.promised,
                                      .trusted = copy.last_mark(),
                                      .index = std::move(copy.index)},
                                     copy.log));
    saving_.finished.push_back(copy.stream);
    saving_.unwritten_bytes += copy.unsaved_bytes;
    erase_copy(copy);
}

ReplicaStore::Copy* ReplicaStore::reactivate(const cluster::SegmentKey& key) {
    const RetiredCopy* retired = retired_.find(key);
    if (retired == nullptr) return nullptr;
    Copy& copy = copies_[key];
    copy.stream = {key, retired->life};
    copy.log = retired->log;
    copy.topic = topic_name(copy.stream);
    copy.index = retired->index();
    copy.end = retired->stream_end;
    copy.promised = retired->promised;
    copy.base = retired->end;
    copy.was_retired = true;
    retired_.erase(key);
    return &copy;
}

void ReplicaStore::erase_copy(const Copy& copy) {
    const cluster::SegmentKey key = copy.stream.key;
    saving_.unsaved_bytes -= copy.unsaved_bytes;
    saving_.unsaved.erase(key);
    copies_.erase(key);
}

std::vector<cluster::RetiredReplica> ReplicaStore::take_retired() {
    std::vector<cluster::RetiredReplica> all;
    if (std::exchange(has_taken_retired_, true)) return all;
    all.reserve(retired_.size());
    retired_.visit_from({}, [&](const cluster::SegmentKey& key, const RetiredCopy& copy) {
        all.push_back({.key = key,
                       .promised = copy.promised,
                       .end = copy.end,
                       .lossy = shared_->wals.may_lack_end(*copy.log, {key, copy.life})});
        return true;
    });
    return all;
}

}  // namespace walrus::replica_store
