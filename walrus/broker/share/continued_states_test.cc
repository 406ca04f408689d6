// The states of share groups in coordinator logs: the rules, and whole brokers that fail.
#include <gtest/gtest.h>

#include "walrus/base/test_hex.h"
#include "walrus/broker/share/state_service.h"
#include "walrus/broker/testing/test_remote.h"
#include "walrus/broker/testing/test_share_reader.h"
#include "walrus/broker/topics/topic_checks.h"
#include "walrus/cluster/metadata/placement.h"
#include "walrus/testing/seed.h"

namespace walrus::broker {
namespace {

class ShareLogRules : public ::testing::Test {
protected:
    using Action = ShareStateRequest::Action;

    std::optional<std::string> send(Action action, cluster::Index generation,
                                    std::uint64_t revision = 0, std::string state = "") {
        return apply_share_request(log_, {action, "key", generation, revision, std::move(state)},
                                   base_);
    }

    CoordinatorState log_;
    cluster::KeptNote base_{"base", 7};
};

TEST_F(ShareLogRules, AnEntryHasItsGenerationAndRevisionBeforeTheState) {
    EXPECT_EQ(send(Action::kWrite, 7, 2, "a"), "");
    EXPECT_EQ(to_hex(log_.get("key")), "0700000000000000020000000000000061");
    const ShareStatesCall call{3, {{Action::kWrite, "k", 7, 2, "a"}}};
    EXPECT_EQ(to_hex(encode_call(call)),
              "010b030000000000000001000000"
              "02010000006b070000000000000002000000000000000100000061");
    EXPECT_EQ(decode_call(encode_call(call)).value(), Call(call));
    EXPECT_EQ(to_hex(encode_answer(ShareStatesAnswer{.states = {"a", std::nullopt}})),
              "0108000200000001010000006100");
}

TEST_F(ShareLogRules, ADelayedWriteDoesNotReplaceALaterOne) {
    EXPECT_TRUE(send(Action::kWrite, 7, 3, "later"));
    EXPECT_FALSE(send(Action::kWrite, 7, 2, "earlier"));
    EXPECT_EQ(send(Action::kRead, 7), "later");
}

TEST_F(ShareLogRules, AFenceReturnsTheLastWriteAndRejectsAllFurtherOnes) {
    EXPECT_TRUE(send(Action::kWrite, 7, 2, "last"));
    EXPECT_EQ(send(Action::kFence, 7), "last");
    EXPECT_FALSE(send(Action::kWrite, 7, 3, "deposed"));
    EXPECT_EQ(send(Action::kFence, 7), "last");
}

TEST_F(ShareLogRules, AFenceWithoutAWriteReturnsTheBaseState) {
    EXPECT_EQ(send(Action::kFence, 7), "base");
    EXPECT_FALSE(send(Action::kWrite, 7, 2, "deposed"));
}

TEST_F(ShareLogRules, ANewBaseStateReplacesTheEntry) {
    EXPECT_TRUE(send(Action::kWrite, 7, 9, "old"));
    EXPECT_FALSE(is_obsolete_share_entry(log_.get("key"), base_));
    base_ = {"reset", 8};
    EXPECT_TRUE(is_obsolete_share_entry(log_.get("key"), base_));
    EXPECT_EQ(send(Action::kRead, 7), "reset");
    EXPECT_FALSE(send(Action::kWrite, 7, 10, "outdated"));
    EXPECT_FALSE(send(Action::kFence, 7));
    EXPECT_TRUE(send(Action::kWrite, 8, 1, "new"));
}

class ContinuedStates : public ::testing::Test {
protected:
    using Offsets = ShareReader::Offsets;

