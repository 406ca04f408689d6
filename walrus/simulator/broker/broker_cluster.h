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
class CheckedPartition;

class BrokerCluster {
public:
    // Creates brokers 1 to `count`, which do not run yet.  With 0 `replicas`, topics get up to 3.
    BrokerCluster(SimContext& context, std::size_t count, const BrokerSettings& settings,
                  BucketChecker* bucket = nullptr, std::uint32_t replicas = 0);
    ~BrokerCluster();

    // Forms the cluster.  Returns false, with a violation, if the brokers do not become ready.
    bool form();
    // Creates a topic and waits for it.  Records a violation if that fails.
    // A topic without a replication factor gets replicas().
    void create_topic(const broker::TopicSpec& spec);
    // Adds a machine, whose broker joins through the present members at its first start.
    BrokerHost& add_host();
    // Returns true at most once, and only if the cluster must survive losing one disk for good.
    bool claim_loss() { return std::exchange(tolerates_loss_, false); }
    // Lets the metadata history start again, as it does after a recovery or a restore.
    void forget_history();
    // Ends the present generation of clients, which then send no further request.
    void stop_clients() { ++generation_; }
    std::uint32_t generation() const { return generation_; }

    SimContext& context() { return context_; }
    PeerNetwork& network() { return network_; }
    VersionChecker& versions() { return *versions_; }
    BucketChecker* bucket() { return bucket_; }  // It is null without an object store.
    std::vector<CheckedPartition*>& checked_partitions() { return checked_partitions_; }
    std::size_t size() const { return hosts_.size(); }
    BrokerHost& host(NodeId id) { return *hosts_.at(id - 1); }
    // Returns the brokers that have joined and have not retired.
    std::vector<BrokerHost*> members();
    BrokerHost& first_member() { return *members().front(); }
    BrokerHost& random_host() { return *context_.pick(members()); }
    const BrokerSettings& settings() const { return settings_; }
    std::uint32_t replicas() const { return replicas_; }
    // Requires a topic of create_topic().
    const broker::TopicUuid& topic_id(const std::string& name) const { return topic_ids_.at(name); }

    // Returns the controller of the highest Raft term, or null if it is not running.  Clients have
    // no such knowledge.  Checkers need it, because a deposed coordinator may serve stale reads.
    BrokerHost* controller();
    // Returns the latest coordinator of the group, or null if it is not running or still loading.
    BrokerHost* coordinator(const std::string& group);
    // Returns a number that grows whenever the group gets another coordinator.
    std::uint64_t coordinator_term(const std::string& group);
    // Returns the last such number with which the broker coordinated the group, or 0.
    std::uint64_t last_term_of(NodeId broker, const std::string& group);
    // Returns the leader of one of the coordinator logs, or null if there is none.
    BrokerHost* some_log_leader(std::uint64_t choice);
    // Returns true if every member is ready and live, and enough of them vote.
    bool is_healthy();

private:
    // The leaders that a coordinator log has had, as terms above those of all controllers.
    struct LogHistory {
        std::uint64_t term = 0;
        cluster::LeaderId leader = {};
        std::map<NodeId, std::uint64_t> last_terms = {};
    };

    // Records the leaders of the coordinator logs, if the host has the newest metadata so far.
    void note_log_leaders(BrokerHost& host);

    SimContext& context_;
    PeerNetwork network_;
    std::optional<VersionChecker> versions_{context_};
    const BrokerSettings settings_;
    BucketChecker* const bucket_;
    std::vector<std::unique_ptr<BrokerHost>> hosts_;
    std::uint64_t highest_term_ = 0;  // Of any controller so far.
    std::map<NodeId, std::uint64_t> last_terms_;
    cluster::Index newest_index_ = 0;
    bool has_group_logs_ = false;
    std::map<std::string, LogHistory> logs_;  // By the name of the log.
    std::map<std::string, broker::TopicUuid> topic_ids_;
    std::vector<CheckedPartition*> checked_partitions_;
    const std::uint32_t replicas_;
    bool tolerates_loss_;
    std::uint32_t generation_ = 0;
};

}  // namespace walrus::broker_sim
