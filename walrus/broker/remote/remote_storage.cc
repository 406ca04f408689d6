#include "walrus/broker/remote/remote_storage.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "walrus/base/log.h"
#include "walrus/base/text.h"
#include "walrus/broker/groups/logs/log_offsets.h"
#include "walrus/broker/outcomes.h"
#include "walrus/broker/remote/bucket_owner.h"
#include "walrus/broker/remote/partition_cuts.h"
#include "walrus/broker/remote/topics/history_loader.h"
#include "walrus/broker/remote/upkeep/bucket_scrubber.h"
#include "walrus/broker/remote/upkeep/replica_discarder.h"
#include "walrus/broker/remote/upkeep/rewriter.h"
#include "walrus/cluster/metadata/topics/pin.h"
#include "walrus/cluster/segments/health/cluster_health.h"

namespace walrus::broker {
namespace {

constexpr std::uint64_t kRemoteTickMs = 250;
constexpr std::uint64_t kLongestCheckpointBackoffMs = 30'000;

Error without_claim(std::string_view operation) {
    return {Errc::kInvalidArgument,
            fmt::format(
                "cannot {} the object store: it is read-only, or the cluster has not used one yet",
                operation)};
}

}  // namespace

RemoteStorage::RemoteStorage(MainCore& core, TransactionCoordinator& transactions,
                             TopicAdmin& topics, FindPartition find,
                             std::function<std::string()> cluster_id)
    : core_(core),
      remote_(*core.options.remote),
      transactions_(transactions),
      topics_(topics),
      cluster_id_(std::move(cluster_id)),
      uploader_(core, std::move(find)),
      location_(core),
      jobs_(core.loop, remote_.options().run_upload),
      checks_(core.loop, remote_.options().run_download),
      fence_(core, checks_),
      refill_(core, checks_) {}

void RemoteStorage::close() {
    controller_changed();
    uploader_.close();
    location_.close();
    fence_.close();
    refill_.close();
    jobs_.stop();
    checks_.stop();
}

void RemoteStorage::controller_changed() {
    checkpoint_.reset();
    cleaner_.reset();
    rewriter_.reset();
    scrubber_.reset();
    discarder_.reset();
    history_loader_.reset();
    voided_since_ms_.reset();
    backoff_ms_ = retry_at_ms_ = 0;
    for (const char* activity :
         {"claim of the bucket", "checkpoint", "cleanup", "rewrite of objects", "scrub",
          "restore of a topic", kDiscardActivity})
        remote_.forget(activity);
}

bool RemoteStorage::is_read_only() const {
    const std::optional<BucketClaim> claim = bucket_claim(core_.state());
    return remote_.options().is_read_only || (claim && claim->owner == 0);
}

std::optional<BucketClaim> RemoteStorage::own_claim() const {
    const std::optional<BucketClaim> claim = bucket_claim(core_.state());
    const bool is_own = claim && claim->owner == core_.cluster_member->identity().cluster;
    return is_own && !is_read_only() ? claim : std::nullopt;
}

void RemoteStorage::tick() {
    if (core_.is_closed) return;
    core_.later([this] { tick(); }, std::min(kRemoteTickMs, remote_.options().check_interval_ms));
    // Until this run is registered, the broker is replaying old metadata.
    const cluster::Node* const self = core_.state().node(core_.self());
    if (self == nullptr || self->boot != core_.member->self().boot) return;
    refill_.tick();
    const std::optional<BucketClaim> claim = own_claim();
    if (claim) {
        if (!claim->is_clone) poll_challenge(*claim);
        location_.tick(*claim);
    }
    const Status agreed = claim ? location_.may_write() : Status();
    remote_.report("check of the location", agreed, core_.loop.now_ms());
    const bool is_writer = claim && agreed && fence_.tick(*claim);
    if (const auto usable = is_writer ? claim : std::nullopt;
        std::exchange(writing_claim_, usable) != usable)
        controller_changed();
    uploader_.tick(writing_claim_);
    release_pin();
    if (core_.member->controller() != core_.self() || is_read_only()) return;
    const bool may_retry = core_.loop.now_ms() >= retry_at_ms_;
    if (!claim) return may_retry ? claim_bucket() : void();
    if (!agreed) return publish_failure(agreed.error());
    if (is_writer) return tick_controller(*claim);
    if (!fence_.status()) publish_failure(fence_.status().error());
}

void RemoteStorage::tick_controller(const BucketClaim& claim) {
    if (cleaner_ == nullptr) {
        cleaner_ = std::make_shared<Cleaner>(core_, jobs_, claim);
        rewriter_ = std::make_shared<Rewriter>(core_, jobs_, claim);
        scrubber_ = std::make_shared<BucketScrubber>(core_, checks_, claim);
        discarder_ = std::make_shared<ReplicaDiscarder>(core_, checks_, claim);
        history_loader_ = std::make_shared<HistoryLoader>(core_, checks_);
    }
    cleaner_->tick();
    if (cleaner_->has_swept()) rewriter_->tick(cleaner_->first_deletable());
    scrubber_->tick();
    discarder_->tick();
    history_loader_->tick();
    const std::uint64_t now_ms = core_.loop.now_ms();
    if (checkpoint_ != nullptr || is_releasing_pin_ || now_ms < retry_at_ms_ ||
        !is_checkpoint_due())
        return;
    if (!core_.state().node(core_.self())->serves()) return;  // Its pin would not hold.
    const bool must_finish =
        voided_since_ms_ && now_ms >= *voided_since_ms_ + remote_.options().offline_timeout_ms;
    checkpoint_ = std::make_shared<CheckpointWriter>(
        CheckpointWriter::Parts{core_, transactions_, jobs_, claim, cluster_id_(), must_finish},
        [this](const Status& status) { on_checkpoint(status); });
    checkpoint_->start();
}

// The former controller ends its pin too, because its successor may have no object store.
void RemoteStorage::release_pin() {
    const cluster::KeptNote& pin = core_.state().note(cluster::kPinNote);
    if (pin.version == 0 || is_releasing_pin_) return;
    if (core_.member->controller() != core_.self() &&
        pin.text != cluster::pin_note(core_.member->self()).text)
        return;
    if (checkpoint_ != nullptr && !core_.cluster_member->health().conditions().disks.is_any_low())
        return;
    is_releasing_pin_ = true;
    commit_note({cluster::kPinNote, "", pin.version},
                [this, alive = std::weak_ptr(core_.alive)](const Status&) {
                    if (!alive.expired()) is_releasing_pin_ = false;
                });
}

// A recovery can take Raft indexes back, so the ids of the old generation are not used again.
void RemoteStorage::claim_bucket() {
    if (std::exchange(is_claiming_, true)) return;
    const std::optional<BucketClaim> former = bucket_claim(core_.state());
    const BucketClaim claim{former ? former->generation + 1 : 1,
                            core_.cluster_member->identity().cluster};
    auto work = [&store = remote_.store(), former, claim]() -> Status {
        if (former) WALRUS_RETURN_IF_ERROR(check_claim(store, *former));
        return claim_generation(store, claim);
    };
    // A delayed command must not take a writer epoch back.
    const cluster::Index version = core_.state().note(kBucketClaimNote).version;
    jobs_.run(std::move(work), [this, claim, version](const Status& status) {
        is_claiming_ = false;
        remote_.report("claim of the bucket", status, core_.loop.now_ms());
        back_off(status);
        const cluster::Note note =
            status ? cluster::Note{kBucketClaimNote, encode(claim), version}
                   : cluster::Note{kCheckpointProgressNote, "failed: " + status.error().message};
        if (core_.state().note(note.name).text != note.text)
            core_.member->propose(cluster::SetNotes{{note}}, [](const auto&) {});
    });
}

// The other activities report an outage of the bucket.
void RemoteStorage::poll_challenge(const BucketClaim& claim) {
    if (core_.loop.now_ms() < next_challenge_poll_ms_) return;
    next_challenge_poll_ms_ = UINT64_MAX;
    checks_.run([&store = remote_.store(), claim] { return respond_to_challenge(store, claim); },
                [this, claim](const Result<bool>& is_clone_starting) {
                    next_challenge_poll_ms_ = core_.loop.now_ms() + kChallengePollMs;
                    if (is_clone_starting.value_or(false) && writing_claim_ == claim)
                        fence_.renew(claim);
                });
}

void RemoteStorage::publish_failure(const Error& error) {
    const cluster::Note note{kCheckpointProgressNote, "failed: " + error.message};
    if (core_.state().note(note.name).text != note.text) commit_note(note, [](const Status&) {});
}

void RemoteStorage::commit_note(cluster::Note note, const StatusCallback& done) {
    core_.member->propose(
        cluster::SetNotes{{std::move(note)}}, [this, done, alive = std::weak_ptr(core_.alive)](
                                                  const Result<cluster::CommandResult>& result) {
            if (!result) return done(result.error());
            if (alive.expired() || core_.is_closed) return done(broker_closed());
            done(result->applied() ? Status() : command_error("metadata update", result->outcome));
        });
}

bool RemoteStorage::is_checkpoint_due() const {
    const std::uint64_t interval_ms = remote_.options().checkpoint_interval_ms;
    if (interval_ms == 0) return false;
    const std::optional<LastCheckpoint> last = last_checkpoint(core_.state().data());
    // After a recovery or a fence, another cluster may have deleted objects of this metadata.
    if (last && cluster::generation_of(last->id) != own_claim()->generation)
        return cleaner_->has_swept();
    // A restore does not check all objects.
    if (!last && own_claim()->generation > 1 && !cleaner_->has_swept()) return false;
    // An incomplete copy of the bucket may have been accepted since.
    if (!cleaner_->has_swept() &&
        core_.state().note(kCheckpointProgressNote).text.starts_with("failed: cannot move to"))
        return false;
    if (!last || core_.state().note(kCheckpointProgressNote).text.starts_with("failed") ||
        core_.state().note(kCheckpointRequestNote).version > cluster::index_of(last->id))
        return true;
    const std::uint64_t wall_ms = core_.loop.wall_ms();
    return wall_ms >= last->wall_ms + interval_ms || wall_ms + interval_ms < last->wall_ms;
}

void RemoteStorage::on_checkpoint(const Status& status) {
    checkpoint_.reset();
    back_off(status);
    if (status || (status.error().code != Errc::kBusy && status.error().code != Errc::kTimeout)) {
        voided_since_ms_.reset();
    } else {
        voided_since_ms_ = voided_since_ms_.value_or(core_.loop.now_ms());
        const std::uint64_t finish_ms = *voided_since_ms_ + remote_.options().offline_timeout_ms;
        if (core_.loop.now_ms() < finish_ms) retry_at_ms_ = std::min(retry_at_ms_, finish_ms);
    }
    // A leader change or a commit can void an attempt, and the next one usually succeeds.
    const bool is_usual = !status && status.error().code == Errc::kBusy && backoff_ms_ < 2'000;
    if (!is_usual) remote_.report("checkpoint", status, core_.loop.now_ms());
    if (core_.is_closed) return;
    release_pin();
    if (!status) return publish_failure(status.error());
    if (const RemoteStatus now = this->status(); now.incomplete_partitions > 0)
        log(LogLevel::kWarn, fmt::format("object store: checkpoint {} is partial: {}",
                                         now.last_checkpoint, now.incomplete_description));
}

void RemoteStorage::back_off(const Status& status) {
    const std::uint64_t longest_ms = std::clamp<std::uint64_t>(
        remote_.options().checkpoint_interval_ms, 2'000, kLongestCheckpointBackoffMs);
    backoff_ms_ = status ? 0 : std::min(2 * backoff_ms_ + kRemoteTickMs, longest_ms);
    retry_at_ms_ = core_.loop.now_ms() + std::max(backoff_ms_, kRemoteTickMs);
}

// --- requests ---

void RemoteStorage::serve(const CutCall& call, std::function<void(std::string)> respond) {
    if (is_read_only())
        return respond(encode_answer(CutAnswer{
            .error = Error{
                Errc::kInvalidArgument,
                fmt::format("broker {} was started with object_store_read_only", core_.self())}}));
    if (const Status agreed = location_.may_write(); !agreed)
        return respond(encode_answer(CutAnswer{.error = agreed.error()}));
    uploader_.begin_cut();
    cut_partitions(core_, call,
                   [this, respond = std::move(respond)](std::vector<PartitionCut> cuts) {
                       if (core_.is_closed) return;
                       for (const PartitionCut& cut : cuts)
                           uploader_.set_goal(cut.topic, {cut.stable, cut.end});
                       respond(encode_answer(CutAnswer{.cuts = std::move(cuts)}));
                       uploader_.end_cut();
                   });
}

void RemoteStorage::serve(const UploadCall& call) {
    for (const PartitionCut& goal : call.goals)
        uploader_.set_goal(goal.topic, {goal.stable, goal.end});
    uploader_.resume();
}

RemoteStatus RemoteStorage::status() const {
    const cluster::ClusterState& state = core_.state();
    RemoteStatus status{
        .url = remote_.store().url(),
        .is_read_only = is_read_only(),
        .generation = bucket_claim(state).value_or(BucketClaim()).generation,
        .objects = state.data().objects.size(),
        .size_bytes = state.data().object_totals.size_bytes,
        .released_objects = state.data().object_totals.released,
        .earlier_checkpoints = leading_number(state.note(kEarlierCheckpointsNote).text),
        .checkpoint_interval_ms = is_read_only() ? 0 : remote_.options().checkpoint_interval_ms,
        .checkpoint_progress = state.note(kCheckpointProgressNote).text,
        .damaged_extents = listed_damage(state).size(),
        .last_scrub_ms = leading_number(state.note(kBucketScrubNote).text),
        .last_erasure_ms = leading_number(state.note(kErasureNote).text),
        .is_pinning = cluster::current_pin(state.data()) != 0,
        .returning_partitions = uploader_.recaller().waiting_partitions(),
        .returning_bytes = uploader_.recaller().waiting_bytes(),
        .upload_lag_bytes = uploader_.lag_bytes(),
        .waiting_partitions = uploader_.waiting_partitions(),
        .corrupt_reads = remote_.corrupt_reads,
        .failures = remote_.failures()};
    for (const auto& [id, restore] : state.data().topic_restores)
        status.restoring_topics.push_back(state.topic(id)->name);
    // The notes of earlier checkpoints stay in the metadata when checkpoints are turned off.
    const bool is_turned_off = status.checkpoint_interval_ms == 0 && own_claim();
    if (is_turned_off) status.checkpoint_progress.clear();
    if (const std::optional<LastCheckpoint> last = last_checkpoint(state.data());
        last && !is_turned_off) {
        status.last_checkpoint = remote_name(last->id);
        status.last_checkpoint_ms = last->wall_ms;
        status.last_checkpoint_index = cluster::index_of(last->id);
        const std::string& partial = state.note(kPartialCheckpointNote).text;
        status.incomplete_partitions = leading_number(partial);
        status.incomplete_description = partial.substr(partial.find(' ') + 1);
    }
    using Store = objectstore::MeteredStore;
    for (std::size_t i = 0; i < Store::kOperations; ++i) {
        const Store::Counters& counters = remote_.store().counters(i);
        status.requests.push_back({std::string(Store::kOperationNames.at(i)), counters.calls,
                                   counters.errors, counters.bytes});
    }
    return status;
}

void RemoteStorage::request_checkpoint(std::function<void(Result<cluster::Index>)> done) {
    if (status().checkpoint_interval_ms == 0)
        return done(Error{Errc::kInvalidArgument,
                          "cannot take a checkpoint: the object store is read-only, or "
                          "object_store_checkpoint_interval_ms is 0"});
    core_.member->propose(cluster::SetNotes{{{kCheckpointRequestNote, "requested"}}},
                          [done = std::move(done)](const Result<cluster::CommandResult>& result) {
                              if (!result) return done(result.error());
                              if (result->applied()) return done(result->index);
                              done(command_error("cannot request a checkpoint", result->outcome));
                          });
}

// No upload can be committed before the claim exists, so none is forgotten in vain.
void RemoteStorage::reinitialize(const StatusCallback& done) {
    const std::optional<BucketClaim> claim = own_claim();
    if (!claim) return done(without_claim("reinitialize"));
    // All brokers have an incomplete copy.  Its extents stay, and the cleanup replaces the others.
    if (!location_.is_accepted() &&
        core_.state().note(kCheckpointProgressNote).text.starts_with("failed: cannot move to"))
        return commit_note(location_.only_location(), done);
    auto& store = remote_.store();
    auto on_forgotten = [this, &store, claim = *claim, done, alive = std::weak_ptr(core_.alive)](
                            const Result<cluster::CommandResult>& result) {
        if (!result) return done(result.error());
        if (alive.expired() || core_.is_closed) return done(broker_closed());
        // What remains is remote history, which the new location lacks.
        std::vector<PartitionExtent> lost;
        for (const auto& [id, log] : core_.state().data().remote_logs)
            lost.push_back({id, log.extents.rbegin()->second});
        list_damage(core_, lost);
        fence_.start_over(claim);
        commit_note(location_.only_location(), [this, &store, claim, done](const Status& status) {
            if (!status) return done(status);
            checks_.run([&store, claim] { return claim_generation(store, claim); }, done);
        });
    };
    auto check_unused = [&store]() -> Status {
        const Result<std::uint32_t> last = last_generation(store);
        if (!last) return last.error();
        if (*last == 0) return {};
        return Error{Errc::kInvalidArgument,
                     fmt::format("cannot reinitialize {}: a cluster is using it, so it is not lost",
                                 store.url())};
    };
    checks_.run(std::move(check_unused), [this, done, on_forgotten](const Status& unused) {
        if (!unused) return done(unused);
        core_.member->propose(cluster::ForgetExtents{.is_for_all = true}, on_forgotten);
    });
}

void RemoteStorage::take_back(const StatusCallback& done) {
    const std::optional<BucketClaim> claim = own_claim();
    if (!claim) return done(without_claim("take back"));
    if (const Status agreed = location_.may_write(); !agreed) return done(agreed);
    auto work = [&store = remote_.store(), own = *claim]() -> Result<BucketClaim> {
        const Status owned = check_ownership(store, own);
        if (owned) return own;
        return owned.error().code == Errc::kFenced ? claim_next_generation(store, own)
                                                   : owned.error();
    };
    checks_.run(std::move(work),
                [this, done, version = core_.state().note(kBucketClaimNote).version](
                    const Result<BucketClaim>& claimed) {
                    claimed ? commit_note({kBucketClaimNote, encode(*claimed), version}, done)
                            : done(claimed.error());
                });
}

void RemoteStorage::release_earlier(const std::function<void(Result<std::size_t>)>& done) {
    const std::optional<BucketClaim> claim = own_claim();
    if (!claim) return done(without_claim("release earlier generations of"));
    if (const Status agreed = location_.may_write(); !agreed) return done(agreed.error());
    for (std::uint32_t log = 1; log <= cluster::kCoordinatorLogs; ++log)
        if (core_.log_offsets->awaits_refill(log))
            return done(Error{Errc::kBusy,
                              "cannot release the earlier generations: a lost coordinator log "
                              "still waits for their offsets; try again in a few seconds"});
    checks_.run([&store = remote_.store(), own = *claim,
                 needs_own = remote_.options().checkpoint_interval_ms !=
                             0] { return release_earlier_generations(store, own, needs_own); },
                [this, done](const Result<std::size_t>& count) {
                    if (!count) return done(count);
                    commit_note({kEarlierCheckpointsNote, ""},
                                [done, count](const Status&) { done(count); });
                });
}

void RemoteStorage::restore_topic(TopicRestoreRequest request, RestoredTopicCallback done) {
    const std::optional<BucketClaim> claim = own_claim();
    if (!claim) return done(without_claim("restore a topic from"));
    if (const Status agreed = location_.may_write(); !agreed) return done(agreed.error());
    broker::restore_topic(core_, topics_, checks_, *claim, std::move(request), std::move(done));
}

void RemoteStorage::check(std::function<void(Result<std::string>)> done) {
    auto work = [&store = remote_.store(), claim = own_claim(), reads_only = is_read_only(),
                 name = fmt::format("{:016x}-{}", core_.member->self().boot,
                                    ++checks_started_)]() -> Result<std::string> {
        if (claim) WALRUS_RETURN_IF_ERROR(check_ownership(store, *claim));
        if (!reads_only) return objectstore::probe(store, name);
        const Result<std::uint32_t> generation = last_generation(store);
        return generation ? Result<std::string>("") : generation.error();
    };
    // The admin API waits for five seconds.
    constexpr std::uint64_t kCheckTimeoutMs = 4'000;
    const auto respond = [pending = std::make_shared<decltype(done)>(std::move(done))](
                             const Result<std::string>& result) {
        if (*pending) std::exchange(*pending, {})(result);
    };
    checks_.run(std::move(work), respond);
    const Error silence{Errc::kTimeout, remote_.store().url() + " did not respond within 4 s"};
    core_.later([respond, silence] { respond(silence); }, kCheckTimeoutMs);
}

}  // namespace walrus::broker
