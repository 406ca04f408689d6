// Which committed offsets expire and when, with a coordinator on a cluster of three brokers.
#include "walrus/broker/groups/offset_expiry.h"

#include "walrus/broker/testing/test_groups.h"
#include "walrus/broker/testing/test_transactions.h"
#include "walrus/protocol/kafka/wire.h"

namespace walrus::broker {
namespace {

constexpr std::uint64_t kTestRetentionMs = 4'000;
constexpr std::uint64_t kTestCheckMs = 200;

class OffsetExpiryTest : public TransactionalWorld {
protected:
    OffsetExpiryTest() {
        make("a");
        make("b");
        coordinate(kTestRetentionMs);
    }

    void coordinate(std::uint64_t retention_ms) {
        groups_.reset();
        groups_.emplace(world_.loop(), random_, store(),
                        GroupOptions{.offsets_retention_ms = retention_ms,
                                     .offsets_retention_check_interval_ms = kTestCheckMs});
    }
    void fail_over() {
        groups_.reset();
        world_.kill(world_.coordinator("g"));
        coordinate(kTestRetentionMs);
    }
    OffsetStore& store() { return world_.offsets("g"); }
    void commit(const std::string& topic, std::uint64_t retention_ms = 0) {
        const std::uint64_t now_ms = world_.loop().wall_ms();
        const CommittedOffset offset{
            .offset = Offset{7},
            .commit_time_ms = now_ms,
            .expire_time_ms = retention_ms == 0 ? 0 : now_ms + retention_ms};
        Answered<Status> done;
        store().commit("g", {{topic, 0, offset}}, done.callback());
        ASSERT_TRUE(world_.run_until([&] { return bool(done); }) && *done);
    }
    bool has(const std::string& topic) { return store().committed("g", topic, 0).has_value(); }

    // Makes a stable group of either protocol whose only member subscribes to the topic "a".
    void join(bool is_classic) {
        if (!is_classic) {
            const TopicView view{[](const std::string&) { return TopicShape{{}, 1}; }, {}};
            member_id_ = "m";
            groups_->heartbeat({.who = {"g", 0, "m"}, .rebalance_timeout_ms = 1, .topics = {{"a"}}},
                               view, [](const ConsumerAnswer&) {});
            return world_.run_for(100);
        }
        JoinRequest request = join_request();
        request.session_timeout_ms = ConsumerGroup::kSessionMs;
        std::string& metadata = request.protocols[0].metadata = "";
        protocol::kafka::Writer(metadata, 0, false)(std::int16_t{0}, std::vector<std::string>{"a"});
        groups_->join(request, [this](const JoinAnswer& joined) {
            member_id_ = joined.member_id;
            groups_->sync({GroupsFixture::identity(joined)}, [](const SyncAnswer&) {});
        });
        world_.run_for(400);
    }

