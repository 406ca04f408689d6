// When a ReplicaStore writes a checkpoint, and what it takes down for it.
#include <algorithm>
#include <iterator>
#include <utility>

#include "walrus/base/log.h"
#include "walrus/cluster/store/mutants.h"
#include "walrus/cluster/store/store.h"

namespace walrus::replica_store {
namespace {

// Writing it shall cost little beside what was written since the last one.
constexpr std::uint64_t kBytesPerByte = 16;
// Of entries made in one call, and what one costs that is small or could not be made.
constexpr std::uint64_t kTakeBytes = 256 << 10;
constexpr std::uint64_t kEntryCost = 256;
// A log of a weaker class is synced for it, so that much more is written before.
constexpr std::uint64_t kWeakShare = 8;
// The parts of a store write their checkpoints earlier, which limits what a start reads after a
// crash.  Each checkpoint costs a sync, so they become at most this many times as frequent.
constexpr std::uint32_t kMaxCheckpointDivisor = 4;
// After a try that has not achieved anything.
constexpr std::uint32_t kPatientCalls = 50;
// A retired or removed replica needs only one more entry, so these entries do not wait for the
// active replicas.  They are written when there are enough of them, or after so many calls.
constexpr std::uint64_t kFinishedDue = 1024;
constexpr std::uint32_t kFinishedCalls = 100;
constexpr std::uint64_t kFinishedPerCall = 4096;
constexpr std::uint64_t kFinishedPerCheckpoint = 16 * kFinishedPerCall;

}  // namespace

FindTrusted trusted_by(const cluster::SegmentNode& node) {
    return [&node](const cluster::SegmentKey& key) -> std::optional<Trusted> {
        const cluster::Replica* copy = node.replica(key);
        if (copy == nullptr || !copy->knows_producers()) return {};
        return Trusted{copy->trusted(), &copy->producers()};
    };
}

void ReplicaStore::list_unsaved(Copy& copy, std::uint64_t bytes) {
    // A start reads only a few records of such a stream.
    if (copy.adopted != nullptr || copy.was_retired) return;
    if (bytes > 0 && !copy.log->is_disk()) bytes = bytes / kWeakShare + 1;
    copy.unsaved_bytes += bytes;
    saving_.unsaved_bytes += bytes;
    if (bytes == 0 || std::exchange(copy.is_listed, true)) return;
    saving_.unsaved.insert(copy.stream.key);
}

// False: its machine is not there yet, or speaks of another boundary than the stream.  Then what
// was saved of it before still holds.
bool ReplicaStore::save(Copy& copy, const FindTrusted& find, std::string& entries) {
    const std::optional<Trusted> trusted = find(copy.stream.key);
    if (!trusted) return false;
    if (trusted->end != copy.base) {
        const auto found =
            std::ranges::lower_bound(copy.tail, trusted->end.length, {},
                                     [](const auto& header) { return header.end.length; });
        if (found == copy.tail.end() || found->end != trusted->end) return false;
        copy.tail = std::vector<cluster::BatchHeader>(std::next(found), copy.tail.end());
        copy.base = trusted->end;
    }
    // A machine without batches may be that of the next life.
    if (copy.base.length == 0 && !copy.tail.empty()) return false;
    SavedCopy saved{.stream = copy.stream,
                    .upto = copy.end,
                    .promised = copy.promised,
                    .trusted = copy.base,
                    .producers = trusted->producers->encode(),
                    .tail = std::move(copy.tail),
                    .index = std::move(copy.index)};
    add_entry(entries, saved);
    copy.tail = std::move(saved.tail);
    copy.index = std::move(saved.index);
    return true;
}

void ReplicaStore::take_changes(const FindTrusted& find, std::uint64_t max_bytes) {
    std::string entries;
    for (std::uint64_t cost = 0; !saving_.taking.empty() && cost + entries.size() < max_bytes;
         cost += kEntryCost) {
        const auto found = copies_.find(saving_.taking.extract(saving_.taking.begin()).value());
        if (found == copies_.end() || !found->second.is_listed) continue;
        Copy& copy = found->second;
        if (save(copy, find, entries)) {
            copy.is_listed = false;
            saving_.unsaved_bytes -= copy.unsaved_bytes;
            saving_.unwritten_bytes += std::exchange(copy.unsaved_bytes, 0);
        } else {
            saving_.unsaved.insert(copy.stream.key);
        }
    }
    saving_.active_bytes += entries.size();
    if (entries.empty()) return;
    saving_.next.entries.push_back(std::make_shared<const std::string>(std::move(entries)));
}

void ReplicaStore::take_finished(std::uint64_t count) {
    std::string entries;
    for (; count > 0 && !saving_.finished.empty(); --count, saving_.finished.pop_front()) {
        const StreamName& stream = saving_.finished.front();
        ++saving_.next_finished;
        const RetiredCopy* retired = retired_.find(stream.key);
        const auto active = copies_.find(stream.key);
        if (retired != nullptr && retired->life == stream.life)
            add_entry(entries, retired->saved(stream.key));
        else if (active == copies_.end() || active->second.stream != stream)
            add_entry(entries, {.state = SavedState::kRemoved, .stream = stream});
    }
    if (entries.empty()) return;
    saving_.next.entries.push_back(std::make_shared<const std::string>(std::move(entries)));
}

std::uint64_t ReplicaStore::checkpoint_due_bytes() const {
    const std::uint32_t divisor = std::min(part_count(), kMaxCheckpointDivisor);
    return std::max(options_.checkpoint_every_bytes / divisor,
                    kBytesPerByte * saving_.active_bytes);
}

void ReplicaStore::take_active_replicas() {
    if (saving_.taking.empty()) saving_.taking.swap(saving_.unsaved);
    saving_.taking.merge(saving_.unsaved);
    saving_.active_bytes = 0;
    saving_.next.drops_version1 = saving_.has_version1 && allows_version3_;
}

void ReplicaStore::start_checkpoint_if_due() {
    saving_.waited_calls = saving_.finished.empty() ? 0 : saving_.waited_calls + 1;
    if (saving_.retry_calls > 0) {
        --saving_.retry_calls;
    } else if (!saving_.next.entries.empty()) {
        saving_.phase = CheckpointPhase::kTaken;  // Its write has failed.
    } else if (saving_.unsaved_bytes + saving_.unwritten_bytes >= checkpoint_due_bytes()) {
        take_active_replicas();
        saving_.phase = CheckpointPhase::kTaking;
    } else if (saving_.finished.size() >= kFinishedDue || saving_.waited_calls >= kFinishedCalls) {
        saving_.phase = CheckpointPhase::kTaking;
    }
}

std::optional<Checkpoint> ReplicaStore::next_checkpoint(const FindTrusted& find) {
    if (saving_.phase == CheckpointPhase::kIdle) start_checkpoint_if_due();
    if (saving_.phase == CheckpointPhase::kTaking) {
        take_changes(find, kTakeBytes);
        take_finished(kFinishedPerCall);
        const bool takes_more =
            !saving_.finished.empty() && saving_.next_finished < kFinishedPerCheckpoint;
        if (!saving_.taking.empty() || takes_more) return {};
        saving_.taken_frames = disk_log().sent();
        saving_.phase = CheckpointPhase::kTaken;
        saving_.waited_calls = 0;
        if (saving_.unsaved_bytes >= checkpoint_due_bytes()) saving_.retry_calls = kPatientCalls;
        if (saving_.next.entries.empty()) {
            saving_.phase = CheckpointPhase::kIdle;
            saving_.unwritten_bytes = 0;
        }
    }
    if (saving_.phase != CheckpointPhase::kTaken) return {};
    // It never speaks of what a crash can take back.
    const bool is_durable = disk_log().acknowledged() >= saving_.taken_frames;
    if (!is_durable && !mutant_on(Mutant::kCheckpointAhead)) return {};
    saving_.phase = CheckpointPhase::kWriting;
    return taken_checkpoint();
}

Checkpoint ReplicaStore::taken_checkpoint() const {
    Checkpoint checkpoint = saving_.next;
    for (CopyLog* const log : logs_)
        if (!log->is_disk()) checkpoint.unsynced.push_back(log);
    return checkpoint;
}

Status ReplicaStore::write_checkpoint(const Checkpoint& checkpoint) const {
    for (const CopyLog* log : checkpoint.unsynced) WALRUS_RETURN_IF_ERROR(log->wal().sync());
    return shared_->checkpoint_file->write(checkpoint);
}

void ReplicaStore::checkpoint_written(const Checkpoint& checkpoint, const Status& written) {
    saving_.phase = CheckpointPhase::kIdle;
    if (!written) {
        saving_.retry_calls = kPatientCalls;
        if (written.error().code == Errc::kNoSpace) return;  // Others tell of that.
        log(LogLevel::kWarn, options_.directory +
                                 ": cannot write the checkpoint, so recovery after a crash "
                                 "would take longer: " +
                                 written.error().to_string());
        return;
    }
    if (checkpoint.drops_version1) saving_.has_version1 = false;
    saving_.next = {};
    saving_.next_finished = 0;
    saving_.unwritten_bytes = 0;
}

Status ReplicaStore::close(const FindTrusted& find) {
    stop_driving();
    const Status flushed = flush();
    shared_->turns.leave(&options_.on_progress);
    WALRUS_RETURN_IF_ERROR(flushed);
    if (find) {
        constexpr std::uint64_t kEverything = ~std::uint64_t{0};
        take_active_replicas();
        take_changes(find, kEverything);
        take_finished(kEverything);
        Checkpoint last = taken_checkpoint();
        last.may_compact = false;
        if (!last.entries.empty() || last.drops_version1)
            checkpoint_written(last, write_checkpoint(last));
    }
    const Status adopted = is_first_part() ? adopted_->close() : Status();
    if (std::exchange(is_closed_, true) || ++shared_->closed_parts < shared_->parts) return adopted;
    const Status closed = shared_->wals.close();
    return closed ? adopted : closed;
}

}  // namespace walrus::replica_store
