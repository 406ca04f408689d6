// ConsumerGroupHeartbeat, ConsumerGroupDescribe: groups whose partitions the server assigns.
#include <algorithm>
#include <set>

#include "walrus/node/kafka/kept_configs.h"
#include "walrus/node/kafka/name_pattern.h"
#include "walrus/node/kafka/requests.h"

namespace walrus::node::kafka {

using namespace protocol::kafka;

namespace {

template <class Topic>
std::vector<Topic> by_topic(const broker::PartitionIds& parts) {
    std::vector<Topic> topics;
    for (const auto& [id, index] : parts) {
        if (topics.empty() || topics.back().id != id) topics.push_back({.id = id});
        topics.back().partitions.push_back(index);
    }
    return topics;
}

broker::TopicView view_of(const broker::Broker& broker, const Asker& asker) {
    const auto shape = [&broker](const std::string& name) {
        std::int32_t count = 0;
        for (std::int32_t step = 1 << 16; step > 0; step /= 2)
            if (broker.find(name, count + step - 1) != nullptr) count += step;
        return broker::TopicShape{broker.topic_uuid(name), static_cast<std::uint32_t>(count)};
    };
    const auto matching = [&broker, asker](const std::string& text) {
        const NamePattern pattern(text);
        std::vector<std::string> names = broker.topic_names();
        std::erase_if(names, [&](const std::string& name) {
            return !pattern.matches(name) || !asker.sees(Resource::kTopic, name);
        });
        return names;
    };
    return {shape, matching};
}

ConsumerGroupHeartbeatResponse response_to(const broker::ConsumerAnswer& answer, GroupTimes times) {
    ConsumerGroupHeartbeatResponse response{.error = answer.error};
    if (answer.error == ErrorCode::kGroupIdNotFound)
        response.error_message =
            "cannot join with group.protocol=consumer: the group has members with "
            "group.protocol=classic; stop them first";
    if (answer.error == ErrorCode::kUnsupportedAssignor)
        response.error_message =
            "unsupported assignor: group.remote.assignor must be 'uniform' or 'range'";
    if (answer.error != ErrorCode::kNone) return response;
    response.member_id = answer.member_id;
    response.member_epoch = answer.epoch;
    response.heartbeat_interval_ms = times.heartbeat_ms;
    if (answer.assigned) response.assignment = {by_topic<HeldTopic>(*answer.assigned)};
    return response;
}

DescribedConsumerGroup describe_consumers(const Context& context, const Asker& asker,
                                          const std::string& name) {
    if (!asker.may(Operation::kDescribe, Resource::kGroup, name))
        return {ErrorCode::kGroupAuthorizationFailed};
    if (const ErrorCode error = context.groups.refusal(); error != ErrorCode::kNone) return {error};
    const broker::ConsumerGroup* const group = context.groups.consumer_group(name);
    if (group == nullptr)
        return {ErrorCode::kGroupIdNotFound,
                "the consumer group does not exist, or does not use group.protocol=consumer"};
    std::map<Uuid, std::string> names;
    for (const auto& [topic, shape] : group->topics()) {
        if (!asker.sees(Resource::kTopic, topic)) return {ErrorCode::kTopicAuthorizationFailed};
        names[shape.id] = topic;
    }
    const auto named = [&](const broker::PartitionIds& parts) {
        NamedHeldTopics held{by_topic<NamedHeldTopic>(parts)};
        std::erase_if(held.topics,
                      [&](const NamedHeldTopic& topic) { return !names.contains(topic.id); });
        for (NamedHeldTopic& topic : held.topics) topic.name = names[topic.id];
        return held;
    };
    const auto epoch = static_cast<std::int32_t>(group->epoch());
    DescribedConsumerGroup out{.state = std::string(broker::group_state_name(group->state())),
                               .group_epoch = epoch,
                               .assignment_epoch = epoch,
                               .assignor = std::string(group->assignor())};
    for (const auto& [id, member] : group->members())
        out.members.push_back({id, member.instance_id, member.rack,
                               member.is_away ? broker::ConsumerHeartbeat::kWillBeBack
                                              : static_cast<std::int32_t>(member.epoch),
                               member.client_id, member.client_host, member.topics, member.pattern,
                               named(member.assigned), named(member.target)});
    return out;
}

}  // namespace

void handle(const Context& context, const Client& client, ConsumerGroupHeartbeatRequest request,
            Call call) {
    using Response = ConsumerGroupHeartbeatResponse;
    if (!call.asker.may(Operation::kRead, Resource::kGroup, request.group_id))
        return call.answer(Response{.error = ErrorCode::kGroupAuthorizationFailed});
    const auto may_see = [&](const std::string& topic) {
        return call.asker.may(Operation::kDescribe, Resource::kTopic, topic);
    };
    if (request.topics && !std::ranges::all_of(*request.topics, may_see))
        return call.answer(Response{.error = ErrorCode::kTopicAuthorizationFailed});
    if (const std::string fault = request.pattern ? NamePattern(*request.pattern).fault() : "";
        !fault.empty())
        return call.answer(Response{.error = ErrorCode::kInvalidRegularExpression,
                                    .error_message = fault.substr(0, kMaxMessage)});

    broker::ConsumerHeartbeat beat{
        .who = {std::move(request.group_id), request.member_epoch, std::move(request.member_id),
                std::move(request.instance_id)},
        .client_id = client.id,
        .client_host = client.host,
        .rack = std::move(request.rack_id),
        .topics = std::move(request.topics),
        .pattern = std::move(request.pattern),
        .assignor = std::move(request.assignor)};
    if (request.rebalance_timeout_ms >= 0) beat.rebalance_timeout_ms = request.rebalance_timeout_ms;
    if (request.owned) {
        beat.owned.emplace();
        for (const HeldTopic& topic : *request.owned)
            for (const std::int32_t index : topic.partitions) beat.owned->emplace(topic.id, index);
    }
    const broker::TopicView view = view_of(context.broker, call.asker);
    const GroupTimes times = group_times(context.broker, beat.who.group);
    beat.session_ms = times.session_ms;
    context.groups.heartbeat(
        std::move(beat), view,
        [call = share(std::move(call)), times](const broker::ConsumerAnswer& answer) {
            call->answer(response_to(answer, times));
        });
}

void handle(const Context& context, ConsumerGroupDescribeRequest request, Call call) {
    ConsumerGroupDescribeResponse response;
    std::set<std::string_view> seen;
    for (const std::string& name : request.group_ids) {
        if (!seen.insert(name).second) continue;
        response.groups.push_back(describe_consumers(context, call.asker, name));
        response.groups.back().group_id = name;
        if (request.include_authorized_operations)
            response.groups.back().authorized_operations =
                call.asker.operations_on(Resource::kGroup, name);
    }
    call.answer(response);
}

}  // namespace walrus::node::kafka
