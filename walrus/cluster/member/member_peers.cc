// How a member keeps its transport and its member file in line with the metadata.
#include <utility>

#include "walrus/base/log.h"
#include "walrus/cluster/member/member_impl.h"

namespace walrus::member {
namespace {

constexpr std::uint64_t kDepartTicks = 40;

}  // namespace

void ClusterMember::Impl::notice_nodes() {
    if (!std::exchange(nodes_changed_, false)) return;
    // A new broker got current addresses when it joined.  The log before that point can have older
    // ones, at which it could no longer reach the controller.
    const bool replays_history =
        state_.node(options_.id) == nullptr &&
        !raft_->raft().conf_at(raft_->applied_index()).contains(options_.id);
    for (const auto& [id, node] : state_.data().nodes) {
        if (id == options_.id) continue;
        const auto known = file_.peers.find(id);
        if (node.state == cluster::NodeState::kRemoved) {
            // The transport forgets removed brokers at a restart, and must keep rejecting them.
            departing_.try_emplace(id, ticks_);
            if (known == file_.peers.end()) continue;
            file_.peers.erase(known);
            file_stale_ = true;
        } else if (known == file_.peers.end() ||
                   (!replays_history && known->second != node.peer_address)) {
            if (known == file_.peers.end()) joined_ms_[id] = loop_.now_ms();
            file_.peers[id] = node.peer_address;
            file_stale_ = true;
            transport_.set_peer(id, node.peer_address);
        }
    }
    const cluster::Node* self = state_.node(options_.id);
    const bool here = self != nullptr && self->boot == boot_;
    if (registered_ && !here) {
        return fail({Errc::kFenced, "another process registered as broker " +
                                        std::to_string(options_.id) + "; stop one of them"});
    }
    registered_ = here;
    if (here && self->state == cluster::NodeState::kRemoved) {
        // A controller of an earlier release marks a broker as removed while it still votes.
        nodes_changed_ = counts_for_quorum(raft_->raft(), options_.id);
        // It gets no heartbeats, so as the controller it would consider all other brokers dead.
        if (nodes_changed_) return raft_->hand_over();
        return fail({Errc::kFenced,
                     "broker " + std::to_string(options_.id) + " was removed from the cluster"});
    }
    write_file();
}

// A removed node shall hear of it before its connections go.
void ClusterMember::Impl::drop_departed() {
    for (auto at = departing_.begin(); at != departing_.end();) {
        auto& [id, since] = *at;
        if (raft_->raft().conf().contains(id)) since = ticks_;
        const bool gone = ticks_ - since >= kDepartTicks;
        if (gone) transport_.remove_peer(id);
        at = gone ? departing_.erase(at) : std::next(at);
    }
}

void ClusterMember::Impl::notice_disks() {
    constexpr std::uint64_t kRetryTicks = 40;
    if (!running()) return;
    // Until the conversion, the directory stays readable for the release that wrote it.
    if (state_.is_served()) placement_->start_recording();
    if (registered_) placement_->leave_offline_stores(state_);
    if (placement_->is_recorded() || file_busy_ || (file_failed_ && ticks_ % kRetryTicks != 0))
        return;
    file_stale_ = true;
    write_file();
}

void ClusterMember::Impl::write_file() {
    if (file_busy_ || !std::exchange(file_stale_, false)) return;
    file_busy_ = true;
    const std::uint64_t version = placement_->version();
    file_.placement = placement_->to_record();
    jobs_.run(
        [env = options_.env, directory = options_.directory, file = file_] {
            return write_member_file(*env, directory, file);
        },
        [this, version](const Status& written) {
            file_busy_ = false;
            file_failed_ = !written;
            while (!awaiting_placement_.empty() && awaiting_placement_.begin()->first <= version)
                answers_.emplace_back(std::bind_front(
                    awaiting_placement_.extract(awaiting_placement_.begin()).mapped(), written));
            if (written) {
                placement_->set_recorded(version);
                (*wake_)();
                nodes_changed_ |= file_stale_;
                return;
            }
            // The metadata has the addresses too: the next change tries it again.
            file_stale_ = true;
            log(LogLevel::kWarn, "member: " + written.error().to_string());
        });
}

}  // namespace walrus::member
