// ElectLeaders, AlterPartitionReassignments, ListPartitionReassignments.
#include <fmt/format.h>

#include "walrus/node/kafka/requests.h"
#include "walrus/node/kafka/waiting_answer.h"

namespace walrus::node::kafka {

using namespace protocol::kafka;

namespace {

// Of a partition that is to be elected for; kNone: its preferred node is to be tried.
PartitionOutcome check_election(const broker::Broker& broker, const std::string& topic,
                                std::int32_t index, bool is_unclean) {
    const broker::PartitionView* const partition = broker.find(topic, index);
    if (partition == nullptr)
        return {index, ErrorCode::kUnknownTopicOrPartition,
                broker.find(topic, 0) == nullptr
                    ? fmt::format("No such topic as {}", topic.substr(0, kMaxMessage))
                    : fmt::format("No such partition as {}-{}", topic, index)};
    const broker::BrokerId leader = partition->info().leader;
    if (is_unclean && leader < 0)
        return {index, ErrorCode::kEligibleLeadersNotAvailable,
                "an unclean election can lose records, so Walrus does not perform it; see "
                "`walrus-cli cluster unclean-seal --help`"};
    const broker::Assignment assignment = partition->assignment();
    const std::vector<broker::BrokerId>& nodes = assignment.nodes;
    const bool is_needed = !is_unclean && !nodes.empty() && nodes.front() != leader;
    if (is_needed && assignment.is_moving)
        return {index, ErrorCode::kPreferredLeaderNotAvailable,
                "the partition is being reassigned; elect its leader afterwards"};
    return {index, is_needed ? ErrorCode::kNone : ErrorCode::kElectionNotNeeded};
}

PartitionOutcome check_reassignment(const broker::PartitionView* partition,
                                    const ReassignedPartition& asked, bool may_change_factor) {
    if (partition == nullptr) return {asked.index, ErrorCode::kUnknownTopicOrPartition};
    if (!asked.replicas)
        return {asked.index, partition->assignment().is_moving
                                 ? ErrorCode::kNone
                                 : ErrorCode::kNoReassignmentInProgress};
    if (asked.replicas->empty())
        return {asked.index, ErrorCode::kInvalidReplicaAssignment,
                "the list of replicas must name at least one broker"};
    const std::size_t assigned = partition->assignment().nodes.size();
    const std::size_t factor = assigned > 0 ? assigned : partition->info().replicas.size();
    if (!may_change_factor && asked.replicas->size() != factor)
        return {asked.index, ErrorCode::kInvalidReplicationFactor,
                fmt::format("The replication factor is changed from {} to {}", factor,
                            asked.replicas->size())};
    return {asked.index};
}

// `outcome` lies in `answer`, and stays where it is.
broker::StatusCallback filling(std::shared_ptr<const void> answer, PartitionOutcome& outcome,
                               ErrorCode impossible) {
    outcome.error = ErrorCode::kRequestTimedOut;  // Should nobody ever say.
    return [answer = std::move(answer), &outcome, impossible](const Status& status) {
        outcome.error = admin_error(status);
        if (outcome.error == ErrorCode::kInvalidConfig) outcome.error = impossible;
        if (status) return;
        const std::string cause = status.error().message.substr(0, kMaxMessage);
        outcome.error_message =
            outcome.error == ErrorCode::kPreferredLeaderNotAvailable
                ? fmt::format("The preferred leader was not available. Cause: {}", cause)
                : cause;
    };
}

}  // namespace

std::vector<TopicPartitions> all_partitions(const broker::Broker& broker) {
    std::vector<TopicPartitions> topics;
    for (std::string& name : broker.topic_names()) {
        topics.push_back({std::move(name)});
        for (std::int32_t i = 0; broker.find(topics.back().name, i) != nullptr; ++i)
            topics.back().partitions.push_back(i);
    }
    return topics;
}

void handle(const Context& context, ElectLeadersRequest request, Call call) {
    const auto answer = make_waiting_answer<ElectLeadersResponse>(std::move(call));
    const bool may = answer->asker().may(Operation::kAlter, Resource::kCluster);
    if (!may) answer->response.error = ErrorCode::kClusterAuthorizationFailed;
    if (!may && !request.topics) return;
    for (const TopicPartitions& topic :
         request.topics ? *request.topics : all_partitions(context.broker)) {
        answer->response.topics.push_back({topic.name});
        std::vector<PartitionOutcome>& outcomes = answer->response.topics.back().partitions;
        outcomes.reserve(topic.partitions.size());
        for (const std::int32_t index : topic.partitions) {
            const PartitionOutcome checked =
                may ? check_election(context.broker, topic.name, index, request.election_type != 0)
                    : PartitionOutcome{index, answer->response.error};
            if (!request.topics && checked.error == ErrorCode::kElectionNotNeeded) continue;
            outcomes.push_back(checked);
            if (checked.error != ErrorCode::kNone) continue;
            context.broker.elect_preferred(
                {topic.name, index},
                filling(answer, outcomes.back(), ErrorCode::kPreferredLeaderNotAvailable));
        }
    }
}

void handle(const Context& context, AlterPartitionReassignmentsRequest request, Call call) {
    if (!call.asker.may(Operation::kAlter, Resource::kCluster))
        return call.answer(
            AlterPartitionReassignmentsResponse{.error = ErrorCode::kClusterAuthorizationFailed});
    const auto answer = make_waiting_answer<AlterPartitionReassignmentsResponse>(std::move(call));
    answer->response.may_change_factor = request.may_change_factor;
    for (const ReassignedTopic& topic : request.topics) {
        answer->response.topics.push_back({topic.name});
        std::vector<PartitionOutcome>& outcomes = answer->response.topics.back().partitions;
        outcomes.reserve(topic.partitions.size());
        for (const ReassignedPartition& asked : topic.partitions) {
            outcomes.push_back(check_reassignment(context.broker.find(topic.name, asked.index),
                                                  asked, request.may_change_factor));
            if (outcomes.back().error != ErrorCode::kNone) continue;
            context.broker.assign({topic.name, asked.index},
                                  asked.replicas.value_or(std::vector<broker::BrokerId>()),
                                  filling(answer, outcomes.back(),
                                          asked.replicas ? ErrorCode::kInvalidReplicaAssignment
                                                         : ErrorCode::kNoReassignmentInProgress));
        }
    }
}

void handle(const Context& context, ListPartitionReassignmentsRequest request, Call call) {
    if (!call.asker.may(Operation::kDescribe, Resource::kCluster))
        return call.answer(
            ListPartitionReassignmentsResponse{.error = ErrorCode::kClusterAuthorizationFailed});
    ListPartitionReassignmentsResponse response;
    if (!request.topics) request.topics = all_partitions(context.broker);
    for (const TopicPartitions& topic : *request.topics) {
        MovingTopic moving{topic.name};
        for (const std::int32_t index : topic.partitions) {
            const broker::PartitionView* const partition = context.broker.find(topic.name, index);
            broker::Assignment now =
                partition == nullptr ? broker::Assignment() : partition->assignment();
            if (!now.is_moving) continue;
            now.nodes.insert(now.nodes.end(), now.removing.begin(), now.removing.end());
            moving.partitions.push_back({index, now.nodes, now.adding, now.removing});
        }
        if (!moving.partitions.empty()) response.topics.push_back(std::move(moving));
    }
    call.answer(response);
}

}  // namespace walrus::node::kafka
