#include "walrus/broker/remote/remote_storage.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "walrus/broker/outcomes.h"
#include "walrus/broker/remote/partition_cuts.h"

namespace walrus::broker {
namespace {

constexpr std::uint64_t kRemoteTickMs = 250;
constexpr std::uint64_t kLongestCheckpointBackoffMs = 30'000;

}  // namespace

RemoteStorage::RemoteStorage(Core& core, TransactionCoordinator& transactions, FindPartition find,
                             std::function<std::string()> cluster_id)
    : core_(core),
      remote_(*core.options.remote),
      transactions_(transactions),
      cluster_id_(std::move(cluster_id)),
      uploader_(core, std::move(find)),
      jobs_(core.loop, remote_.options().run_upload),
      checks_(core.loop, remote_.options().run_download) {}

void RemoteStorage::close() {
    controller_changed();
    uploader_.close();
    jobs_.stop();
    checks_.stop();
}

void RemoteStorage::controller_changed() {
    checkpoint_.reset();
    cleaner_.reset();
    backoff_ms_ = retry_at_ms_ = 0;
    for (const char* activity : {"claim of the bucket", "checkpoint", "cleanup"})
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
    if (core_.member == nullptr) return;
    core_.later([this] { tick(); }, std::min(kRemoteTickMs, remote_.options().check_interval_ms));
    // Until this run is registered, the broker is replaying old metadata.
    const cluster::Node* const self = core_.state().node(core_.self());
    if (self == nullptr || self->boot != core_.member->self().boot ||
        core_.state().cluster_version() < cluster::kClusterVersion6)
        return;
    const std::optional<BucketClaim> claim = own_claim();
    uploader_.tick(claim);
    if (core_.member->controller() != core_.self() || is_read_only()) return;
    const bool may_retry = core_.loop.now_ms() >= retry_at_ms_;
    if (!claim) return may_retry ? claim_bucket() : void();
    if (cleaner_ == nullptr) cleaner_ = std::make_shared<Cleaner>(core_, jobs_, *claim);
    cleaner_->tick();
    if (checkpoint_ != nullptr || !may_retry || !is_checkpoint_due()) return;
    checkpoint_ = std::make_shared<CheckpointWriter>(
        CheckpointWriter::Parts{core_, transactions_, jobs_, *claim, cluster_id_()},
        [this](const Status& status) { on_checkpoint(status); });
    checkpoint_->start();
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
    jobs_.run(std::move(work), [this, claim](const Status& status) {
        is_claiming_ = false;
        remote_.report("claim of the bucket", status, core_.loop.now_ms());
        back_off(status);
        const cluster::Note note =
            status ? cluster::Note{kBucketClaimNote, encode(claim)}
                   : cluster::Note{kCheckpointProgressNote, "failed: " + status.error().message};
        if (core_.state().note(note.name).text != note.text)
            core_.member->propose(cluster::SetNotes{{note}}, [](const auto&) {});
    });
}

bool RemoteStorage::is_checkpoint_due() const {
    const std::uint64_t interval_ms = remote_.options().checkpoint_interval_ms;
    if (interval_ms == 0) return false;
    const std::optional<LastCheckpoint> last = last_checkpoint(core_.state());
    if (!last || cluster::generation_of(last->id) != own_claim()->generation ||
        core_.state().note(kCheckpointRequestNote).version > cluster::index_of(last->id))
        return true;
    const std::uint64_t wall_ms = core_.loop.wall_ms();
    return wall_ms >= last->wall_ms + interval_ms || wall_ms + interval_ms < last->wall_ms;
}

void RemoteStorage::on_checkpoint(const Status& status) {
    checkpoint_.reset();
    back_off(status);
    // A leader change or a commit can void an attempt, and the next one usually succeeds.
    const bool is_usual = !status && status.error().code == Errc::kBusy && backoff_ms_ < 2'000;
    if (!is_usual) remote_.report("checkpoint", status, core_.loop.now_ms());
    if (status || core_.member == nullptr) return;
    const cluster::Note note{kCheckpointProgressNote, "failed: " + status.error().message};
    if (core_.state().note(note.name).text != note.text)
        core_.member->propose(cluster::SetNotes{{note}}, [](const auto&) {});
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
    uploader_.begin_cut();
    cut_partitions(core_, call,
                   [this, respond = std::move(respond)](std::vector<PartitionCut> cuts) {
                       if (core_.member == nullptr) return;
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
        .checkpoint_interval_ms = is_read_only() ? 0 : remote_.options().checkpoint_interval_ms,
        .checkpoint_progress = state.note(kCheckpointProgressNote).text,
        .upload_lag_bytes = uploader_.lag_bytes(),
        .waiting_partitions = uploader_.waiting_partitions(),
        .corrupt_reads = remote_.corrupt_reads,
        .failures = remote_.failures()};
    if (state.cluster_version() < cluster::kClusterVersion6)
        status.checkpoint_progress = "waiting for cluster version 6; finish the rolling upgrade";
    // The notes of earlier checkpoints stay in the metadata when checkpoints are turned off.
    const bool is_turned_off = status.checkpoint_interval_ms == 0 && own_claim();
    if (is_turned_off) status.checkpoint_progress.clear();
    if (const std::optional<LastCheckpoint> last = last_checkpoint(state); last && !is_turned_off) {
        status.last_checkpoint = remote_name(last->id);
        status.last_checkpoint_ms = last->wall_ms;
        status.last_checkpoint_index = cluster::index_of(last->id);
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
    if (core_.state().cluster_version() < cluster::kClusterVersion6)
        return done(Error{Errc::kInvalidArgument,
                          "cannot take a checkpoint below cluster version 6; finish the rolling "
                          "upgrade"});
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
    if (!claim)
        return done(Error{Errc::kInvalidArgument,
                          "cannot reinitialize the object store: it is read-only, or the cluster "
                          "has not used one yet"});
    auto& store = remote_.store();
    auto on_forgotten = [this, &store, claim = *claim, done, alive = std::weak_ptr(core_.alive)](
                            const Result<cluster::CommandResult>& result) {
        if (!result) return done(result.error());
        if (alive.expired() || core_.member == nullptr) return done(broker_closed());
        checks_.run([&store, claim] { return claim_generation(store, claim); }, done);
    };
    checks_.run([&store] { return last_generation(store); },
                [this, &store, done, on_forgotten](const Result<std::uint32_t>& last) {
                    if (!last) return done(last.error());
                    if (*last != 0)
                        return done(Error{Errc::kInvalidArgument,
                                          fmt::format("cannot reinitialize {}: a cluster is using "
                                                      "it, so it is not lost",
                                                      store.url())});
                    core_.member->propose(cluster::ForgetExtents{.is_for_all = true}, on_forgotten);
                });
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
