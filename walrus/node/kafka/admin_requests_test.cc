// What changes topics and groups that are there.
#include <gtest/gtest.h>

#include <initializer_list>

#include "walrus/node/kafka/test_kafka.h"

namespace walrus::node::kafka {
namespace {

using namespace wire;

constexpr std::int8_t kTopic = 2;
constexpr std::int8_t kBroker = 4;
constexpr std::string_view kDefaultRetention = "604800000";

class AdminRequestsTest : public ::testing::Test, protected KafkaFixture {
protected:
    void SetUp() override { create("t", 2); }

    AlteredResource alter(AlterConfigsResource asked, bool validate_only = false) {
        AlterConfigsRequest request{.validate_only = validate_only};
        request.resources = {std::move(asked)};
        return call<AlterConfigsResponse>(1, request).responses.at(0);
    }
    AlteredResource change(ConfigOperation operation) {
        IncrementalAlterConfigsRequest request;
        request.resources = {{.type = kTopic, .name = "t", .configs = {std::move(operation)}}};
        return call<IncrementalAlterConfigsResponse>(0, request).responses.at(0);
    }
    CreatePartitionsResult grow(CreatePartitionsTopic topic) {
        CreatePartitionsRequest request{.timeout_ms = 1000};
        request.topics = {std::move(topic)};
        return call<CreatePartitionsResponse>(1, request).results.at(0);
    }
    std::string retention() { return topic_config("t", "retention.ms"); }
    void commit(const std::string& group) {
        OffsetCommitRequest request{.group_id = group, .generation_id = -1};
        request.topics = {{"t", {{.index = 1, .committed_offset = 5}}}};
        ASSERT_EQ(call<OffsetCommitResponse>(7, request).topics[0].partitions[0].error,
                  ErrorCode::kNone);
    }
};

// --- configs ---

TEST_F(AdminRequestsTest, AlteredConfigsAreAllThatATopicHas) {
    EXPECT_EQ(alter({.type = kTopic, .name = "t", .configs = {{"retention.ms", "7"}}}).error,
              ErrorCode::kNone);
    EXPECT_EQ(retention(), "7");
    const AlteredResource again = alter({.type = kTopic, .name = "t"});
    EXPECT_EQ(again.error, ErrorCode::kNone);
    EXPECT_EQ(again.type, kTopic);
    EXPECT_EQ(again.name, "t");
    EXPECT_EQ(retention(), kDefaultRetention);
}

TEST_F(AdminRequestsTest, IncrementalChangesLeaveTheOthersAlone) {
    EXPECT_EQ(change({"retention.ms", 0, "9"}).error, ErrorCode::kNone);
    EXPECT_EQ(retention(), "9");
    EXPECT_EQ(broker.last_change.configs.size(), 1u);
    EXPECT_EQ(change({"retention.ms", 1, std::nullopt}).error, ErrorCode::kNone);
    EXPECT_EQ(retention(), kDefaultRetention);
    for (const std::int8_t list_operation : std::initializer_list<std::int8_t>{2, 3, 9})
        EXPECT_EQ(change({"retention.ms", list_operation, "9"}).error, ErrorCode::kInvalidConfig);
    EXPECT_EQ(change({"retention.ms", 0, std::nullopt}).error, ErrorCode::kInvalidRequest);
    EXPECT_EQ(retention(), kDefaultRetention);
}

TEST_F(AdminRequestsTest, WhatIsOnlyValidatedChangesNothing) {
    EXPECT_EQ(alter({.type = kTopic, .name = "t", .configs = {{"retention.ms", "7"}}}, true).error,
              ErrorCode::kNone);
    EXPECT_EQ(retention(), kDefaultRetention);
    const AlteredResource refused =
        alter({.type = kTopic, .name = "t", .configs = {{"no.such", "7"}}}, true);
    EXPECT_EQ(refused.error, ErrorCode::kInvalidConfig);
    EXPECT_NE(refused.error_message->find("no.such"), std::string::npos);
}

TEST_F(AdminRequestsTest, ConfigsThatCannotBeChangedAreRefused) {
    EXPECT_EQ(alter({.type = kTopic, .name = "nothing"}).error,
              ErrorCode::kUnknownTopicOrPartition);
    EXPECT_EQ(alter({.type = kBroker, .name = "1", .configs = {{"log.dirs", "/x"}}}).error,
              ErrorCode::kInvalidRequest);
    EXPECT_EQ(alter({.type = 8, .name = "t"}).error, ErrorCode::kInvalidRequest);
    EXPECT_EQ(alter({.type = kTopic,
                     .name = "t",
                     .configs = {{"retention.ms", "7"}, {"retention.ms", "8"}}})
                  .error,
              ErrorCode::kInvalidRequest);
    AlterConfigsRequest twice;
    twice.resources = {{.type = kTopic, .name = "t"}, {.type = kTopic, .name = "t"}};
    for (const AlteredResource& result : call<AlterConfigsResponse>(0, twice).responses)
        EXPECT_EQ(result.error, ErrorCode::kInvalidRequest);
}

// --- partitions ---

TEST_F(AdminRequestsTest, ATopicGrows) {
    EXPECT_EQ(grow({.name = "t", .count = 4}).error, ErrorCode::kNone);
    EXPECT_EQ(broker.describe("t")->partitions.size(), 4u);
    EXPECT_EQ(grow({.name = "t", .count = 6, .assignments = {{{{1}}, {{1}}}}}).error,
              ErrorCode::kNone);
    EXPECT_EQ(broker.describe("t")->partitions.size(), 6u);
}

TEST_F(AdminRequestsTest, AGrowthThatCannotBeIsRefused) {
    for (const std::int32_t count : {-1, 0, 1, 2})
        EXPECT_EQ(grow({.name = "t", .count = count}).error, ErrorCode::kInvalidPartitions);
    EXPECT_EQ(grow({.name = "nothing", .count = 2}).error, ErrorCode::kUnknownTopicOrPartition);
    EXPECT_EQ(grow({.name = "t", .count = 2'000'000'000}).error, ErrorCode::kPolicyViolation);
    EXPECT_EQ(grow({.name = "t", .count = 4, .assignments = {{{{1}}}}}).error,
              ErrorCode::kInvalidReplicaAssignment);
    EXPECT_EQ(grow({.name = "t", .count = 3, .assignments = {{{{2}}}}}).error,
              ErrorCode::kInvalidReplicaAssignment);
    CreatePartitionsRequest twice;
    twice.topics = {{.name = "t", .count = 3}, {.name = "t", .count = 4}};
    for (const CreatePartitionsResult& result : call<CreatePartitionsResponse>(1, twice).results)
        EXPECT_EQ(result.error, ErrorCode::kInvalidRequest);
    EXPECT_EQ(broker.describe("t")->partitions.size(), 2u);
}

// --- groups ---

TEST_F(AdminRequestsTest, AGroupGoesWithWhatItHasCommitted) {
    commit("old");
    commit("other");
    DeleteGroupsRequest request{.group_ids = {"old", "unknown", ""}};
    const auto response = call<DeleteGroupsResponse>(1, request);
    ASSERT_EQ(response.results.size(), 3u);
    EXPECT_EQ(response.results[0].group_id, "old");
    EXPECT_EQ(response.results[0].error, ErrorCode::kNone);
    EXPECT_EQ(response.results[1].error, ErrorCode::kGroupIdNotFound);
    EXPECT_EQ(response.results[2].error, ErrorCode::kInvalidGroupId);
    EXPECT_FALSE(offsets->committed("old", "t", 1));
    EXPECT_TRUE(offsets->committed("other", "t", 1));
}

TEST_F(AdminRequestsTest, AGroupWithMembersStays) {
    commit("g");
    JoinGroupRequest join{.group_id = "g",
                          .session_timeout_ms = 10'000,
                          .rebalance_timeout_ms = 60'000,
                          .protocol_type = "consumer"};
    join.protocols = {{"range", as_bytes("subscription")}};
    ask(3, join);
    const DeleteGroupsRequest request{.group_ids = {"g"}};
    EXPECT_EQ(call<DeleteGroupsResponse>(1, request).results[0].error, ErrorCode::kNonEmptyGroup);
    EXPECT_TRUE(offsets->committed("g", "t", 1));
}

TEST_F(AdminRequestsTest, PagesOfAnySizeHaveEachPartitionOnce) {
    create("u", 3);
    for (std::int32_t most = 0; most < 7; ++most) {
        DescribeTopicPartitionsRequest request{.most_partitions = most};
        std::string seen;
        int pages = 0;
        do {
            const auto page = call<DescribeTopicPartitionsResponse>(0, request);
            for (const PagedTopic& topic : page.topics)
                for (const PagedPartition& each : topic.partitions)
                    seen += *topic.name + std::to_string(each.index);
            request.cursor = page.next;
        } while (++pages < 9 && request.cursor);
        EXPECT_EQ(seen, "t0t1u0u1u2") << most;
        EXPECT_EQ(pages, 4 / std::max(most, 1) + 1);
    }
}

}  // namespace
}  // namespace walrus::node::kafka