    void start(std::size_t brokers, std::vector<ConfigEntry> configs = {}) {
        world_.make(brokers);
        configs.push_back({"walrus.leader.rotation", "off"});
        ASSERT_TRUE(world_.create(1, {.name = "jobs", .configs = std::move(configs)}));
        for (int i = 0; i < 30; ++i)
            ASSERT_TRUE(
                world_.produce(world_.leader("jobs"), "jobs", std::vector<std::string>(10, "job"))
                    .status);
        ASSERT_EQ(reader_.reset(0), ErrorCode::kNone);
    }
    // Acquires and accepts the next records one by one.  They must begin at `first`.
    void accept_from(std::int64_t first, std::int32_t count) {
        for (std::int64_t at = first; at < first + count; ++at) {
            ASSERT_EQ(reader_.acquire(1), Offsets{at});
            ASSERT_EQ(reader_.accept(at), ErrorCode::kNone);
        }
    }
    // Accepts 20 records, of which only the coordinator log has the last ones.
    void get_ahead_of_base_state() {
        accept_from(0, 20);
        ASSERT_TRUE(reader_.base_state().is_continued);
        ASSERT_LT(reader_.base_state().start, Offset{15});
    }
    const cluster::ClusterState& metadata() { return world_.member(world_.controller()).state(); }
    cluster::NodeId log_leader() { return reader_.log()->last().leader.node; }
    // Every log has one small entry besides the states, which counts as 138 bytes.
    bool log_has_a_state() {
        return world_[log_leader()].share_groups()->coordinator_state_bytes() > 138;
    }
    Result<std::string> operate(member::Operation operation) {
        std::optional<Result<std::string>> result;
        world_.member(world_.running().back())
            .operate(std::move(operation), 50'000,
                     [&](Result<std::string> given) { result = std::move(given); });
        EXPECT_TRUE(world_.run_until([&] { return result.has_value(); }));
        return result.value_or(Error{Errc::kTimeout, "no response"});
    }
    void move_log_to(cluster::NodeId broker) {
        ASSERT_TRUE(operate({.kind = member::OperationKind::kTransferTopic,
                             .node = broker,
                             .topic = reader_.log()->name}));
    }
    bool has_live_log_replicas(std::size_t count) {
        const cluster::Topic& log = *reader_.log();
        return log.config.replication_factor == count &&
               std::ranges::all_of(log.segments, [&](const auto& entry) {
                   const auto is_live = [&](const cluster::ReplicaId& replica) {
                       return cluster::is_live_copy(metadata().data(), replica);
                   };
                   const cluster::Segment& segment = entry.second;
                   return (segment.length == 0 && &segment != &log.last()) ||
                          std::cmp_equal(std::ranges::count_if(segment.replicas, is_live), count);
               });
    }

