#include "walrus/node/kafka/connections/admin_barrier.h"

#include <set>

namespace walrus::node::kafka {

using namespace protocol::kafka;

namespace {

template <class Part>
void add_timed_out(std::vector<Part>& parts, Part part) {
    parts.push_back(with_timeout_error(std::move(part)));
}

template <class Topic>
void add_timed_out_partitions(std::vector<Topic>& results,
                              const std::vector<TopicPartitions>& topics) {
    for (const TopicPartitions& topic : topics) {
        results.push_back({.name = topic.name});
        for (const std::int32_t index : topic.partitions)
            add_timed_out(results.back().partitions, {.index = index});
    }
}

std::vector<AlteredResource> timed_out_resources(const auto& request) {
    std::vector<AlteredResource> results;
    for (const auto& resource : request.resources)
        add_timed_out(results, {.type = resource.type, .name = resource.name});
    return results;
}

}  // namespace

std::string not_executed_message() {
    return "the request was not executed, because this broker cannot reach the controller; retry, "
           "or run `walrus-cli cluster status`";
}

CreateTopicsResponse not_executed(const CreateTopicsRequest& request) {
    CreateTopicsResponse response;
    for (const auto& topic : request.topics) add_timed_out(response.topics, {.name = topic.name});
    return response;
}

DeleteTopicsResponse not_executed(const DeleteTopicsRequest& request) {
    DeleteTopicsResponse response;
    for (const auto& name : request.topic_names) add_timed_out(response.topics, {.name = name});
    for (const auto& topic : request.topics)
        add_timed_out(response.topics, {.name = topic.name, .id = topic.id});
    return response;
}

CreatePartitionsResponse not_executed(const CreatePartitionsRequest& request) {
    CreatePartitionsResponse response;
    for (const auto& topic : request.topics) add_timed_out(response.results, {.name = topic.name});
    return response;
}

AlterConfigsResponse not_executed(const AlterConfigsRequest& request) {
    return {.responses = timed_out_resources(request)};
}

IncrementalAlterConfigsResponse not_executed(const IncrementalAlterConfigsRequest& request) {
    return {.responses = timed_out_resources(request)};
}

DeleteRecordsResponse not_executed(const DeleteRecordsRequest& request) {
    DeleteRecordsResponse response;
    for (const auto& topic : request.topics) {
        response.topics.push_back({.name = topic.name});
        for (const auto& partition : topic.partitions)
            add_timed_out(response.topics.back().partitions, {.index = partition.index});
    }
    return response;
}

AlterReplicaLogDirsResponse not_executed(const AlterReplicaLogDirsRequest& request) {
    AlterReplicaLogDirsResponse response;
    for (const auto& directory : request.directories)
        add_timed_out_partitions(response.topics, directory.topics);
    return response;
}

// Version 0 has no error for the whole request.
ElectLeadersResponse not_executed(const ElectLeadersRequest& request) {
    ElectLeadersResponse response = with_timeout_error(ElectLeadersResponse());
    if (request.topics) add_timed_out_partitions(response.topics, *request.topics);
    return response;
}

CreateAclsResponse not_executed(const CreateAclsRequest& request) {
    return {.results =
                std::vector(request.creations.size(), with_timeout_error(AclCreationResult()))};
}

DeleteAclsResponse not_executed(const DeleteAclsRequest& request) {
    return {.results =
                std::vector(request.filters.size(), with_timeout_error(AclDeletionResult()))};
}

AlterUserScramCredentialsResponse not_executed(const AlterUserScramCredentialsRequest& request) {
    std::set<std::string> users;
    for (const auto& each : request.deletions) users.insert(each.name);
    for (const auto& each : request.upsertions) users.insert(each.name);
    AlterUserScramCredentialsResponse response;
    for (const std::string& user : users) add_timed_out(response.results, {user});
    return response;
}

AlterClientQuotasResponse not_executed(const AlterClientQuotasRequest& request) {
    AlterClientQuotasResponse response;
    for (const auto& each : request.entries)
        add_timed_out(response.results, {.entity = each.entity});
    return response;
}

DeleteGroupsResponse not_executed(const DeleteGroupsRequest& request) {
    DeleteGroupsResponse response;
    response.results.reserve(request.group_ids.size());
    for (const std::string& group : request.group_ids)
        response.results.push_back({group, ErrorCode::kCoordinatorNotAvailable});
    return response;
}

}  // namespace walrus::node::kafka
