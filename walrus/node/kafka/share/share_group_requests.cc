// ShareGroupHeartbeat and ShareGroupDescribe.
#include <algorithm>
#include <set>

#include "walrus/node/kafka/groups/group_list_response.h"
#include "walrus/node/kafka/requests.h"
#include "walrus/node/kafka/share/share_access.h"

namespace walrus::node::kafka {
namespace {

template <class Topic>
std::vector<Topic> assigned_topics(const broker::PartitionIds& partitions) {
    std::vector<Topic> topics;
    for (const auto& [id, index] : partitions) {
        if (topics.empty() || topics.back().id != id) topics.push_back({.id = id});
        topics.back().partitions.push_back(index);
    }
    return topics;
}

// Returns why the request is invalid, or null.
const char* share_heartbeat_fault(const wire::ShareGroupHeartbeatRequest& request,
                                  const broker::GroupOptions& limits) {
    std::size_t bytes = request.rack_id.value_or("").size();
    if (request.topics)
        for (const std::string& topic : *request.topics) bytes += topic.size();
    if (request.member_id.empty() || request.member_id.size() > limits.max_id_bytes)
        return "the member id is empty or too long";
    if (request.rack_id && request.rack_id->empty()) return "the rack id is empty";
    if (request.member_epoch < broker::ShareHeartbeat::kLeaves)
        return "the member epoch is invalid";
    if (request.member_epoch == broker::ShareHeartbeat::kJoins &&
        (!request.topics || request.topics->empty()))
        return "a joining member must subscribe to topics";
    return bytes > limits.max_member_bytes ? "the subscription exceeds group_max_member_bytes"
                                           : nullptr;
}

wire::DescribedShareGroup describe_share_group(const Context& context, const Asker& asker,
                                               const std::string& name) {
    const auto failure = [&name](ErrorCode error) {
        return wire::DescribedShareGroup{error, share_error_message(error), name};
    };
    const ErrorCode error = share_coordinator_error(context, asker, Operation::kDescribe, name);
    if (error != ErrorCode::kNone) return failure(error);
    const broker::ShareGroup* const group =
        available_share_groups(context)->coordinator().find(name);
    if (group == nullptr)
        return {ErrorCode::kGroupIdNotFound, missing_group_message(context, name, "share"), name};
    wire::DescribedShareGroup described{.group_id = name,
                                        .state = group->members().empty() ? "Empty" : "Stable",
                                        .group_epoch = group->epoch(),
                                        .assignment_epoch = group->epoch(),
                                        .assignor = "simple"};
    const auto sees = [&](const std::string& topic) { return asker.sees(Resource::kTopic, topic); };
    for (const auto& [id, member] : group->members()) {
        if (!std::ranges::all_of(member.topics, sees))
            return failure(ErrorCode::kTopicAuthorizationFailed);
        wire::NamedHeldTopics assignment{assigned_topics<wire::NamedHeldTopic>(member.assigned)};
        for (wire::NamedHeldTopic& topic : assignment.topics)
            if (const std::string* const known = context.broker.topic_name(topic.id))
                topic.name = *known;
        std::erase_if(assignment.topics, [](const auto& topic) { return topic.name.empty(); });
        described.members.push_back({id, member.rack, member.epoch, member.client_id,
                                     member.client_host, member.topics, std::move(assignment)});
    }
    return described;
}

}  // namespace

bool is_share_group(const Context& context, std::string_view group) {
    broker::ShareGroups* const groups = context.broker.share_groups();
    return groups != nullptr && groups->coordinator().exists(group);
}

void handle(const Context& context, const Client& client, wire::ShareGroupHeartbeatRequest request,
            Call call) {
    using Response = wire::ShareGroupHeartbeatResponse;
    const auto fail = [&call](ErrorCode error, std::optional<std::string> message) {
        call.answer(Response{.error = error, .error_message = std::move(message)});
    };
    const auto may_see = [&](const std::string& topic) {
        return call.asker.may(Operation::kDescribe, Resource::kTopic, topic);
    };
    ErrorCode error =
        share_coordinator_error(context, call.asker, Operation::kRead, request.group_id);
    if (error != ErrorCode::kGroupAuthorizationFailed && request.topics &&
        !std::ranges::all_of(*request.topics, may_see))
        error = ErrorCode::kTopicAuthorizationFailed;
    if (error == ErrorCode::kInvalidGroupId)
        return fail(ErrorCode::kInvalidRequest, "the group id is empty or too long");
    if (error != ErrorCode::kNone) return fail(error, share_error_message(error));
    if (const char* const fault = share_heartbeat_fault(request, context.options.groups))
        return fail(ErrorCode::kInvalidRequest, fault);
    if (!is_share_group(context, request.group_id) && context.groups.summary(request.group_id))
        return fail(ErrorCode::kGroupIdNotFound,
                    "the id belongs to a consumer group; delete that group, or choose another id");
    const broker::TopicView view = view_of(context, call.asker, client);
    available_share_groups(context)->coordinator().heartbeat(
        {std::move(request.group_id), request.member_id, request.member_epoch, client.id,
         client.host, std::move(request.rack_id), std::move(request.topics)},
        view.shape,
        [call = share(std::move(call)),
         member_id = request.member_id](const broker::ShareHeartbeatResult& result) {
            Response response{
                .error = result.error,
                .member_epoch = result.epoch,
                .heartbeat_interval_ms = static_cast<std::int32_t>(result.interval_ms)};
            if (!result.message.empty()) response.error_message = result.message;
            if (result.error == ErrorCode::kNone) response.member_id = member_id;
            if (result.assigned)
                response.assignment = {assigned_topics<wire::HeldTopic>(*result.assigned)};
            call->answer(response);
        });
}

void handle(const Context& context, wire::ShareGroupDescribeRequest request, Call call) {
    using List = GroupListResponse<wire::ShareGroupDescribeResponse>;
    auto step = [request = std::move(request), next = std::size_t{0},
                 seen = std::set<std::string>()](List& list) mutable {
        if (next == request.group_ids.size()) return false;
        const auto [name, is_new] = seen.insert(std::move(request.group_ids[next++]));
        if (!is_new) return true;
        const Asker& asker = list.call().asker;
        wire::DescribedShareGroup described{.error = ErrorCode::kInvalidRequest, .group_id = *name};
        if (!list.is_full()) described = describe_share_group(list.context(), asker, *name);
        if (request.include_authorized_operations && described.error == ErrorCode::kNone)
            described.authorized_operations = asker.operations_on(Resource::kGroup, *name);
        list.add().write(described);
        return true;
    };
    List::respond(context, std::move(call), std::move(step));
}

}  // namespace walrus::node::kafka