    World world_{testing::test_seed()};
    ShareReader reader_{world_, "workers", "jobs"};
};

TEST_F(ContinuedStates, SteadyAcknowledgementsAddNoEntryToTheMetadataLog) {
    start(3);
    get_ahead_of_base_state();
    world_.run_for(10'000);
    const cluster::Index before = metadata().applied_index();
    accept_from(20, 250);
    EXPECT_EQ(metadata().applied_index(), before);
    EXPECT_EQ(reader_.described_start(), 270);
    world_.run_for(5'000);
    const auto& progress = world_[world_.leader("jobs")].share_groups()->progress();
    EXPECT_EQ(progress.at({"workers", "jobs"}).lag, 30U);
}

TEST_F(ContinuedStates, ALateRequestOnAnAbandonedConnectionReleasesNoLock) {
    start(1);
    ShareSessions& sessions = world_[1].share_groups()->sessions();
    ASSERT_EQ(reader_.acquire(1), Offsets{0});
    reader_.connection = 2;
    ASSERT_EQ(reader_.acquire(1), Offsets{1});
    sessions.disconnect(2);
    reader_.connection = 1;
    EXPECT_EQ(reader_.acquire(1), Offsets{2});
    sessions.disconnect(1);
    EXPECT_EQ(reader_.acquire(1), Offsets{0});
}

TEST_F(ContinuedStates, ClientsCannotSeeOrNameTheLog) {
    start(3);
    get_ahead_of_base_state();
    EXPECT_EQ(world_[1].topic_names(), std::vector<std::string>{"jobs"});
    EXPECT_TRUE(topic_warnings(metadata()).empty());
    const auto number = static_cast<std::int32_t>(cluster::coordinator_log_number("workers"));
    EXPECT_EQ(world_[1].find(cluster::kCoordinatorTopic, number), nullptr);
    EXPECT_FALSE(world_.drop(1, reader_.log()->name));
    EXPECT_FALSE(world_.put(1, reader_.log()->name, "record"));
    EXPECT_FALSE(world_.get(1, reader_.log()->name));
    EXPECT_FALSE(world_.create(1, {.name = std::string(cluster::kCoordinatorTopic)}));
    accept_from(20, 1);
}

TEST_F(ContinuedStates, TheNextLeaderOfThePartitionContinuesFromTheLog) {
    start(3);
    for (const bool leads_log : {false, true}) {
        ASSERT_EQ(reader_.reset(0), ErrorCode::kNone);
        accept_from(0, 5);
        const cluster::NodeId leader = world_.leader("jobs");
        move_log_to(leads_log ? leader : world_.follower("jobs"));
        world_.run_for(1'500);
        accept_from(5, 15);
        ASSERT_LT(reader_.base_state().start, Offset{15});
        world_.kill(leader);
        accept_from(20, 5);
        world_.start(leader);
        ASSERT_TRUE(world_.wait_for_live(3));
    }
}

TEST_F(ContinuedStates, AcknowledgementsSucceedWhileTheLogLosesItsLeader) {
    start(3);
    get_ahead_of_base_state();
    move_log_to(world_.follower("jobs"));
    const cluster::NodeId former = log_leader();
    accept_from(20, 5);
    world_.network().isolate(former);
    accept_from(25, 20);
    world_.kill(former);
    world_.run_for(5'000);
    ASSERT_NE(log_leader(), former);
    accept_from(45, 20);
    EXPECT_LT(reader_.base_state().start, Offset{60});
    EXPECT_EQ(reader_.described_start(), 65);
}

TEST_F(ContinuedStates, AStateSurvivesARestartAndOldSegmentsOfTheLogAreDeleted) {
    start(1);
    get_ahead_of_base_state();
    world_.kill(1);
    world_.start(1);
    accept_from(20, 270);
    ASSERT_TRUE(world_.run_until([&] { return reader_.log()->first().base > Offset{0}; }));
    ASSERT_LT(reader_.base_state().start, Offset{30});
    world_.copy_disks_from(world_);
    world_.start(1);
    accept_from(290, 1);
}

TEST_F(ContinuedStates, AResetReplacesTheStateInTheLog) {
    start(3);
    get_ahead_of_base_state();
    ASSERT_EQ(reader_.reset(3), ErrorCode::kNone);
    EXPECT_EQ(reader_.described_start(), 3);
    world_.kill(world_.leader("jobs"));
    accept_from(3, 1);
}

TEST_F(ContinuedStates, TheLogForgetsADeletedGroup) {
    start(3);
    get_ahead_of_base_state();
    ASSERT_TRUE(log_has_a_state());
    ASSERT_EQ(reader_.remove_group(), ErrorCode::kNone);
    EXPECT_TRUE(world_.run_until([&] { return !log_has_a_state(); }, 5'000));
}

TEST_F(ContinuedStates, AnIdleStateReturnsToTheMetadataEvenAfterAFailover) {
    start(3);
    get_ahead_of_base_state();
    world_.kill(world_.leader("jobs"));
    ASSERT_TRUE(world_.run_until([&] { return !reader_.base_state().is_continued; }, 80'000));
    EXPECT_EQ(reader_.base_state().start, Offset{20});
    EXPECT_TRUE(world_.run_until([&] { return !log_has_a_state(); }, 5'000));
}

TEST_F(ContinuedStates, ReclaimingReadRecordsFollowsTheStateInTheLog) {
    start(3, {{"walrus.segment.records", "100"}, {"walrus.reclaim.read", "true"}});
    accept_from(0, 150);
    const auto log_start = [&] { return metadata().find_topic("jobs")->log_start_offset(); };
    EXPECT_TRUE(world_.run_until([&] { return log_start() == Offset{100}; }, 40'000));
    EXPECT_TRUE(reader_.base_state().is_continued);
    accept_from(150, 1);
}

TEST_F(ContinuedStates, TheLogGainsAndLosesReplicasWithTheBrokers) {
    start(1, {{"walrus.replication.factor", "1"}});
    get_ahead_of_base_state();
    world_.make(4);
    ASSERT_TRUE(world_.run_until([&] { return has_live_log_replicas(3); }));
    for (const cluster::NodeId leaving : {1U, 2U, 3U}) {
        const auto removed = operate({.kind = member::OperationKind::kRemove, .node = leaving});
        ASSERT_TRUE(removed) << removed.error().message;
        world_.kill(leaving);
        accept_from(19 + static_cast<std::int64_t>(leaving), 1);
    }
    EXPECT_TRUE(world_.run_until([&] { return has_live_log_replicas(1); }));
}

TEST_F(ContinuedStates, APartitionWithFiveReplicasGetsALogWithFive) {
    world_.broker_options.topic_defaults = {{"walrus.replication.factor", "5"}};
    start(5);
    std::int64_t next = 0;
    for (; next < 250 && !reader_.base_state().is_continued; ++next) {
        accept_from(next, 1);
        world_.run_for(100);
    }
    EXPECT_EQ(reader_.log()->config.replication_factor, 5U);
    EXPECT_TRUE(world_.run_until([&] { return has_live_log_replicas(5); }));
}

TEST_F(ContinuedStates, AnOperatorCanGiveUpALostLogAndTheGroupRepeatsRecords) {
    start(5);
    get_ahead_of_base_state();
    const Offset base = reader_.base_state().start;
    const std::vector<cluster::ReplicaId> replicas = reader_.log()->last().replicas;
    const std::string name = reader_.log()->name;
    world_.kill(replicas[0].node);
    world_.kill(replicas[1].node);
    world_.run_for(10'000);
    ASSERT_NE(reader_.log()->last().state, cluster::SegmentState::kOpen);
    EXPECT_EQ(reader_.described_start(), -1);
    const auto sealed =
        operate({.kind = member::OperationKind::kUncleanSeal, .topic = name, .reason = "lost"});
    ASSERT_TRUE(sealed) << sealed.error().message;
    EXPECT_GE(reader_.described_start(), static_cast<std::int64_t>(base.value));
    EXPECT_LE(reader_.described_start(), 20);
}

TEST_F(ContinuedStates, AClusterOfThePreviousReleaseMovesItsStatesAfterTheUpgrade) {
    world_.max_cluster_version = cluster::kMinServedVersion;
    start(3);
    accept_from(0, 10);
    EXPECT_EQ(reader_.log(), nullptr);
    EXPECT_EQ(reader_.base_state(), (cluster::ShareState{reader_.base_state().claim, Offset{10}}));
    world_.max_cluster_version = cluster::kMaxClusterVersion;
    for (const cluster::NodeId id : {1U, 2U, 3U}) {
        world_.kill(id);
        world_.start(id);
        ASSERT_TRUE(world_.wait_for_live(3));
    }
    ASSERT_TRUE(
        world_.run_until([&] { return metadata().has(cluster::Feature::kCoordinatorLogs); }));
    accept_from(10, 20);
    EXPECT_LT(reader_.base_state().start, Offset{25});
    EXPECT_EQ(reader_.described_start(), 30);
}

TEST(ContinuedStatesInCheckpoints, ARestoredGroupContinuesWhereTheLogWas) {
    constexpr std::uint64_t kOnlyOnRequestMs = 3'600'000;
    TestBucket bucket;
    RemoteCluster old(bucket.options(kOnlyOnRequestMs));
    old.make("jobs");
    old.fill("jobs", 40);
    ShareReader reader(old.world_, "workers", "jobs");
    ASSERT_EQ(reader.reset(0), ErrorCode::kNone);
    for (std::int64_t at = 0; at < 30; ++at) {
        ASSERT_EQ(reader.acquire(1), ShareReader::Offsets{at});
        ASSERT_EQ(reader.accept(at), ErrorCode::kNone);
    }
    ASSERT_NE(old.checkpoint(), 0U);
    ASSERT_LT(reader.base_state().start, Offset{30});

    RemoteCluster next(bucket.options(kOnlyOnRequestMs), RestoreRequest{.owner = 1}, 1);
    ShareReader restored(next.world_, "workers", "jobs");
    EXPECT_EQ(restored.base_state().start, Offset{30});
    EXPECT_EQ(restored.acquire(1), ShareReader::Offsets{30});
}

}  // namespace
}  // namespace walrus::broker
