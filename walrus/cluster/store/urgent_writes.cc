// The writes that a ReplicaStore completes although a WAL cannot get its next file.
#include <algorithm>
#include <map>
#include <set>
#include <variant>
#include <vector>

#include "walrus/base/coverage_mark.h"
#include "walrus/base/defect.h"
#include "walrus/cluster/store/store.h"
#include "walrus/wal/ballast.h"
#include "walrus/wal/space.h"

namespace walrus::replica_store {
namespace {

// Each flush takes a block of the ballast.  Over time, fences and small removals would leave no
// block for the removal of a large topic, so they get only the first quarter.
bool is_ballast_scarce(const wal::Wal& log, std::uint64_t file_bytes) {
    const wal::WritePosition at = wal::write_position(log);
    return !wal::space_of(log) &&
           at.file_lsn + file_bytes <= at.end_lsn + wal::ballast_bytes(file_bytes) / 4 * 3;
}

}  // namespace

void ReplicaStore::submit_urgent_writes() {
    reached<"urgent writes pass a full WAL">();
    if (mutant_on(Defect::kRemovalNeedsSpace)) return;
    std::vector<Frame> frames;
    std::map<cluster::SegmentKey, std::size_t> removal_at;
    for (; !waiting_.empty(); waiting_.pop_front()) {
        if (std::holds_alternative<cluster::RemoveCopy>(waiting_.front().operation))
            removal_at.try_emplace(waiting_.front().done.key, frames.size());
        frames.push_back(std::move(waiting_.front()));
    }
    std::uint64_t freed_bytes = 0;
    for (const auto& [key, position] : removal_at) {
        if (const auto active = copies_.find(key); active != copies_.end())
            freed_bytes += active->second.last_mark().bytes;
        else if (const RetiredCopy* const retired = retired_.find(key))
            freed_bytes += retired->end.bytes;
    }
    // Small removals wait until they add up.
    const bool may_submit = freed_bytes >= options_.file_size_bytes / 4 / part_count() ||
                            std::ranges::none_of(logs_, [this](CopyLog* log) {
                                return is_ballast_scarce(log->wal(), options_.file_size_bytes);
                            });
    std::set<cluster::SegmentKey> blocked;
    for (std::size_t i = 0; i < frames.size(); ++i) {
        Frame& frame = frames[i];
        const cluster::SegmentKey key = frame.done.key;
        if (const auto removal = removal_at.find(key);
            removal != removal_at.end() && i < removal->second) {
            frames[removal->second].done.cost_bytes += frame.done.cost_bytes;
            continue;
        }
        const bool is_next = may_submit && !blocked.contains(key) && !deferred_.contains(key);
        // After a failure, retry() submits the frame again and handles the error.
        if (is_next && frame.batches.empty() && health_ && submit(frame, true)) continue;
        blocked.insert(key);
        waiting_.push_back(std::move(frame));
    }
    if (waiting_.empty()) space_ = {};
}

}  // namespace walrus::replica_store
