#include <gtest/gtest.h>

#include "walrus/base/random.h"
#include "walrus/broker/groups/migration/consumer_protocol.h"
#include "walrus/broker/testing/test_groups.h"
#include "walrus/broker/testing/test_world.h"
#include "walrus/protocol/kafka/wire.h"
#include "walrus/testing/seed.h"

namespace walrus::broker {
namespace {

// Clients of both protocols that share the 12 partitions of topic "t".
class ProtocolChangeTest : public ::testing::Test, public GroupsFixture {
protected:
    enum class Kind : std::uint8_t { kEager, kCooperative, kConsumer };
    struct Client {
        Kind kind = Kind::kEager;
        MemberIdentity who = {"g", 0};
        PartitionIds owned = {};
    };
    static constexpr TopicShape kShape = {{std::byte{1}}, 12};

    static TopicView view() {
        return {[](const std::string&) { return kShape; }, nullptr};
    }

    ErrorCode join_only(Client& client, const std::string& type = "consumer") {
        if (client.kind == Kind::kEager) client.owned = {};
        std::string metadata;
        protocol::kafka::Writer(metadata, 0, false)(std::int16_t{1}, std::vector<std::string>{"t"},
                                                    Bytes());
        metadata += encode_assignment(client.owned, {{"t", kShape}}).substr(2);
        std::optional<JoinAnswer> joined;
        groups->join(
            {.group = "g",
             .member_id = client.who.member_id,
             .protocol_type = type,
             .protocols = {{"range", metadata}},
             .session_timeout_ms = 10'000,
             .rebalance_timeout_ms = 5'000},
            [&](JoinAnswer answer) { joined = std::move(answer); }, view());
        while (!joined) loop.advance_ms(10);
        if (joined->error != ErrorCode::kNone) return joined->error;
        client.who = {"g", joined->generation, joined->member_id};
        return ErrorCode::kNone;
    }

    ErrorCode sync_error(SyncRequest request) {
        Answered<SyncAnswer> synced;
        groups->sync(std::move(request), synced.callback());
        loop.run();
        return synced->error;
    }

    // Joins and syncs.  As the leader of a classic group, the client takes all partitions.
    ErrorCode rejoin(Client& client, const std::string& type = "consumer") {
        if (const ErrorCode error = join_only(client, type); error != ErrorCode::kNone)
            return error;
        PartitionIds all;
        for (std::int32_t i = 0; i < 12; ++i) all.emplace(kShape.id, i);
        groups->sync(
            {client.who, {{client.who.member_id, encode_assignment(all, {{"t", kShape}})}}},
            [&](const SyncAnswer& answer) {
                EXPECT_EQ(answer.error, ErrorCode::kNone);
                client.owned = decode_assignment(answer.assignment, view())->partitions;
            });
        loop.run();
        return ErrorCode::kNone;
    }

    ErrorCode poll(Client& client) {
        ErrorCode error = ErrorCode::kRebalanceInProgress;
        if (client.kind != Kind::kConsumer) {
            if (!client.who.member_id.empty()) error = groups->heartbeat(client.who);
            return error == ErrorCode::kRebalanceInProgress ? rejoin(client) : error;
        }
        groups->heartbeat({.who = client.who,
                           .rebalance_timeout_ms = 5'000,
                           .topics = std::vector<std::string>{"t"},
                           .owned = client.owned},
                          view(), [&](const ConsumerAnswer& answer) {
                              error = answer.error;
                              client = {Kind::kConsumer,
                                        {"g", answer.epoch, answer.member_id},
                                        answer.assigned.value_or(client.owned)};
                          });
        loop.run();
        return error;
    }
};

TEST_F(ProtocolChangeTest, NoPartitionHasTwoOwnersInAMixedGroupWhoseCoordinatorRestarts) {
    SeededRandom order(testing::test_seed());
    std::vector<Client> clients = {{Kind::kCooperative}, {Kind::kConsumer},    {Kind::kEager},
                                   {Kind::kConsumer},    {Kind::kCooperative}, {Kind::kEager}};
    for (std::size_t step = 0; step < 200; ++step) {
        const bool is_random = step >= 2 && step < 100;
        if (is_random && order.chance(1, 10)) restart();
        ASSERT_EQ(poll(clients[is_random ? order.below(6) : step % 6]), ErrorCode::kNone) << step;
        PartitionIds owned;
        for (const Client& client : clients)
            for (const PartitionId& partition : client.owned)
                ASSERT_TRUE(owned.insert(partition).second) << step;
    }
    for (const Client& client : clients) EXPECT_EQ(client.owned.size(), 2U);
}

TEST_F(ProtocolChangeTest, AnUpgradeRaisesTheEpochOnce) {
    Client classic;
    Client modern{Kind::kConsumer};
    for (int i = 0; i < 2; ++i) ASSERT_EQ(poll(classic), ErrorCode::kNone);
    ASSERT_EQ(poll(modern), ErrorCode::kNone);
    EXPECT_EQ(modern.who.generation, classic.who.generation + 1);
}

TEST_F(ProtocolChangeTest, TheGroupIsClassicAgainWhenTheLastNewMemberHasLeft) {
    Client modern{Kind::kConsumer};
    Client classic{Kind::kCooperative};
    for (int i = 0; i < 8; ++i) ASSERT_EQ(poll(i % 2 == 0 ? modern : classic), ErrorCode::kNone);
    EXPECT_EQ(classic.owned.size(), 6U);
    EXPECT_EQ(groups->leave("g", modern.who.member_id), ErrorCode::kNone);
    EXPECT_FALSE(groups->consumer_group("g"));
    ASSERT_EQ(poll(classic), ErrorCode::kNone);
    restart();
    EXPECT_FALSE(groups->consumer_group("g"));
    EXPECT_EQ(groups->heartbeat(classic.who), ErrorCode::kNone);
    EXPECT_EQ(classic.owned.size(), 12U);
}

TEST_F(ProtocolChangeTest, OneRebalanceFollowsWhenTheLastNewMemberTimesOut) {
    Client modern{Kind::kConsumer};
    Client classic;
    for (int i = 0; i < 8; ++i) ASSERT_EQ(poll(i % 2 == 0 ? modern : classic), ErrorCode::kNone);
    int rebalances = 0;
    for (int second = 0; second < 60; ++second) {
        loop.advance_ms(1'000);
        const std::int32_t generation = classic.who.generation;
        ASSERT_EQ(poll(classic), ErrorCode::kNone);
        if (classic.who.generation != generation) ++rebalances;
    }
    EXPECT_EQ(rebalances, 1);
    EXPECT_FALSE(groups->consumer_group("g"));
}

TEST_F(ProtocolChangeTest, AClassicMemberThatDoesNotRejoinLosesItsPartitions) {
    Client classic;
    Client modern{Kind::kConsumer};
    ASSERT_EQ(poll(classic), ErrorCode::kNone);
    ASSERT_EQ(poll(modern), ErrorCode::kNone);
    EXPECT_EQ(groups->heartbeat(classic.who), ErrorCode::kRebalanceInProgress);
    loop.advance_ms(5'001);
    EXPECT_EQ(groups->heartbeat(classic.who), ErrorCode::kUnknownMemberId);
    ASSERT_EQ(poll(modern), ErrorCode::kNone);
    EXPECT_EQ(modern.owned.size(), 12U);
}

TEST_F(ProtocolChangeTest, BetweenJoinAndSyncOnlyANewEpochAsksAClassicMemberToRejoin) {
    Client first{Kind::kConsumer};
    Client second{Kind::kConsumer};
    Client classic;
    ASSERT_EQ(poll(first), ErrorCode::kNone);
    ASSERT_EQ(join_only(classic), ErrorCode::kNone);
    EXPECT_EQ(groups->heartbeat(classic.who), ErrorCode::kNone);
    ASSERT_EQ(poll(second), ErrorCode::kNone);
    EXPECT_EQ(groups->heartbeat(classic.who), ErrorCode::kRebalanceInProgress);
    EXPECT_EQ(sync_error({classic.who}), ErrorCode::kRebalanceInProgress);
}

TEST_F(ProtocolChangeTest, AMixedGroupChecksTheProtocolAndTheInstanceIdOfASync) {
    Client modern{Kind::kConsumer};
    Client classic;
    for (Client* client : {&modern, &classic}) ASSERT_EQ(poll(*client), ErrorCode::kNone);
    EXPECT_EQ(sync_error({.member = classic.who, .protocol_type = "connect"}),
              ErrorCode::kInconsistentGroupProtocol);
    EXPECT_EQ(sync_error({.member = classic.who, .protocol = "sticky"}),
              ErrorCode::kInconsistentGroupProtocol);
    classic.who.instance_id = "unknown";
    EXPECT_EQ(sync_error({classic.who}), ErrorCode::kUnknownMemberId);
}

TEST_F(ProtocolChangeTest, TheGroupEpochBecomesTheGenerationOfTheClassicGroup) {
    Client behind;
    Client modern{Kind::kConsumer};
    Client current;
    for (Client* client : {&behind, &modern, &current}) ASSERT_EQ(poll(*client), ErrorCode::kNone);
    ASSERT_EQ(groups->leave("g", modern.who.member_id), ErrorCode::kNone);
    EXPECT_FALSE(groups->consumer_group("g"));
    EXPECT_EQ(groups->heartbeat(behind.who), ErrorCode::kIllegalGeneration);
    EXPECT_EQ(groups->heartbeat(current.who), ErrorCode::kRebalanceInProgress);
    EXPECT_EQ(commit(current.who, 1), ErrorCode::kNone);
}

TEST_F(ProtocolChangeTest, AMissingGroupIsReportedOnlyToALeavingConsumer) {
    Client leaving{Kind::kConsumer, {"g", ConsumerHeartbeat::kLeaves, "member"}};
    Client running{Kind::kConsumer, {"g", 5, "member"}};
    EXPECT_EQ(poll(leaving), ErrorCode::kGroupIdNotFound);
    EXPECT_EQ(poll(running), ErrorCode::kUnknownMemberId);
}

TEST_F(ProtocolChangeTest, AGroupOfOtherClientsThanConsumersStaysClassic) {
    Client worker;
    Client modern{Kind::kConsumer};
    ASSERT_EQ(rejoin(worker, "connect"), ErrorCode::kNone);
    EXPECT_EQ(poll(modern), ErrorCode::kGroupIdNotFound);
    EXPECT_EQ(groups->heartbeat(worker.who), ErrorCode::kNone);
}

}  // namespace
}  // namespace walrus::broker
