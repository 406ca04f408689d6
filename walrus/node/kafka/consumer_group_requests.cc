// ConsumerGroupHeartbeat, ConsumerGroupDescribe: groups whose partitions the server assigns.
#include <algorithm>
#include <set>

#include "walrus/node/kafka/groups/group_list_response.h"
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

// Returns why the request is invalid, or null.  The coordinator checks the sizes of its fields.
const char* heartbeat_fault(const ConsumerGroupHeartbeatRequest& request, std::int16_t version) {
    const bool joins = request.member_epoch == broker::ConsumerHeartbeat::kJoins;
    if (request.member_id.empty() && (version >= 1 || !joins)) return "the member id is empty";
    if (request.instance_id && request.instance_id->empty()) return "group.instance.id is empty";
    if (request.rack_id && request.rack_id->empty()) return "the rack id is empty";
    if (joins && request.owned && !request.owned->empty())
        return "a joining member must not own partitions";
    if (request.member_epoch == broker::ConsumerHeartbeat::kWillBeBack && !request.instance_id)
        return "only a member with a group.instance.id can leave temporarily";
    return nullptr;
}

ConsumerGroupHeartbeatResponse response_to(const broker::ConsumerAnswer& answer, GroupTimes times,
                                           bool joins) {
    ConsumerGroupHeartbeatResponse response{.error = answer.error};
    if (answer.error == ErrorCode::kGroupIdNotFound && joins)
        response.error_message =
            "cannot join with group.protocol=consumer: the group has members with "
            "group.protocol=classic that are not plain consumers, or the cluster version is below "
            "4; stop those members first";
    if (answer.error == ErrorCode::kUnsupportedAssignor)
        response.error_message =
            "unsupported assignor: group.remote.assignor must be 'uniform' or 'range'";
    if (answer.error == ErrorCode::kGroupMaxSizeReached)
        response.error_message =
            "cannot join: the group has reached group_consumer_max_size or the size limit of its "
            "metadata; the coordinator's server log has the numbers";
    if (answer.error != ErrorCode::kNone) return response;
    response.member_id = answer.member_id;
    response.member_epoch = answer.epoch;
    if (answer.epoch >= 0) response.heartbeat_interval_ms = times.heartbeat_ms;
    if (answer.assigned) response.assignment = {by_topic<HeldTopic>(*answer.assigned)};
    return response;
}

// Members with the same subscription share the encoding of its topics.
void write_consumers(const broker::Broker& broker, const Asker& asker,
                     const broker::ConsumerGroup& group, ReplyBuilder& out) {
    const auto named = [&](const broker::PartitionIds& parts) {
        NamedHeldTopics held{by_topic<NamedHeldTopic>(parts)};
        for (NamedHeldTopic& topic : held.topics)
            if (const std::string* name = broker.topic_name(topic.id)) topic.name = *name;
        // The caller has authorized only the topics that the group still subscribes to.
        std::erase_if(held.topics, [&](const NamedHeldTopic& topic) {
            return topic.name.empty() || (!group.topics().contains(topic.name) &&
                                          !asker.sees(Resource::kTopic, topic.name));
        });
        return held;
    };
    std::map<std::uint64_t, broker::SharedBytes> topic_lists;
    out.write_length(group.members().size());
    for (const auto& [id, member] : group.members()) {
        const std::int32_t epoch = member.is_away ? broker::ConsumerHeartbeat::kWillBeBack
                                                  : static_cast<std::int32_t>(member.epoch);
        broker::PartitionIds owned = member.assigned;
        owned.insert(member.revoking.begin(), member.revoking.end());
        const DescribedConsumer described{
            .member_id = id,
            .instance_id = member.instance_id,
            .rack_id = member.rack,
            .member_epoch = epoch,
            .client_id = member.client_id,
            .client_host = member.client_host,
            .pattern = member.subscription->pattern,
            .assignment = named(owned),
            .target = named(member.target),
            .member_type = static_cast<std::int8_t>(member.classic ? 0 : 1)};
        broker::SharedBytes& topics = topic_lists[member.subscription->number];
        if (topics == nullptr) topics = out.encode(member.subscription->topics);
        out.write_replacing(described, described.topics, [&] { out.write_shared(topics); });
    }
}

