#include "walrus/broker/remote/writer_fence.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "walrus/broker/remote/bucket_owner.h"
#include "walrus/broker/remote/checkpoint_writer.h"

namespace walrus::broker {
namespace {

constexpr const char* kWriterFenceActivity = "check for clones";
// Another broker begins the epoch if the controller lacks the object store or cannot reach it.
constexpr std::uint64_t kFollowerEpochDelayMs = 10'000;
constexpr std::uint64_t kEpochRetryMs = 1'000;
constexpr std::uint64_t kFencedEpochRetryMs = 30'000;

std::string directory_note(cluster::NodeId broker) {
    return fmt::format("cluster/object-store/directory/{}", broker);
}

// Returns the highest index among the first names of this generation after `known`, or 0.
Result<cluster::Index> listed_index_after(objectstore::ObjectStore& store, const char* folder,
                                          std::uint32_t generation, cluster::Index known) {
    const auto page = store.list(folder, remote_name(cluster::make_object_id(generation, known)));
    if (!page) return page.error();
    cluster::Index highest = 0;
    for (const std::string& name : page->names)
        if (const auto parsed = parse_remote_name(name);
            parsed && cluster::generation_of(parsed->id) == generation)
            highest = std::max(highest, cluster::index_of(parsed->id));
    return highest;
}

}  // namespace

WriterFence::WriterFence(MainCore& core, member::Jobs& jobs)
    : core_(core),
      remote_(*core.options.remote),
      jobs_(jobs),
      directory_birth_ns_(remote_.options().directory_birth_ns()) {}

bool WriterFence::tick(const BucketClaim& claim) {
    if (!core_.state().has(cluster::Feature::kWriterEpochs)) return true;
    const cluster::NodeId controller = core_.member->controller();
    if (controller == cluster::kNobody) return false;
    const std::uint64_t now_ms = core_.loop.now_ms();
    const std::uint64_t term = core_.cluster_member->metadata_facts().term;
    if (const cluster::Index version = core_.state().note(kBucketClaimNote).version;
        version != claim_version_ || term != term_) {
        scope_.restart();
        claim_ = claim;
        claim_version_ = version;
        term_ = term;
        is_recording_directory_ = false;
        end_attempt(claim.is_clone ? clone_error(remote_.store()) : Status());
        next_attempt_ms_ = controller == core_.self() ? 0 : now_ms + kFollowerEpochDelayMs;
    }
    if (claim.is_clone) return false;
    if (claim.writer.term == term) {
        has_seen_epoch_ = true;
        if (!status_) end_attempt({});  // The epoch stays in force after a failed renewal.
        record_directory();
        return true;
    }
    if (now_ms < next_attempt_ms_) return false;
    next_attempt_ms_ = UINT64_MAX;
    if (has_seen_epoch_ || claim.writer.number == 0)
        begin_epoch();
    else
        is_directory_copied() ? commit_as_clone() : look_for_original();
    return false;
}

void WriterFence::renew(const BucketClaim& claim) {
    if (claim != claim_ || claim.writer.term != term_ || next_attempt_ms_ == UINT64_MAX) return;
    next_attempt_ms_ = UINT64_MAX;
    begin_epoch();
}

void WriterFence::start_over(const BucketClaim& claim) {
    if (claim.writer.number == 0) return;
    const WriterEpoch next{claim.writer.number + 1, core_.member->self().boot,
                           core_.cluster_member->metadata_facts().term};
    const cluster::Note note{kBucketClaimNote,
                             encode(BucketClaim{claim.generation, claim.owner, next}),
                             core_.state().note(kBucketClaimNote).version};
    if (bucket_claim(core_.state()) == claim)
        core_.member->propose(cluster::SetNotes{{note}}, [](const auto&) {});
}

// --- telling a clone from the original ---

void WriterFence::record_directory() {
    if (directory_birth_ns_ == 0 || is_recording_directory_) return;
    const cluster::Note note{
        directory_note(core_.self()),
        fmt::format("{} {}", core_.state().node(core_.self())->disk, directory_birth_ns_)};
    if (core_.state().note(note.name).text == note.text) return;
    is_recording_directory_ = true;
    core_.member->propose(cluster::SetNotes{{note}},
                          scope_.guard([this](const Result<cluster::CommandResult>& result) {
                              // A rejection would only be repeated.
                              if (!result) is_recording_directory_ = false;
                          }));
}

bool WriterFence::is_directory_copied() const {
    const std::string disk = fmt::format("{} ", core_.state().node(core_.self())->disk);
    const std::string& recorded = core_.state().note(directory_note(core_.self())).text;
    return directory_birth_ns_ != 0 && recorded.starts_with(disk) &&
           recorded != disk + std::to_string(directory_birth_ns_);
}

// A checkpoint begins with the progress entry, and only its successful end deletes that entry.
WriterFence::HighestIndexes WriterFence::own_indexes() const {
    const cluster::ClusterState& state = core_.state();
    return {state.applied_index(), std::max(state.note(kCheckpointProgressNote).version,
                                            state.note(cluster::kLastCheckpointNote).version)};
}

void WriterFence::look_for_original() {
    auto work = [&store = remote_.store(), claim = claim_,
                 own = own_indexes()]() -> Result<HighestIndexes> {
        WALRUS_RETURN_IF_ERROR(check_ownership(store, claim));
        const auto object = listed_index_after(store, kObjectsFolder, claim.generation, own.object);
        if (!object) return object.error();
        const auto checkpoint =
            listed_index_after(store, kCheckpointsFolder, claim.generation, own.checkpoint);
        if (!checkpoint) return checkpoint.error();
        WALRUS_RETURN_IF_ERROR(challenge_writer(store, claim));
        return HighestIndexes{*object, *checkpoint};
    };
    jobs_.run(std::move(work), scope_.guard([this](const Result<HighestIndexes>& listed) {
        if (!listed) return end_attempt(listed.error());
        // With old metadata, this cluster's own objects would look like those of another.
        core_.member->read_barrier(scope_.guard([this, listed = *listed](const Status& caught_up) {
            if (!caught_up) return end_attempt(caught_up);
            const HighestIndexes own = own_indexes();
            if (listed.object > own.object || listed.checkpoint > own.checkpoint)
                return commit_as_clone();
            core_.later(scope_.guard([this] { begin_epoch(); }), kChallengeTimeoutMs);
        }));
    }));
}

// --- changing the claim ---

void WriterFence::begin_epoch() {
    auto work = [&store = remote_.store(), claim = claim_,
                 has_challenged = !has_seen_epoch_ && claim_.writer.number != 0]() -> Status {
        WALRUS_RETURN_IF_ERROR(check_ownership(store, claim));
        return has_challenged ? end_writer_challenge(store, claim) : Status();
    };
    jobs_.run(std::move(work), scope_.guard([this](const Status& owned) {
        // The later epoch in the bucket may be that of another broker of this cluster.
        if (core_.state().note(kBucketClaimNote).version != claim_version_) return;
        if (!owned) return end_attempt(owned);
        BucketClaim next = claim_;
        next.writer = {claim_.writer.number + 1, core_.member->self().boot, term_};
        commit(next);
    }));
}

// The verdict is stored, because the evidence can disappear, and the other brokers may lack it.
void WriterFence::commit_as_clone() {
    BucketClaim next = claim_;
    next.is_clone = true;
    commit(next);
}

// The next tick sees the new claim, whichever broker has committed it.
void WriterFence::commit(const BucketClaim& next) {
    core_.member->propose(cluster::SetNotes{{{kBucketClaimNote, encode(next), claim_version_}}},
                          scope_.guard([this](const auto&) { end_attempt({}); }));
}

void WriterFence::end_attempt(const Status& status) {
    const std::uint64_t now_ms = core_.loop.now_ms();
    const bool is_fenced = !status && status.error().code == Errc::kFenced;
    next_attempt_ms_ = now_ms + (is_fenced ? kFencedEpochRetryMs : kEpochRetryMs);
    status_ = status;
    remote_.report(kWriterFenceActivity, status, now_ms);
}

}  // namespace walrus::broker
