#include "walrus/broker/remote/checkpoint_writer.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "walrus/base/crc32c.h"
#include "walrus/base/text.h"
#include "walrus/broker/mutants.h"
#include "walrus/broker/notes.h"
#include "walrus/broker/outcomes.h"
#include "walrus/broker/remote/checkpoint_reader.h"
#include "walrus/broker/remote/extent_damage.h"
#include "walrus/broker/remote/object_format.h"
#include "walrus/cluster/metadata/entry_classes.h"
#include "walrus/cluster/metadata/output_status.h"
#include "walrus/cluster/metadata/share_state.h"
#include "walrus/cluster/metadata/topics/pin.h"
#include "walrus/cluster/metadata/topics/replacement_log.h"
#include "walrus/cluster/metadata/topics/topic_lookup.h"
#include "walrus/cluster/segments/health/cluster_health.h"

namespace walrus::broker {
namespace {

constexpr std::size_t kCheckpointStepEntries = 1'000;
constexpr std::size_t kCheckpointStepBytes = 512 << 10;
constexpr std::size_t kGoalsPerReminder = 10'000;
constexpr const char* kUnpinnedReason = "records were deleted before their upload";
constexpr std::uint64_t kUploadPollMs = 100;
constexpr std::uint64_t kReminderMs = 1'000;
constexpr std::uint64_t kProgressNoteMs = 5'000;

// In a weak durability class, or with an unclean seal, a segment can end before a reported offset.
bool has_lost_cut(const cluster::Topic& topic, const PartitionCut& cut) {
    const auto at = topic.segments.lower_bound(cut.segment);
    if (at == topic.segments.end()) return true;
    const cluster::Segment& segment = at->second;
    if (segment.number != cut.segment) return segment.base < cut.end;
    return segment.state == cluster::SegmentState::kSealed &&
           segment.base + segment.length < cut.end;
}

// A group that was at a deleted offset may have produced its results only after the cut.
bool has_lost_unread_records(const CheckpointPartition& partition, Offset start_at_cut) {
    return std::ranges::any_of(partition.cursors, [&](const auto& entry) {
        return entry.second.offset >= start_at_cut && entry.second.offset < partition.start;
    });
}

// Returns the first offset that is not decided at the cut.  A compaction beyond it can have removed
// a record because of one that the checkpoint lacks or aborts.
Offset undecided_start(const PartitionCut& cut) {
    Offset start = cut.end;
    for (const records::AbortedRange& range : cut.aborted)
        if (range.marker >= cut.end) start = std::min(start, range.first);
    return start;
}

// A restored cluster assigns the offsets from `end` on again, and numbers its claims anew.
std::string restorable_share_state(std::string_view bytes, Offset end) {
    const auto stored = cluster::decode_share_state(bytes).value_or(cluster::ShareState());
    cluster::ShareState state{.start = std::min(stored.start, end)};
    std::uint64_t left = end - state.start;
    for (cluster::ShareRun run : stored.runs) {
        run.length = std::min(run.length, left);
        left -= run.length;
        if (run.length > 0) state.runs.push_back(run);
    }
    return encode(state);
}

void add_remote_log(CheckpointPartition& partition, const cluster::ClusterData& data,
                    const cluster::RemoteLog& log) {
    for (const auto& [base, extent] : log.extents)
        if (extent.base < partition.end && extent.end > partition.start)
            partition.extents.push_back({extent, data.objects.at(extent.object).size_bytes});
    partition.compacted_end = log.compacted_end;
    partition.aborted.insert(partition.aborted.end(), log.aborted.begin(), log.aborted.end());
    normalize_aborted(partition.aborted);
}

bool has_unstable_extents(const cluster::RemoteLog* log) {
    return log != nullptr && log->stable_end() < log->end();
}

// Fills in where these partitions end in an earlier checkpoint, if that is readable.  It blocks.
Status load_cuts(objectstore::ObjectStore& store, CheckpointId id,
                 std::map<cluster::TopicId, PartitionCut>& cuts) {
    const auto visit = [&](CheckpointEntry entry) {
        auto* const stored = std::get_if<CheckpointPartition>(&entry);
        if (stored != nullptr && cuts.contains(stored->id) && !stored->extents.empty())
            cuts[stored->id] = {.end = stored->end, .aborted = std::move(stored->aborted)};
    };
    const Result<Manifest> manifest = read_manifest(store, id);
    const Status status = manifest ? for_each_entry(store, *manifest, visit) : manifest.error();
    return status || is_unusable(status.error()) ? Status() : status;
}

}  // namespace

std::optional<LastCheckpoint> last_checkpoint(const cluster::ClusterData& data,
                                              const std::string& entry) {
    const auto note = data.notes.find(entry);
    if (note == data.notes.end()) return std::nullopt;
    const std::vector<std::string> words = split_words(note->second.text);
    const auto name = words.size() < 2 ? std::nullopt : parse_remote_name(words[0]);
    if (!name) return std::nullopt;
    return LastCheckpoint{name->id, leading_number(words[1])};
}

CheckpointWriter::CheckpointWriter(Parts parts, StatusCallback done)
    : parts_(std::move(parts)),
      core_(parts_.core),
      remote_(*core_.options.remote),
      done_(std::move(done)) {}

void CheckpointWriter::run(std::function<Status()> work, std::function<void()> then) {
    parts_.jobs.run(std::move(work),
                    scope_.guard([this, then = std::move(then)](const Status& status) {
                        status ? then() : end(status);
                    }));
}

void CheckpointWriter::set_notes(std::vector<cluster::Note> notes,
                                 std::function<void(cluster::Index)> then) {
    auto on_result = [this, then = std::move(then)](const Result<cluster::CommandResult>& result) {
        if (!result) return end(result.error());
        result->applied() ? then(result->index)
                          : end(command_error("metadata update", result->outcome));
    };
    core_.member->propose(cluster::SetNotes{std::move(notes)}, scope_.guard(std::move(on_result)));
}

// The index of the first command makes the id unique.  Every extent of the checkpoint is released
// only after that index, which is how the Cleaner knows what to keep.
void CheckpointWriter::start() {
    run([&store = remote_.store(), claim = parts_.claim] { return check_ownership(store, claim); },
        [this] {
            std::vector<cluster::Note> notes{
                {kCheckpointProgressNote, "collecting the end offsets"}};
            manifest_.version = core_.state().has(cluster::Feature::kExtentChecksums)
                                    ? kCheckpointFormat3
                                    : kCheckpointFormat2;
            // A delayed command of a former controller must not replace a later pin.
            cluster::Note pin = cluster::pin_note(core_.member->self());
            pin.expect_version = core_.state().note(pin.name).version;
            if (!mutant_on(Mutant::kCheckpointPinsNothing)) notes.push_back(std::move(pin));
            set_notes(std::move(notes), [this](cluster::Index index) {
                manifest_.id = cluster::make_object_id(parts_.claim.generation, index);
                manifest_.wall_ms = core_.loop.wall_ms();
                cut();
            });
        });
}

void CheckpointWriter::cut() {
    auto on_cut = [this](Result<CutEntries> entries) {
        if (!entries) return end(entries.error());
        pending_ = *std::move(entries);
        partitions_ = pending_.size();
        for (const auto& [id, entry] : pending_) ++topics_[entry.first_partition].unfinished;
        remind_at_ms_ = announce_at_ms_ = core_.loop.now_ms() + kReminderMs;
        progress_ms_ = core_.loop.now_ms();
        // Only the previous checkpoint knows the transactions in the unstable extents of an offline
        // partition.
        const auto earlier = std::make_shared<std::map<cluster::TopicId, PartitionCut>>();
        for (const auto& [id, entry] : pending_)
            if (entry.is_offline && has_unstable_extents(core_.state().data().remote_log(id)))
                earlier->try_emplace(id);
        const std::optional<LastCheckpoint> last = last_checkpoint(core_.state().data());
        if (earlier->empty() || !last) return begin_round();
        run([&store = remote_.store(), id = last->id,
             earlier] { return load_cuts(store, id, *earlier); },
            [this, earlier] {
                for (auto& [id, stored] : *earlier) pending_.at(id).cut = std::move(stored);
                begin_round();
            });
    };
    cut_ = std::make_shared<ClusterCut>(core_, parts_.transactions, parts_.must_finish,
                                        scope_.guard(on_cut));
    cut_->start();
}

// --- partitions ---

void CheckpointWriter::note_losses(const cluster::Topic& stored) {
    if (manifest_.id == 0 || cluster::is_unused_output(core_.state(), stored)) return;
    const cluster::Topic& partition =
        stored.is_companion() ? *cluster::compacted_partition(core_.state(), stored) : stored;
    const Offset shift = stored.is_companion() ? partition.compacted.base : Offset();
    for (const auto& [number, segment] : stored.segments) {
        if (segment.lost_records == 0 || segment.version < cluster::index_of(manifest_.id))
            continue;
        const LedPartition view{partition, core_.state().data().remote_log(partition.id)};
        const Offset lost =
            std::max(shift + segment.base.value + segment.length, view.stable_uploaded_end());
        if (lost >= shift + segment.end().value) continue;
        Offset& first = first_losses_.try_emplace(partition.id, lost).first->second;
        first = std::min(first, lost);
    }
}

void CheckpointWriter::begin_round() {
    damaged_.clear();
    for (const PartitionExtent& each : listed_damage(core_.state()))
        damaged_.emplace(each.topic, each.extent.object);
    if (std::exchange(earlier_uploaded_sum_, uploaded_sum_) != uploaded_sum_)
        progress_ms_ = core_.loop.now_ms();
    uploaded_sum_ = 0;
    collect(0);
}

void CheckpointWriter::collect(cluster::TopicId next) {
    auto at = pending_.lower_bound(next);
    for (std::size_t i = 0, bytes = 0;
         i < kCheckpointStepEntries && at != pending_.end() && bytes < kCheckpointStepBytes; ++i) {
        PendingTopic& whole = topics_.at(at->second.first_partition);
        const std::size_t earlier_bytes = whole.entries.size();
        const Result<bool> is_finished = add_partition(at->second, whole);
        if (!is_finished) return end(is_finished.error());
        bytes += whole.entries.size() - earlier_bytes;
        if (*is_finished && --whole.unfinished == 0)
            add_topic(std::move(topics_.extract(at->second.first_partition).mapped()));
        at = *is_finished ? pending_.erase(at) : std::next(at);
    }
    if (at == pending_.end()) return flush([this] { end_round(); });
    flush([this, next = at->first] { collect(next); });
}

Result<bool> CheckpointWriter::add_partition(CutEntry& entry, PendingTopic& whole) {
    const PartitionCut& cut = entry.cut;
    const cluster::Topic* const topic = core_.topic(entry.partition.id);
    const cluster::ClusterData& data = core_.state().data();
    const cluster::TopicRecord* const record =
        topic == nullptr ? nullptr : cluster::record_of(data, *topic).record;
    // The cut lacks the partitions that it has reached after the deletion began.
    if (topic == nullptr || (record != nullptr && record->is_deleting)) whole.is_deleted = true;
    if (whole.is_deleted) return true;
    const LedPartition view{*topic, data.remote_log(topic->id)};
    CheckpointPartition& partition = entry.partition;
    const auto loss = first_losses_.find(topic->id);
    if (!entry.is_offline &&
        (has_lost_cut(*topic, cut) || (loss != first_losses_.end() && loss->second < cut.end)))
        return Error{Errc::kBusy, fmt::format("partition {} has lost records", topic->name)};
    const bool is_uploaded = UploadGoal{cut.stable, cut.end}.is_reached(view) &&
                             (!entry.is_offline || cut.end > view.stable_uploaded_end());
    if ((entry.is_offline || !is_uploaded) && awaits_upload(entry, view)) return false;
    if (!is_uploaded && !entry.is_offline && has_unstable_extents(view.log) &&
        core_.leader_of(*topic) == cluster::kNobody)
        return Error{Errc::kBusy, fmt::format("partition {} has no leader", topic->name)};
    partition.end =
        entry.is_offline && !is_uploaded
            ? std::max({view.stable_uploaded_end(), topic->last().base, entry.log_start})
            : cut.end;
    partition.start = std::min(std::max(entry.log_start, topic->retained_start()), partition.end);
    if (partition.start > entry.log_start && allows_uploads(core_.configs, topic->config) &&
        !mutant_on(Mutant::kCheckpointPinsNothing)) {
        // Where no attempt can keep a pin, only the records that a group still needs count.
        const bool can_pin = !core_.cluster_member->health().conditions().disks.is_any_low();
        if (can_pin || has_lost_unread_records(partition, entry.log_start))
            partition.incomplete_reason = kUnpinnedReason;
    }
    if (is_uploaded)
        partition.aborted = cut.aborted;
    else if (view.stable_uploaded_end() > partition.start)
        partition.end = view.stable_uploaded_end();
    else
        partition.start = partition.end;
    if (partition.start < partition.end) add_remote_log(partition, data, *view.log);
    if (!entry.is_offline && partition.compacted_end > undecided_start(cut))
        return Error{Errc::kBusy,
                     fmt::format("partition {} was compacted before its upload", topic->name)};
    // The next attempt may keep its pin.
    const bool is_retried = !parts_.must_finish && partition.incomplete_reason == kUnpinnedReason;
    if (is_retried && !partition.incomplete_reason.empty())
        return Error{Errc::kBusy, fmt::format("partition {} is incomplete: {}", topic->name,
                                              partition.incomplete_reason)};
    partition.leader_epoch = topic->last().leader_epoch;
    write_partition(entry, whole);
    return true;
}

bool CheckpointWriter::awaits_upload(CutEntry& entry, const LedPartition& view) {
    const PartitionCut& cut = entry.cut;
    const std::uint64_t now_ms = core_.loop.now_ms();
    const cluster::NodeId leader = core_.leader_of(view.topic);
    if (leader != cluster::kNobody) offline_since_ms_.erase(cut.topic);
    if (entry.is_offline ||
        (leader == cluster::kNobody &&
         now_ms >= offline_since_ms_.try_emplace(cut.topic, now_ms).first->second +
                       remote_.options().offline_timeout_ms)) {
        entry.partition.incomplete_reason = "it is offline";
        return false;
    }
    if (!allows_uploads(core_.configs, view.topic.config)) return false;
    // Stable extents may have to wait for the end of an open transaction.
    const std::uint64_t transaction_ms =
        view.uploaded_end() >= cut.end ? core_.options.transaction_max_timeout_ms : 0;
    if (now_ms >= progress_ms_ + remote_.options().stall_timeout_ms + transaction_ms) {
        entry.partition.incomplete_reason = "its upload makes no progress";
        return false;
    }
    uploaded_sum_ += 1 + view.uploaded_end().value + view.stable_uploaded_end().value;
    if (const auto* const next =
            core_.state().data().remote_log(cluster::replacement_key(cut.topic)))
        uploaded_sum_ += next->end().value + next->stable_end().value;
    if (leader != cluster::kNobody && now_ms >= remind_at_ms_ &&
        reminders_[leader].goals.size() < kGoalsPerReminder)
        reminders_[leader].goals.push_back(
            {.topic = cut.topic, .stable = cut.stable, .end = cut.end});
    return true;
}

void CheckpointWriter::write_partition(CutEntry& entry, PendingTopic& whole) {
    CheckpointPartition& partition = entry.partition;
    ++whole.partitions;
    for (const auto& [extent, object_bytes] : partition.extents) {
        whole.size_bytes += extent.size_bytes();
        if (damaged_.contains({partition.id, extent.object}))
            partition.incomplete_reason = object_key(extent.object) + " is missing or corrupt";
    }
    if (!partition.incomplete_reason.empty())
        whole.incomplete.push_back({partition.name, partition.incomplete_reason});
    for (CheckpointNote& note : entry.share_states) {
        if (note.name.starts_with(cluster::kShareStateNotes))
            note.text = restorable_share_state(note.text, partition.end);
        append_entry(whole.entries, std::move(note));
    }
    append_entry(whole.entries, std::move(partition), manifest_.version);
}

void CheckpointWriter::add_topic(PendingTopic whole) {
    if (whole.is_deleted && !mutant_on(Mutant::kCheckpointKeepsHalfTopic)) return;
    manifest_.entries += whole.entries;
    manifest_.partition_count += whole.partitions;
    manifest_.size_bytes += whole.size_bytes;
    for (IncompletePartition& each : whole.incomplete)
        if (++manifest_.incomplete_count <= kListedIncompletePartitions)
            manifest_.incomplete.push_back(std::move(each));
}

// A leader learns its goals from the cut.  The reminders reach its successors.
void CheckpointWriter::end_round() {
    if (pending_.empty()) {
        append_entry(manifest_.entries, CheckpointNote{kClusterIdNote, parts_.cluster_id});
        return add_notes("");
    }
    const std::uint64_t now_ms = core_.loop.now_ms();
    if (!reminders_.empty()) remind_at_ms_ = now_ms + kReminderMs;
    for (const auto& [leader, call] : std::exchange(reminders_, {}))
        core_.member->call(leader, encode_call(call), core_.options.call_timeout_ms,
                           [](const Result<std::string>&) {});
    const std::string progress =
        fmt::format("waiting for the uploads of {} of {} partitions, such as {}", pending_.size(),
                    partitions_, pending_.begin()->second.partition.name);
    if (now_ms >= announce_at_ms_ && std::exchange(announced_, progress) != progress) {
        announce_at_ms_ = now_ms + kProgressNoteMs;
        core_.member->propose(cluster::SetNotes{{{kCheckpointProgressNote, progress}}},
                              [](const auto&) {});
    }
    core_.later(scope_.guard([this] { begin_round(); }), kUploadPollMs + pending_.size() / 100);
}

// --- the rest ---

void CheckpointWriter::add_notes(const std::string& next) {
    const auto& notes = core_.state().data().notes;
    auto at = notes.lower_bound(next);
    // The ACLs are copied in one step.  Otherwise, a checkpoint could have an allow without the
    // deny that was created before it.
    for (std::size_t i = 0; at != notes.end() &&
                            (i < 10 * kCheckpointStepEntries || at->first.starts_with(kAccessNote));
         ++i, ++at)
        if (cluster::class_of_entry(at->first).has(cluster::EntryClass::kInCheckpoints))
            append_entry(manifest_.entries, CheckpointNote{at->first, at->second.text});
    if (at == notes.end()) return write_manifest();
    flush([this, next = at->first] { add_notes(next); });
}

void CheckpointWriter::flush(std::function<void()> then) {
    if (manifest_.entries.size() < remote_.options().object_bytes / 8)
        return core_.later(scope_.guard(std::move(then)));
    const auto bytes = std::make_shared<const std::string>(std::exchange(manifest_.entries, {}));
    const std::string key = part_key(manifest_.id, manifest_.parts.size());
    manifest_.parts.push_back({bytes->size(), crc32c(as_bytes(*bytes))});
    run([&store = remote_.store(), key, bytes] { return write_once(store, key, *bytes); },
        std::move(then));
}

void CheckpointWriter::write_manifest() {
    manifest_.next_topic = core_.state().data().next_topic;
    manifest_.next_producer = core_.state().data().next_producer;
    manifest_.end_index = core_.state().applied_index();
    const std::uint64_t incomplete = manifest_.incomplete_count;
    const std::vector<cluster::Note> notes{
        {cluster::kLastCheckpointNote,
         fmt::format("{} {}", remote_name(manifest_.id), manifest_.wall_ms)},
        {kPartialCheckpointNote,
         incomplete == 0 ? ""
                         : fmt::format("{} {}", incomplete,
                                       describe_incomplete(incomplete, manifest_.incomplete))},
        {kCheckpointProgressNote, ""}};
    auto write = [&store = remote_.store(), claim = parts_.claim,
                  manifest = std::make_shared<const Manifest>(std::move(manifest_))]() -> Status {
        WALRUS_RETURN_IF_ERROR(check_ownership(store, claim));
        return write_once(store, manifest_key(manifest->id), encode(*manifest));
    };
    run(std::move(write), [this, notes] { set_notes(notes, [this](cluster::Index) { end({}); }); });
}

void CheckpointWriter::end(const Status& status) {
    scope_.cancel();
    std::exchange(done_, {})(status);
}

}  // namespace walrus::broker
