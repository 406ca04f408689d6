// VersionChecker: checks that brokers of different builds can run side by side.
//
// An older build is simulated by a lower max_cluster_version, so it can decode more than the real
// release can.  The checker therefore has its own record of what each release understands.
#pragma once

#include <cstdint>
#include <map>
#include <string_view>

#include "walrus/simulator/broker/broker_host.h"

namespace walrus::broker_sim {

class VersionChecker {
public:
    explicit VersionChecker(SimContext& context) : context_(context) {}

    // Checks the broker's history hash against the other brokers', and its cluster version against
    // its build.
    void check_state(BrokerHost& host);
    // Checks that every build that the cluster version allows can read a frame that `sender` sends.
    void check_frame(BrokerHost& sender, std::uint8_t channel, std::string_view frame);
    // Checks that every build that the cluster version allows can read the broker's data directory.
    void check_disk(BrokerHost& host);
    // Checks that a data directory had a reason to reject the installed build.
    void check_rejected_rollback(BrokerHost& host, const Error& error);

    // The highest cluster version that any broker has applied.
    cluster::ClusterVersion cluster_version() const { return cluster_version_; }
    // Returns a number that depends on the whole metadata history.
    std::uint64_t last_history_hash() const;

private:
    // Records a violation unless `too_new` is empty.
    void reject(const BrokerHost& writer, const std::string& too_new);

    SimContext& context_;
    std::map<cluster::Index, std::uint64_t> history_hashes_;
    std::map<NodeId, cluster::Index> checked_indexes_;
    cluster::ClusterVersion cluster_version_ = cluster::kClusterVersion1;
    // The highest version that the controller has begun to raise the cluster to.
    cluster::ClusterVersion highest_target_ = cluster::kClusterVersion1;
};

}  // namespace walrus::broker_sim
