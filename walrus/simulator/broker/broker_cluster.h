// BrokerCluster: the simulated brokers of one run and their network.
#pragma once

#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "walrus/simulator/broker/broker_host.h"
#include "walrus/simulator/broker/checkers/version_checker.h"

namespace walrus::broker_sim {

class BucketChecker;

class BrokerCluster {
public:
    // Creates brokers 1 to `count`, which do not run yet.
    BrokerCluster(SimContext& context, std::size_t count, const BrokerSettings& settings,
                  BucketChecker* bucket = nullptr);

    // Forms the cluster.  Returns false, with a violation, if the brokers do not become ready.
    bool form();
    // Creates a topic and waits for it.  Records a violation if that fails.
    void create_topic(const broker::TopicSpec& spec);

    SimContext& context() { return context_; }
    PeerNetwork& network() { return network_; }
    VersionChecker& versions() { return versions_; }
    BucketChecker* bucket() { return bucket_; }  // It is null without an object store.
    std::size_t size() const { return hosts_.size(); }
    BrokerHost& host(NodeId id) { return *hosts_.at(id - 1); }
    BrokerHost& random_host() { return host(context_.between(1, size())); }

    // Returns the controller of the highest Raft term, or null if it is not running.  Clients have
    // no such knowledge.  Checkers need it, because a deposed coordinator may serve stale reads.
    BrokerHost* controller();
    // Returns true if every broker runs, is registered and live, and votes.
    bool is_healthy();

private:
    SimContext& context_;
    PeerNetwork network_;
    VersionChecker versions_;
    BucketChecker* const bucket_;
    std::vector<std::unique_ptr<BrokerHost>> hosts_;
    std::uint64_t highest_term_ = 0;  // Of any controller so far.
};

}  // namespace walrus::broker_sim