    SeededRandom random_{1};
    std::optional<GroupCoordinator> groups_;
    std::string member_id_;
};

TEST_F(OffsetExpiryTest, AStandaloneCommitterLosesEachOffsetAfterItsLastCommit) {
    commit("a");
    commit("b");
    world_.run_for(3'000);
    commit("b");
    world_.run_for(2'000);
    EXPECT_FALSE(has("a"));
    EXPECT_TRUE(has("b"));
    world_.run_for(3'000);
    EXPECT_TRUE(groups_->list().empty());
    EXPECT_EQ(groups_->stats().expired_offsets, 2U);
}

TEST_F(OffsetExpiryTest, TheRetentionTimeOfACommitReplacesTheSetting) {
    commit("a", 500);
    commit("b", 60'000);
    world_.run_for(1'000);
    EXPECT_FALSE(has("a"));
    world_.run_for(kTestRetentionMs);
    EXPECT_TRUE(has("b"));
}

TEST_F(OffsetExpiryTest, AnOffsetThatATransactionHasPendingStays) {
    commit("a");
    commit("b");
    const Transactor who = init("p");
    ASSERT_EQ(add_group(who, "g"), ErrorCode::kNone);
    ASSERT_EQ(add_offset(who, "g", "a", 9), ErrorCode::kNone);
    world_.run_for(kTestRetentionMs + 1'000);
    EXPECT_TRUE(has("a"));
    EXPECT_FALSE(has("b"));
    ASSERT_EQ(end(who, false), ErrorCode::kNone);
    world_.run_for(1'000);
    EXPECT_FALSE(has("a"));
}

TEST_F(OffsetExpiryTest, ACommitThatIsInFlightWins) {
    commit("a");
    store().commit("g", {{"a", 0, {Offset{8}}}}, [](const Status&) {});
    std::optional<bool> has_deleted;
    store().expire_offsets("g", {{"a", 0}},
                           [&](const auto& count) { has_deleted = count.value_or(0) > 0; });
    ASSERT_TRUE(world_.run_until([&] { return has_deleted.has_value(); }));
    EXPECT_FALSE(*has_deleted);
    EXPECT_TRUE(has("a"));
}

TEST_F(OffsetExpiryTest, AClockThatJumpsAheadExpiresNothing) {
    commit("a");
    world_.loop().shift_wall_ms(86'400'000);
    world_.run_for(1'000);
    EXPECT_TRUE(has("a"));
}

TEST_F(OffsetExpiryTest, TheSharedCursorOfTheTextProtocolStays) {
    ASSERT_TRUE(world_.put(1, "a", "x"));
    ASSERT_TRUE(world_.get(1, "a"));
    world_.run_for(kTestRetentionMs + 1'000);
    EXPECT_TRUE(store().committed("", "a", 0));
}

TEST_F(OffsetExpiryTest, WithoutASettingOnlyAClusterOfThisReleaseExpiresOffsets) {
    coordinate(0);
    commit("a", 500);
    world_.run_for(1'000);
    EXPECT_TRUE(has("a"));
    world_.member(1).propose(cluster::record_cluster_origin(3), [](const auto&) {});
    world_.run_for(1'000);
    EXPECT_FALSE(has("a"));
    EXPECT_EQ(groups_->stats().offsets_retention_ms, 7U * 24 * 3'600'000);
}

// The parameter is true for a classic group.
class GroupExpiryTest : public OffsetExpiryTest, public ::testing::WithParamInterface<bool> {};

TEST_P(GroupExpiryTest, SubscribedTopicsStayUntilTheGroupHasBeenEmptyForTheRetention) {
    join(GetParam());
    commit("a", 0);
    commit("b");
    world_.run_for(kTestRetentionMs + 1'000);
    EXPECT_TRUE(has("a"));
    EXPECT_FALSE(has("b"));

    ASSERT_EQ(groups_->leave("g", member_id_), ErrorCode::kNone);
    const std::uint64_t left_ms = world_.loop().now_ms();
    world_.run_for(1'000);
    fail_over();
    ASSERT_TRUE(world_.run_until([&] { return !has("a"); }));
    EXPECT_GE(world_.loop().now_ms() - left_ms, kTestRetentionMs);
    EXPECT_LT(world_.loop().now_ms() - left_ms, kTestRetentionMs + 1'000);
    world_.run_for(100);
    EXPECT_FALSE(store().group_after(""));
}

TEST_P(GroupExpiryTest, AGroupWhoseMembersVanishedDuringAFailoverExpiresToo) {
    join(GetParam());
    commit("a");
    fail_over();
    world_.run_for(ConsumerGroup::kSessionMs);
    EXPECT_TRUE(has("a"));
    world_.run_for(kTestRetentionMs + 1'000);
    EXPECT_FALSE(store().group_after(""));
}

INSTANTIATE_TEST_SUITE_P(Protocols, GroupExpiryTest, ::testing::Bool());

}  // namespace
}  // namespace walrus::broker
