// What OffsetCommit and TxnOffsetCommit have in common.
#pragma once

#include "walrus/node/kafka/requests.h"

namespace walrus::node::kafka {

broker::MemberIdentity identity(auto& request) {
    return {.group = std::move(request.group_id),
            .generation = request.generation_id,
            .member_id = std::move(request.member_id),
            .instance_id = std::move(request.group_instance_id)};
}

using PartitionErrors = std::vector<wire::OffsetCommitTopicResponse>;

// For all that have none of their own.
void set_errors(auto& topics, ErrorCode error) {
    for (auto& topic : topics)
        for (wire::OffsetCommitPartitionResponse& part : topic.partitions)
            if (part.error == ErrorCode::kNone) part.error = error;
}

// The offsets that may be committed.  `errors` gets a place for each that was asked for; `refusal`
// is of them all.  With `uses_topic_ids`, a topic without a name has an unknown id.
std::vector<broker::OffsetCommit> check_offsets(const Context& context, const Asker& asker,
                                                ErrorCode refusal, auto& topics, auto& errors,
                                                bool uses_topic_ids) {
    std::vector<broker::OffsetCommit> offsets;
    for (auto& asked : topics) {
        errors.push_back({.name = asked.name, .id = asked.id});
        const bool is_unknown_id = uses_topic_ids && asked.name.empty();
        const bool may_read =
            !is_unknown_id && asker.may(Operation::kRead, Resource::kTopic, asked.name);
        for (auto& part : asked.partitions) {
            ErrorCode error = ErrorCode::kNone;
            std::string metadata = std::move(part.metadata).value_or("");
            if (refusal != ErrorCode::kNone)
                error = refusal;
            else if (is_unknown_id)
                error = ErrorCode::kUnknownTopicId;
            else if (!may_read)
                error = ErrorCode::kTopicAuthorizationFailed;
            else if (context.broker.find(asked.name, part.index) == nullptr)
                error = ErrorCode::kUnknownTopicOrPartition;
            else if (metadata.size() > context.options.max_offset_metadata_bytes)
                error = ErrorCode::kOffsetMetadataTooLarge;
            errors.back().partitions.push_back({part.index, error});
            if (error != ErrorCode::kNone) continue;
            offsets.push_back(
                {.topic = asked.name,
                 .partition = part.index,
                 .committed = {.offset = Offset{static_cast<std::uint64_t>(part.committed_offset)},
                               .leader_epoch = part.leader_epoch,
                               .metadata = std::move(metadata),
                               .commit_time_ms = context.loop.wall_ms()}});
        }
    }
    return offsets;
}

}  // namespace walrus::node::kafka
