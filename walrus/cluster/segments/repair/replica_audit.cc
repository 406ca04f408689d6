#include "walrus/cluster/segments/repair/replica_audit.h"

#include <utility>

#include "walrus/cluster/metadata/mutants.h"

namespace walrus::cluster {
namespace {

constexpr std::uint64_t kCorrectionTimeoutTicks = 10;
// A stalled read is repeated at this interval, and so is a pass over the replicas to read.
constexpr std::uint64_t kProofRetryTicks = 20;
// The controller repeats the requests that exceed this limit.
constexpr std::size_t kMaxWaitingProofs = 32'768;
// It bounds one step if many waiting entries have become unnecessary.
constexpr std::size_t kMaxAuditsPerStep = 1'024;

bool records_replicas(const ClusterState& state) {
    return state.has(Feature::kIncompleteReplicas) && !mutant_on(Mutant::kIncompleteReplicaCounts);
}

}  // namespace

ReplicaAudit::ReplicaAudit(const ClusterState& state, Host host)
    : state_(state), host_(std::move(host)) {}

void ReplicaAudit::check(const SegmentKey& key, const Segment& segment, Output& out) {
    if (awaits_proof(key, segment)) to_prove_.try_emplace(key);
    if (correction(key, segment)) {
        if (!proposed_.contains(key)) to_correct_.insert(key);
        return;
    }
    to_correct_.erase(key);
    if (proposed_.erase(key) > 0) propose_corrections(out);
}

void ReplicaAudit::tick(Output& out) {
    ++ticks_;
    std::erase_if(proposed_, [this](const auto& entry) {
        if (ticks_ - entry.second < kCorrectionTimeoutTicks) return false;
        to_correct_.insert(entry.first);
        return true;
    });
    propose_corrections(out);
    if (ticks_ % kProofRetryTicks == 0) {
        if (proof_) proof_->tick(out);
        if (proof_ && proof_->failed()) proof_.reset();
        if (!proof_ && to_prove_.upper_bound(last_proved_) == to_prove_.end()) last_proved_ = {};
    }
    start_proof(out);
}

bool ReplicaAudit::has_recorded_all() const {
    return !records_replicas(state_) || (to_correct_.empty() && proposed_.empty());
}

// --- corrections ---

std::optional<ReplicaId> ReplicaAudit::correction(const SegmentKey& key,
                                                  const Segment& segment) const {
    const ReplicaId* const own = segment.replica(host_.self.node);
    if (own == nullptr || *own != host_.self) return std::nullopt;
    // The loss of an unsealed segment's only replica shows as an offline partition.
    const bool matters =
        segment.state == SegmentState::kSealed ? segment.length > 0 : segment.replicas.size() > 1;
    if (!matters) return std::nullopt;
    const bool lacks_records = host_.lacks_records(key, segment);
    if (segment.has_complete_replica(own->node) != lacks_records) return std::nullopt;
    // Only a registered run can report a replica as complete.
    if (!lacks_records && state_.node(own->node)->boot != host_.boot) return std::nullopt;
    return ReplicaId{own->node, lacks_records ? kNoDisk : own->disk};
}

ChangeReplicas ReplicaAudit::record(const SegmentKey& key, const Segment& segment,
                                    ReplicaId entry) const {
    return {.key = key,
            .expect_version = segment.version,
            .add = {entry},
            .holder = {host_.self.node, host_.boot}};
}

void ReplicaAudit::propose_corrections(Output& out) {
    if (!records_replicas(state_)) return;
    for (std::size_t i = 0; i < kMaxAuditsPerStep; ++i) {
        if (to_correct_.empty() || proposed_.size() >= kMaxProposals) return;
        const SegmentKey key = to_correct_.extract(to_correct_.begin()).value();
        const Segment* const segment = state_.segment(key);
        const auto entry = segment == nullptr ? std::nullopt : correction(key, *segment);
        if (!entry) continue;
        proposed_[key] = ticks_;
        out.proposals.emplace_back(record(key, *segment, *entry));
    }
}

// --- proofs ---

bool ReplicaAudit::awaits_proof(const SegmentKey& key, const Segment& segment) const {
    const ReplicaId* const own = segment.replica(host_.self.node);
    return own != nullptr && own->is_incomplete() && !host_.lacks_records(key, segment);
}

void ReplicaAudit::on(const ProofRequest& request, Output& out) {
    if (to_prove_.size() >= kMaxWaitingProofs && !to_prove_.contains(request.key)) return;
    to_prove_[request.key] = request;
    start_proof(out);
}

std::optional<ChangeReplicas> ReplicaAudit::proof_result(const SegmentKey& key) const {
    const Segment* const segment = state_.segment(key);
    if (segment == nullptr) return std::nullopt;
    if (awaits_proof(key, *segment)) return record(key, *segment, host_.self);
    const std::optional<ProofRequest>& request = to_prove_.at(key);
    // The topic's version shows whether the operator still wants so few replicas.
    if (!request || request->segment_version != segment->version ||
        request->topic_version != state_.topic(key.topic)->version ||
        host_.lacks_records(key, *segment))
        return std::nullopt;
    return ChangeReplicas{
        .key = key, .expect_version = segment->version, .remove = request->remove};
}

void ReplicaAudit::start_proof(Output& out) {
    auto at = to_prove_.upper_bound(last_proved_);
    for (std::size_t i = 0; i < kMaxAuditsPerStep && !proof_ && at != to_prove_.end(); ++i) {
        last_proved_ = at->first;
        if (!proof_result(at->first)) {
            at = to_prove_.erase(at);
            continue;
        }
        const Segment& segment = *state_.segment(at->first);
        proof_.emplace(CopyProof::Job{.self = host_.self.node,
                                      .key = at->first,
                                      .epoch = segment.epoch,
                                      .source = host_.self,
                                      .end = {segment.length, segment.bytes, segment.chain}});
        proof_->read(out);
    }
}

// The entry stays until the command is applied, so a lost proposal only costs another read.
void ReplicaAudit::on(NodeId from, const ReadReply& reply, Output& out) {
    if (!proof_) return;
    proof_->on(from, reply, out);
    if (!proof_->done() && !proof_->failed()) return;
    if (auto command = proof_result(proof_->job().key); command && proof_->done())
        out.proposals.emplace_back(*std::move(command));
    proof_.reset();
    start_proof(out);
}

}  // namespace walrus::cluster
