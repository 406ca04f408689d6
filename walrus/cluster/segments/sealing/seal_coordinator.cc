#include "walrus/cluster/segments/sealing/seal_coordinator.h"

#include <algorithm>
#include <utility>

#include "walrus/base/assert.h"
#include "walrus/cluster/metadata/mutants.h"
#include "walrus/cluster/segments/message_fields.h"

namespace walrus::cluster {
namespace {

// Returns how many holders a seal needs if `holders` store the segment.  `enough` assumes that no
// failed replica can do so, so each failed one among them adds to that number.
std::size_t required_holders(const Segment& segment, std::size_t enough,
                             const std::vector<ReplicaId>& holders) {
    for (const ReplicaId& holder : holders)
        if (segment.has_replica(holder.node) && !segment.has_complete_replica(holder.node))
            ++enough;
    return std::min<std::size_t>(enough, segment.ack_quorum);
}

}  // namespace

SealCoordinator::SealCoordinator(const CoordinatorOptions& options, NodeId self, TopicId topic,
                                 const Segment& segment)
    : options_(options),
      self_(self),
      key_{topic, segment.number},
      segment_(segment),
      enough_(segment.ack_quorum) {}

void SealCoordinator::set_serving(std::size_t nodes) {
    enough_ = std::min<std::size_t>(nodes, segment_.ack_quorum);
}

void SealCoordinator::start(Output& out) {
    for (const ReplicaId& replica : segment_.replicas) {
        if (replies_.contains(replica.node)) continue;
        out.messages.push_back({self_, replica.node, FenceRequest{key_, segment_.epoch}});
    }
}

void SealCoordinator::tick(Output& out) {
    if (superseded_ || found()) return;
    ++ticks_;
    if (ticks_ % options_.resend_ticks != 0) return;
    constexpr std::uint32_t kLongestFenceRounds = 4;
    if (fence_requests_.tick(1, kLongestFenceRounds)) start(out);
    if (!end_) return;
    for (TailCopier& copier : copiers_) copier.tick(options_.resend_ticks, out);
    add_spares(out);
}

std::uint32_t SealCoordinator::fenced_count() const {
    return static_cast<std::uint32_t>(std::ranges::count_if(replies_, [](const auto& entry) {
        return !entry.second.lossy || mutant_on(Mutant::kLossyReplyCounts);
    }));
}

void SealCoordinator::on(NodeId from, const FenceReply& reply, Output& out) {
    if (reply.epoch != segment_.epoch || superseded_) return;
    const ReplicaId* member = segment_.replica(from);
    const bool registered =
        member != nullptr && (member->disk == reply.disk || mutant_on(Mutant::kWipedDiskCounts));
    if (!registered) return;
    if (reply.status == FenceStatus::kSuperseded) {
        superseded_ = true;
        return;
    }
    if (reply.status != FenceStatus::kFenced || !replies_.emplace(from, reply).second) return;
    if (end_) return add_target(*member, out);
    decide(out);
}

// What lies behind it is positively lacked by F fenced replicas, so it cannot be acknowledged.
std::uint64_t SealCoordinator::least_length() const {
    std::vector<std::uint64_t> lengths;
    for (const auto& [node, reply] : replies_) {
        if (!reply.lossy || mutant_on(Mutant::kLossyReplyCounts)) lengths.push_back(reply.length);
    }
    std::ranges::sort(lengths);
    std::uint32_t quorum = segment_.fence_quorum();
    if (mutant_on(Mutant::kFenceOneTooFew) && quorum > 1) --quorum;
    WALRUS_ASSERT(lengths.size() >= quorum);
    const bool any = mutant_on(Mutant::kLengthIsShortest) || mutant_on(Mutant::kFenceWithoutRead);
    return any ? 0 : lengths[quorum - 1];
}

// The longest readable copy, also of a lossy replica: taking more than was acknowledged is allowed,
// for there is one value per position.
std::map<NodeId, FenceReply>::const_iterator SealCoordinator::best_reply() const {
    const auto shorter = [](const auto& a, const auto& b) {
        return a.second.intact.length < b.second.intact.length;
    };
    const auto own = replies_.find(self_);
    if (mutant_on(Mutant::kFenceWithoutRead) && own != replies_.end()) return own;
    return mutant_on(Mutant::kLengthIsShortest) ? std::ranges::min_element(replies_, shorter)
                                                : std::ranges::max_element(replies_, shorter);
}

void SealCoordinator::decide(Output& out) {
    std::uint32_t quorum = segment_.fence_quorum();
    if (mutant_on(Mutant::kFenceOneTooFew) && quorum > 1) --quorum;
    if (fenced_count() < quorum) return;
    const auto best = best_reply();
    if (best->second.intact.length < least_length()) return;  // Damaged: wait for others.
    end_ = best->second.intact;
    source_ = *segment_.replica(best->first);
    for (const auto& [node, reply] : replies_) add_target(*segment_.replica(node), out);
}

void SealCoordinator::add_target(const ReplicaId& target, Output& out) {
    if (target == *source_) return;
    copiers_.emplace_back(TailCopier::Job{.self = self_,
                                          .key = key_,
                                          .epoch = segment_.epoch,
                                          .source = *source_,
                                          .target = target,
                                          .end = *end_,
                                          .max_bytes = options_.max_message_bytes});
    copiers_.back().start(out);
}

void SealCoordinator::add_spares(Output& out) {
    if (ticks_ < options_.patience_ticks) return;
    for (; !spares_.empty(); spares_.erase(spares_.begin())) {
        const ReplicaId spare = spares_.front();
        std::size_t hopeful = 1;
        bool is_target = false;
        for (const TailCopier& copier : copiers_) {
            const NodeId target = copier.job().target.node;
            const bool is_worse =
                !copier.done() && full_.contains(target) && !full_.contains(spare.node);
            if (!copier.failed() && !is_worse) ++hopeful;
            is_target = is_target || target == spare.node;
        }
        if (hopeful >= required_holders(segment_, enough_, {*source_})) return;
        if (!is_target) add_target(spare, out);
    }
}

bool SealCoordinator::waits_for_space() const {
    constexpr std::uint32_t kFullDiskCopyTicks = 30;
    bool waits = false;
    for (const TailCopier& copier : copiers_) {
        if (copier.done() || copier.failed()) continue;
        if (!full_.contains(copier.job().target.node)) return false;
        waits = true;
    }
    return waits && ticks_ >= kFullDiskCopyTicks;
}

// A high watermark at the end proves that A replicas have stored everything.  If all but A replicas
// are known to lack the end, the remaining ones are those A.
std::vector<ReplicaId> SealCoordinator::complete_down_replicas() const {
    if (!end_) return {};
    bool is_committed = false;
    std::size_t candidates = segment_.replicas.size();
    for (const auto& [node, reply] : replies_) {
        is_committed = is_committed || reply.high_watermark >= end_->length;
        if (!reply.lossy && reply.length < end_->length) --candidates;
    }
    if (!is_committed || candidates != segment_.ack_quorum) return {};
    std::vector<ReplicaId> complete;
    for (const ReplicaId& replica : segment_.replicas)
        if (down_.contains(replica.node) && !heard(replica.node)) complete.push_back(replica);
    return complete;
}

void SealCoordinator::on(NodeId from, const AppendReply& reply, Output& out) {
    if (reply.epoch == segment_.epoch && reply.status == AppendStatus::kFenced) {
        superseded_ = true;
    }
    for (TailCopier& copier : copiers_) copier.on(from, reply, out);
}

void SealCoordinator::on(NodeId from, const ReadReply& reply, Output& out) {
    for (TailCopier& copier : copiers_) copier.on(from, reply, out);
}

std::optional<std::uint64_t> SealCoordinator::length() const {
    return end_ ? std::optional(end_->length) : std::nullopt;
}

std::optional<SealCoordinator::Found> SealCoordinator::found() const {
    if (!end_ || superseded_) return {};
    constexpr std::uint32_t kFailedReplicaCopyTicks = 30;
    Found found{{end_->length, end_->bytes, end_->chain}, {*source_}};
    std::vector<ReplicaId> expected = found.holders;  // It includes the copies worth waiting for.
    for (const TailCopier& copier : copiers_) {
        const bool named = copier.done() || believed(copier.job().target.node) ||
                           (mutant_on(Mutant::kSealBeforeCopy) && !copier.failed());
        if (named) {
            found.holders.push_back(copier.job().target);
        }
        if (named || (!copier.failed() && ticks_ < kFailedReplicaCopyTicks))
            expected.push_back(copier.job().target);
    }
    const std::size_t required = required_holders(segment_, enough_, expected);
    if (found.holders.size() < required && waits_for_space())
        for (const ReplicaId& replica : complete_down_replicas()) found.holders.push_back(replica);
    if (found.holders.size() < required) return {};
    return found;
}

// Who takes lengths lightly takes the one that was told for a proof that the copy is there.
bool SealCoordinator::believed(NodeId node) const {
    const bool lightly =
        mutant_on(Mutant::kLengthIsShortest) || mutant_on(Mutant::kFenceWithoutRead);
    const auto reply = replies_.find(node);
    return lightly && reply != replies_.end() && reply->second.intact.length >= end_->length;
}

void SealCoordinator::append_state(std::string& out) const {
    wire::Writer writer(out);
    writer(key_, segment_.epoch, replies_, end_, source_, ticks_, superseded_, spares_);
    for (const TailCopier& copier : copiers_) copier.append_state(out);
}

bool SealCoordinator::blocked_by_loss() const {
    const std::uint32_t quorum = segment_.fence_quorum();
    return !end_ && !superseded_ && replies_.size() >= quorum && fenced_count() < quorum;
}

std::optional<SealCoordinator::Found> SealCoordinator::salvage() const {
    const auto best = std::ranges::max_element(replies_, [](const auto& a, const auto& b) {
        return a.second.intact.length < b.second.intact.length;
    });
    if (best == replies_.end()) return {};
    const Mark& end = best->second.intact;
    return Found{{end.length, end.bytes, end.chain}, {*segment_.replica(best->first)}};
}

}  // namespace walrus::cluster
