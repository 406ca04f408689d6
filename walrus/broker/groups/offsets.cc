#include "walrus/broker/groups/offsets.h"

#include <fmt/format.h>

#include <algorithm>
#include <set>
#include <tuple>
#include <utility>

#include "walrus/broker/outcomes.h"
#include "walrus/broker/topics/topic_names.h"
#include "walrus/broker/transactions/transaction_coordinator.h"

namespace walrus::broker {

using cluster::Outcome;

namespace {

constexpr std::uint64_t kLoadRetryMs = 50;
constexpr int kTries = 5;
// Of the clients' metadata in one command; the metadata log takes a few MiB.
constexpr std::size_t kMaxCommandBytes = 256 << 10;

bool is_shared(std::string_view group) {
    return group.empty();
}

CommittedOffset committed_of(const cluster::Cursor& cursor) {
    return {.offset = cursor.offset,
            .leader_epoch = static_cast<std::int32_t>(cursor.note.leader_epoch),
            .metadata = cursor.note.metadata,
            .commit_time_ms = cursor.note.commit_time_ms};
}

Error taken(std::string_view group) {
    if (is_shared(group))
        return {Errc::kFenced, "cannot move the shared cursor: another broker now owns it"};
    return {
        Errc::kFenced,
        fmt::format(
            "cannot commit offsets of consumer group '{}': another broker is now its coordinator",
            group)};
}

}  // namespace

// Answered when all of its parts have ended; a part whose callback never runs leaves it open, and
// is never taken for a success.
struct ClusterOffsets::Job {
    std::string group;
    StatusCallback done;
    std::size_t parts_left = 1;  // And who makes the parts.
    Status status = {};
    // The coordinator's term.  A deposed coordinator must not overwrite its successor's offsets.
    std::uint64_t term = 0;

    void end_part(Status ended = {}) {
        if (status && !ended) status = std::move(ended);
        if (--parts_left == 0) done(std::move(status));
    }
};

ClusterOffsets::~ClusterOffsets() {
    core_.loop.cancel(retry_);
}

// --- moving ---

void ClusterOffsets::commit(std::string_view group, std::vector<OffsetCommit> offsets,
                            StatusCallback done) {
    if (core_.member == nullptr) return done(broker_closed());
    if (group.size() > cluster::kMaxNameBytes)
        return done(
            Error{Errc::kInvalidArgument,
                  fmt::format("cannot commit offsets: the group id is {} bytes, the limit is {}",
                              group.size(), cluster::kMaxNameBytes)});
    if (!is_shared(group) && transactions_.is_loading())
        return transactions_.when_loaded([this, group = std::string(group),
                                          offsets = std::move(offsets),
                                          done = std::move(done)](const Status& loaded) {
            loaded ? commit(group, offsets, done) : done(loaded);
        });
    const auto job = std::make_shared<Job>(Job{std::string(group), std::move(done)});
    if (!is_shared(group)) job->term = core_.member->controller_term();
    std::set<PendingOffsets::Key> superseded;
    std::vector<cluster::CursorCommit> superseding;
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
        ++job->parts_left;
        if (topic == nullptr)
            job->end_part(no_topic(name));
        else if (committed.metadata.size() > cluster::kMaxCommitMetadataBytes)
            job->end_part(Error{Errc::kInvalidArgument,
                                fmt::format("cannot commit an offset of partition {}-{}: its "
                                            "metadata is {} bytes, the limit is {}",
                                            name, partition, committed.metadata.size(),
                                            cluster::kMaxCommitMetadataBytes)});
        else
            start({job, topic->id, std::move(committed)});
    }
    if (!superseding.empty()) {
        ++job->parts_left;
        transactions_.supersede_offsets(std::move(superseded), std::move(superseding),
                                        [job](Status status) { job->end_part(std::move(status)); });
    }
    flush();
    job->end_part();
}

// Who owns the cursor moves it, together with others; everybody else takes it.
void ClusterOffsets::start(Part part) {
    const cluster::Topic* topic = core_.topic(part.topic);
    if (topic == nullptr)
        return part.job->end_part(
            Error{Errc::kNotFound, "cannot commit an offset: the topic was deleted"});
    const auto taking = taking_.find({part.topic, part.job->group});
    if (taking != taking_.end()) return taking->second.push_back(std::move(part));
    const auto found = topic->cursors.find(part.job->group);
    const cluster::Cursor* cursor = found == topic->cursors.end() ? nullptr : &found->second;
    const bool is_ours = cursor != nullptr && cursor->owner == core_.member->self();
    if (is_ours) return waiting_.push_back(std::move(part));
    if (is_shared(part.job->group)) return part.job->end_part(taken(""));
    take_over(std::move(part), cursor);
}

void ClusterOffsets::take_over(Part part, const cluster::Cursor* found) {
    cluster::AcquireCursor command{.topic = part.topic,
                                   .consumer = part.job->group,
                                   .owner = core_.member->self(),
                                   .expect_generation = found == nullptr ? 0 : found->generation,
                                   .reset_to = part.committed.offset,
                                   .anywhere = true,
                                   .note = note_of(part.committed)};
    taking_[{part.topic, part.job->group}] = {};
    const std::uint64_t term = part.job->term;
    core_.member->propose_in_term(
        term, std::move(command),
        [this, part = std::move(part)](const Result<cluster::CommandResult>& result) mutable {
            on_taken_over(std::move(part), result);
        });
}

