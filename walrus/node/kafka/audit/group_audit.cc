// The audit of changes to consumer groups and share groups.
#include <algorithm>

#include "walrus/node/kafka/audit/audited_changes.h"

namespace walrus::node::kafka {

using namespace protocol::kafka;

namespace {

// After a longer pause, a commit does not continue the series of its connection.
constexpr std::uint64_t kCommitSeriesGapMs = 60'000;

// The name is copied for each topic, and an invalid one can be long.
std::string group_object(const std::string& group) {
    return resource_text(Resource::kGroup, std::string_view(group).substr(0, kMaxMessage));
}

// Notes the change of one committed offset.  A partition that does not exist is left out.
void note_offset(const Context& context, const std::string& group, const std::string& topic,
                 std::int32_t index, std::string new_value, PartitionValues& values) {
    if (context.broker.find(topic, index) == nullptr) return;
    AuditedChange& change = values[topic][index];
    change.new_value = std::move(new_value);
    if (const auto committed = context.offsets.committed(group, topic, index))
        change.old_value = std::to_string(static_cast<std::int64_t>(committed->offset.value));
}

}  // namespace

void audit(const Context& context, const DeleteGroupsRequest& /*request*/, Call& call) {
    record_response<DeleteGroupsResponse>(context, call, [](const auto& response) {
        AuditedChanges changes;
        changes.reserve(response.results.size());
        for (const DeletedGroup& result : response.results)
            changes.push_back({.object = group_object(result.group_id), .error = result.error});
        return changes;
    });
}

void audit(const Context& context, const OffsetDeleteRequest& request, Call& call) {
    PartitionValues values;
    for (const OffsetDeleteTopic& topic : request.topics)
        for (const OffsetDeletePartition& partition : topic.partitions)
            note_offset(context, request.group_id, topic.name, partition.index, "[deleted]",
                        values);
    record_response<OffsetDeleteResponse>(
        context, call,
        [group = group_object(request.group_id), values = std::move(values)](const auto& response) {
            return unless_failed(response.error, group,
                                 partition_changes(group + ", ", response.topics, values));
        });
}

void audit(const Context& context, const AlterShareGroupOffsetsRequest& request, Call& call) {
    PartitionValues values;
    for (const NewShareOffsets& topic : request.topics)
        for (const NewShareOffset& partition : topic.partitions)
            if (context.broker.find(topic.name, partition.index) != nullptr)
                values[topic.name][partition.index].new_value =
                    std::to_string(partition.start_offset);
    record_response<AlterShareGroupOffsetsResponse>(
        context, call,
        [group = group_object(request.group_id), values = std::move(values)](const auto& response) {
            return unless_failed(response.error, group,
                                 partition_changes(group + ", ", response.topics, values));
        });
}

void audit(const Context& context, const DeleteShareGroupOffsetsRequest& request, Call& call) {
    auto changes_of = [group = group_object(request.group_id)](
                          const DeleteShareGroupOffsetsResponse& response) {
        AuditedChanges changes;
        changes.reserve(response.topics.size());
        for (const DeletedShareTopic& topic : response.topics)
            changes.push_back({.object = group + ", " + resource_text(Resource::kTopic, topic.name),
                               .error = topic.error});
        return unless_failed(response.error, group, std::move(changes));
    };
    record_response<DeleteShareGroupOffsetsResponse>(context, call, std::move(changes_of));
}

void audit(const Context& context, const LeaveGroupRequest& request, Call& call) {
    const auto is_removal = [](const auto& member) { return member.member_id.empty(); };
    if (std::ranges::none_of(request.members, is_removal)) return;
    auto changes_of = [group = group_object(request.group_id)](const LeaveGroupResponse& response) {
        AuditedChanges changes;
        changes.reserve(response.members.size());
        for (const LeftMember& member : response.members)
            changes.push_back({.object = group + ", member " +
                                         member.group_instance_id.value_or(member.member_id),
                               .error = member.error});
        return unless_failed(response.error, group, std::move(changes));
    };
    record_response<LeaveGroupResponse>(context, call, std::move(changes_of));
}

void audit(const Context& context, const OffsetCommitRequest& request, Call& call,
           std::shared_ptr<StandaloneCommit>& last) {
    if (request.generation_id >= 0 || !request.member_id.empty()) return;
    const std::uint64_t now_ms = context.loop.now_ms();
    if (last == nullptr) last = std::make_shared<StandaloneCommit>();
    if (last->group == request.group_id && now_ms - last->time_ms < kCommitSeriesGapMs) {
        last->time_ms = now_ms;
        return;
    }
    PartitionValues values;
    for (const OffsetCommitTopic& topic : request.topics) {
        const std::string* const name = context.broker.topic_name(topic.id);
        for (const OffsetCommitPartition& partition : topic.partitions)
            note_offset(context, request.group_id, name == nullptr ? topic.name : *name,
                        partition.index, std::to_string(partition.committed_offset), values);
    }
    auto changes_of = [last, commit = StandaloneCommit{request.group_id, now_ms},
                       values = std::move(values)](const OffsetCommitResponse& response) {
        AuditedChanges changes =
            partition_changes(group_object(commit.group) + ", ", response.topics, values);
        if (std::ranges::count(changes, ErrorCode::kNone, &AuditedChange::error) > 0)
            *last = commit;
        return changes;
    };
    record_response<OffsetCommitResponse>(context, call, std::move(changes_of));
}

}  // namespace walrus::node::kafka
