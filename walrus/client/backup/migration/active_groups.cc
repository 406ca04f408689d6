#include "walrus/client/backup/migration/active_groups.h"

#include <algorithm>

#include "walrus/client/backup/partitions.h"
#include "walrus/client/group_requests.h"
#include "walrus/protocol/kafka/consumer_group_messages.h"
#include "walrus/protocol/kafka/group_admin_messages.h"
#include "walrus/protocol/kafka/offset_messages.h"

namespace walrus::client::backup {

using namespace protocol::kafka;

namespace {

struct GroupMembership {
    bool has_members = false;
    std::set<std::string> topics = {};  // Empty if the subscriptions are unknown.
};

Status add_classic_members(KafkaLink& coordinator, const std::string& name,
                           GroupMembership& found) {
    const auto response =
        coordinator.ask<DescribeGroupsResponse>(DescribeGroupsRequest{.groups = {name}}, 1);
    if (!response) return response.error();
    for (const DescribedGroup& group : response->groups) {
        if (group.error != ErrorCode::kNone && group.error != ErrorCode::kGroupIdNotFound)
            return kafka_error(group.error, "cannot describe consumer group " + name);
        found.has_members |= !group.members.empty();
        if (group.protocol_type != "consumer") continue;
        for (const DescribedMember& member : group.members) {
            std::int16_t version = 0;
            std::vector<std::string> topics;
            Reader(member.metadata, 0, false)(version, topics);
            found.topics.insert(topics.begin(), topics.end());
        }
    }
    return {};
}

// Adds the subscriptions of a group with group.protocol=consumer (KIP-848).
Status add_consumer_members(KafkaLink& coordinator, const std::string& name,
                            GroupMembership& found) {
    const auto offered = coordinator.max_version(ApiKey::kConsumerGroupDescribe);
    if (!offered) return offered.error();
    if (*offered < 0) return {};
    const auto response = coordinator.ask<ConsumerGroupDescribeResponse>(
        ConsumerGroupDescribeRequest{.group_ids = {name}}, 0);
    if (!response) return response.error();
    for (const DescribedConsumerGroup& group : response->groups) {
        // The other errors mean that the group has another protocol, or cannot be described.
        if (Error error = kafka_error(group.error, "cannot describe consumer group " + name);
            error.code == Errc::kNotLeader)
            return error;
        for (const DescribedConsumer& member : group.members) {
            found.topics.insert(member.topics.begin(), member.topics.end());
            for (const NamedHeldTopic& topic : member.target.topics)
                found.topics.insert(topic.name);
        }
    }
    return {};
}

Status add_share_members(KafkaNodes& source, const std::string& name, GroupMembership& found) {
    const auto group = describe_share_group(source, name);
    if (!group) return group.error().code == Errc::kUnsupported ? Status() : group.error();
    for (const DescribedShareMember& member : group->members)
        found.topics.insert(member.topics.begin(), member.topics.end());
    return {};
}

Status add_group_members(KafkaNodes& source, const std::string& name,
                         const CoordinatedGroup& listed, GroupMembership& found) {
    if (listed.protocol_type == kShareProtocolType) return add_share_members(source, name, found);
    const auto coordinator = source.coordinator(name);
    if (!coordinator) return coordinator.error();
    WALRUS_RETURN_IF_ERROR(add_classic_members(**coordinator, name, found));
    return found.topics.empty() ? add_consumer_members(**coordinator, name, found) : Status();
}

Status look_up_listed_groups(KafkaNodes& source, const Survey& survey,
                             const MigrationOptions& options) {
    std::vector<std::string> names;
    for (const auto& [name, listed] : survey.listed_groups)
        if (!options.ignored_groups.contains(name)) names.push_back(name);
    return source.look_up_coordinators(names, false);
}

// Returns the topics for which an open transaction has offsets of the group.
Result<std::set<std::string>> topics_with_pending_offsets(KafkaLink& coordinator,
                                                          const std::string& name,
                                                          const Survey& survey) {
    constexpr std::int16_t kRequireStableVersion = 7;
    const auto offered = coordinator.max_version(ApiKey::kOffsetFetch);
    if (!offered) return offered.error();
    std::set<std::string> pending;
    if (*offered < kRequireStableVersion) return pending;
    OffsetFetchRequest request{.group_id = name, .require_stable = true};
    auto response = coordinator.ask<OffsetFetchResponse>(request, kRequireStableVersion);
    if (response && response->topics.empty()) {
        // Kafka reports a group's first offsets only if the request names their partitions.
        auto& topics = request.topics.emplace();
        for (const Topic& topic : survey.topics) {
            topics.push_back({.name = topic.name});
            for (const Place& place : places_of(topic))
                topics.back().partitions.push_back(place.second);
        }
        response = coordinator.ask<OffsetFetchResponse>(request, kRequireStableVersion);
    }
    if (!response) return response.error();
    if (response->error != ErrorCode::kNone && response->error != ErrorCode::kGroupIdNotFound)
        return kafka_error(response->error, "cannot read the offsets of consumer group " + name);
    for (const OffsetFetchTopicResponse& topic : response->topics)
        for (const OffsetFetchPartitionResponse& partition : topic.partitions)
            if (partition.error == ErrorCode::kUnstableOffsetCommit &&
                find_topic(survey.topics, topic.name) != nullptr)
                pending.insert(topic.name);
    return pending;
}

}  // namespace

Result<std::vector<std::string>> groups_in_transactions(KafkaNodes& source, const Survey& survey,
                                                        const MigrationOptions& options) {
    WALRUS_RETURN_IF_ERROR(look_up_listed_groups(source, survey, options));
    std::vector<std::string> groups;
    for (const auto& [name, listed] : survey.listed_groups) {
        if (name.empty() || listed.protocol_type == kShareProtocolType ||
            options.ignored_groups.contains(name))
            continue;
        const auto coordinator = source.coordinator(name);
        if (!coordinator) return coordinator.error();
        const auto pending = topics_with_pending_offsets(**coordinator, name, survey);
        if (!pending) return pending.error();
        if (!pending->empty()) groups.push_back(name);
    }
    return groups;
}

Result<std::vector<std::string>> active_groups(KafkaNodes& source, const Survey& survey,
                                               const MigrationOptions& options) {
    WALRUS_RETURN_IF_ERROR(look_up_listed_groups(source, survey, options));
    std::vector<std::string> active;
    for (const auto& [name, listed] : survey.listed_groups) {
        if (listed.state == "Empty" || listed.state == "Dead" ||
            options.ignored_groups.contains(name))
            continue;
        GroupMembership found{.has_members = !listed.state.empty()};
        WALRUS_RETURN_IF_ERROR(add_group_members(source, name, listed, found));
        // During a rebalance, the committed offsets are the only evidence of what a group reads.
        const bool reads_selected =
            found.topics.empty() ? std::ranges::binary_search(survey.groups, name, {}, &Group::name)
                                 : std::ranges::any_of(found.topics, [&](const std::string& topic) {
                                       return options.topics.contains(topic);
                                   });
        if (found.has_members && (options.topics.empty() || reads_selected)) active.push_back(name);
    }
    return active;
}

}  // namespace walrus::client::backup