void describe_consumers(const std::string& name, bool includes_operations,
                        GroupListResponse<ConsumerGroupDescribeResponse>& list) {
    const Asker& asker = list.call().asker;
    DescribedConsumerGroup described{.error = list.context().groups.ownership(name),
                                     .group_id = name};
    if (list.is_full()) described.error = ErrorCode::kInvalidRequest;
    if (!asker.may(Operation::kDescribe, Resource::kGroup, name))
        described.error = ErrorCode::kGroupAuthorizationFailed;
    ReplyBuilder& out = list.add();
    if (described.error != ErrorCode::kNone) return out.write(described);
    const broker::ConsumerGroup* const group = list.context().groups.consumer_group(name);
    if (group == nullptr) {
        described.error = ErrorCode::kGroupIdNotFound;
        described.error_message = missing_group_message(list.context(), name, "consumer");
        return out.write(described);
    }
    const auto sees = [&](const auto& topic) { return asker.sees(Resource::kTopic, topic.first); };
    if (!std::ranges::all_of(group->topics(), sees)) {
        described.error = ErrorCode::kTopicAuthorizationFailed;
        return out.write(described);
    }
    if (includes_operations)
        described.authorized_operations = asker.operations_on(Resource::kGroup, name);
    described.state = broker::group_state_name(group->state());
    described.group_epoch = described.assignment_epoch = static_cast<std::int32_t>(group->epoch());
    described.assignor = group->assignor();
    out.write_replacing(described, described.members,
                        [&] { write_consumers(list.context().broker, asker, *group, out); });
}

}  // namespace

broker::TopicView view_of(const Context& context, const Asker& asker, const Client& client) {
    const broker::Broker& broker = context.broker;
    const auto shape = [&broker](const std::string& name) {
        // Doubles the step up to the first missing partition, and then halves it.
        std::int32_t count = 0;
        std::int32_t step = 1;
        for (; broker.find(name, count + step - 1) != nullptr; step *= 2) count += step;
        for (step /= 2; step > 0; step /= 2)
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
    // ACLs can depend on both the principal and the host.
    const bool has_acls = context.guard != nullptr && context.guard->file_rules() != nullptr;
    return {shape, matching, has_acls ? client.host + " " + asker.principal() : ""};
}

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
    if (const char* const fault = heartbeat_fault(request, call.version))
        return call.answer(Response{.error = ErrorCode::kInvalidRequest, .error_message = fault});
    if (const std::string fault = request.pattern ? NamePattern(*request.pattern).fault() : "";
        !fault.empty())
        return call.answer(Response{.error = ErrorCode::kInvalidRegularExpression,
                                    .error_message = fault.substr(0, kMaxMessage)});
    if (is_share_group(context, request.group_id))
        return call.answer(Response{.error = ErrorCode::kGroupIdNotFound,
                                    .error_message = "the id belongs to a share group"});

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
    const broker::TopicView view = view_of(context, call.asker, client);
    const GroupTimes times = group_times(context.broker, beat.who.group);
    beat.session_ms = times.session_ms;
    const bool joins = beat.who.generation == broker::ConsumerHeartbeat::kJoins;
    context.groups.heartbeat(
        std::move(beat), view,
        [call = share(std::move(call)), times, joins](const broker::ConsumerAnswer& answer) {
            call->answer(response_to(answer, times, joins));
        });
}

void handle(const Context& context, ConsumerGroupDescribeRequest request, Call call) {
    using List = GroupListResponse<ConsumerGroupDescribeResponse>;
    auto step = [request = std::move(request), next = std::size_t{0},
                 seen = std::set<std::string>()](List& list) mutable {
        if (next == request.group_ids.size()) return false;
        const auto [name, is_new] = seen.insert(std::move(request.group_ids[next++]));
        if (is_new) describe_consumers(*name, request.include_authorized_operations, list);
        return true;
    };
    List::respond(context, std::move(call), std::move(step));
}

}  // namespace walrus::node::kafka