// What waits behind it goes on before anybody is answered, who may commit more.
void ClusterOffsets::on_taken_over(Part part, const Result<cluster::CommandResult>& result) {
    auto behind = taking_.extract({part.topic, part.job->group});
    const std::shared_ptr<Job> job = part.job;
    // Another node was faster.
    const bool again = result && result->outcome == Outcome::kStaleVersion &&
                       ++part.tries < kTries && core_.member != nullptr;
    if (again) start(std::move(part));
    if (!behind.empty())
        for (Part& next : behind.mapped()) start(std::move(next));
    flush();
    if (again) return;
    if (!result) return job->end_part(result.error());
    if (result->applied()) return job->end_part();
    const bool was_taken = result->outcome == Outcome::kStaleVersion;
    job->end_part(was_taken ? taken(job->group)
                            : command_error("cannot commit an offset", result->outcome));
}

void ClusterOffsets::flush() {
    if (flushing_ || waiting_.empty() || core_.member == nullptr) return;
    cluster::CommitCursors command;
    std::vector<Part> parts;
    std::size_t bytes = 0;
    while (!waiting_.empty() && parts.size() < cluster::kMaxCommitsPerCommand &&
           bytes < kMaxCommandBytes) {
        if (!parts.empty() && waiting_.front().job->term != parts.front().job->term) break;
        Part part = std::move(waiting_.front());
        waiting_.pop_front();
        const cluster::Topic* topic = core_.topic(part.topic);
        const auto* cursors = topic == nullptr ? nullptr : &topic->cursors;
        const auto found =
            cursors == nullptr ? decltype(cursors->end()){} : cursors->find(part.job->group);
        if (cursors == nullptr || found == cursors->end() ||
            found->second.owner != core_.member->self()) {
            part.job->end_part(taken(part.job->group));
            continue;
        }
        bytes += part.committed.metadata.size();
        command.commits.push_back({.topic = part.topic,
                                   .consumer = part.job->group,
                                   .generation = found->second.generation,
                                   .offset = part.committed.offset,
                                   .anywhere = !is_shared(part.job->group),
                                   .note = note_of(part.committed)});
        parts.push_back(std::move(part));
    }
    if (parts.empty()) return;
    flushing_ = true;
    const std::uint64_t term = parts.front().job->term;
    core_.member->propose_in_term(
        term, std::move(command),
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
            part.job->end_part(taken(part.job->group));
        else
            part.job->end_part(command_error("cannot commit an offset", outcome));
    }
}

void ClusterOffsets::acquire(std::string_view group, std::string_view topic, std::int32_t partition,
                             StatusCallback done) {
    if (core_.member == nullptr) return done(broker_closed());
    const cluster::Topic* found = core_.find(topic, partition);
    if (found == nullptr) return done(no_topic(topic));
    cluster::AcquireCursor command{
        .topic = found->id, .consumer = std::string(group), .owner = core_.member->self()};
    if (const auto cursor = found->cursors.find(command.consumer); cursor != found->cursors.end()) {
        if (cursor->second.owner == command.owner) return done({});
        command.expect_generation = cursor->second.generation;
    }
    core_.member->propose(std::move(command), [group = std::string(group), done = std::move(done)](
                                                  const Result<cluster::CommandResult>& result) {
        // Not known is as good as not: nothing was given out, and asking again is harmless.
        if (!result) return done(Error{Errc::kBusy, result.error().message});
        if (result->applied()) return done({});
        const bool was_taken = result->outcome == Outcome::kStaleVersion;
        done(was_taken ? taken(group)
                       : command_error("cannot acquire the shared cursor", result->outcome));
    });
}

// The cursors are looked up last, because a transaction may create some until its offsets are gone.
void ClusterOffsets::forget_group(std::string_view group, StatusCallback done) {
    const std::string consumer(group);
    const auto on_discarded = [this, consumer, done](const Status& status) {
        if (!status || core_.member == nullptr) return done(status ? broker_closed() : status);
        std::vector<cluster::TopicId> topics;
        for (const auto& [id, topic] : core_.state().data().topics)
            if (topic.cursors.contains(consumer)) topics.push_back(id);
        delete_cursors(consumer, topics, done);
    };
    kept_.keep(group, "", [this, consumer, on_discarded](const Status& status) {
        status ? discard_pending(consumer, std::nullopt, on_discarded) : on_discarded(status);
    });
}

