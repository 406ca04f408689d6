// GroupChecker: checks the assignments and the committed offsets of one consumer group.
#pragma once

#include <cstdint>
#include <map>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "walrus/simulator/broker/client_connection.h"

namespace walrus::broker_sim {

using PartitionSet = std::set<std::int32_t>;

// The group reads one topic.  "Generation" also stands for the member epoch of KIP-848.  An owner
// is the instance id of a static member, and otherwise the member id.
class GroupChecker {
public:
    GroupChecker(BrokerCluster& cluster, std::string group, std::string topic,
                 std::int32_t partitions);

    const std::string& group() const { return group_; }
    const std::string& topic() const { return topic_; }
    std::int32_t partitions() const { return partitions_; }

    // Records an assignment that a member has received, and checks that no partition has another
    // owner in that generation.
    void on_assigned(const std::string& owner, std::int32_t generation,
                     const PartitionSet& assigned);

    // KIP-848 gives a partition to a member only after its previous owner has released it, or after
    // that owner's session has expired.  Records that `owner` holds exactly `held`, and that its
    // session lasts at least until `session_end_ms`.
    void on_holding(const std::string& owner, const PartitionSet& held,
                    std::uint64_t session_end_ms);
    // Checks that no member other than `owner` holds one of these partitions.
    void check_released(const std::string& owner, const PartitionSet& assigned);

    // Commits a new offset for these partitions.  Checks that the request fails if the member had
    // lost one of the partitions before it was sent.
    void commit(ClientConnection& coordinator, std::int16_t min_version,
                const broker::MemberIdentity& who, const PartitionSet& partitions,
                const std::function<void(ErrorCode)>& done);
    // Checks that the current coordinator has, for each partition, the last acknowledged offset or
    // a later one.  Returns false if there is no coordinator.
    bool check_offsets();

private:
    struct Commit {
        std::uint64_t sent_ms = 0;
        std::uint64_t term = 0;  // The highest Raft term at that time.
        std::uint64_t acknowledged_ms = UINT64_MAX;
        NodeId broker = cluster::kNobody;  // It is known once the request has ended.
    };
    struct Holding {
        PartitionSet partitions;
        std::uint64_t session_end_ms = 0;
    };

    // Returns true if another owner has received the partition in a later generation.
    bool has_lost(const broker::MemberIdentity& who, std::int32_t partition);

    // Returns true if `first` cannot have taken effect after `second`, which was acknowledged.
    bool precedes(const Commit& first, const Commit& second);

    BrokerCluster& cluster_;
    SimContext& context_;
    const std::string group_;
    const std::string topic_;
    const std::int32_t partitions_;
    std::map<std::int32_t, std::map<std::int32_t, std::string>>
        owners_;                                              // By partition, generation.
    std::map<std::string, Holding> holdings_;                 // By owner.
    std::vector<Commit> commits_ = {{.acknowledged_ms = 0}};  // By offset.  Offset 0 is the first.
    std::map<std::int32_t, std::size_t> acknowledged_;  // The latest commit of each partition.
};

}  // namespace walrus::broker_sim
