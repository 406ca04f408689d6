#include "walrus/cluster/member/departure.h"

#include <algorithm>
#include <utility>

#include "walrus/cluster/metadata/placement.h"

namespace walrus::member {

void Departure::begin(std::uint64_t deadline_ms, std::function<void(Status)> done) {
    if (done_.empty()) deadline_ms_ = deadline_ms;
    done_.push_back(std::move(done));
}

void Departure::tick(std::uint64_t now_ms, bool registered) {
    const cluster::Node* self = parts_.state.node(parts_.self.node);
    if (self == nullptr || !registered) {
        if (!done_.empty()) finish({});  // Nobody counts on this run.
        return;
    }
    if (done_.empty()) {
        // A run that has begun to stop keeps its note, because its command may still be applied.
        if (!was_drained_ || deadline_ms_ != 0) return;
        if (self->state == cluster::NodeState::kDraining) {
            return set_state(cluster::NodeState::kLive);
        }
        was_drained_ = false;
        return parts_.note_drained(false);
    }
    // Nobody could take over.
    if (!others_live()) return finish({});
    if (self->state == cluster::NodeState::kLive) {
        if (!std::exchange(was_drained_, true)) parts_.note_drained(true);
        // After a crash without the note, the draining would pass for an operator's and never end.
        if (parts_.has_note_failed()) {
            return finish(Error{Errc::kIo,
                                "the shutdown cannot be recorded in the data directory, so the "
                                "other brokers will take over as they do after a crash"});
        }
        if (parts_.is_noting() && now_ms < deadline_ms_) return;
        if (!parts_.is_noting()) set_state(cluster::NodeState::kDraining);
    }
    if (!is_needed() && !holds_quorum()) {
        if (!parts_.raft.leads()) return finish({});
        parts_.raft.hand_over();
    }
    if (now_ms < deadline_ms_) return;
    finish(Error{Errc::kTimeout, "the other brokers did not take over leadership in time"});
}

bool Departure::is_needed() const {
    return std::ranges::any_of(parts_.state.data().topics, [&](const auto& entry) {
        const cluster::Segment& last = entry.second.last();
        if (last.state != cluster::SegmentState::kOpen) return false;
        return last.leader == parts_.self ||
               (last.has_replica(parts_.self.node) &&
                cluster::leans_on_draining(parts_.state.data(), entry.second));
    });
}

// A controller of release 0.6.0 demotes no voter for a stop.
bool Departure::holds_quorum() const {
    const raft::Raft& raft = parts_.raft.raft();
    const raft::ConfState& committed = raft.conf_at(raft.log().commit_index());
    return committed.voters.size() == 2 && committed.is_voter(parts_.self.node) &&
           raft.leader() != raft::kNobody && parts_.state.has(cluster::Feature::kCoordinatorLogs);
}

bool Departure::others_live() const {
    return std::ranges::any_of(parts_.state.data().nodes, [&](const auto& entry) {
        return entry.first != parts_.self.node && entry.second.state == cluster::NodeState::kLive;
    });
}

void Departure::set_state(cluster::NodeState state) {
    if (std::exchange(proposed_, true)) return;
    const cluster::Index version = parts_.state.node(parts_.self.node)->version;
    parts_.propose(cluster::SetNodeState{parts_.self.node, state, version},
                   [this](const Result<cluster::CommandResult>&) { proposed_ = false; });
}

void Departure::finish(const Status& status) {
    for (const auto& done : std::exchange(done_, {})) done(status);
}

}  // namespace walrus::member
