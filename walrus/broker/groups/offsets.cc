#include "walrus/broker/groups/offsets.h"

#include <fmt/format.h>

#include <algorithm>
#include <set>
#include <utility>

#include "walrus/broker/coordinator/coordinator_runtime.h"
#include "walrus/broker/groups/group_types.h"
#include "walrus/broker/groups/groups.h"
#include "walrus/broker/groups/logs/group_calls.h"
#include "walrus/broker/groups/logs/group_mover.h"
#include "walrus/broker/groups/logs/log_offsets.h"
#include "walrus/broker/notes.h"
#include "walrus/broker/outcomes.h"
#include "walrus/broker/share/share_operations.h"
#include "walrus/broker/transactions/transaction_coordinator.h"

namespace walrus::broker {

using cluster::Outcome;

namespace {

constexpr std::uint64_t kLoadRetryMs = 50;
// One command deletes at most this many offsets.
constexpr std::size_t kAtomicDeletions = 1'024;
// Of the clients' metadata in one command; the metadata log takes a few MiB.
constexpr std::size_t kMaxCommandBytes = 256 << 10;

bool is_shared(std::string_view group) {
    return group.empty();
}

Error metadata_too_large(const OffsetCommit& offset) {
    return {Errc::kInvalidArgument,
            fmt::format("cannot commit an offset of partition {}-{}: its metadata is {} bytes, the "
                        "limit is {}",
                        offset.topic, offset.partition, offset.committed.metadata.size(),
                        cluster::kMaxCommitMetadataBytes)};
}

// Converts the offsets that can be stored.  `status` gets the error of one of the others.
std::vector<PartitionOffset> offsets_for_log(MainCore& core, std::string_view group,
                                             std::vector<OffsetCommit> offsets, Status& status) {
    std::vector<PartitionOffset> converted;
    converted.reserve(offsets.size());
    std::uint32_t replication_factor = 0;
    for (OffsetCommit& offset : offsets) {
        const cluster::Topic* const topic = core.find(offset.topic, offset.partition);
        if (topic == nullptr) {
            status = no_topic(offset.topic);
        } else if (offset.committed.metadata.size() > cluster::kMaxCommitMetadataBytes) {
            status = metadata_too_large(offset);
        } else {
            replication_factor = std::max(replication_factor, topic->config.replication_factor);
            converted.push_back({topic->id, std::move(offset.committed)});
        }
    }
    // This starts to add replicas to the log if the records survive more failures than it does.
    if (cluster::coordinator_target_factor(replication_factor) >
        cluster::coordinator_target_factor(1))
        core.coordinators->writable_log(group, replication_factor);
    return converted;
}

Error group_coordinator_changed() {
    return {Errc::kFenced, "cannot change the group: the coordinator has changed"};
}

Error cursor_was_taken() {
    return {Errc::kFenced, "cannot move the shared cursor: another broker now owns it"};
}

}  // namespace

// Answered when all of its parts have ended; a part whose callback never runs leaves it open, and
// is never taken for a success.
struct ClusterOffsets::Job {
    std::string group;
    StatusCallback done;
    std::size_t parts_left = 1;  // And who makes the parts.
    Status status = {};

