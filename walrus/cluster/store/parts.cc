// How a ReplicaStore is divided into parts, so that several threads write to the same WALs.
#include <algorithm>
#include <utility>

#include "walrus/base/assert.h"
#include "walrus/cluster/store/store.h"
#include "walrus/wal/space.h"

namespace walrus::replica_store {
namespace {

// Moves the elements of a partition between two containers that are sorted by SegmentKey.
template <class Sorted>
void move_nodes(cluster::TopicId id, Sorted& from, Sorted& to) {
    const auto end = from.lower_bound({id + 1, 0});
    for (auto at = from.lower_bound({id, 0}); at != end;) to.insert(from.extract(at++));
}

}  // namespace

void ReplicaStore::add_writers() {
    for (const cluster::Durability each : kDurabilityClasses) {
        if (shared_->wals.find(each) == nullptr) continue;
        const Result<CopyLog*> added = writer_for(each);
        WALRUS_ASSERT(added);
    }
}

Result<CopyLog*> ReplicaStore::writer_for(cluster::Durability durability) {
    const auto found = std::ranges::find(logs_, durability, &CopyLog::durability);
    if (found != logs_.end()) return *found;
    Result<CopyLog*> added = shared_->wals.add_writer(durability, options_.on_progress);
    if (added) logs_.push_back(*added);
    return added;
}

void ReplicaStore::pass_turn(bool has_submitted) {
    // A WAL that cannot write what it has admitted also refuses further frames as busy.
    for (const CopyLog* const log : logs_)
        if (waits_for_room()) space_ = wal::space_of(log->wal());
    // Without threads, a part makes room itself when it flushes.
    const bool waits =
        waits_for_room() && health_ && options_.threading == wal::Threading::kBackground;
    if (has_submitted || !waits) shared_->turns.leave(&options_.on_progress);
    if (waits) shared_->turns.join(&options_.on_progress);
}

// Space in the adopted logs is freed by one part, which has to know all of their replicas.  The
// next life of a replica whose removal is pending has to follow that removal in the same WAL.
std::set<cluster::TopicId> ReplicaStore::immovable_partitions() const {
    std::set<cluster::TopicId> ids;
    for (const cluster::SegmentKey& key : adopted_keys_) ids.insert(key.topic);
    for (const auto& [key, log] : removing_) ids.insert(key.topic);
    return ids;
}

void ReplicaStore::move_partition(cluster::TopicId id, ReplicaStore& to) {
    move_nodes(id, copies_, to.copies_);
    move_nodes(id, restored_, to.restored_);
    move_nodes(id, saving_.unsaved, to.saving_.unsaved);
    for (auto at = to.copies_.lower_bound({id, 0}); at != to.copies_.end() && at->first.topic == id;
         ++at) {
        Copy& copy = at->second;
        WALRUS_ASSERT(copy.adopted == nullptr);
        copy.log = *to.writer_for(copy.log->durability());
        saving_.unsaved_bytes -= copy.unsaved_bytes;
        to.saving_.unsaved_bytes += copy.unsaved_bytes;
    }
    std::vector<cluster::SegmentKey> retired;
    retired_.visit_from({id, 0}, [&](const cluster::SegmentKey& key, const RetiredCopy&) {
        if (key.topic == id) retired.push_back(key);
        return key.topic == id;
    });
    for (const cluster::SegmentKey& key : retired) {
        RetiredCopy& copy = *retired_.find(key);
        copy.log = *to.writer_for(copy.log->durability());
        to.retired_.assign(key, std::move(copy));
        retired_.erase(key);
    }
}

std::unique_ptr<ReplicaStore> ReplicaStore::split_off(
    const std::vector<cluster::TopicId>& partitions, std::function<void()> on_progress) {
    WALRUS_ASSERT(!has_taken_retired_ && saving_.phase == CheckpointPhase::kIdle);
    Options options = options_;
    options.on_progress = std::move(on_progress);
    std::unique_ptr<ReplicaStore> part(new ReplicaStore(std::move(options)));
    part->env_ = env_;
    part->identity_ = identity_;
    part->allows_version3_ = allows_version3_;
    part->last_life_ = last_life_;  // The parts have different keys, so their streams differ.
    part->saving_.has_version1 = saving_.has_version1;
    part->shared_ = shared_;
    ++shared_->parts;
    shared_->checkpoint_file->add_part();
    part->add_writers();
    disk_log().share();
    part->disk_log().share();
    for (const cluster::TopicId id : partitions) move_partition(id, *part);
    // A part would record the stream of another part's replica as removed.
    std::erase_if(saving_.finished, [&](const StreamName& stream) {
        const bool has_moved = part->has_replica(stream.key);
        if (has_moved) part->saving_.finished.push_back(stream);
        return has_moved;
    });
    return part;
}

}  // namespace walrus::replica_store
