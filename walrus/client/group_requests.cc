#include "walrus/client/group_requests.h"

#include <fmt/format.h>

#include <algorithm>
#include <string_view>

#include "walrus/protocol/kafka/group_admin_messages.h"
#include "walrus/protocol/kafka/group_messages.h"

namespace walrus::client {

using namespace protocol::kafka;

namespace {

// Returns the error of a part of a response that has an error code and a message.
Status status_of_part(const auto& part, std::string_view what) {
    if (part.error == ErrorCode::kNone) return {};
    return kafka_error(part.error, what, part.error_message.value_or(""));
}

// Sends `request` if the broker offers `version`.  A broker would close the connection otherwise.
template <class Response, class Request>
Result<Response> ask_if_offered(const Result<KafkaLink*>& link, const Request& request,
                                std::int16_t version, std::string_view what) {
    if (!link) return link.error();
    const auto offered = (*link)->max_version(Request::kKey);
    if (!offered) return offered.error();
    if (*offered < version)
        return Error{Errc::kUnsupported,
                     fmt::format("{}: the broker does not support this request", what)};
    return (*link)->ask<Response>(request, version);
}

}  // namespace

Result<DescribedShareGroup> describe_share_group(KafkaNodes& nodes, const std::string& group) {
    const std::string what = "cannot describe group " + group;
    return with_retries(nodes, [&]() -> Result<DescribedShareGroup> {
        auto response = ask_if_offered<ShareGroupDescribeResponse>(
            nodes.coordinator(group), ShareGroupDescribeRequest{.group_ids = {group}}, 1, what);
        if (!response) return response.error();
        if (response->groups.size() != 1)
            return Error{Errc::kIo, what + ": the broker's response contains no result"};
        DescribedShareGroup& described = response->groups.front();
        if (described.error == ErrorCode::kInvalidGroupId)
            described.error = ErrorCode::kGroupIdNotFound;
        WALRUS_RETURN_IF_ERROR(status_of_part(described, what));
        return std::move(described);
    });
}

Result<std::vector<ShareOffset>> read_share_offsets(KafkaLink& coordinator,
                                                    const std::string& group) {
    constexpr std::int16_t kLagVersion = 1;
    const std::string what = "cannot read the start offsets of share group " + group;
    const auto offered = coordinator.max_version(ApiKey::kDescribeShareGroupOffsets);
    if (!offered) return offered.error();
    DescribeShareGroupOffsetsRequest request;
    request.groups.push_back({.group_id = group});
    const auto response = ask_if_offered<DescribeShareGroupOffsetsResponse>(
        &coordinator, request, std::clamp<std::int16_t>(*offered, 0, kLagVersion), what);
    if (!response) return response.error();
    if (response->groups.size() != 1)
        return Error{Errc::kIo, what + ": the broker's response contains no result"};
    std::vector<ShareOffset> offsets;
    if (response->groups.front().error == ErrorCode::kGroupIdNotFound) return offsets;
    WALRUS_RETURN_IF_ERROR(status_of_part(response->groups.front(), what));
    for (const ShareTopicOffsets& topic : response->groups.front().topics)
        for (const SharePartitionOffset& partition : topic.partitions) {
            // Kafka removes the state of a deleted topic only after a while.
            if (partition.error == ErrorCode::kUnknownTopicOrPartition) continue;
            WALRUS_RETURN_IF_ERROR(status_of_part(partition, what));
            if (partition.start_offset >= 0)
                offsets.push_back(
                    {topic.name, partition.index, partition.start_offset, partition.lag});
        }
    return offsets;
}

Status set_share_offsets(KafkaNodes& nodes, const std::string& group,
                         const std::vector<ShareOffset>& offsets) {
    const std::string what = "cannot set the start offsets of share group " + group;
    AlterShareGroupOffsetsRequest request{.group_id = group};
    for (const ShareOffset& at : offsets) {
        if (request.topics.empty() || request.topics.back().name != at.topic)
            request.topics.push_back({.name = at.topic});
        request.topics.back().partitions.push_back({at.partition, at.start_offset});
    }
    return nodes.persist([&]() -> Status {
        const auto response = ask_if_offered<AlterShareGroupOffsetsResponse>(
            nodes.coordinator(group), request, 0, what);
        if (!response) return response.error();
        if (response->error == ErrorCode::kGroupIdNotFound)
            return Error{Errc::kAlreadyExists,
                         fmt::format("{}: no share group has this id; if a consumer group has it, "
                                     "remove that group with `walrus-cli groups delete`",
                                     what)};
        WALRUS_RETURN_IF_ERROR(status_of_part(*response, what));
        for (const AlteredShareTopic& topic : response->topics)
            for (const AlteredSharePartition& partition : topic.partitions)
                WALRUS_RETURN_IF_ERROR(status_of_part(partition, what));
        return {};
    });
}

Status delete_share_offsets(KafkaNodes& nodes, const std::string& group, const std::string& topic) {
    const std::string what =
        fmt::format("cannot delete the offsets of share group {} in topic {}", group, topic);
    DeleteShareGroupOffsetsRequest request{.group_id = group};
    request.topics.push_back({.name = topic});
    return nodes.persist([&]() -> Status {
        const auto response = ask_if_offered<DeleteShareGroupOffsetsResponse>(
            nodes.coordinator(group), request, 0, what);
        if (!response) return response.error();
        WALRUS_RETURN_IF_ERROR(status_of_part(*response, what));
        for (const DeletedShareTopic& result : response->topics)
            WALRUS_RETURN_IF_ERROR(status_of_part(result, what));
        return {};
    });
}

Status delete_committed_offsets(
    KafkaNodes& nodes, const std::string& group,
    const std::vector<std::pair<std::string, std::int32_t>>& partitions) {
    const std::string what = "cannot delete offsets of consumer group " + group;
    OffsetDeleteRequest request{.group_id = group};
    for (const auto& [topic, partition] : partitions) {
        if (request.topics.empty() || request.topics.back().name != topic)
            request.topics.push_back({.name = topic});
        request.topics.back().partitions.push_back({partition});
    }
    return nodes.persist([&]() -> Status {
        const auto response =
            ask_if_offered<OffsetDeleteResponse>(nodes.coordinator(group), request, 0, what);
        if (!response) return response.error();
        if (response->error != ErrorCode::kNone) return kafka_error(response->error, what);
        for (const DeletedOffsetsOfTopic& topic : response->topics)
            for (const DeletedOffset& partition : topic.partitions)
                if (partition.error != ErrorCode::kNone) return kafka_error(partition.error, what);
        return {};
    });
}

Result<std::vector<DescribedResource>> describe_group_configs(
    KafkaNodes& nodes, const std::vector<std::string>& groups) {
    constexpr std::size_t kGroupsPerRequest = 100;
    std::vector<DescribedResource> all;
    while (all.size() < groups.size()) {
        DescribeConfigsRequest request;
        const std::size_t end = std::min(groups.size(), all.size() + kGroupsPerRequest);
        for (std::size_t i = all.size(); i < end; ++i)
            request.resources.push_back({.type = kGroupConfigResource, .name = groups[i]});
        const auto response = with_retries(
            nodes, [&] { return nodes.ask_controller<DescribeConfigsResponse>(request, 1); });
        if (!response) return response.error();
        for (const ConfigResource& asked : request.resources) {
            const auto found =
                std::ranges::find(response->resources, asked.name, &DescribedResource::name);
            if (found == response->resources.end())
                return Error{Errc::kIo, fmt::format("cannot read the configs of group {}: the "
                                                    "broker's response omits it",
                                                    asked.name)};
            all.push_back(*found);
        }
    }
    return all;
}

Status change_group_configs(KafkaNodes& nodes, const std::string& group,
                            const GroupConfigChanges& changes) {
    constexpr std::int8_t kSetOperation = 0;
    constexpr std::int8_t kDeleteOperation = 1;
    const std::string what = "cannot change the configs of group " + group;
    IncrementalAlterConfigsRequest request;
    request.resources.push_back({.type = kGroupConfigResource, .name = group});
    for (const auto& [name, value] : changes)
        request.resources.back().configs.push_back(
            {name, value ? kSetOperation : kDeleteOperation, value});
    return nodes.persist([&]() -> Status {
        const auto response =
            ask_if_offered<IncrementalAlterConfigsResponse>(nodes.controller(), request, 0, what);
        if (!response) return response.error();
        if (response->responses.size() != 1)
            return Error{Errc::kIo, what + ": the broker's response contains no result"};
        return status_of_part(response->responses.front(), what);
    });
}

}  // namespace walrus::client
