// Unusual requests.  The expected responses are those of Kafka 4.4 in scripts/diff_kafka.py.
#include <gtest/gtest.h>

#include <string>
#include <utility>
#include <vector>

#include "walrus/broker/topics/topic_config_table.h"
#include "walrus/node/kafka/test_kafka.h"

namespace walrus::node::kafka {
namespace {

class ConformanceTest : public ::testing::Test, protected KafkaFixture {
protected:
    ConformanceTest() { create("t"); }

    ErrorCode error_of_produce(std::int32_t partition, const std::string& batch) {
        const auto request = produce_request("t", partition, batch);
        return call<wire::ProduceResponse>(13, request).topics.at(0).partitions.at(0).error;
    }
    wire::FetchPartitionResponse fetched(const wire::FetchRequest& request) {
        return call<wire::FetchResponse>(13, request).topics.at(0).partitions.at(0);
    }
    ErrorCode error_of_list(std::int64_t timestamp) {
        wire::ListOffsetsRequest request;
        request.topics = {{"t", {{.timestamp = timestamp}}}};
        return call<wire::ListOffsetsResponse>(7, request).topics.at(0).partitions.at(0).error;
    }
};

TEST_F(ConformanceTest, AMissingPartitionDoesNotMakeItsTopicIdUnknown) {
    EXPECT_EQ(error_of_produce(9, batch_of({"a"})), ErrorCode::kUnknownTopicOrPartition);
    wire::FetchRequest request = fetch_request("t", 0);
    request.topics[0].partitions[0].index = 9;
    EXPECT_EQ(fetched(request).error, ErrorCode::kUnknownTopicOrPartition);
    EXPECT_EQ(fetched(fetch_request("missing", 0)).error, ErrorCode::kUnknownTopicId);
}

TEST_F(ConformanceTest, ATruncatedBatchGetsAnErrorThatClientsDoNotRetry) {
    const std::string batch = batch_of({"a"});
    for (std::size_t size = 0; size < batch.size(); ++size)
        EXPECT_EQ(error_of_produce(0, batch.substr(0, size)), ErrorCode::kInvalidRecord) << size;
}

TEST_F(ConformanceTest, ABatchOutsideItsTransactionIsAbortableIfTheClientKnowsThatError) {
    const auto producer =
        call<wire::InitProducerIdResponse>(4, wire::InitProducerIdRequest{"id", 60'000});
    records::RecordBatchBuilder builder({producer.producer_id, producer.producer_epoch, 0, true});
    builder.add({.timestamp_ms = 1});
    const std::string batch = std::move(builder).finish();
    wire::ProduceRequest request = produce_request("t", 0, batch);
    request.transactional_id = "id";
    const auto error_in = [&](std::int16_t version) {
        return call<wire::ProduceResponse>(version, request).topics.at(0).partitions.at(0).error;
    };
    EXPECT_EQ(error_in(10), ErrorCode::kInvalidTxnState);
    EXPECT_EQ(error_in(11), ErrorCode::kTransactionAbortable);
}

TEST_F(ConformanceTest, OnlyReadCommittedGetsAListOfAbortedTransactions) {
    wire::FetchRequest request = fetch_request("t", 0);
    EXPECT_FALSE(fetched(request).aborted_transactions.has_value());
    request.isolation_level = 1;
    EXPECT_TRUE(fetched(request).aborted_transactions.has_value());
}

TEST_F(ConformanceTest, OnlyTheLeaderListsTheEarliestOffset) {
    EXPECT_EQ(error_of_list(-2), ErrorCode::kNone);
    move_leader("t", 2);
    EXPECT_EQ(error_of_list(-2), ErrorCode::kNotLeaderOrFollower);
}

TEST_F(ConformanceTest, AnUnknownSpecialTimestampIsUnsupported) {
    EXPECT_EQ(error_of_list(-7), ErrorCode::kUnsupportedVersion);
}

TEST_F(ConformanceTest, TheUndefinedLeaderEpochHasNoEndOffset) {
    wire::OffsetForLeaderEpochRequest request;
    request.topics = {{"t", {{.leader_epoch = -1}}}};
    const auto response = call<wire::OffsetForLeaderEpochResponse>(3, request);
    EXPECT_EQ(response.topics.at(0).partitions.at(0).end_offset, -1);
}

TEST_F(ConformanceTest, ATopicThatIsNamedTwiceIsNotDeleted) {
    wire::DeleteTopicsRequest request;
    request.topic_names = {"t", "t"};
    const auto response = call<wire::DeleteTopicsResponse>(5, request);
    ASSERT_EQ(response.topics.size(), 1U);
    EXPECT_EQ(response.topics[0].error, ErrorCode::kInvalidRequest);
    EXPECT_NE(broker.find("t", 0), nullptr);
}

TEST_F(ConformanceTest, AnUnknownEndpointTypeIsUnsupported) {
    const wire::DescribeClusterRequest request{.endpoint_type = 7};
    EXPECT_EQ(call<wire::DescribeClusterResponse>(1, request).error,
              ErrorCode::kUnsupportedEndpointType);
}

TEST_F(ConformanceTest, ANullConfigValueDoesNotSelectTheDefault) {
    wire::AlterConfigsRequest alter;
    alter.resources = {{.type = 2, .name = "t", .configs = {{.name = "retention.ms"}}}};
    EXPECT_EQ(call<wire::AlterConfigsResponse>(1, alter).responses.at(0).error,
              ErrorCode::kInvalidRequest);
    wire::CreateTopicsRequest creation;
    creation.topics = {{.name = "new", .configs = {{.name = "retention.ms"}}}};
    EXPECT_EQ(call<wire::CreateTopicsResponse>(5, creation).topics.at(0).error,
              ErrorCode::kInvalidConfig);
}

TEST_F(ConformanceTest, AMemberIsDescribedWithThePartitionsThatItHasNotRevokedYet) {
    wire::ConsumerGroupHeartbeatRequest beat{.group_id = "g", .member_id = "m"};
    beat.rebalance_timeout_ms = 60'000;
    beat.topics = std::vector<std::string>{"t"};
    beat.member_epoch = call<wire::ConsumerGroupHeartbeatResponse>(1, beat).member_epoch;
    beat.topics = std::vector<std::string>{"other"};
    ASSERT_EQ(call<wire::ConsumerGroupHeartbeatResponse>(1, beat).error, ErrorCode::kNone);
    const wire::ConsumerGroupDescribeRequest request{.group_ids = {"g"}};
    const auto response = call<wire::ConsumerGroupDescribeResponse>(1, request);
    EXPECT_EQ(response.groups.at(0).members.at(0).assignment.topics.at(0).name, "t");
}

TEST_F(ConformanceTest, ADeadGroupHasAuthorizedOperations) {
    const wire::DescribeGroupsRequest request{{"g"}, true};
    EXPECT_GT(call<wire::DescribeGroupsResponse>(5, request).groups.at(0).authorized_operations, 0);
}

TEST_F(ConformanceTest, ReservedAndInvalidTopicNamesGetKafkasErrors) {
    const wire::CreateTopicsRequest creation{.topics = {{.name = "__cluster_metadata"}}};
    EXPECT_EQ(call<wire::CreateTopicsResponse>(7, creation).topics.at(0).error,
              ErrorCode::kInvalidRequest);
    const wire::DescribeConfigsRequest description{.resources = {{.type = 2, .name = "(a b)"}}};
    EXPECT_EQ(call<wire::DescribeConfigsResponse>(4, description).resources.at(0).error,
              ErrorCode::kInvalidTopicException);
}

TEST_F(ConformanceTest, EveryTopicConfigHasDocumentationOnRequest) {
    for (const bool is_requested : {false, true}) {
        const wire::DescribeConfigsRequest request{.resources = {{.type = 2, .name = "t"}},
                                                   .include_documentation = is_requested};
        const auto topic = call<wire::DescribeConfigsResponse>(4, request).resources.at(0);
        EXPECT_FALSE(topic.configs.empty());
        for (const wire::DescribedConfig& config : topic.configs)
            EXPECT_EQ(config.documentation.has_value(), is_requested) << config.name;
    }
}

TEST_F(ConformanceTest, DeletingAnUnknownTopicConfigSucceeds) {
    wire::IncrementalAlterConfigsRequest request{.resources = {{.type = 2, .name = "t"}}};
    const auto alter_with = [&](const wire::ConfigOperation& operation) {
        request.resources[0].configs.push_back(operation);
        return call<wire::IncrementalAlterConfigsResponse>(1, request).responses.at(0).error;
    };
    EXPECT_EQ(alter_with({.name = "message.format.version", .operation = 1}), ErrorCode::kNone);
    EXPECT_EQ(alter_with({.name = "retention.ms", .value = "5"}), ErrorCode::kNone);
    EXPECT_EQ(topic_config("t", "retention.ms"), "5");
    EXPECT_EQ(alter_with({.name = "unknown", .value = "5"}), ErrorCode::kInvalidConfig);
}

TEST_F(ConformanceTest, TheFirstMemberOfAConsumerGroupGetsEpochTwo) {
    wire::ConsumerGroupHeartbeatRequest beat{.group_id = "g", .member_id = "m"};
    beat.rebalance_timeout_ms = 60'000;
    beat.topics = std::vector<std::string>{"t"};
    EXPECT_EQ(call<wire::ConsumerGroupHeartbeatResponse>(1, beat).member_epoch, 2);
}

TEST_F(ConformanceTest, AProducerHasACoordinatorEpochAfterItsTransaction) {
    const auto producer =
        call<wire::InitProducerIdResponse>(4, wire::InitProducerIdRequest{"id", 60'000});
    records::RecordBatchBuilder builder({producer.producer_id, producer.producer_epoch, 0, true});
    builder.add({.timestamp_ms = 1});
    const std::string batch = std::move(builder).finish();
    wire::ProduceRequest write = produce_request("t", 0, batch);
    write.transactional_id = "id";
    call<wire::ProduceResponse>(12, write);
    const wire::EndTxnRequest commit{"id", producer.producer_id, producer.producer_epoch, true};
    ASSERT_EQ(call<wire::EndTxnResponse>(5, commit).error, ErrorCode::kNone);
    run_until([&] { return broker.find("t", 0)->info().high_watermark == Offset{2}; });
    const wire::DescribeProducersRequest request{.topics = {{"t", {0}}}};
    const auto described = call<wire::DescribeProducersResponse>(0, request)
                               .topics.at(0)
                               .partitions.at(0)
                               .producers.at(0);
    EXPECT_EQ(described.transaction_from, -1);
    EXPECT_EQ(described.coordinator_epoch, 0);
}

TEST_F(ConformanceTest, AnElectionNamesTheMissingTopicOrPartition) {
    wire::ElectLeadersRequest request;
    request.topics = std::vector<wire::TopicPartitions>{{"missing", {0}}, {"t", {9}}};
    const auto topics = call<wire::ElectLeadersResponse>(2, request).topics;
    EXPECT_EQ(topics.at(0).partitions.at(0).error_message, "No such topic as missing");
    EXPECT_EQ(topics.at(1).partitions.at(0).error_message, "No such partition as t-9");
}

class ShareConformanceTest : public ConformanceTest {
protected:
    std::int32_t join() {
        wire::ShareGroupHeartbeatRequest beat{.group_id = "g", .member_id = "m"};
        beat.topics = std::vector<std::string>{"t"};
        return call<wire::ShareGroupHeartbeatResponse>(1, beat).member_epoch;
    }
};

TEST_F(ShareConformanceTest, TheFirstMemberGetsEpochTwo) {
    EXPECT_EQ(join(), 2);
}

TEST_F(ShareConformanceTest, ADescriptionSaysWhetherTheGroupHasAnotherType) {
    join();
    const wire::ConsumerGroupDescribeRequest request{.group_ids = {"g", "h"}};
    const auto groups = call<wire::ConsumerGroupDescribeResponse>(1, request).groups;
    EXPECT_EQ(groups.at(0).error_message, "Group g is not a consumer group.");
    EXPECT_EQ(groups.at(1).error_message, "Group h not found.");
}

TEST_F(ShareConformanceTest, TheBatchSizeSplitsAcquiredRecordsBetweenBatches) {
    join();
    wire::ShareFetchRequest request{.group_id = "g", .member_id = "m"};
    request.max_wait_ms = 1'000;
    request.max_bytes = 1 << 20;
    request.max_records = 100;
    request.batch_size = 3;
    request.topics = {{.id = broker.topic_uuid("t"), .partitions = {{.index = 0}}}};
    ASSERT_EQ(call<wire::ShareFetchResponse>(1, request).error, ErrorCode::kNone);
    for (int batch = 0; batch < 5; ++batch) produce("t", {"a", "b"});
    request.session_epoch = 1;
    const auto response = call<wire::ShareFetchResponse>(1, request);
    std::vector<std::int64_t> bounds;
    for (const wire::AcquiredRecords& range : response.topics.at(0).partitions.at(0).acquired)
        bounds.insert(bounds.end(), {range.first_offset, range.last_offset});
    EXPECT_EQ(bounds, (std::vector<std::int64_t>{0, 3, 4, 7, 8, 9}));
}

TEST(ConfigConformanceTest, ValuesAreCheckedAndReportedAsInKafka) {
    const auto is_valid = [](const std::string& name, const std::string& value) {
        return broker::check_config(*broker::find_config_rule(name), {name, value}).has_value();
    };
    EXPECT_FALSE(is_valid("compression.gzip.level", "0"));
    EXPECT_FALSE(is_valid("leader.replication.throttled.replicas", "-1:2"));
    const broker::ConfigRule& ratio = *broker::find_config_rule("min.cleanable.dirty.ratio");
    EXPECT_EQ(broker::canonical_config(ratio, {"", ".50"}).value, "0.5");
    EXPECT_EQ(broker::canonical_config(ratio, {"", "1"}).value, "1.0");
}

}  // namespace
}  // namespace walrus::node::kafka
