#include "walrus/cluster/member/proposals.h"

#include <algorithm>
#include <utility>

#include "walrus/cluster/metadata/command_codec.h"

namespace walrus::member {
namespace {

constexpr std::uint64_t kAgainTicks = 10;
constexpr std::size_t kProposeSliceCommands = 1024;
constexpr std::size_t kProposeSliceBytes = 2 << 20;

}  // namespace

void Proposals::add(cluster::CommandBody body, std::uint64_t deadline_ms, ProposeCallback done,
                    raft::Term leader_term) {
    const cluster::Command command{{client_, ++sequence_}, std::move(body)};
    Open open;
    open.command = Payload(cluster::encode(command));
    open.deadline_ms = deadline_ms;
    open.done = std::move(done);
    open.leader_term = leader_term;
    open_.emplace_hint(open_.end(), sequence_, std::move(open));
}

void Proposals::propose_once(raft::Raft& raft, cluster::CommandBody body) {
    const cluster::Command command{{client_, ++sequence_}, std::move(body)};
    static_cast<void>(raft.propose(Payload(cluster::encode(command))));
}

bool Proposals::make(raft::Raft& raft) {
    std::size_t commands = 0;
    std::size_t bytes = 0;
    for (auto at = open_.lower_bound(first_due_); at != open_.end();) {
        const auto here = at++;
        Open& open = here->second;
        if (!open.due) continue;
        if (open.leader_term != 0 &&
            (raft.role() != raft::Role::kLeader || raft.term() != open.leader_term)) {
            decide(here, Error{Errc::kNotLeader,
                               "metadata: this broker is no longer the controller; the outcome of "
                               "the command is unknown; retry at the new controller"});
            continue;
        }
        first_due_ = here->first;
        if (commands++ == kProposeSliceCommands || bytes >= kProposeSliceBytes) return true;
        bytes += open.command.size();
        const Result<raft::Proposed> made = raft.propose(open.command);
        if (made) {
            open.due = false;
            open.made = *made;
            open.made_tick = ticks_;
            open.overdue_at = 0;
        } else if (made.error().code == Errc::kTooLarge) {
            decide(here, made.error());
        } else {
            return false;  // There is no leader, or it is overloaded.  The others would fail too.
        }
    }
    first_due_ = sequence_ + 1;
    return false;
}

bool Proposals::make_all_again() {
    for (auto& [sequence, open] : open_) open.due = true;
    first_due_ = 1;
    return !open_.empty();
}

void Proposals::applied(const raft::Entry& entry, const cluster::CommandResult& result) {
    const cluster::CommandId id = cluster::peek_command_id(as_bytes(entry.data.text()));
    if (id.client != client_) return;
    if (id.sequence > last_applied_) {
        last_applied_ = id.sequence;
        progress_tick_ = ticks_;
    }
    const auto found = open_.find(id.sequence);
    if (found != open_.end()) decide(found, result);
}

// A forwarded proposal that a busy leader rejected, or that the network lost, leaves no trace.
// Repeating one that is merely queued would lengthen the queue, so two signs of a queue are ruled
// out first: earlier proposals are still being applied, or the local log has entries to apply.
bool Proposals::check_lost(std::uint64_t sequence, Open& open, const raft::Raft& raft) const {
    if (open.made.forwarded) {
        const std::uint64_t queued_tick = sequence > last_applied_ ? progress_tick_ : 0;
        if (ticks_ - std::max(open.made_tick, queued_tick) < kAgainTicks << open.doublings)
            return false;
        if (open.overdue_at == 0) open.overdue_at = raft.log().last_index();
        return raft.log().applied_index() >= open.overdue_at;
    }
    const raft::ProposalOutcome outcome = raft.proposal_outcome(open.made.index, open.made.term);
    return outcome == raft::ProposalOutcome::kLost || outcome == raft::ProposalOutcome::kUnknown;
}

void Proposals::tick(std::uint64_t now_ms, const raft::Raft& raft) {
    ++ticks_;
    for (auto at = open_.begin(); at != open_.end();) {
        const auto here = at++;
        Open& open = here->second;
        if (now_ms >= open.deadline_ms) {
            decide(here, Error{Errc::kTimeout,
                               "metadata: the command was not applied in time; its outcome is "
                               "unknown; check the result before retrying"});
            continue;
        }
        if (open.due || !check_lost(here->first, open, raft)) continue;
        open.due = true;
        open.doublings = std::min(open.doublings + 1, 2U);
        first_due_ = std::min(first_due_, here->first);
    }
}

void Proposals::decide(std::map<std::uint64_t, Open>::iterator which,
                       Result<cluster::CommandResult> result) {
    decided_.push_back(
        [done = std::move(which->second.done), result = std::move(result)] { done(result); });
    open_.erase(which);
}

std::vector<std::function<void()>> Proposals::take_decided() {
    return std::exchange(decided_, {});
}

}  // namespace walrus::member
