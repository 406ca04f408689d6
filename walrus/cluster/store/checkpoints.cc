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
// After a try that has not achieved anything.
constexpr std::uint32_t kPatientCalls = 50;

}  // namespace

FindTrusted trusted_by(const cluster::SegmentNode& node) {
    return [&node](const cluster::SegmentKey& key) -> std::optional<Trusted> {
        const cluster::Replica* copy = node.replica(key);
        if (copy == nullptr || !copy->knows_producers()) return {};
        return Trusted{copy->trusted(), &copy->producers()};
    };
}

void ReplicaStore::list_unsaved(Copy& copy, std::uint64_t bytes) {
    if (copy.adopted != nullptr) return;  // Its stream has a few records, and is read each time.
    if (bytes > 0 && !copy.log->is_disk()) bytes = bytes / kWeakShare + 1;
    copy.unsaved_bytes += bytes;
    unsaved_bytes_ += bytes;
    if (bytes == 0 || std::exchange(copy.is_listed, true)) return;
    unsaved_.push_back(copy.stream.key);
}

// False: its machine is not there yet, or speaks of another boundary than the stream.  Then what
// was saved of it before still holds.
bool ReplicaStore::save(Copy& copy, const FindTrusted& find) {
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
    copy.saved = std::make_shared<const std::string>(encode(saved));
    copy.tail = std::move(saved.tail);
    copy.index = std::move(saved.index);
    return true;
}

void ReplicaStore::take_changes(const FindTrusted& find, std::uint64_t most_bytes) {
    for (std::uint64_t cost = 0; !taking_.empty() && cost < most_bytes; cost += kEntryCost) {
        const auto found = copies_.find(taking_.back());
        taking_.pop_back();
        if (found == copies_.end()) continue;
        Copy& copy = found->second;
        copy.is_listed = false;
        if (save(copy, find)) {
            cost += copy.saved->size();
            unsaved_bytes_ -= copy.unsaved_bytes;
            unwritten_bytes_ += std::exchange(copy.unsaved_bytes, 0);
        } else if (!std::exchange(copy.is_listed, true)) {
            unsaved_.push_back(copy.stream.key);
        }
    }
}

std::uint64_t ReplicaStore::checkpoint_due_bytes() const {
    return std::max(options_.checkpoint_every_bytes, kBytesPerByte * checkpoint_bytes_);
}

std::optional<Checkpoint> ReplicaStore::next_checkpoint(const FindTrusted& find) {
    if (phase_ == CheckpointPhase::kIdle) {
        if (unsaved_bytes_ + unwritten_bytes_ < checkpoint_due_bytes()) return {};
        if (patience_ > 0) {
            --patience_;
            return {};
        }
        taking_ = std::exchange(unsaved_, {});
        phase_ = CheckpointPhase::kTaking;
    }
    if (phase_ == CheckpointPhase::kTaking) {
        take_changes(find, kTakeBytes);
        if (!taking_.empty()) return {};
        taken_frames_ = logs_->disk().sent();
        phase_ = CheckpointPhase::kTaken;
        if (unsaved_bytes_ >= checkpoint_due_bytes()) patience_ = kPatientCalls;
        if (unwritten_bytes_ == 0) phase_ = CheckpointPhase::kIdle;
    }
    if (phase_ != CheckpointPhase::kTaken) return {};
    // It never speaks of what a crash can take back.
    const bool is_durable = logs_->disk().acknowledged() >= taken_frames_;
    if (!is_durable && !mutant_on(Mutant::kCheckpointAhead)) return {};
    phase_ = CheckpointPhase::kWriting;
    return all_saved();
}

Checkpoint ReplicaStore::all_saved() const {
    Checkpoint checkpoint{.identity = identity_};
    for (const auto& [key, copy] : copies_) {
        if (copy.saved != nullptr) checkpoint.entries.push_back(copy.saved);
    }
    for (const auto& log : logs_->all())
        if (!log->is_disk()) checkpoint.unsynced.push_back(log.get());
    return checkpoint;
}

Status ReplicaStore::write_checkpoint(const Checkpoint& checkpoint) const {
    for (const CopyLog* log : checkpoint.unsynced) WALRUS_RETURN_IF_ERROR(log->wal().sync());
    return replica_store::write_checkpoint(*env_, options_.directory, checkpoint);
}

void ReplicaStore::checkpoint_written(const Checkpoint& checkpoint, const Status& written) {
    phase_ = CheckpointPhase::kIdle;
    if (!written) {
        patience_ = kPatientCalls;
        if (written.error().code == Errc::kNoSpace) return;  // Others tell of that.
        log(LogLevel::kWarn, options_.directory +
                                 ": cannot write the checkpoint, so recovery after a crash "
                                 "would take longer: " +
                                 written.error().to_string());
        return;
    }
    unwritten_bytes_ = 0;
    checkpoint_bytes_ = 0;
    for (const auto& entry : checkpoint.entries) checkpoint_bytes_ += entry->size();
}

Status ReplicaStore::close(const FindTrusted& find) {
    stop_driving();
    WALRUS_RETURN_IF_ERROR(flush());
    const bool has_news = unsaved_bytes_ + unwritten_bytes_ > 0;
    if (find && has_news) {
        taking_.insert(taking_.end(), unsaved_.begin(), unsaved_.end());
        unsaved_.clear();
        take_changes(find, ~std::uint64_t{0});
        const Checkpoint last = all_saved();
        checkpoint_written(last, write_checkpoint(last));
    }
    const Status adopted = adopted_->close();
    const Status closed = logs_->close();
    return closed ? adopted : closed;
}

}  // namespace walrus::replica_store
