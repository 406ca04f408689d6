// Every api asks the rules: who may nothing is refused with Kafka's code for it, and who has the
// one rule that the api needs is not.
#include <gtest/gtest.h>

#include <algorithm>
#include <array>

#include "walrus/node/kafka/test_kafka.h"

namespace walrus::node::kafka {
namespace {

using namespace wire;

constexpr ErrorCode kTopicDenied = ErrorCode::kTopicAuthorizationFailed;
constexpr ErrorCode kGroupDenied = ErrorCode::kGroupAuthorizationFailed;
constexpr ErrorCode kClusterDenied = ErrorCode::kClusterAuthorizationFailed;

struct AskedApi {
    ApiKey key;
    ErrorCode denial;
    std::string_view rules;  // That let him.
    // Asks about the topic "t" and the group "g", and gives what came of it.
    ErrorCode (*ask)(KafkaFixture& kafka);
};

template <class Response, class Request>
ErrorCode of_topic(KafkaFixture& kafka, std::int16_t version, const Request& request) {
    return kafka.call<Response>(version, request).topics.at(0).partitions.at(0).error;
}

constexpr ErrorCode kTransactionDenied = ErrorCode::kTransactionalIdAuthorizationFailed;

ErrorCode abort_transaction(KafkaFixture& kafka) {
    const WriteTxnMarkersRequest request{{{.producer_id = 1, .topics = {{"t", {0}}}}}};
    const auto response = kafka.call<WriteTxnMarkersResponse>(1, request);
    return response.markers.at(0).topics.at(0).partitions.at(0).error;
}

const AskedApi kAskedApis[] = {
    {ApiKey::kDescribeQuorum, kClusterDenied, "allow * describe cluster",
     [](KafkaFixture& kafka) {
         return kafka.call<DescribeQuorumResponse>(2, DescribeQuorumRequest{}).error;
     }},
    {ApiKey::kListConfigResources, kClusterDenied, "allow * describe-configs cluster",
     [](KafkaFixture& kafka) {
         return kafka.call<ListConfigResourcesResponse>(1, ListConfigResourcesRequest{}).error;
     }},
    {ApiKey::kDescribeTopicPartitions, kTopicDenied, "allow * describe topic:t",
     [](KafkaFixture& kafka) {
         const DescribeTopicPartitionsRequest request{{{"t"}}};
         return kafka.call<DescribeTopicPartitionsResponse>(0, request).topics.at(0).error;
     }},
    {ApiKey::kAlterReplicaLogDirs, kClusterDenied, "allow * alter cluster",
     [](KafkaFixture& kafka) {
         const AlterReplicaLogDirsRequest request{{{"/", {{"t", {0}}}}}};
         return of_topic<AlterReplicaLogDirsResponse>(kafka, 2, request);
     }},
    {ApiKey::kDescribeUserScramCredentials, kClusterDenied, "allow * describe cluster",
     [](KafkaFixture& kafka) {
         const DescribeUserScramCredentialsRequest request;
         return kafka.call<DescribeUserScramCredentialsResponse>(0, request).error;
     }},
    {ApiKey::kAlterUserScramCredentials, kClusterDenied, "allow * alter cluster",
     [](KafkaFixture& kafka) {
         const AlterUserScramCredentialsRequest request{{{"alice", 1}}};
         return kafka.call<AlterUserScramCredentialsResponse>(0, request).results.at(0).error;
     }},
    {ApiKey::kDescribeClientQuotas, kClusterDenied, "allow * describe-configs cluster",
     [](KafkaFixture& kafka) {
         return kafka.call<DescribeClientQuotasResponse>(1, DescribeClientQuotasRequest{}).error;
     }},
    {ApiKey::kAlterClientQuotas, kClusterDenied, "allow * alter-configs cluster",
     [](KafkaFixture& kafka) {
         const AlterClientQuotasRequest request{{{.entity = {{"user"}}}}};
         return kafka.call<AlterClientQuotasResponse>(1, request).results.at(0).error;
     }},
    {ApiKey::kAddPartitionsToTxn, kTransactionDenied,
     "allow * write transaction:x\nallow * write topic:t",
     [](KafkaFixture& kafka) {
         const AddPartitionsToTxnRequest request{{.transactional_id = "x", .topics = {{"t", {0}}}}};
         return of_topic<AddPartitionsToTxnResponse>(kafka, 3, request);
     }},
    {ApiKey::kAddOffsetsToTxn, kTransactionDenied,
     "allow * write transaction:x\nallow * read group:g",
     [](KafkaFixture& kafka) {
         return kafka.call<AddOffsetsToTxnResponse>(3, AddOffsetsToTxnRequest{"x", 1, 0, "g"})
             .error;
     }},
    {ApiKey::kTxnOffsetCommit, kTransactionDenied,
     "allow * write transaction:x\nallow * read group:g\nallow * read topic:t",
     [](KafkaFixture& kafka) {
         const TxnOffsetCommitRequest request{
             .transactional_id = "x", .group_id = "g", .topics = {{"t", {{.index = 0}}}}};
         return of_topic<TxnOffsetCommitResponse>(kafka, 3, request);
     }},
    {ApiKey::kEndTxn, kTransactionDenied, "allow * write transaction:x",
     [](KafkaFixture& kafka) { return kafka.call<EndTxnResponse>(3, EndTxnRequest{"x"}).error; }},
    {ApiKey::kWriteTxnMarkers, kClusterDenied, "allow * alter cluster", &abort_transaction},
    {ApiKey::kWriteTxnMarkers, kClusterDenied, "allow * cluster-action cluster",
     &abort_transaction},
    {ApiKey::kDescribeTransactions, kTransactionDenied, "allow * describe transaction:x",
     [](KafkaFixture& kafka) {
         const DescribeTransactionsRequest request{{"x"}};
         return kafka.call<DescribeTransactionsResponse>(0, request).transactions.at(0).error;
     }},
    {ApiKey::kDescribeProducers, kTopicDenied, "allow * read topic:t",
     [](KafkaFixture& kafka) {
         return of_topic<DescribeProducersResponse>(kafka, 0,
                                                    DescribeProducersRequest{{{"t", {0}}}});
     }},
    {ApiKey::kConsumerGroupHeartbeat, kGroupDenied, "allow * read group:g",
     [](KafkaFixture& kafka) {
         const ConsumerGroupHeartbeatRequest request{"g"};
         return kafka.call<ConsumerGroupHeartbeatResponse>(1, request).error;
     }},
    {ApiKey::kConsumerGroupDescribe, kGroupDenied, "allow * describe group:g",
     [](KafkaFixture& kafka) {
         const ConsumerGroupDescribeRequest request{{"g"}};
         return kafka.call<ConsumerGroupDescribeResponse>(1, request).groups.at(0).error;
     }},
    {ApiKey::kShareGroupHeartbeat, kGroupDenied, "allow * read group:g",
     [](KafkaFixture& kafka) {
         return kafka.call<ShareGroupHeartbeatResponse>(1, ShareGroupHeartbeatRequest{"g"}).error;
     }},
    {ApiKey::kShareGroupDescribe, kGroupDenied, "allow * describe group:g",
     [](KafkaFixture& kafka) {
         const ShareGroupDescribeRequest request{{"g"}};
         return kafka.call<ShareGroupDescribeResponse>(1, request).groups.at(0).error;
     }},
    {ApiKey::kShareFetch, kGroupDenied, "allow * read group:g",
     [](KafkaFixture& kafka) {
         return kafka.call<ShareFetchResponse>(2, ShareFetchRequest{"g", "m"}).error;
     }},
    {ApiKey::kShareAcknowledge, kGroupDenied, "allow * read group:g",
     [](KafkaFixture& kafka) {
         return kafka.call<ShareAcknowledgeResponse>(2, ShareAcknowledgeRequest{"g", "m"}).error;
     }},
    {ApiKey::kDescribeShareGroupOffsets, kGroupDenied, "allow * describe group:g",
     [](KafkaFixture& kafka) {
         const DescribeShareGroupOffsetsRequest request{{{"g"}}};
         return kafka.call<DescribeShareGroupOffsetsResponse>(1, request).groups.at(0).error;
     }},
    {ApiKey::kAlterShareGroupOffsets, kGroupDenied, "allow * read group:g",
     [](KafkaFixture& kafka) {
         const AlterShareGroupOffsetsRequest request{"g"};
         return kafka.call<AlterShareGroupOffsetsResponse>(0, request).error;
     }},
    {ApiKey::kDeleteShareGroupOffsets, kGroupDenied, "allow * delete group:g",
     [](KafkaFixture& kafka) {
         const DeleteShareGroupOffsetsRequest request{"g"};
         return kafka.call<DeleteShareGroupOffsetsResponse>(0, request).error;
     }},
    {ApiKey::kElectLeaders, kClusterDenied, "allow * alter cluster",
     [](KafkaFixture& kafka) {
         return kafka.call<ElectLeadersResponse>(2, ElectLeadersRequest{}).error;
     }},
    {ApiKey::kAlterPartitionReassignments, kClusterDenied, "allow * alter cluster",
     [](KafkaFixture& kafka) {
         const AlterPartitionReassignmentsRequest request;
         return kafka.call<AlterPartitionReassignmentsResponse>(0, request).error;
     }},
    {ApiKey::kListPartitionReassignments, kClusterDenied, "allow * describe cluster",
     [](KafkaFixture& kafka) {
         const ListPartitionReassignmentsRequest request;
         return kafka.call<ListPartitionReassignmentsResponse>(0, request).error;
     }},
    {ApiKey::kProduce, kTopicDenied, "allow * write topic:t",
     [](KafkaFixture& kafka) {
         const std::string batch = batch_of({"a"});
         return of_topic<ProduceResponse>(kafka, 13, kafka.produce_request("t", 0, batch));
     }},
    {ApiKey::kFetch, kTopicDenied, "allow * read topic:t",
     [](KafkaFixture& kafka) {
         return of_topic<FetchResponse>(kafka, 18, kafka.fetch_request("t", 0));
     }},
    {ApiKey::kListOffsets, kTopicDenied, "allow * describe topic:t",
     [](KafkaFixture& kafka) {
         return of_topic<ListOffsetsResponse>(
             kafka, 5, ListOffsetsRequest{.topics = {{"t", {{.timestamp = -2}}}}});
     }},
    {ApiKey::kMetadata, kTopicDenied, "allow * describe topic:t",
     [](KafkaFixture& kafka) {
         const MetadataRequest request{.topics = {{{.name = "t"}}}};
         return kafka.call<MetadataResponse>(9, request).topics.at(0).error;
     }},
    {ApiKey::kOffsetCommit, kGroupDenied, "allow * read group:g\nallow * read topic:t",
     [](KafkaFixture& kafka) {
         OffsetCommitRequest request{.group_id = "g"};
         request.topics = {{"t", {{.committed_offset = 1}}}};
         return of_topic<OffsetCommitResponse>(kafka, 7, request);
     }},
    {ApiKey::kOffsetFetch, kGroupDenied, "allow * describe group:g\nallow * describe topic:t",
     [](KafkaFixture& kafka) {
         const OffsetFetchRequest request{.group_id = "g", .topics = {{{"t", {0}}}}};
         return kafka.call<OffsetFetchResponse>(5, request).error;
     }},
    {ApiKey::kFindCoordinator, kGroupDenied, "allow * describe group:g",
     [](KafkaFixture& kafka) {
         return kafka.call<FindCoordinatorResponse>(3, FindCoordinatorRequest{.key = "g"}).error;
     }},
    {ApiKey::kJoinGroup, kGroupDenied, "allow * read group:g",
     [](KafkaFixture& kafka) {
         JoinGroupRequest request{
             .group_id = "g", .session_timeout_ms = 10'000, .protocol_type = "consumer"};
         request.protocols = {{"range", as_bytes("")}};
         return kafka.call<JoinGroupResponse>(5, request).error;
     }},
    {ApiKey::kHeartbeat, kGroupDenied, "allow * read group:g",
     [](KafkaFixture& kafka) {
         return kafka.call<HeartbeatResponse>(3, HeartbeatRequest{.group_id = "g"}).error;
     }},
    {ApiKey::kLeaveGroup, kGroupDenied, "allow * read group:g",
     [](KafkaFixture& kafka) {
         return kafka.call<LeaveGroupResponse>(3, LeaveGroupRequest{.group_id = "g"}).error;
     }},
    {ApiKey::kSyncGroup, kGroupDenied, "allow * read group:g",
     [](KafkaFixture& kafka) {
         return kafka.call<SyncGroupResponse>(3, SyncGroupRequest{.group_id = "g"}).error;
     }},
    {ApiKey::kDescribeGroups, kGroupDenied, "allow * describe group:g",
     [](KafkaFixture& kafka) {
         const DescribeGroupsRequest request{.groups = {"g"}};
         return kafka.call<DescribeGroupsResponse>(5, request).groups.at(0).error;
     }},
    {ApiKey::kCreateTopics, kTopicDenied, "allow * create topic:new",
     [](KafkaFixture& kafka) {
         CreateTopicsRequest request;
         request.topics = {{.name = "new"}};
         return kafka.call<CreateTopicsResponse>(5, request).topics.at(0).error;
     }},
    {ApiKey::kDeleteTopics, kTopicDenied, "allow * delete topic:t",
     [](KafkaFixture& kafka) {
         const DeleteTopicsRequest request{.topics = {{.name = "t"}}};
         return kafka.call<DeleteTopicsResponse>(6, request).topics.at(0).error;
     }},
    {ApiKey::kDeleteRecords, kTopicDenied, "allow * delete topic:t",
     [](KafkaFixture& kafka) {
         return of_topic<DeleteRecordsResponse>(
             kafka, 2, DeleteRecordsRequest{.topics = {{"t", {{.offset = 0}}}}});
     }},
    {ApiKey::kInitProducerId, kClusterDenied, "allow * write topic:something-else",
     [](KafkaFixture& kafka) {
         return kafka.call<InitProducerIdResponse>(4, InitProducerIdRequest{}).error;
     }},
    {ApiKey::kOffsetForLeaderEpoch, kTopicDenied, "allow * describe topic:t",
     [](KafkaFixture& kafka) {
         return of_topic<OffsetForLeaderEpochResponse>(
             kafka, 4, OffsetForLeaderEpochRequest{.topics = {{"t", {{.leader_epoch = 0}}}}});
     }},
    {ApiKey::kDescribeConfigs, kTopicDenied, "allow * describe-configs topic:t",
     [](KafkaFixture& kafka) {
         const DescribeConfigsRequest request{.resources = {{.type = 2, .name = "t"}}};
         return kafka.call<DescribeConfigsResponse>(4, request).resources.at(0).error;
     }},
    {ApiKey::kAlterConfigs, kTopicDenied, "allow * alter-configs topic:t",
     [](KafkaFixture& kafka) {
         const AlterConfigsRequest request{.resources = {{.type = 2, .name = "t"}}};
         return kafka.call<AlterConfigsResponse>(2, request).responses.at(0).error;
     }},
    {ApiKey::kIncrementalAlterConfigs, kTopicDenied, "allow * alter-configs topic:t",
     [](KafkaFixture& kafka) {
         const IncrementalAlterConfigsRequest request{.resources = {{.type = 2, .name = "t"}}};
         return kafka.call<IncrementalAlterConfigsResponse>(1, request).responses.at(0).error;
     }},
    {ApiKey::kDescribeLogDirs, kClusterDenied, "allow * describe cluster",
     [](KafkaFixture& kafka) {
         return kafka.call<DescribeLogDirsResponse>(4, DescribeLogDirsRequest{}).error;
     }},
    {ApiKey::kCreatePartitions, kTopicDenied, "allow * alter topic:t",
     [](KafkaFixture& kafka) {
         const CreatePartitionsRequest request{.topics = {{.name = "t", .count = 2}}};
         return kafka.call<CreatePartitionsResponse>(3, request).results.at(0).error;
     }},
    {ApiKey::kDescribeAcls, kClusterDenied, "allow * describe cluster",
     [](KafkaFixture& kafka) {
         return kafka.call<DescribeAclsResponse>(3, DescribeAclsRequest{}).error;
     }},
    {ApiKey::kCreateAcls, kClusterDenied, "allow * alter cluster",
     [](KafkaFixture& kafka) {
         const CreateAclsRequest request{.creations = {{.resource_type = 2, .resource_name = "t"}}};
         return kafka.call<CreateAclsResponse>(3, request).results.at(0).error;
     }},
    {ApiKey::kDeleteAcls, kClusterDenied, "allow * alter cluster",
     [](KafkaFixture& kafka) {
         const DeleteAclsRequest request{.filters = {{}}};
         return kafka.call<DeleteAclsResponse>(3, request).results.at(0).error;
     }},
    {ApiKey::kDeleteGroups, kGroupDenied, "allow * delete group:g",
     [](KafkaFixture& kafka) {
         const DeleteGroupsRequest request{.group_ids = {"g"}};
         return kafka.call<DeleteGroupsResponse>(2, request).results.at(0).error;
     }},
    {ApiKey::kOffsetDelete, kGroupDenied, "allow * delete group:g\nallow * read topic:t",
     [](KafkaFixture& kafka) {
         const OffsetDeleteRequest request{.group_id = "g", .topics = {{"t", {{0}}}}};
         return kafka.call<OffsetDeleteResponse>(0, request).error;
     }},
};

// These tell nothing that a client does not need to be refused; ListGroups leaves out what he may
// not see.
constexpr std::array kFree = {ApiKey::kApiVersions,      ApiKey::kSaslHandshake,
                              ApiKey::kSaslAuthenticate, ApiKey::kDescribeCluster,
                              ApiKey::kListGroups,       ApiKey::kListTransactions};

class AccessTest : public ::testing::Test, protected KafkaFixture {
protected:
    AccessTest() { create("t"); }

    void allow(std::string_view text) {
        auto rules = Rules::parse("rules.txt", text);
        ASSERT_TRUE(rules) << rules.error().message;
        guard.set_rules(*std::move(rules));
    }
};

TEST_F(AccessTest, EveryApiAsksTheRules) {
    for (const Api& api : kApis) {
        const bool is_free = std::ranges::find(kFree, api.key) != kFree.end();
        EXPECT_NE(is_free,
                  std::ranges::find(kAskedApis, api.key, &AskedApi::key) != std::end(kAskedApis))
            << api.name;
    }
}

TEST_F(AccessTest, WhoMayNothingIsRefusedAndOneRuleIsEnough) {
    for (const AskedApi& row : kAskedApis) {
        SCOPED_TRACE(api_of(row.key).name);
        KafkaFixture kafka;
        kafka.create("t");
        const auto let = [&](std::string_view text) {
            kafka.guard.set_rules(Rules::parse("rules.txt", text).value());
        };
        let("allow alice all everything");
        EXPECT_EQ(row.ask(kafka), row.denial);
        let(row.rules);
        const ErrorCode error = row.ask(kafka);
        for (const ErrorCode denial :
             {kTopicDenied, kGroupDenied, kClusterDenied, kTransactionDenied})
            EXPECT_NE(error, denial);
    }
}

TEST_F(AccessTest, NothingWasDoneForWhoIsRefused) {
    produce("t", {"a", "b"});
    allow("allow * describe topic:t");
    for (const AskedApi& row : kAskedApis) row.ask(*this);
    guard.set_rules(nullptr);
    EXPECT_EQ(broker.topic_names(), std::vector<std::string>{"t"});
    const auto fetched = call<FetchResponse>(12, fetch_request("t", 0));
    EXPECT_EQ(fetched.topics.at(0).partitions.at(0).high_watermark, 2);
    EXPECT_TRUE(offsets->groups().empty());
}

TEST_F(AccessTest, ListsShowWhatHeMaySee) {
    create("u");
    allow("allow * read topic:u");
    const auto all = call<MetadataResponse>(9, MetadataRequest{});
    ASSERT_EQ(all.topics.size(), 1U);
    EXPECT_EQ(all.topics[0].name, "u");
}

// --- the rules as Kafka's tools show them ---

// "topic t literal: User:alice * 3 allow", a line for each entry.
std::string shown(const DescribeAclsResponse& response) {
    std::string text;
    for (const AclResource& resource : response.resources)
        for (const AclEntry& acl : resource.acls)
            text += std::to_string(resource.type) + " " + resource.name +
                    (resource.pattern_type == PatternType::kPrefixed ? "..." : "") + " " +
                    acl.principal + " " + acl.host + " " + std::to_string(acl.operation) +
                    (acl.permission == Permission::kAllow ? " allow\n" : " deny\n");
    return text;
}

TEST_F(AccessTest, RulesAreListedAsAcls) {
    const auto list = [&](AclFilter filter) {
        return shown(call<DescribeAclsResponse>(3, DescribeAclsRequest{std::move(filter)}));
    };
    EXPECT_EQ(call<DescribeAclsResponse>(3, DescribeAclsRequest{}).error,
              ErrorCode::kSecurityDisabled);
    allow(
        "allow ANONYMOUS describe cluster\n"
        "allow alice write topic:orders from 10.0.0.9\n"
        "deny bob read group:b*\n"
        "allow root all everything\n");
    const AclFilter all{.pattern_type = PatternType::kAny};
    EXPECT_EQ(list(all),
              "4 kafka-cluster User:ANONYMOUS * 8 allow\n"
              "4 kafka-cluster User:root * 2 allow\n"
              "2 orders User:alice 10.0.0.9 4 allow\n"
              "2 orders User:alice 10.0.0.9 8 allow\n"
              "3 b... User:bob * 3 deny\n"
              "2 * User:root * 2 allow\n"
              "3 * User:root * 2 allow\n"
              "5 * User:root * 2 allow\n");
    AclFilter filter = all;
    filter.principal = "User:bob";
    EXPECT_EQ(list(filter), "3 b... User:bob * 3 deny\n");
    filter = {.resource_type = 3, .resource_name = "bills", .pattern_type = PatternType::kMatch};
    EXPECT_EQ(list(filter), "3 b... User:bob * 3 deny\n3 * User:root * 2 allow\n");
    filter.pattern_type = PatternType::kLiteral;
    EXPECT_EQ(list(filter), "");
    filter = {.pattern_type = PatternType::kAny, .operation = 4, .permission = Permission::kAllow};
    EXPECT_EQ(list(filter), "2 orders User:alice 10.0.0.9 4 allow\n");
}

TEST_F(AccessTest, WhoWouldChangeRulesIsToldWhereTheyAre) {
    allow("allow * all everything");
    const DeleteAclsRequest request{.filters = {{.pattern_type = PatternType::kAny}}};
    const auto refused = call<DeleteAclsResponse>(3, request).results.at(0);
    EXPECT_EQ(refused.error, ErrorCode::kPolicyViolation);
    EXPECT_NE(refused.error_message->find("acl_file"), std::string::npos);
}

// Else a client that knows a topic by the id of one that was deleted would never look again.
TEST_F(AccessTest, ATopicThatIsGoneIsUnknownAndNotForbidden) {
    allow("allow * all topic:t");
    FetchRequest request = fetch_request("t", 0);
    request.topics[0].id = {std::byte{7}};
    EXPECT_EQ(of_topic<FetchResponse>(*this, 13, request), ErrorCode::kUnknownTopicId);
}

TEST_F(AccessTest, ATopicIsMadeForWhoAsksOnlyIfHeMayMakeIt) {
    const auto ask = [&] {
        const MetadataRequest request{.topics = {{{.name = "new"}}}};
        return call<MetadataResponse>(9, request).topics.at(0).error;
    };
    allow("allow * write topic:new");
    EXPECT_EQ(ask(), kTopicDenied);
    allow("allow * write,create topic:new");
    EXPECT_EQ(ask(), ErrorCode::kNone);
}

}  // namespace
}  // namespace walrus::node::kafka
