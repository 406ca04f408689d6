// What later versions of a request can do that earlier ones could not.
#include <gtest/gtest.h>

#include "walrus/node/kafka/test_kafka.h"

namespace walrus::node::kafka {
namespace {

using namespace wire;

class VersionsTest : public ::testing::Test, protected KafkaFixture {
protected:
    VersionsTest() { create("t", 2); }

    ErrorCode produce_by_id(const Uuid& id) {
        const std::string batch = batch_of({"a"});
        ProduceRequest request = produce_request("t", 0, batch);
        request.topics[0].id = id;
        const auto response = call<ProduceResponse>(13, request);
        EXPECT_EQ(response.topics.at(0).id, id);
        return response.topics.at(0).partitions.at(0).error;
    }
    ErrorCode fetch_by_id(const Uuid& id) {
        FetchRequest request = fetch_request("t", 0);
        request.topics[0].id = id;
        const auto response = call<FetchResponse>(18, request);
        EXPECT_EQ(response.topics.at(0).id, id);
        return response.topics.at(0).partitions.at(0).error;
    }
    void recreate(const std::string& name) {
        DeleteTopicsRequest request;
        request.topic_names = {name};
        EXPECT_EQ(call<DeleteTopicsResponse>(5, request).topics.at(0).error, ErrorCode::kNone);
        create(name);
    }
};

// --- topics by their ids ---

TEST_F(VersionsTest, ATopicThatCameAgainUnderItsNameIsAnotherOne) {
    const Uuid first = broker.topic_uuid("t");
    EXPECT_EQ(produce_by_id(first), ErrorCode::kNone);
    EXPECT_EQ(fetch_by_id(first), ErrorCode::kNone);
    recreate("t");
    EXPECT_EQ(produce_by_id(first), ErrorCode::kUnknownTopicId);
    EXPECT_EQ(fetch_by_id(first), ErrorCode::kUnknownTopicId);
    EXPECT_EQ(produce_by_id(broker.topic_uuid("t")), ErrorCode::kNone);
    EXPECT_EQ(fetch_by_id(broker.topic_uuid("t")), ErrorCode::kNone);
}

TEST_F(VersionsTest, MetadataIsAskedForByNameOrById) {
    const Uuid id = broker.topic_uuid("t");
    const Uuid stranger = {std::byte{7}};
    MetadataRequest request{.allow_auto_topic_creation = false};
    request.topics = {{{.name = "t"}, {.id = id}, {.id = stranger}}};
    for (std::int16_t version = 10; version <= 13; ++version) {
        const auto response = call<MetadataResponse>(version, request);
        ASSERT_EQ(response.topics.size(), 2U) << "each once";
        EXPECT_EQ(response.topics[0].name, "t");
        EXPECT_EQ(response.topics[0].id, id);
        EXPECT_EQ(response.topics[0].partitions.size(), 2U);
        EXPECT_EQ(response.topics[1].id, stranger);
        EXPECT_EQ(response.topics[1].error, ErrorCode::kUnknownTopicId);
    }
}

TEST_F(VersionsTest, TopicsAreDeletedByNameOrById) {
    create("u");
    const Uuid u = broker.topic_uuid("u");
    const Uuid stranger = {std::byte{7}};
    DeleteTopicsRequest request;
    request.topics = {{.name = "t"}, {.id = u}, {.id = stranger}, {.name = "none"}};
    const auto response = call<DeleteTopicsResponse>(6, request);
    EXPECT_EQ(response.topics[0].error, ErrorCode::kNone);
    EXPECT_EQ(response.topics[1].error, ErrorCode::kNone);
    EXPECT_EQ(response.topics[1].name, "u");
    EXPECT_EQ(response.topics[1].id, u);
    EXPECT_EQ(response.topics[2].error, ErrorCode::kUnknownTopicId);
    EXPECT_EQ(response.topics[3].error, ErrorCode::kUnknownTopicOrPartition);
    EXPECT_TRUE(response.topics[3].error_message);
    EXPECT_TRUE(broker.topic_names().empty());
}

TEST_F(VersionsTest, WhoMakesATopicIsToldWhatItIs) {
    CreateTopicsRequest request;
    request.topics = {{.name = "new", .num_partitions = 3, .replication_factor = 1}};
    request.topics[0].configs = {{"retention.ms", "5000"}};
    const auto made = call<CreateTopicsResponse>(7, request).topics.at(0);
    EXPECT_EQ(made.id, broker.topic_uuid("new"));
    EXPECT_EQ(made.num_partitions, 3);
    EXPECT_EQ(made.replication_factor, 1);
    ASSERT_TRUE(made.configs);
    const auto retention = std::ranges::find_if(
        *made.configs, [](const auto& each) { return each.name == "retention.ms"; });
    ASSERT_NE(retention, made.configs->end());
    EXPECT_EQ(retention->value, "5000");
    EXPECT_EQ(retention->source, 1);
    const auto refused = call<CreateTopicsResponse>(7, request).topics.at(0);
    EXPECT_EQ(refused.error, ErrorCode::kTopicAlreadyExists);
    EXPECT_EQ(refused.num_partitions, -1);
}

// What is said about it is longer than any string can be.
TEST_F(VersionsTest, ALongNameIsAnsweredWithAShortMessage) {
    const std::string name(32'767, 'x');
    IncrementalAlterConfigsRequest request;
    request.resources = {{.type = 2, .name = "t"}};
    request.resources[0].configs = {{.name = name}, {.name = name}};
    const auto refused = call<IncrementalAlterConfigsResponse>(1, request).responses.at(0);
    EXPECT_NE(refused.error, ErrorCode::kNone);
    EXPECT_LE(refused.error_message->size(), 1000U);
}

// --- where a partition begins and ends ---

TEST_F(VersionsTest, TheLatestRecordIsTheFirstOfTheLatestTime) {
    const auto at = [&](std::int64_t time, std::int16_t version = 10) {
        ListOffsetsRequest request;
        request.topics = {{"t", {{.timestamp = time}}}};
        return call<ListOffsetsResponse>(version, request).topics.at(0).partitions.at(0);
    };
    EXPECT_EQ(at(-3).offset, -1) << "there is no record";
    produce("t", {"a"}, 1'000);
    produce("t", {"b", "c"}, 1'700'000'000'000);
    produce("t", {"d"}, 1'700'000'000'001);
    produce("t", {"e"}, 5'000);
    EXPECT_EQ(at(-3).offset, 2);
    EXPECT_EQ(at(-3).timestamp, 1'700'000'000'001);
    EXPECT_EQ(at(-4).offset, 0) << "nothing is elsewhere";
    EXPECT_EQ(at(-5).offset, -1);
    EXPECT_EQ(at(-5).error, ErrorCode::kNone);
    EXPECT_EQ(at(-3, 6).error, ErrorCode::kUnsupportedVersion);
    EXPECT_EQ(at(-4, 7).error, ErrorCode::kUnsupportedVersion);
    EXPECT_EQ(at(-5, 8).error, ErrorCode::kUnsupportedVersion);
    EXPECT_EQ(at(-6).error, ErrorCode::kUnsupportedVersion);
    EXPECT_EQ(at(-6, 11).error, ErrorCode::kNone);
}

TEST_F(VersionsTest, WhatIsInADirectoryIsTold) {
    produce("t", {"a"});
    const auto sizes = [&](const DescribeLogDirsRequest& request) {
        std::vector<std::pair<std::string, std::size_t>> found;
        const auto response = call<DescribeLogDirsResponse>(4, request);
        for (const DescribedLogDirTopic& topic : response.directories.at(0).topics)
            found.emplace_back(topic.name, topic.partitions.size());
        return found;
    };
    using Sizes = std::vector<std::pair<std::string, std::size_t>>;
    EXPECT_EQ(sizes({}), (Sizes{{"t", 2}}));
    DescribeLogDirsRequest some;
    some.topics = {{{"t", {1, 9}}, {"none", {0}}}};
    EXPECT_EQ(sizes(some), (Sizes{{"t", 1}}));
}

// --- who is there ---

TEST_F(VersionsTest, AFencedBrokerIsDescribedOnlyOnRequest) {
    add_broker();
    add_broker().crash(testing::CrashKind::kKill);
    ASSERT_TRUE(run_until([&] { return !broker.cluster().brokers.at(2).is_in_metadata; }, 600'000));
    EXPECT_EQ(call<MetadataResponse>(9, MetadataRequest{}).brokers.size(), 2U);
    EXPECT_EQ(call<DescribeClusterResponse>(2, DescribeClusterRequest{}).brokers.size(), 2U);
    const DescribeClusterRequest all{.include_fenced_brokers = true};
    EXPECT_TRUE(call<DescribeClusterResponse>(2, all).brokers.at(2).is_fenced);
}

TEST_F(VersionsTest, TheClusterIsDescribed) {
    const auto cluster = call<DescribeClusterResponse>(2, DescribeClusterRequest{});
    EXPECT_EQ(cluster.cluster_id, broker.cluster().cluster_id);
    EXPECT_EQ(cluster.controller_id, 1);
    ASSERT_EQ(cluster.brokers.size(), 1U);
    EXPECT_EQ(cluster.brokers[0].host, "broker1");
    EXPECT_EQ(call<DescribeClusterResponse>(1, DescribeClusterRequest{.endpoint_type = 2}).error,
              ErrorCode::kMismatchedEndpointType);
}

TEST_F(VersionsTest, SeveralCoordinatorsAreFoundAtOnce) {
    FindCoordinatorRequest request{.keys = {"g", "h"}};
    const auto found = call<FindCoordinatorResponse>(6, request).coordinators;
    ASSERT_EQ(found.size(), 2U);
    EXPECT_EQ(found[1].key, "h");
    EXPECT_EQ(found[1].node_id, 1);
    request.key_type = 1;
    EXPECT_EQ(call<FindCoordinatorResponse>(6, request).coordinators.at(0).error, ErrorCode::kNone);
    request.key_type = 2;
    EXPECT_EQ(call<FindCoordinatorResponse>(6, request).coordinators.at(0).error,
              ErrorCode::kInvalidRequest);
}

// --- groups ---

TEST_F(VersionsTest, OffsetsOfSeveralGroupsAreFetchedAtOnce) {
    OffsetCommitRequest commit{.group_id = "g"};
    commit.topics = {{"t", {{.index = 1, .committed_offset = 5}}}};
    ASSERT_EQ(call<OffsetCommitResponse>(9, commit).topics.at(0).partitions.at(0).error,
              ErrorCode::kNone);
    OffsetFetchRequest request;
    request.groups = {{.group_id = "g"}, {.group_id = "h"}, {.group_id = ""}};
    request.groups[1].topics = {{{"t", {1}}}};
    for (std::int16_t version = 8; version <= 9; ++version) {
        const auto groups = call<OffsetFetchResponse>(version, request).groups;
        ASSERT_EQ(groups.size(), 3U);
        EXPECT_EQ(groups[0].topics.at(0).partitions.at(0).committed_offset, 5);
        EXPECT_EQ(groups[1].group_id, "h");
        EXPECT_EQ(groups[1].topics.at(0).partitions.at(0).committed_offset, -1);
        EXPECT_EQ(groups[2].error, ErrorCode::kInvalidGroupId);
    }
}

TEST_F(VersionsTest, AGroupWhoseOffsetFetchFailsHasNoTopics) {
    OffsetFetchRequest request{.groups = {{.group_id = ""}}};
    request.groups[0].topics = {{{"t", {1}}}};
    const auto group = call<OffsetFetchResponse>(9, request).groups.at(0);
    EXPECT_EQ(group.error, ErrorCode::kInvalidGroupId);
    EXPECT_TRUE(group.topics.empty());
}

TEST_F(VersionsTest, AGroupThatNobodyKnowsIsAnErrorToNewClients) {
    const DescribeGroupsRequest request{.groups = {"none"}};
    EXPECT_EQ(call<DescribeGroupsResponse>(5, request).groups.at(0).error, ErrorCode::kNone);
    const auto group = call<DescribeGroupsResponse>(6, request).groups.at(0);
    EXPECT_EQ(group.error, ErrorCode::kGroupIdNotFound);
    EXPECT_EQ(group.state, "Dead");
    EXPECT_TRUE(group.error_message);
}

TEST_F(VersionsTest, AMemberSaysWhatItTakesForTheGroupsProtocol) {
    JoinGroupRequest join{.group_id = "g",
                          .session_timeout_ms = 10'000,
                          .rebalance_timeout_ms = 60'000,
                          .group_instance_id = "i",
                          .protocol_type = "consumer"};
    join.protocols = {{"range", as_bytes("subscription")}};
    const std::uint64_t number = ask(9, join);
    advance_ms(500);
    const auto joined = reply<JoinGroupResponse>(9, number);
    EXPECT_EQ(joined.protocol_type, "consumer");
    EXPECT_EQ(joined.protocol_name, "range");
    EXPECT_FALSE(joined.skip_assignment);

    SyncGroupRequest sync{.group_id = "g",
                          .generation_id = joined.generation_id,
                          .member_id = joined.member_id,
                          .group_instance_id = "i",
                          .protocol_type = "consumer",
                          .protocol_name = "another"};
    sync.assignments = {{joined.member_id, as_bytes("everything")}};
    EXPECT_EQ(call<SyncGroupResponse>(5, sync).error, ErrorCode::kInconsistentGroupProtocol);
    sync.protocol_name = "range";
    const auto synced = call<SyncGroupResponse>(5, sync);
    EXPECT_EQ(synced.error, ErrorCode::kNone);
    EXPECT_EQ(synced.protocol_name, "range");
    EXPECT_EQ(as_text(synced.assignment), "everything");

    // It comes back under the same name: it leads, and knows that nothing is to be assigned.
    const auto back = call<JoinGroupResponse>(9, join);
    EXPECT_TRUE(back.skip_assignment);
    EXPECT_EQ(back.leader, back.member_id);
    EXPECT_EQ(back.generation_id, joined.generation_id);
    EXPECT_EQ(back.members.size(), 1U);
    const auto old = call<JoinGroupResponse>(8, join);
    EXPECT_FALSE(old.skip_assignment);
    EXPECT_NE(old.leader, old.member_id) << "an older client would assign anew";
}

TEST_F(VersionsTest, OffsetsAreCommittedAndFetchedByTopicId) {
    const Uuid known = broker.topic_uuid("t");
    const Uuid unknown = {std::byte{0xEE}};
    OffsetCommitRequest commit{.group_id = "g"};
    commit.topics = {{"", {{.committed_offset = 7}}, known},
                     {"", {{.committed_offset = 8}}, unknown}};
    const auto committed = call<OffsetCommitResponse>(10, commit).topics;
    EXPECT_EQ(committed.at(0).partitions.at(0).error, ErrorCode::kNone);
    EXPECT_EQ(committed.at(1).id, unknown);
    EXPECT_EQ(committed.at(1).partitions.at(0).error, ErrorCode::kUnknownTopicId);

    const std::vector<OffsetFetchTopic> wanted = {{"", {0}, known}, {"", {0}, unknown}};
    const auto fetched =
        call<OffsetFetchResponse>(10, OffsetFetchRequest{.groups = {{"g", wanted}, {"g"}}}).groups;
    EXPECT_EQ(fetched.at(0).topics.at(1).partitions.at(0).error, ErrorCode::kUnknownTopicId);
    for (const OffsetFetchGroupResponse& group : fetched) {
        EXPECT_EQ(group.topics.at(0).id, known);
        EXPECT_EQ(group.topics.at(0).partitions.at(0).committed_offset, 7);
    }
}

TEST_F(VersionsTest, AClientThatExpectsAnotherBrokerMustBootstrapAgain) {
    const auto error_of = [&](const std::optional<std::string>& cluster_id, std::int32_t node_id) {
        return call<ApiVersionsResponse>(5, ApiVersionsRequest{"c", "1", cluster_id, node_id})
            .error;
    };
    const auto here = broker.cluster();
    EXPECT_EQ(error_of(std::nullopt, -1), ErrorCode::kNone);
    EXPECT_EQ(error_of(here.cluster_id, here.self), ErrorCode::kNone);
    EXPECT_EQ(error_of(here.cluster_id, here.self + 1), ErrorCode::kRebootstrapRequired);
    EXPECT_EQ(error_of("another", here.self), ErrorCode::kRebootstrapRequired);
    EXPECT_EQ(error_of(here.cluster_id, -1), ErrorCode::kInvalidRequest);
}

}  // namespace
}  // namespace walrus::node::kafka
