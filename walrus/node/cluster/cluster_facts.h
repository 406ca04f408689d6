// Counts over a cluster's metadata, for status pages and metrics.
#pragma once

#include <cstdint>
#include <map>
#include <string_view>

#include "walrus/cluster/member/member.h"
#include "walrus/cluster/metadata/metadata.h"
#include "walrus/cluster/metadata/segment_cursor.h"
#include "walrus/cluster/segments/health/cluster_health.h"
#include "walrus/node/cluster/rack_check.h"
#include "walrus/node/cluster/space_check.h"

namespace walrus::node {

// A number of segment replicas, and their total size.
struct ReplicaTotal {
    std::uint64_t replicas = 0;
    std::uint64_t bytes = 0;
};

// What the controller balances between brokers.
struct BrokerShare {
    std::uint64_t leaders = 0;
    std::uint64_t open_replicas = 0;
    std::uint64_t sealed_bytes = 0;
};

struct ClusterFacts {
    std::uint64_t nodes = 0;  // But those that were removed.
    std::uint64_t live_nodes = 0;
    std::uint64_t topics = 0;
    std::uint64_t segments = 0;
    std::uint64_t segments_led = 0;      // Open ones, by this node.
    std::uint64_t under_replicated = 0;  // Fewer copies on serving nodes than the topic asks for.
    std::uint64_t without_leader = 0;    // Topics that nobody can append to now.
    std::map<cluster::NodeId, std::uint64_t> copies = {};
    std::map<cluster::NodeId, BrokerShare> shares = {};
    std::vector<std::string> rack_risks = {};
    std::vector<std::string> disk_shortages = {};
    LossEstimate worst_loss = {};
    ReplicaTotal to_repair = {};  // Missing replicas that can be created now.
    ReplicaTotal draining = {};   // Replicas of sealed segments on draining brokers.
};

// Counts some segments at a time, since there may be very many.  On the loop.
class ClusterCount {
public:
    explicit ClusterCount(const member::ClusterMember& member) : member_(member) {}

    // For a turn of the loop.  False: all are counted.
    bool go_on();
    const ClusterFacts& facts() const { return facts_; }

private:
    void count_nodes();

    const member::ClusterMember& member_;
    cluster::SegmentCursor cursor_;
    RackCheck racks_{member_.state(), member_.metadata_facts().voters};
    SpaceCheck space_{member_.state(), member_.health().disks()};
    ClusterFacts facts_;
};

std::string_view node_state_name(cluster::NodeState state);
std::string_view segment_state_name(cluster::SegmentState state);

}  // namespace walrus::node
