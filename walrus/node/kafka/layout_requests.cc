// DescribeTopicPartitions, DescribeQuorum.
#include <algorithm>
#include <set>

#include "walrus/broker/topics/topic_config_table.h"
#include "walrus/node/kafka/requests.h"
#include "walrus/node/kafka/waiting_answer.h"

namespace walrus::node::kafka {

using namespace protocol::kafka;

namespace {

PagedTopic paged_topic(const broker::Broker& broker, const Asker& asker, const std::string& name) {
    if (!asker.may(Operation::kDescribe, Resource::kTopic, name))
        return {ErrorCode::kTopicAuthorizationFailed, name};
    if (broker.find(name, 0) == nullptr)
        return {.error = is_topic_name(name) ? ErrorCode::kUnknownTopicOrPartition
                                             : ErrorCode::kInvalidTopicException,
                .name = name,
                .authorized_operations = asker.operations_on(Resource::kTopic, name)};
    return {.name = name,
            .id = broker.topic_uuid(name),
            .is_internal = name == broker::kOffsetsTopic,
            .authorized_operations = asker.operations_on(Resource::kTopic, name)};
}

PagedPartition paged_partition(const broker::PartitionInfo& info) {
    const std::vector<std::int32_t> none;  // Java's client takes no null.
    return {ErrorCode::kNone, info.index, info.leader, info.client_epoch, info.replicas,
            info.in_sync,     none,       none,        info.offline};
}

// How far the others are only the controller knows.
std::vector<QuorumMember> quorum_members(const broker::MetadataLogInfo& log,
                                         const std::vector<broker::BrokerId>& ids) {
    std::vector<QuorumMember> members;
    for (const broker::BrokerId id : ids) {
        members.push_back({id});
        for (const auto& [node, index] : log.replicated)
            if (node == id) members.back().end_offset = static_cast<std::int64_t>(index);
    }
    return members;
}

DescribeQuorumResponse quorum_response(const DescribeQuorumRequest& request,
                                       const broker::ClusterDescription& cluster) {
    const broker::MetadataLogInfo log = cluster.metadata.value_or(broker::MetadataLogInfo());
    const QuorumPartition ours{
        .error = cluster.controller < 0 ? ErrorCode::kNotLeaderOrFollower : ErrorCode::kNone,
        .leader_id = cluster.controller,
        .leader_epoch = static_cast<std::int32_t>(log.term),
        .high_watermark = static_cast<std::int64_t>(log.commit_index),
        .voters = quorum_members(log, log.voters),
        .observers = quorum_members(log, log.learners)};
    DescribeQuorumResponse response;
    for (const AskedQuorum& topic : request.topics) {
        response.topics.push_back({topic.name});
        for (const auto [index] : topic.partitions)
            response.topics.back().partitions.push_back(
                topic.name == kMetadataTopic && index == 0
                    ? ours
                    : QuorumPartition{index, ErrorCode::kUnknownTopicOrPartition});
    }
    for (const auto& [id, address] : log.addresses) {
        const std::size_t colon = address.rfind(':');
        const std::int64_t port = broker::config_number(address.substr(colon + 1)).value_or(0);
        response.nodes.push_back(
            {id, {{"PEER", address.substr(0, colon), static_cast<std::uint16_t>(port)}}});
    }
    return response;
}

}  // namespace

void handle(const Context& context, DescribeTopicPartitionsRequest request, Call call) {
    constexpr std::int32_t kMostPartitions = 2'000;
    std::set<std::string> names;
    for (PagedName& topic : request.topics) names.insert(std::move(topic.name));
    if (names.empty())
        for (std::string& name : context.broker.topic_names())
            if (call.asker.sees(Resource::kTopic, name)) names.insert(std::move(name));
    const PageCursor from = request.cursor.value_or(PageCursor());
    std::int32_t room = std::clamp(request.most_partitions, 1, kMostPartitions);
    DescribeTopicPartitionsResponse response;
    for (auto name = names.lower_bound(from.topic); name != names.end() && !response.next; ++name) {
        if (room == 0) {
            response.next = {*name, 0};
            break;
        }
        PagedTopic& topic =
            response.topics.emplace_back(paged_topic(context.broker, call.asker, *name));
        if (topic.error != ErrorCode::kNone) continue;
        std::int32_t index = *name == from.topic ? std::max(from.partition, 0) : 0;
        const auto partition = [&] { return context.broker.find(*name, index); };
        for (; room > 0 && partition() != nullptr; ++index, --room)
            topic.partitions.push_back(paged_partition(partition()->info()));
        if (partition() != nullptr) response.next = {*name, index};
    }
    call.answer(response);
}

void handle(const Context& context, DescribeQuorumRequest request, Call call) {
    if (!call.asker.may(Operation::kDescribe, Resource::kCluster))
        return call.answer(DescribeQuorumResponse{ErrorCode::kClusterAuthorizationFailed});
    context.broker.describe_quorum([request = std::move(request),
                                    answer = make_waiting_answer<DescribeQuorumResponse>(std::move(
                                        call))](const broker::ClusterDescription& cluster) {
        answer->response = quorum_response(request, cluster);
        answer->send();
    });
}

}  // namespace walrus::node::kafka