    void end_part(Status ended = {}) {
        if (status && !ended) status = std::move(ended);
        if (--parts_left == 0) done(std::move(status));
    }
};

ClusterOffsets::ClusterOffsets(MainCore& core, TransactionCoordinator& transactions)
    : core_(core),
      transactions_(transactions),
      kept_(core, kGroupNotes, kGroupChunkNotes),
      writer_(core),
      operations_(core, std::bind_front(&ClusterOffsets::plan, this)) {
    core_.group_operations = &operations_;
}

ClusterOffsets::~ClusterOffsets() {
    core_.loop.cancel(retry_);
}

// --- moving ---

void ClusterOffsets::commit(std::string_view group, std::vector<OffsetCommit> offsets,
                            StatusCallback done) {
    if (core_.is_closed) return done(broker_closed());
    if (group.size() > cluster::kMaxNameBytes)
        return done(
            Error{Errc::kInvalidArgument,
                  fmt::format("cannot commit offsets: the group id is {} bytes, the limit is {}",
                              group.size(), cluster::kMaxNameBytes)});
    if (is_in_a_log(group)) {
        Status rejected;
        auto converted = offsets_for_log(core_, group, std::move(offsets), rejected);
        if (!rejected) done = [rejected, done = std::move(done)](const Status&) { done(rejected); };
        return core_.log_offsets->commit(group, std::move(converted), std::move(done));
    }
    if (!is_shared(group) && transactions_.is_loading())
        return transactions_.when_loaded([this, group = std::string(group),
                                          offsets = std::move(offsets),
                                          done = std::move(done)](const Status& loaded) {
            loaded ? commit(group, offsets, done) : done(loaded);
        });
    const auto job = std::make_shared<Job>(Job{std::string(group), std::move(done)});
    std::set<PendingOffsets::Key> superseded;
    std::vector<cluster::CursorCommit> superseding;
    cluster::GroupOffsetChanges changes{.group = job->group};
    for (auto& [name, partition, committed] : offsets) {
        const cluster::Topic* topic = core_.find(name, partition);
        if (topic != nullptr && committed.metadata.size() <= cluster::kMaxCommitMetadataBytes &&
            transactions_.pending_offsets().contains({job->group, topic->id})) {
            superseded.emplace(job->group, topic->id);
            superseding.push_back({.topic = topic->id,
                                   .consumer = job->group,
                                   .offset = committed.offset,
                                   .note = note_of(committed)});
            continue;
        }
        const bool fits = committed.metadata.size() <= cluster::kMaxCommitMetadataBytes;
        if (topic != nullptr && fits && !is_shared(group)) {
            changes.commits.push_back(
                {topic->id, committed.offset, note_of(committed), committed.expire_time_ms});
            continue;
        }
        ++job->parts_left;
        if (topic == nullptr)
            job->end_part(no_topic(name));
        else if (!fits)
            job->end_part(metadata_too_large({name, partition, committed}));
        else
            waiting_.push_back({job, topic->id, std::move(committed)});
    }
    ++job->parts_left;
    writer_.submit(std::move(changes), [job](Status status) { job->end_part(std::move(status)); });
    if (!superseding.empty()) {
        ++job->parts_left;
        transactions_.supersede_offsets(std::move(superseded), std::move(superseding),
                                        [job](Status status) { job->end_part(std::move(status)); });
    }
    flush();
    job->end_part();
}

// The member is checked again because the offsets are ordered in the group only when they are
// submitted to its log.  A later generation is stored after them, and so finds them pending.
void ClusterOffsets::commit_in_transaction(TransactionalCommit commit) {
    if (!is_in_a_log(commit.group))
        return transactions_.add_offsets(
            commit.who, commit.group, commit.offsets,
            [done = commit.done](ErrorCode error, const Transactor&) { done(error); },
            commit.adds_group);
    if (commit.group.size() > cluster::kMaxNameBytes)
        return commit.done(ErrorCode::kInvalidGroupId);
    const JoinTransactionCall call{
        commit.who.name, static_cast<cluster::ProducerId>(commit.who.producer),
        static_cast<std::uint16_t>(commit.who.epoch), commit.group, commit.adds_group};
    auto on_joined = [this, alive = std::weak_ptr(core_.alive),
                      is_current = core_.log_offsets->begin_join(call.group, call.producer),
                      commit = std::move(commit)](ErrorCode error,
                                                  const TransactionSerial& transaction) mutable {
        if (alive.expired() || core_.is_closed)
            return commit.done(ErrorCode::kCoordinatorNotAvailable);
        if (!is_current() && error == ErrorCode::kNone)
            error = ErrorCode::kCoordinatorLoadInProgress;
        if (error == ErrorCode::kNone) error = commit.check_member();
        if (error != ErrorCode::kNone) return commit.done(error);
        Status rejected;
        auto converted = offsets_for_log(core_, commit.group, std::move(commit.offsets), rejected);
        if (!rejected)
            return commit.done(rejected.error().code == Errc::kNotFound
                                   ? ErrorCode::kUnknownTopicOrPartition
                                   : ErrorCode::kOffsetMetadataTooLarge);
        core_.log_offsets->add_pending(
            commit.group, transaction, std::move(converted),
            [done = std::move(commit.done)](const Status& status) { done(commit_error(status)); });
    };
    join_transaction(core_, call, std::move(on_joined));
}

void ClusterOffsets::keep_group(std::string_view group, std::string image, StatusCallback done) {
    is_in_a_log(group) ? core_.log_offsets->keep_group(group, std::move(image), std::move(done))
                       : kept_.keep(group, std::move(image), std::move(done));
}

void ClusterOffsets::append_group(std::string_view group, std::string_view bytes,
                                  StatusCallback done) {
    is_in_a_log(group) ? core_.log_offsets->append_group(group, std::string(bytes), std::move(done))
                       : kept_.append(group, bytes, std::move(done));
}

void ClusterOffsets::flush() {
    if (flushing_ || waiting_.empty() || core_.is_closed) return;
    cluster::CommitCursors command;
    std::vector<Part> parts;
    std::size_t bytes = 0;
    while (!waiting_.empty() && parts.size() < cluster::kMaxCommitsPerCommand &&
           bytes < kMaxCommandBytes) {
        Part part = std::move(waiting_.front());
        waiting_.pop_front();
        const cluster::Topic* topic = core_.topic(part.topic);
        const auto* cursors = topic == nullptr ? nullptr : &topic->cursors;
        const auto found =
            cursors == nullptr ? decltype(cursors->end()){} : cursors->find(part.job->group);
        if (cursors == nullptr || found == cursors->end() ||
            found->second.owner != core_.member->self()) {
            part.job->end_part(cursor_was_taken());
            continue;
        }
        bytes += part.committed.metadata.size();
        command.commits.push_back({.topic = part.topic,
                                   .consumer = part.job->group,
                                   .generation = found->second.generation,
                                   .offset = part.committed.offset,
                                   .note = note_of(part.committed)});
        parts.push_back(std::move(part));
    }
    if (parts.empty()) return;
    flushing_ = true;
    core_.member->propose(
        std::move(command),
        [this, parts = std::move(parts)](const Result<cluster::CommandResult>& result) mutable {
            flushing_ = false;
            on_flushed(std::move(parts), result);
            flush();
        });
}

void ClusterOffsets::on_flushed(std::vector<Part> parts,
                                const Result<cluster::CommandResult>& result) {
    for (std::size_t i = 0; i < parts.size(); ++i) {
        Part& part = parts[i];
        if (!result) {
            part.job->end_part(result.error());
            continue;
        }
        const Outcome outcome = i < result->items.size() ? result->items[i] : result->outcome;
        if (outcome == Outcome::kApplied) {
            part.job->end_part();
            continue;
        }
        if (outcome == Outcome::kStaleEpoch || outcome == Outcome::kStaleVersion)
            part.job->end_part(cursor_was_taken());
        else
            part.job->end_part(command_error("cannot commit an offset", outcome));
    }
}

void ClusterOffsets::acquire(std::string_view group, std::string_view topic, std::int32_t partition,
                             StatusCallback done) {
    if (core_.is_closed) return done(broker_closed());
    const cluster::Topic* found = core_.find(topic, partition);
    if (found == nullptr) return done(no_topic(topic));
    cluster::AcquireCursor command{
        .topic = found->id, .consumer = std::string(group), .owner = core_.member->self()};
    if (const auto cursor = found->cursors.find(command.consumer); cursor != found->cursors.end()) {
        if (cursor->second.owner == command.owner) return done({});
        command.expect_generation = cursor->second.generation;
    }
    core_.member->propose(
        std::move(command), [done = std::move(done)](const Result<cluster::CommandResult>& result) {
            // Not known is as good as not: nothing was given out, and asking again is harmless.
            if (!result) return done(Error{Errc::kBusy, result.error().message});
            if (result->applied()) return done({});
            const bool was_taken = result->outcome == Outcome::kStaleVersion;
            done(was_taken ? cursor_was_taken()
                           : command_error("cannot acquire the shared cursor", result->outcome));
        });
}

bool ClusterOffsets::deletes_atomically(std::string_view group, std::size_t count) const {
    return count <= kAtomicDeletions && !transactions_.is_loading() && !has_pending_offsets(group);
}

std::vector<cluster::TopicId> ClusterOffsets::ids_of(
    const std::vector<TopicPartition>& places) const {
    std::vector<cluster::TopicId> ids;
    for (const TopicPartition& place : places)
        if (const cluster::Topic* const topic = core_.find(place.topic, place.partition))
            ids.push_back(topic->id);
    return ids;
}

void ClusterOffsets::forget_group(std::string_view group, StatusCallback done) {
    if (is_in_a_log(group)) return core_.log_offsets->forget_group(group, std::move(done));
    const bool is_atomic =
        kept_.find(group).empty() && deletes_atomically(group, partitions_of(group).size());
    operations_.run(std::string(group), {GroupOperation::Kind::kDeleteGroup}, is_atomic,
                    std::move(done));
}

void ClusterOffsets::forget_offsets(std::string_view group, std::vector<TopicPartition> places,
                                    StatusCallback done) {
    if (core_.is_closed) return done(broker_closed());
    const std::string name(group);
    const std::vector<cluster::TopicId> partitions = ids_of(places);
    if (is_in_a_log(group))
        return core_.log_offsets->forget_offsets(group, partitions, std::move(done));
    // The group may have members, whose commits need not wait for a single command.
    if (deletes_atomically(group, partitions.size())) {
        // A member gets its assignment only after the group is persisted, which voids the command.
        return writer_.submit({.group = name,
                               .observed_index = core_.state().applied_index(),
                               .deletions = {partitions.rbegin(), partitions.rend()},
                               .guard = group_note(group)},
                              std::move(done));
    }
    GroupOperation operation{GroupOperation::Kind::kDeleteOffsets};
    for (const cluster::TopicId id : partitions) operation.offsets[id] = GroupOperation::kDeleted;
    operations_.run(name, operation, false, std::move(done));
}

GroupSteps ClusterOffsets::plan(const std::string& group, const GroupOperation& operation) {
    // A log needs no stored operation for its consumer groups, but finishes those of the
    // controller.
    if (operation.kind == GroupOperation::Kind::kDeleteGroup && is_in_a_log(group))
        return {[this, group](const StatusCallback& done) { forget_group(group, done); }};
    if (operation.kind == GroupOperation::Kind::kDeleteGroup)
        // The offsets are looked up last, because earlier commits and transactions may add some.
        return {[this, group](const StatusCallback& done) { kept_.keep(group, "", done); },
                [this, group](const StatusCallback& done) {
                    discard_pending(group, std::nullopt, done);
                },
                [this, group](const StatusCallback& done) { writer_.drain(group, done); },
                [this, group](const StatusCallback& done) {
                    delete_cursors(group, partitions_of(group), done);
                }};
    if (operation.kind != GroupOperation::Kind::kDeleteOffsets)
        return plan_share_operation(core_, group, operation);
    std::vector<cluster::TopicId> ids;
    ids.reserve(operation.offsets.size());
    for (const auto& [id, offset] : operation.offsets) ids.push_back(id);
    if (is_in_a_log(group))
        return {[this, group, ids](const StatusCallback& done) {
            core_.log_offsets->forget_offsets(group, ids, done);
        }};
    return {[this, group, ids](const StatusCallback& done) { discard_pending(group, ids, done); },
            [this, group, ids](const StatusCallback& done) { delete_cursors(group, ids, done); }};
}

void ClusterOffsets::expire_offsets(std::string_view group,
                                    const std::vector<TopicPartition>& places,
                                    std::function<void(const Result<std::size_t>&)> done) {
    if (core_.is_closed) return done(broker_closed());
    if (is_in_a_log(group))
        return core_.log_offsets->expire_offsets(group, ids_of(places), std::move(done));
    if (is_shared(group) || transactions_.is_loading() || operations_.is_running(group))
        return done(Error{Errc::kBusy, "cannot expire offsets: the coordinator is not ready"});
    cluster::GroupOffsetChanges changes{.group = std::string(group),
                                        .observed_index = core_.state().applied_index(),
                                        .guard = group_note(group)};
    for (const TopicPartition& place : places) {
        const cluster::Topic* const topic = core_.find(place.topic, place.partition);
        if (topic != nullptr &&
            !transactions_.pending_offsets().contains({changes.group, topic->id}))
            changes.deletions.push_back(topic->id);
    }
    const std::size_t count = changes.deletions.size();
    writer_.submit(std::move(changes), [count, done = std::move(done)](const Status& status) {
        status ? done(count) : done(status.error());
    });
}

void ClusterOffsets::discard_pending(const std::string& group,
                                     const std::optional<std::vector<cluster::TopicId>>& partitions,
                                     const StatusCallback& done) {
    if (transactions_.is_loading())
        return transactions_.when_loaded([this, group, partitions, done](const Status& loaded) {
            loaded ? discard_pending(group, partitions, done) : done(loaded);
        });
    const PendingOffsets& pending = transactions_.pending_offsets();
    std::set<PendingOffsets::Key> keys;
    for (const cluster::TopicId partition : partitions ? *partitions : pending.partitions_of(group))
        if (pending.contains({group, partition})) keys.emplace(group, partition);
    if (keys.empty()) return done({});
    transactions_.supersede_offsets(std::move(keys), {}, done);
}

void ClusterOffsets::delete_cursors(const std::string& group,
                                    const std::vector<cluster::TopicId>& topics,
                                    StatusCallback done) {
    // The index removes its last partition fastest, so the order is descending.
    writer_.submit({.group = group, .deletions = {topics.rbegin(), topics.rend()}},
                   std::move(done));
}

// --- coordinating ---

// Every broker rejects the empty group id itself.
Status ClusterOffsets::coordinates(std::string_view group) const {
    if (!core_.has_group_logs) return controls();
    return is_shared(group) && !core_.is_closed ? Status() : core_.log_offsets->coordinates(group);
}

// No broker lists the groups of a log during its failover, so the controller makes the client wait.
// The groups of an offline log are left out, as in Kafka.
Status ClusterOffsets::lists_groups() const {
    if (!core_.has_group_logs) return controls();
    WALRUS_RETURN_IF_ERROR(core_.log_offsets->has_loaded_all());
    if (core_.group_mover->is_any_waiting())
        return Error{Errc::kBusy, "consumer groups are being moved to their coordinators"};
    if (core_.member->controller() != core_.self()) return {};
    for (std::uint32_t number = 1; number <= cluster::kCoordinatorLogs; ++number)
        if (const cluster::Topic* const log = core_.coordinators->partition(number);
            log != nullptr && core_.leader_of(*log) == cluster::kNobody &&
            !core_.coordinators->is_offline(number))
            return Error{Errc::kBusy, fmt::format("the log {} has no leader", log->name)};
    return {};
}

Status ClusterOffsets::controls() const {
    if (core_.is_closed) return broker_closed();
    if (core_.member->controller() != core_.self())
        return Error{Errc::kNotLeader, "this broker is not the controller"};
    if (!loaded_)
        return Error{Errc::kBusy, "the group coordinator is loading the committed offsets"};
    return {};
}

void ClusterOffsets::controller_changed() {
    ++reign_;
    loaded_ = false;
    if (!core_.has_group_logs) stop_coordinating();
    if (!core_.is_closed && core_.member->controller() == core_.self()) load();
}

void ClusterOffsets::stop_coordinating() {
    operations_.stop(kAllLogs, group_coordinator_changed());
    kept_.fence(kAllLogs);
    // A commit that was proposed later could replace what the next coordinator has committed.
    writer_.fail_queued(group_coordinator_changed());
}

void ClusterOffsets::groups_moved() {
    stop_coordinating();
    for (std::uint32_t log = 1; log <= cluster::kCoordinatorLogs; ++log)
        if (core_.coordinators->leads(log)) operations_.resume(log);
}

// The leadership is an entry of the metadata, so the leader has all commands of earlier leaders.
void ClusterOffsets::leadership_changed(std::uint32_t log) {
    if (!core_.has_group_logs) return;
    core_.coordinators->leads(log) ? operations_.resume(log)
                                   : operations_.stop(log, group_coordinator_changed());
}

// Offsets that an earlier coordinator committed must be known here before any is told.
void ClusterOffsets::load() {
    core_.member->read_barrier([this, reign = reign_](const Status& status) {
        if (reign != reign_ || core_.is_closed) return;
        if (status) {
            loaded_ = true;
            if (!core_.has_group_logs) operations_.resume(kAllLogs);
            return;
        }
        core_.loop.cancel(retry_);
        retry_ = core_.loop.after_ms(kLoadRetryMs, [this, reign] {
            retry_ = 0;
            if (reign == reign_ && !core_.is_closed) load();
        });
    });
}

void ClusterOffsets::close() {
    ++reign_;
    operations_.stop(kAllLogs, broker_closed());
    kept_.close();
    writer_.fail_queued(broker_closed());
    for (Part& part : std::exchange(waiting_, {})) part.job->end_part(broker_closed());
}

}  // namespace walrus::broker
