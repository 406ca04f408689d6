// Admission: adds brokers to the cluster, on the controller.
//
// A new broker is first registered with its disk id, so that no other process can join under the
// same id.  It then becomes a learner, which VoterChanges may promote when it has caught up.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "walrus/cluster/member/joining/join_message.h"
#include "walrus/cluster/member/member.h"
#include "walrus/cluster/metadata/cluster_state.h"
#include "walrus/raft/raft.h"

namespace walrus::member {

// All on the loop.
class Admission {
public:
    // What it needs of the member; all outlive it.
    struct Parts {
        MemberIdentity self;
        std::uint64_t timeout_ms = 0;
        const cluster::ClusterState& state;
        raft::Raft& raft;
        std::function<void(cluster::CommandBody, ProposeCallback)> propose;
    };
    explicit Admission(Parts parts) : parts_(std::move(parts)) {}

    // A question of join(); `answer` is called once, perhaps later.
    void asked(std::string question, std::uint64_t now_ms, std::function<void(std::string)> answer);
    // Goes on with what is open.
    void tick(std::uint64_t now_ms);

private:
    struct Joining {
        JoinQuestion question;
        std::uint64_t deadline_ms = 0;
        std::function<void(std::string)> answer;
        bool registering = false;
        bool over = false;
    };

    bool leads() const { return parts_.raft.role() == raft::Role::kLeader; }
    void step(const std::shared_ptr<Joining>& joining, std::uint64_t now_ms);
    void step_registered(Joining& joining);
    void register_node(const std::shared_ptr<Joining>& joining);
    void refuse(Joining& joining, Errc code, std::string text);
    void finish(Joining& joining, JoinAnswer answer);
    JoinAnswer redirect() const;
    bool may_join(Joining& joining);

    const Parts parts_;
    std::vector<std::shared_ptr<Joining>> joining_;
};

}  // namespace walrus::member
