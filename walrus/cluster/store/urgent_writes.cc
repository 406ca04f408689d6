// The writes that a ReplicaStore completes although a WAL cannot get its next file.
#include <map>
#include <set>
#include <variant>
#include <vector>

#include "walrus/base/coverage_mark.h"
#include "walrus/base/defect.h"
#include "walrus/cluster/store/store.h"

namespace walrus::replica_store {

void ReplicaStore::submit_urgent_writes() {
    reached<"urgent writes pass a full WAL">();
    if (defect_on(Defect::kRemovalNeedsSpace)) return;
    std::vector<Frame> frames;
    std::map<cluster::SegmentKey, std::size_t> removal_at;
    for (; !waiting_.empty(); waiting_.pop_front()) {
        if (std::holds_alternative<cluster::RemoveCopy>(waiting_.front().operation))
            removal_at.try_emplace(waiting_.front().done.key, frames.size());
        frames.push_back(std::move(waiting_.front()));
    }
    std::set<cluster::SegmentKey> blocked;
    for (std::size_t i = 0; i < frames.size(); ++i) {
        Frame& frame = frames[i];
        const cluster::SegmentKey key = frame.done.key;
        if (const auto removal = removal_at.find(key);
            removal != removal_at.end() && i < removal->second) {
            frames[removal->second].done.cost_bytes += frame.done.cost_bytes;
            continue;
        }
        const bool is_next = !blocked.contains(key) && !deferred_.contains(key);
        // After a failure, retry() submits the frame again and handles the error.
        if (is_next && frame.batches.empty() && health_ && submit(frame, true)) continue;
        blocked.insert(key);
        waiting_.push_back(std::move(frame));
    }
    if (waiting_.empty()) space_ = {};
}

}  // namespace walrus::replica_store