void ClusterOffsets::forget_offsets(std::string_view group, std::vector<TopicPartition> places,
                                    StatusCallback done) {
    const std::string consumer(group);
    std::vector<cluster::TopicId> topics;
    for (const TopicPartition& place : places)
        if (const cluster::Topic* topic = core_.find(place.topic, place.partition))
            topics.push_back(topic->id);
    discard_pending(consumer, topics,
                    [this, consumer, topics, done = std::move(done)](const Status& status) {
                        if (!status || core_.member == nullptr)
                            return done(status ? broker_closed() : status);
                        delete_cursors(consumer, topics, done);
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
    const auto job = std::make_shared<Job>(Job{group, std::move(done)});
    std::vector<cluster::DeleteCursor> commands;  // Each may change what is looked at here.
    for (const cluster::TopicId id : topics) {
        const cluster::Topic* topic = core_.topic(id);
        if (topic == nullptr) continue;
        const auto cursor = topic->cursors.find(group);
        if (cursor != topic->cursors.end())
            commands.push_back({id, group, cursor->second.generation});
    }
    job->parts_left += commands.size();
    for (cluster::DeleteCursor& command : commands)
        core_.member->propose(
            std::move(command), [job](const Result<cluster::CommandResult>& result) {
                if (!result) return job->end_part(result.error());
                const bool gone = result->applied() || result->outcome == Outcome::kNotFound;
                job->end_part(
                    gone ? Status()
                         : command_error("cannot delete a committed offset", result->outcome));
            });
    job->end_part();
}

// --- looking ---

std::optional<CommittedOffset> ClusterOffsets::committed(std::string_view group,
                                                         std::string_view topic,
                                                         std::int32_t partition) const {
    const cluster::Topic* found = core_.find(topic, partition);
    if (found == nullptr) return std::nullopt;
    const auto cursor = found->cursors.find(std::string(group));
    if (cursor == found->cursors.end()) return std::nullopt;
    return committed_of(cursor->second);
}

std::vector<OffsetCommit> ClusterOffsets::of_group(std::string_view group) const {
    std::vector<OffsetCommit> all;
    if (core_.member == nullptr) return all;
    const std::string consumer(group);
    for (const auto& [name, id] : core_.state().data().topic_ids) {
        const auto place = parse_cluster_topic(name);
        const cluster::Topic* topic = core_.topic(id);
        if (!place || topic == nullptr) continue;
        const auto cursor = topic->cursors.find(consumer);
        if (cursor == topic->cursors.end()) continue;
        all.push_back({std::string(place->topic), place->partition, committed_of(cursor->second)});
    }
    // By the cluster's names "t", "t-b", "t/1": not the order of topic and partition.
    std::ranges::sort(all, [](const OffsetCommit& a, const OffsetCommit& b) {
        return std::tie(a.topic, a.partition) < std::tie(b.topic, b.partition);
    });
    return all;
}

std::vector<std::string> ClusterOffsets::groups() const {
    std::set<std::string> names;
    if (core_.member != nullptr)
        for (const auto& [id, topic] : core_.state().data().topics)
            for (const auto& [consumer, cursor] : topic.cursors) names.insert(consumer);
    return {names.begin(), names.end()};
}

bool ClusterOffsets::has_pending_offsets(std::string_view group) const {
    return !transactions_.pending_offsets().partitions_of(std::string(group)).empty();
}

bool ClusterOffsets::next_offsets(std::optional<std::string>& at,
                                  std::vector<GroupOffset>& all) const {
    if (core_.member == nullptr) return false;
    const auto& ids = core_.state().data().topic_ids;
    const auto next = at ? ids.upper_bound(*at) : ids.begin();
    if (next == ids.end()) return false;
    at = next->first;
    const auto place = parse_cluster_topic(next->first);
    const cluster::Topic* topic = core_.topic(next->second);
    if (!place || topic == nullptr) return true;
    for (const auto& [consumer, cursor] : topic->cursors)
        all.push_back(
            {consumer, {std::string(place->topic), place->partition, committed_of(cursor)}});
    return true;
}

// --- coordinating ---

Status ClusterOffsets::coordinates() const {
    if (core_.member == nullptr) return broker_closed();
    if (core_.member->controller() != core_.self())
        return Error{Errc::kNotLeader, "this broker is not the group coordinator"};
    if (!loaded_)
        return Error{Errc::kBusy, "the group coordinator is loading the committed offsets"};
    return {};
}

void ClusterOffsets::controller_changed() {
    ++reign_;
    loaded_ = false;
    if (core_.member != nullptr && core_.member->controller() == core_.self()) load();
}

// Offsets that an earlier coordinator committed must be known here before any is told.
void ClusterOffsets::load() {
    core_.member->read_barrier([this, reign = reign_](const Status& status) {
        if (reign != reign_ || core_.member == nullptr) return;
        if (status) {
            loaded_ = true;
            return;
        }
        core_.loop.cancel(retry_);
        retry_ = core_.loop.after_ms(kLoadRetryMs, [this, reign] {
            retry_ = 0;
            if (reign == reign_ && core_.member != nullptr) load();
        });
    });
}

void ClusterOffsets::close() {
    ++reign_;
    kept_.close();
    for (Part& part : std::exchange(waiting_, {})) part.job->end_part(broker_closed());
    for (auto& [cursor, behind] : std::exchange(taking_, {}))
        for (Part& part : behind) part.job->end_part(broker_closed());
}

}  // namespace walrus::broker
