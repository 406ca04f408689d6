// Decides whether a broker with an empty disk creates a cluster or joins one, and under which id.
//
// The broker sends a join request without a disk to every seed, in rounds.  Such a request changes
// nothing, and the members of all releases respond to it.  A seed that is still empty itself
// responds with a vote for a new cluster.  Only the seed with the lowest address creates one, and
// only if the same processes voted at all seeds in two successive rounds.  So there was a moment at
// which no seed was a member.  Silence and errors are never votes.
//
// A vote is a JoinAnswer of the kind kNotNow.  `cluster` is a random number that identifies the
// process, `peers` has its sorted seeds from key 1 on, and key 0 has the seed at which it found
// itself.  The code kAlreadyExists makes it a veto, and kBusy allows only a restored cluster.
//
// A seed can also be a registry (seed_registry.h).  The brokers that it lists must vote too.  If it
// has the lowest address, the first broker in its list creates the cluster.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <set>
#include <string>
#include <vector>

#include "walrus/cluster/member/joining/join_message.h"
#include "walrus/net/loop.h"
#include "walrus/net/peers/transport.h"

namespace walrus::member {

struct SeedOptions {
    std::vector<std::string> seeds;  // Distinct peer addresses, at least one.
    std::string peer_address;
    std::uint64_t process = 0;  // A random number other than 0.
    // No cluster is created until this long after the start, and after the last sign of a cluster.
    // Members that are not seeds connect to a missing broker within this time.
    std::uint64_t quiet_ms = 0;
    bool is_restoring = false;  // A cluster that this broker creates is restored from a checkpoint.
    bool needs_votes = true;    // An operator can waive them by declaring the cluster lost.
    cluster::NodeId preferred_id = cluster::kNobody;  // By default, the position among the seeds.
    // Is called whenever the reason for waiting changes.
    std::function<void(const std::string&)> on_waiting = [](const std::string&) {};
};

struct SeedDecision {
    // The id is not reserved.  If another broker takes it first, the join is rejected.
    cluster::NodeId id = cluster::kNobody;
    std::string controller = {};         // The address to join.  If it is empty, create a cluster.
    std::uint64_t cluster = 0;           // The cluster to join.
    std::size_t registered_brokers = 0;  // The number of brokers that registries have listed.
};

// Used on the loop.  It owns the handlers of the transport, which must outlive it.
class SeedDiscovery {
public:
    using Callback = std::function<void(Result<SeedDecision>)>;

    // Calls `done` at most once, and without a deadline.  An error is the controller's refusal.
    SeedDiscovery(SeedOptions options, net::Loop& loop, net::Transport& transport, Callback done);
    ~SeedDiscovery();
    SeedDiscovery(const SeedDiscovery&) = delete;
    SeedDiscovery& operator=(const SeedDiscovery&) = delete;

private:
    using Response = Result<JoinAnswer>;

    // Asks whether `id` could join.  `done` does not run after this object is destroyed.
    void ask(const std::string& address, cluster::NodeId id,
             std::function<void(const Response&)> done);
    // Asks all seeds.
    void begin_round();
    // Asks `address` once in this round, and also the brokers that it lists.
    void ask_in_round(const std::string& address);
    // Returns the address of the only broker that may create a cluster.  All seeds must have voted.
    const std::string& founder() const;
    // Acts on the responses of all seeds.
    void end_round();
    // Returns the vote of a broker that found itself at `seed`.
    JoinAnswer vote_at(const std::string& seed) const;
    // Returns the seeds that did not vote in this round with their reasons, or "".
    std::string missing_votes() const;
    // Returns the position among the seeds, or the first id after those of the seeds.
    cluster::NodeId preferred_id() const;
    // Follows redirects to the controller, and searches for an unused id from `id` on.
    void find_id(const std::string& address, cluster::NodeId id, int redirects_left);
    // Reports the reason, and starts another round soon.
    void wait(const std::string& reason);
    // Stops voting, and reports the result.
    void finish(Result<SeedDecision> decision);

    SeedOptions options_;  // Its seeds are sorted.
    net::Loop& loop_;
    net::Transport& transport_;
    Callback done_;
    const std::shared_ptr<bool> is_alive_ = std::make_shared<bool>(true);
    net::TimerId timer_ = 0;
    std::uint64_t rounds_ = 0;
    std::map<std::string, Response> responses_;  // By seed, in this round.
    std::set<std::string> asked_;                // In this round.
    std::set<std::string> registered_;  // The brokers that registries listed in this round.
    std::vector<std::uint64_t> previous_voters_;  // The processes of the round before.
    std::string own_seed_;                        // The seed that responded with our own vote.
    std::uint64_t quiet_until_ms_ = 0;
    std::uint64_t claimed_until_ms_ = 0;  // A member connected, and expected one of its brokers.
    std::string reason_;
};

}  // namespace walrus::member
