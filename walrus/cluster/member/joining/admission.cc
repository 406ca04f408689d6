#include "walrus/cluster/member/joining/admission.h"

#include <fmt/format.h>

#include <utility>

#include "walrus/base/log.h"

namespace walrus::member {
namespace {

// Fails if the cluster has no capacity for another broker.  A rejected broker uses up no id.
Status check_capacity(const cluster::ClusterState& state, const raft::Raft& raft,
                      cluster::NodeId node) {
    if (state.node(node) != nullptr) return {};
    if (raft.conf().members().size() >= raft::kMaxMembers) {
        return Error{Errc::kResourceExhausted,
                     fmt::format("cannot add broker {}: the cluster has reached its limit of {} "
                                 "brokers; decommission a broker first",
                                 node, raft::kMaxMembers)};
    }
    if (state.data().nodes.size() < cluster::kMaxNodes) return {};
    return Error{Errc::kResourceExhausted,
                 fmt::format("cannot add broker {}: the cluster has used all of its {} broker ids, "
                             "including those of removed brokers; move to a new cluster",
                             node, cluster::kMaxNodes)};
}

}  // namespace
namespace {

// Where one listens, and nobody can connect to.
bool is_any_address(const std::string& address) {
    return address.starts_with("0.0.0.0:") || address.starts_with("[::]:");
}

}  // namespace

void Admission::asked(std::string question, std::uint64_t now_ms,
                      std::function<void(std::string)> answer) {
    const auto joining = std::make_shared<Joining>();
    joining->answer = std::move(answer);
    joining->deadline_ms = now_ms + parts_.timeout_ms;
    Result<JoinQuestion> decoded = decode_join_question(question);
    if (!decoded) return refuse(*joining, decoded.error().code, decoded.error().message);
    joining->question = *std::move(decoded);
    joining_.push_back(joining);
    step(joining, now_ms);
}

void Admission::tick(std::uint64_t now_ms) {
    // A step may call back, and that may ask.
    const std::vector<std::shared_ptr<Joining>> open = joining_;
    for (const auto& joining : open) step(joining, now_ms);
    std::erase_if(joining_, [](const auto& joining) { return joining->over; });
}

void Admission::step(const std::shared_ptr<Joining>& joining, std::uint64_t now_ms) {
    Joining& it = *joining;
    if (it.over) return;
    if (!leads()) return finish(it, redirect());
    // The first broker of a cluster sets the cluster version before it registers.
    if (!parts_.state.is_served() || parts_.state.node(parts_.self.node) == nullptr) {
        return finish(it, {.kind = JoinAnswer::Kind::kNotNow, .text = "the cluster is starting"});
    }
    if (!may_join(it)) return;
    const cluster::Node* known = parts_.state.node(it.question.node);
    if (it.question.disk == 0) {
        return finish(it, {.kind = JoinAnswer::Kind::kMakeDisk, .cluster = parts_.self.cluster});
    }
    if (known != nullptr) {
        step_registered(it);
    } else if (!std::exchange(it.registering, true)) {
        register_node(joining);
    }
    if (!it.over && now_ms >= it.deadline_ms) {
        finish(it, {.kind = JoinAnswer::Kind::kNotNow,
                    .text = "the membership change was not committed in time"});
    }
}

// False: it was refused.
bool Admission::may_join(Joining& joining) {
    const JoinQuestion& question = joining.question;
    const std::string id = std::to_string(question.node);
    if (question.cluster != 0 && question.cluster != parts_.self.cluster) {
        refuse(
            joining, Errc::kInvalidArgument,
            "the data directory of broker " + id + " belongs to another cluster; use an empty one");
        return false;
    }
    if (question.node == cluster::kNobody || question.boot == 0 || question.peer_address.empty()) {
        refuse(joining, Errc::kInvalidArgument, "a broker needs a node id and a peer address");
        return false;
    }
    if (const cluster::Node* self = parts_.state.node(parts_.self.node);
        self != nullptr && is_any_address(self->peer_address)) {
        refuse(joining, Errc::kInvalidArgument,
               "the broker has no address that other brokers can reach; start it with "
               "--raft-advertise-host");
        return false;
    }
    const cluster::ClusterVersion required = cluster::version_state(parts_.state.data()).target;
    if (question.max_cluster_version < required) {
        refuse(joining, Errc::kInvalidArgument,
               fmt::format("broker {} supports cluster versions up to {}, but the cluster requires "
                           "version {}; install the release that the other brokers run",
                           question.node, question.max_cluster_version, required));
        return false;
    }
    const cluster::Node* known = parts_.state.node(question.node);
    const bool removed = known != nullptr && known->state == cluster::NodeState::kRemoved;
    const bool taken = known != nullptr ? known->disk != question.disk
                                        : parts_.raft.conf().contains(question.node);
    if (removed || taken) {
        refuse(joining, Errc::kAlreadyExists,
               "node id " + id + (removed ? " was removed" : " is taken") +
                   "; node ids cannot be reused, so choose another");
        return false;
    }
    if (const Status capacity = check_capacity(parts_.state, parts_.raft, question.node);
        !capacity) {
        log(LogLevel::kWarn, capacity.error().message);
        refuse(joining, capacity.error().code, capacity.error().message);
        return false;
    }
    return true;
}

void Admission::register_node(const std::shared_ptr<Joining>& joining) {
    const JoinQuestion& question = joining->question;
    parts_.propose(
        cluster::UpsertNode{.id = question.node,
                            .boot = cluster::kAdmittedBoot,
                            .disk = question.disk,
                            .peer_address = question.peer_address,
                            .text_address = question.text_address,
                            .kafka_address = question.kafka_address},
        [this, joining](const Result<cluster::CommandResult>& result) {
            joining->registering = false;
            if (joining->over || !result) return;
            using cluster::Outcome;
            if (result->outcome != Outcome::kLimit && result->outcome != Outcome::kInvalid) {
                return;  // The next step looks at what the state says now.
            }
            refuse(*joining, Errc::kResourceExhausted,
                   std::string("the cluster cannot add the broker: ") +
                       cluster::outcome_name(result->outcome));
        });
}

// It is known under its disk: make it a learner, and tell it when that is certain.
void Admission::step_registered(Joining& joining) {
    const cluster::NodeId node = joining.question.node;
    if (!parts_.raft.conf().contains(node)) {
        const auto proposed =
            parts_.raft.propose_conf_change({.steps = {{raft::ConfChangeKind::kAddLearner, node}}});
        const bool never = !proposed && proposed.error().code == Errc::kInvalidArgument;
        if (never) refuse(joining, Errc::kResourceExhausted, proposed.error().message);
        return;  // Else it is tried again at the next tick.
    }
    if (!parts_.raft.conf_at(parts_.raft.log().commit_index()).contains(node)) return;
    JoinAnswer answer{.kind = JoinAnswer::Kind::kAccepted,
                      .cluster = parts_.self.cluster,
                      .cluster_version = cluster::version_state(parts_.state.data()).target};
    for (const auto& [id, each] : parts_.state.data().nodes) {
        if (id == node || each.state == cluster::NodeState::kRemoved) continue;
        answer.peers[id] = each.peer_address;
    }
    finish(joining, std::move(answer));
}

JoinAnswer Admission::redirect() const {
    const cluster::Node* leader = parts_.state.node(parts_.raft.leader());
    if (leader == nullptr || leader->id == parts_.self.node) {
        return {.kind = JoinAnswer::Kind::kNotNow, .text = "the cluster has no leader now"};
    }
    return {.kind = JoinAnswer::Kind::kRedirect, .text = leader->peer_address};
}

void Admission::refuse(Joining& joining, Errc code, std::string text) {
    finish(joining, {.kind = JoinAnswer::Kind::kRefused, .code = code, .text = std::move(text)});
}

void Admission::finish(Joining& joining, JoinAnswer answer) {
    joining.over = true;
    joining.answer(encode(answer));
}

}  // namespace walrus::member
