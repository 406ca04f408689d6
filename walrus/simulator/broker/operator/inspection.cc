#include "walrus/simulator/broker/operator/inspection.h"

#include "walrus/simulator/broker/operator/admin_client.h"

namespace walrus::broker_sim {

void plan_inspection(Routine& routine, std::uint64_t round) {
    SimContext& context = routine.cluster().context();
    BrokerHost& host = routine.cluster().random_host();
    read_any_admin_page(context, host);
    if (round % 2 == 0) {
        const std::vector<std::string> groups = {"classic", "consumer", "workers", "billing"};
        ClientConnection& coordinator = routine.connect();
        routine.inspect(coordinator, wire::ListGroupsRequest());
        routine.inspect(coordinator, wire::DescribeGroupsRequest{{context.pick(groups)}, true});
        routine.inspect(coordinator, wire::ConsumerGroupDescribeRequest{{"consumer"}, true});
        routine.inspect(coordinator, wire::ShareGroupDescribeRequest{{"workers"}, true});
        routine.inspect(coordinator, wire::ListTransactionsRequest());
        routine.inspect(coordinator, wire::DescribeTransactionsRequest{{"billing", "shipping"}});
        routine.inspect(coordinator, wire::ListPartitionReassignmentsRequest{1'000, std::nullopt});
        routine.inspect(coordinator, wire::DescribeQuorumRequest{{{"__cluster_metadata", {{0}}}}});
        return;
    }
    if (!host.is_running() || host.broker().topic_names().empty()) return;
    const std::string topic = context.pick(host.broker().topic_names());
    ClientConnection& leader = routine.connect(broker::TopicPartition{topic, 0});
    routine.inspect(leader, wire::ApiVersionsRequest{"simulated", "1"});
    routine.inspect(leader, wire::DescribeClusterRequest{true});
    routine.inspect(leader, wire::DescribeTopicPartitionsRequest{{}, 1 + context.index_below(20)});
    routine.inspect(leader, wire::DescribeProducersRequest{{{topic, {0}}}});
    routine.inspect(leader, wire::ListOffsetsRequest{
                                -1, 1, {{topic, {{0, -1, -1 - context.index_below(6)}}}}, 1'000});
    routine.inspect(leader, wire::DescribeLogDirsRequest{std::nullopt});
    routine.inspect(leader, wire::ListConfigResourcesRequest());
    routine.inspect(
        leader, wire::DescribeConfigsRequest{
                    {{kTopicResource, topic}, {kBrokerResource, ""}, {kGroupResource, "workers"}},
                    true,
                    true});
}

}  // namespace walrus::broker_sim
