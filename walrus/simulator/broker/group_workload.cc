#include "walrus/simulator/broker/group_workload.h"

#include <utility>

namespace walrus::broker_sim {

GroupWorkload::GroupWorkload(BrokerCluster& cluster) {
    constexpr std::int32_t kPartitions = 4;
    cluster.create_topic({"events", kPartitions, cluster.replicas()});
    for (const char* name : {"classic", "consumer"}) {
        groups_.push_back({GroupChecker(cluster, name, "events", kPartitions)});
        // A group without members and offsets is deleted, and its generations then start again.
        set_up(cluster, commit_request(cluster, name, "events", 0));
    }
    shorten_consumer_sessions(cluster, "consumer");
    CheckedGroup& classic = groups_.front();
    CheckedGroup& consumer = groups_.back();
    for (int i = 0; i < 3; ++i) {
        std::optional<std::string> instance_id;
        if (cluster.context().one_in(4)) instance_id = fmt::format("static{}", i);
        classic.members.push_back(
            std::make_unique<ClassicMember>(cluster, classic.checker, instance_id));
        consumer.members.push_back(std::make_unique<ConsumerMember>(cluster, consumer.checker));
    }
}

std::string GroupWorkload::finish() {
    for (CheckedGroup& group : groups_)
        for (const auto& member : group.members) member->behave();
    for (CheckedGroup& group : groups_)
        if (!group.checker.check_offsets() || !has_converged(group))
            return fmt::format("group '{}' has not converged", group.checker.group());
    return "";
}

bool GroupWorkload::has_converged(const CheckedGroup& group) {
    PartitionSet owned;
    for (const auto& member : group.members) {
        if (!member->is_settled() || member->generation() != group.members.front()->generation())
            return false;
        for (const std::int32_t partition : member->owned())
            if (!owned.insert(partition).second) return false;
    }
    return std::cmp_equal(owned.size(), group.checker.partitions());
}

}  // namespace walrus::broker_sim
