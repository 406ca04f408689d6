// JoinGroup, SyncGroup, Heartbeat, LeaveGroup, OffsetCommit, OffsetFetch and OffsetDelete.
#include <algorithm>

#include "walrus/base/defect.h"
#include "walrus/broker/transactions/transaction_coordinator.h"
#include "walrus/node/kafka/commits.h"
#include "walrus/node/kafka/groups/group_list_response.h"
#include "walrus/node/kafka/requests.h"

namespace walrus::node::kafka {

using namespace protocol::kafka;

namespace {

// From this version on a member is given an id before it joins.
constexpr std::int16_t kMemberIdFirst = 4;
// From this version on several members leave at once, perhaps taken out by an operator.
constexpr std::int16_t kLeavesByMember = 3;
// From this version on a leader that comes back can be told that all have their parts.
constexpr std::int16_t kSkipsAssignment = 9;
// From this version on one request may be about several groups.
constexpr std::int16_t kOffsetsOfGroups = 8;
// From this version on, SyncGroup must name the protocol and its type.
constexpr std::int16_t kSyncNamesProtocol = 5;
// From this version on, OffsetCommit can report STALE_MEMBER_EPOCH and GROUP_ID_NOT_FOUND.
constexpr std::int16_t kCommitOfKip848 = 9;
// The retention time with which OffsetCommit asks for the broker's default.
constexpr std::int64_t kDefaultRetentionTime = -1;

std::string text(Bytes bytes) {
    return std::string(as_text(bytes));
}

std::uint64_t milliseconds(std::int32_t value) {
    return value < 0 ? 0 : static_cast<std::uint64_t>(value);
}

// As a member of it.
bool may_use(const Call& call, std::string_view group) {
    return call.asker.may(Operation::kRead, Resource::kGroup, group);
}

bool uses_consumer_protocol(const Context& context, const OffsetCommitRequest& request) {
    if (context.groups.ownership(request.group_id) != ErrorCode::kNone) return false;
    const broker::ConsumerGroup* const group = context.groups.consumer_group(request.group_id);
    return group != nullptr && group->members().contains(request.member_id) &&
           !group->members().at(request.member_id).classic;
}

// The leader's response has the metadata of all members, whose topic lists are not copied.
void send_join_response(JoinGroupResponse response,
                        const std::vector<broker::JoinedMember>& members, Call& call) {
    call.count_errors(response);
    response.throttle_time_ms = call.report_throttle_ms();
    ReplyBuilder out(JoinGroupResponse::kKey, call.version);
    out.write_replacing(response, response.members, [&] {
        out.write_length(members.size());
        for (const broker::JoinedMember& member : members) {
            const JoinGroupMember joined{member.member_id, member.instance_id};
            out.write_replacing(joined, joined.metadata,
                                [&] { out.write_bytes(member.metadata_prefix, member.metadata); });
        }
    });
    out.send(call);
}

}  // namespace

void handle(const Context& context, const Client& client, JoinGroupRequest request,
            const SharedCall& call) {
    if (!may_use(*call, request.group_id))
        return call->answer(JoinGroupResponse{.error = ErrorCode::kGroupAuthorizationFailed});
    if (is_share_group(context, request.group_id))
        return call->answer(JoinGroupResponse{.error = ErrorCode::kInconsistentGroupProtocol});
    broker::JoinRequest join{.group = std::move(request.group_id),
                             .member_id = std::move(request.member_id),
                             .instance_id = std::move(request.group_instance_id),
                             .client_id = client.id,
                             .client_host = client.host,
                             .protocol_type = std::move(request.protocol_type)};
    for (JoinGroupProtocol& protocol : request.protocols)
        join.protocols.push_back({std::move(protocol.name), text(protocol.metadata)});
    join.session_timeout_ms = milliseconds(request.session_timeout_ms);
    join.rebalance_timeout_ms =
        call->version == 0 ? join.session_timeout_ms : milliseconds(request.rebalance_timeout_ms);
    join.needs_member_id = call->version >= kMemberIdFirst;
    join.may_skip_assignment = call->version >= kSkipsAssignment;
    std::string type = join.protocol_type;
    context.groups.join(
        std::move(join),
        [call, type = std::move(type)](broker::JoinAnswer joined) {
            if (!call->slot) return;
            JoinGroupResponse response{
                .error = joined.error,
                .generation_id = joined.generation,
                .protocol_type = joined.error == ErrorCode::kNone ? type : "",
                .protocol_name = std::move(joined.protocol),
                .leader = std::move(joined.leader),
                .skip_assignment = joined.skip_assignment,
                .member_id = std::move(joined.member_id)};
            send_join_response(std::move(response), joined.members, *call);
        },
        view_of(context, call->asker, client));
}

void handle(const Context& context, SyncGroupRequest request, const SharedCall& call) {
    if (call->version >= kSyncNamesProtocol && (!request.protocol_type || !request.protocol_name))
        return call->answer(SyncGroupResponse{.error = ErrorCode::kInconsistentGroupProtocol});
    if (!may_use(*call, request.group_id))
        return call->answer(SyncGroupResponse{.error = ErrorCode::kGroupAuthorizationFailed});
    broker::SyncRequest sync{.member = identity(request),
                             .protocol_type = request.protocol_type,
                             .protocol = request.protocol_name};
    for (SyncGroupAssignment& assignment : request.assignments)
        sync.assignments.emplace_back(std::move(assignment.member_id), text(assignment.assignment));
    SyncGroupResponse response{.protocol_type = std::move(request.protocol_type),
                               .protocol_name = std::move(request.protocol_name)};
    context.groups.sync(std::move(sync), [call, response = std::move(response)](
                                             const broker::SyncAnswer& synced) mutable {
        if (!call->slot) return;
        if (synced.error != ErrorCode::kNone) response = {.error = synced.error};
        response.assignment = as_bytes(synced.assignment);
        call->answer(response);
    });
}

void handle(const Context& context, HeartbeatRequest request, Call call) {
    if (!may_use(call, request.group_id))
        return call.answer(HeartbeatResponse{.error = ErrorCode::kGroupAuthorizationFailed});
    call.answer(HeartbeatResponse{.error = context.groups.heartbeat(identity(request))});
}

void handle(const Context& context, LeaveGroupRequest request, Call call) {
    if (!may_use(call, request.group_id))
        return call.answer(LeaveGroupResponse{.error = ErrorCode::kGroupAuthorizationFailed});
    if (call.version < kLeavesByMember)
        return call.answer(
            LeaveGroupResponse{.error = context.groups.leave(request.group_id, request.member_id)});
    LeaveGroupResponse response{.error = context.groups.ownership(request.group_id)};
    if (response.error == ErrorCode::kNone)
        for (LeavingMember& member : request.members) {
            const ErrorCode error =
                context.groups.leave(request.group_id, member.member_id, member.group_instance_id);
            response.members.push_back(
                {std::move(member.member_id), std::move(member.group_instance_id), error});
        }
    call.answer(response);
}

void handle(const Context& context, OffsetCommitRequest request, Call call) {
    OffsetCommitResponse response;
    const bool may_commit = may_use(call, request.group_id);
    const ErrorCode refusal = may_commit ? ErrorCode::kNone : ErrorCode::kGroupAuthorizationFailed;
    name_topics(context.broker, call.version, request.topics, kOffsetsByTopicId);
    auto offsets = check_offsets(context, call.asker, refusal, request.topics, response.topics,
                                 call.version >= kOffsetsByTopicId);
    if (!may_commit) return call.answer(response);
    if (is_share_group(context, request.group_id)) {
        set_errors(response.topics, ErrorCode::kGroupIdNotFound);
        return call.answer(response);
    }
    if (call.version < kCommitOfKip848 && uses_consumer_protocol(context, request)) {
        set_errors(response.topics, ErrorCode::kUnsupportedVersion);
        return call.answer(response);
    }
    if (request.retention_time_ms != kDefaultRetentionTime)
        for (broker::OffsetCommit& offset : offsets)
            offset.committed.expire_time_ms =
                offset.committed.commit_time_ms +
                static_cast<std::uint64_t>(std::max<std::int64_t>(request.retention_time_ms, 0));
    context.groups.commit(
        identity(request), std::move(offsets),
        [call = share(std::move(call)), response = std::move(response)](ErrorCode error) mutable {
            if (error == ErrorCode::kGroupIdNotFound && call->version < kCommitOfKip848)
                error = ErrorCode::kIllegalGeneration;
            set_errors(response.topics, error);
            call->answer(response);
        });
}

namespace {

OffsetFetchGroupResponse committed_of(const Context& context, const Call& call,
                                      OffsetFetchGroup asked, bool needs_stable) {
    const Asker& asker = call.asker;
    OffsetFetchGroupResponse response{.group_id = asked.group_id};
    // The group "" is the shared cursor of the text protocol.
    response.error = asked.group_id.empty() ? ErrorCode::kInvalidGroupId
                                            : context.groups.refusal(asked.group_id);
    // The name of a topic may stand for a later topic by now, which has no offsets.
    if (response.error == ErrorCode::kNone && context.has_missed_barrier)
        response.error = ErrorCode::kCoordinatorLoadInProgress;
    if (!asker.may(Operation::kDescribe, Resource::kGroup, asked.group_id))
        response.error = ErrorCode::kGroupAuthorizationFailed;
    if (response.error == ErrorCode::kNone && asked.member_id && asked.member_epoch >= 0)
        if (const broker::ConsumerGroup* group = context.groups.consumer_group(asked.group_id))
            response.error = group->check_commit(
                {.generation = asked.member_epoch, .member_id = *asked.member_id});
    std::optional<broker::TransactionCoordinator::Places> unstable;
    if (needs_stable && response.error == ErrorCode::kNone) {
        unstable = context.offsets.unstable(asked.group_id);
        if (!unstable) response.error = ErrorCode::kCoordinatorLoadInProgress;
    }
    if (response.error != ErrorCode::kNone && call.version >= kOffsetsOfGroups) return response;
    const auto fill = [&](OffsetFetchTopicResponse& topic, std::int32_t index,
                          std::optional<broker::CommittedOffset> found) {
        OffsetFetchPartitionResponse& part = topic.partitions.emplace_back();
        part.index = index;
        part.metadata = "";
        part.error = response.error;
        if (unstable && unstable->contains({topic.name, index}))
            part.error = ErrorCode::kUnstableOffsetCommit;
        if (!found || part.error != ErrorCode::kNone) return;
        part.committed_offset = broker::client_offset(found->offset);
        if (mutant_on(Defect::kSkipCommitted)) ++part.committed_offset;
        part.leader_epoch = found->leader_epoch;
        part.metadata = std::move(found->metadata);
    };
    const broker::OffsetStore& offsets = context.offsets;
    if (asked.topics) {
        name_topics(context.broker, call.version, *asked.topics, kOffsetsByTopicId);
        for (const OffsetFetchTopic& wanted : *asked.topics) {
            OffsetFetchTopicResponse& topic = response.topics.emplace_back();
            topic.name = wanted.name;
            topic.id = wanted.id;
            ErrorCode error = ErrorCode::kNone;
            if (call.version >= kOffsetsByTopicId && wanted.name.empty())
                error = ErrorCode::kUnknownTopicId;
            else if (!asker.may(Operation::kDescribe, Resource::kTopic, wanted.name))
                error = ErrorCode::kTopicAuthorizationFailed;
            for (const std::int32_t index : wanted.partitions) {
                if (error == ErrorCode::kNone)
                    fill(topic, index, offsets.committed(asked.group_id, wanted.name, index));
                else
                    topic.partitions.push_back({.index = index, .metadata = "", .error = error});
            }
        }
    } else if (response.error == ErrorCode::kNone) {
        for (broker::OffsetCommit& known : offsets.of_group(asked.group_id)) {
            if (!asker.sees(Resource::kTopic, known.topic)) continue;
            if (response.topics.empty() || response.topics.back().name != known.topic)
                response.topics.push_back(
                    {.name = known.topic, .id = context.broker.topic_uuid(known.topic)});
            fill(response.topics.back(), known.partition, std::move(known.committed));
        }
    }
    return response;
}

}  // namespace

void handle(const Context& context, OffsetFetchRequest request, Call call) {
    if (call.version < kOffsetsOfGroups) {
        OffsetFetchGroupResponse group = committed_of(
            context, call,
            {.group_id = std::move(request.group_id), .topics = std::move(request.topics)},
            request.require_stable);
        return call.answer(
            OffsetFetchResponse{.topics = std::move(group.topics), .error = group.error});
    }
    using List = GroupListResponse<OffsetFetchResponse>;
    auto step = [request = std::move(request), next = std::size_t{0}](List& list) mutable {
        if (next == request.groups.size()) return false;
        OffsetFetchGroup asked = std::move(request.groups[next++]);
        const OffsetFetchGroupResponse group =
            list.is_full() ? OffsetFetchGroupResponse{.group_id = asked.group_id,
                                                      .error = ErrorCode::kInvalidRequest}
                           : committed_of(list.context(), list.call(), std::move(asked),
                                          request.require_stable);
        list.add().write(group);
        return true;
    };
    List::respond(context, std::move(call), std::move(step));
}

void handle(const Context& context, OffsetDeleteRequest request, Call call) {
    if (!call.asker.may(Operation::kDelete, Resource::kGroup, request.group_id))
        return call.answer(OffsetDeleteResponse{.error = ErrorCode::kGroupAuthorizationFailed});
    OffsetDeleteResponse response;
    std::vector<broker::TopicPartition> places;
    for (const OffsetDeleteTopic& topic : request.topics) {
        const bool may_read = call.asker.may(Operation::kRead, Resource::kTopic, topic.name);
        response.topics.push_back({.name = topic.name});
        for (const OffsetDeletePartition& partition : topic.partitions) {
            ErrorCode error = may_read ? ErrorCode::kNone : ErrorCode::kTopicAuthorizationFailed;
            if (may_read && context.broker.find(topic.name, partition.index) == nullptr)
                error = ErrorCode::kUnknownTopicOrPartition;
            if (error == ErrorCode::kNone) places.push_back({topic.name, partition.index});
            response.topics.back().partitions.push_back({partition.index, error});
        }
    }
    context.groups.forget_offsets(
        request.group_id, std::move(places),
        [call = share(std::move(call)), response = std::move(response)](
            ErrorCode error, const std::vector<ErrorCode>& errors) mutable {
            if (error != ErrorCode::kNone)
                return call->answer(OffsetDeleteResponse{.error = error});
            std::size_t next = 0;
            for (auto& topic : response.topics)
                for (auto& partition : topic.partitions)
                    if (partition.error == ErrorCode::kNone) partition.error = errors[next++];
            call->answer(response);
        });
}

}  // namespace walrus::node::kafka
