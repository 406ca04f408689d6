// Which ACLs the topic and group APIs require, and what a denial reveals.
#include <gtest/gtest.h>

#include "walrus/node/kafka/test_kafka.h"

namespace walrus::node::kafka {
namespace {

using namespace wire;

class AuthorizationTest : public ::testing::Test, protected KafkaFixture {
protected:
    static constexpr ErrorCode kDenied = ErrorCode::kTopicAuthorizationFailed;

    AuthorizationTest() { create("t"); }

    void allow(std::string_view acls) { guard.set_rules(Rules::parse("acls.txt", acls).value()); }
};

TEST_F(AuthorizationTest, ADeniedDeletionRevealsNeitherIdNorName) {
    const Uuid id = broker.topic_uuid("t");
    const auto remove = [&](const DeletableTopic& topic) {
        return call<DeleteTopicsResponse>(6, DeleteTopicsRequest{.topics = {topic}}).topics.at(0);
    };
    allow("");
    EXPECT_EQ(remove({.name = "t"}).id, Uuid{});
    EXPECT_EQ(remove({.id = id}).error, kDenied);
    EXPECT_EQ(remove({.id = id}).name, "");
    EXPECT_EQ(remove({.id = {std::byte{7}}}).error, ErrorCode::kUnknownTopicId);
    allow("allow * describe topic:t");
    EXPECT_EQ(remove({.name = "t"}).id, Uuid{});
    EXPECT_EQ(remove({.id = id}).name, "t");
    EXPECT_EQ(remove({.name = "missing"}).error, kDenied);
    allow("allow * describe topic:missing");
    EXPECT_EQ(remove({.name = "missing"}).error, ErrorCode::kUnknownTopicOrPartition);
}

TEST_F(AuthorizationTest, AnEmptyTopicNameIsDeniedLikeAnyOther) {
    allow("");
    const auto fetched = call<FetchResponse>(12, fetch_request("", 0));
    EXPECT_EQ(fetched.topics.at(0).partitions.at(0).error, kDenied);
    const ProduceRequest request{.acks = 1, .topics = {{.partitions = {{.index = 0}}}}};
    EXPECT_EQ(call<ProduceResponse>(12, request).topics.at(0).partitions.at(0).error, kDenied);
}

TEST_F(AuthorizationTest, AClusterAclAllowsCreatingAndDeletingTopicsUnlessATopicAclDeniesIt) {
    const auto remove = [&] {
        const DeleteTopicsRequest request{.topics = {{.id = broker.topic_uuid("t")}}};
        return call<DeleteTopicsResponse>(6, request).topics.at(0).error;
    };
    const auto make = [&] {
        return call<CreateTopicsResponse>(7, CreateTopicsRequest{.topics = {{.name = "u"}}})
            .topics.at(0)
            .error;
    };
    allow("allow * all cluster\ndeny * create,delete topic:t,u");
    EXPECT_EQ(remove(), kDenied);
    EXPECT_EQ(make(), kDenied);
    allow("allow * all cluster");
    EXPECT_EQ(remove(), ErrorCode::kNone);
    EXPECT_EQ(make(), ErrorCode::kNone);
}

TEST_F(AuthorizationTest, MetadataDeniesATopicIdWithoutRevealingTheName) {
    allow("");
    const MetadataRequest request{.topics = {{{.id = broker.topic_uuid("t")}}}};
    const auto topic = call<MetadataResponse>(12, request).topics.at(0);
    EXPECT_EQ(topic.error, kDenied);
    EXPECT_EQ(topic.name, "");
    EXPECT_EQ(topic.id, broker.topic_uuid("t"));
}

TEST_F(AuthorizationTest, CreateTopicsReturnsConfigsOnlyWithDescribeConfigs) {
    CreateTopicsRequest request{
        .topics = {{.name = "u", .num_partitions = 2, .configs = {{"retention.ms", "5"}}}},
        .validate_only = true};
    allow("allow * create,describe-configs topic:u");
    const auto validated = call<CreateTopicsResponse>(7, request).topics.at(0);
    EXPECT_EQ(validated.num_partitions, 2);
    EXPECT_FALSE(validated.configs.value().empty());
    allow("allow * create topic:u");
    request.validate_only = false;
    const std::uint64_t number = ask(7, request);
    run_until([&] { return answered(number); });
    const auto created = reply<CreateTopicsResponse>(7, number).topics.at(0);
    EXPECT_EQ(created.error, ErrorCode::kNone);
    EXPECT_EQ(created.num_partitions, -1);
    EXPECT_TRUE(created.configs.value().empty());
    // One tagged field, TopicConfigErrorCode, with error 29.  The response's own tags follow.
    EXPECT_TRUE(replies->sent[number]->bytes.ends_with(std::string("\1\0\2\0\x1D\0", 6)));
}

TEST_F(AuthorizationTest, DescribeGroupsHidesAConsumerGroupWhoseTopicsMayNotBeDescribed) {
    ConsumerGroupHeartbeatRequest join{.group_id = "g", .member_id = "m"};
    join.rebalance_timeout_ms = 1'000;
    join.topics = {"t"};
    join.owned.emplace();
    ASSERT_EQ(call<ConsumerGroupHeartbeatResponse>(1, join).error, ErrorCode::kNone);
    const DescribeGroupsRequest request{.groups = {"g"}};
    allow("allow * describe group:g");
    EXPECT_EQ(call<DescribeGroupsResponse>(6, request).groups.at(0).error,
              ErrorCode::kGroupIdNotFound);
    EXPECT_TRUE(call<DescribeGroupsResponse>(5, request).groups.at(0).members.empty());
    allow("allow * describe group:g,topic:t");
    EXPECT_EQ(call<DescribeGroupsResponse>(6, request).groups.at(0).members.size(), 1U);
}

TEST_F(AuthorizationTest, ClusterActionAllowsOffsetForLeaderEpoch) {
    const auto error = [&] {
        const OffsetForLeaderEpochRequest request{.topics = {{"t", {{.leader_epoch = -1}}}}};
        return call<OffsetForLeaderEpochResponse>(3, request).topics.at(0).partitions.at(0).error;
    };
    allow("allow * describe cluster");
    EXPECT_EQ(error(), kDenied);
    allow("allow * cluster-action cluster");
    EXPECT_EQ(error(), ErrorCode::kNone);
}

TEST_F(AuthorizationTest, OffsetDeleteDeniesEachTopicSeparately) {
    create("u");
    OffsetCommitRequest commit{.group_id = "g"};
    commit.topics = {{"t", {{0, 1}}}, {"u", {{0, 1}}}};
    call<OffsetCommitResponse>(7, commit);
    allow("allow * delete group:g\nallow * read topic:u\nallow * describe topic:t");
    const OffsetDeleteRequest request{.group_id = "g", .topics = {{"t", {{0}}}, {"u", {{0}}}}};
    const auto topics = call<OffsetDeleteResponse>(0, request).topics;
    EXPECT_EQ(topics.at(0).partitions.at(0).error, kDenied);
    EXPECT_EQ(topics.at(1).partitions.at(0).error, ErrorCode::kNone);
    const auto kept = call<OffsetFetchResponse>(7, OffsetFetchRequest{.group_id = "g"}).topics;
    ASSERT_EQ(kept.size(), 1U);
    EXPECT_EQ(kept[0].name, "t");
}

}  // namespace
}  // namespace walrus::node::kafka
