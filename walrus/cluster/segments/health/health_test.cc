// Slow disks, hung disks and links that are blocked in one direction.
#include <gtest/gtest.h>

#include <algorithm>
#include <map>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "walrus/cluster/metadata/placement.h"
#include "walrus/cluster/segments/testing/test_nodes.h"

namespace walrus::cluster {
namespace {

// The parameter is the number of brokers.  Broker 1 is the controller.
class SickBroker : public ::testing::TestWithParam<NodeId> {
protected:
    SickBroker() {
        for (NodeId i = 0; i < 2 * GetParam(); ++i) create(1 + i % GetParam());
        nodes_.lose = [this](const Message& message) {
            return blocked_.contains({message.from, message.to});
        };
        run(40);
    }

    TopicId create(NodeId leader, const TopicConfig& config = {}) {
        const auto next =
            place_segment(nodes_.state().data(), {.config = config, .leader = leader});
        const CommandResult result =
            nodes_.apply(CreateTopic{std::to_string(partitions_.size()), config, next.value()});
        return partitions_.emplace_back(result.topic);
    }
    // Returns true if every partition acknowledges a record without any delay.
    bool write_all() {
        bool all = true;
        for (const TopicId id : partitions_) {
            const auto done = nodes_.done(nodes_.append(id, "x"));
            all = all && done && done->outcome == AppendOutcome::kCommitted;
        }
        return all;
    }
    void run(int ticks) {
        for (int i = 0; i < ticks; i += 10) {
            write_all();
            nodes_.run(10);
        }
    }
    std::map<NodeId, int> leaders() const {
        std::map<NodeId, int> counts;
        for (const TopicId id : partitions_) ++counts[nodes_.last(id).leader.node];
        return counts;
    }
    SegmentNumber most_segments() const {
        SegmentNumber most = 0;
        for (const TopicId id : partitions_) most = std::max(most, nodes_.last(id).number);
        return most;
    }
    std::set<NodeId> down() const {
        std::set<NodeId> ids;
        for (const auto& [id, node] : nodes_.state().data().nodes)
            if (!node.serves()) ids.insert(id);
        return ids;
    }

    TestNodes nodes_{GetParam(), {.controller = {.suspect_ticks = 30}}};
    std::vector<TopicId> partitions_;
    std::set<std::pair<NodeId, NodeId>> blocked_;
};

TEST_P(SickBroker, AHungDiskLosesItsLeadersAndGetsThemBackOnlyAfterProbation) {
    nodes_.disk(3).write_ticks = TestDisk::kHung;
    run(40);
    EXPECT_EQ(down(), std::set<NodeId>{3});
    EXPECT_TRUE(nodes_.node(3).health().is_fenced());
    EXPECT_FALSE(leaders().contains(3));
    for (const auto& [id, count] : leaders()) EXPECT_LE(count, 3) << "broker " << id;
    EXPECT_TRUE(write_all());

    nodes_.disk(3).write_ticks = 0;
    run(80);
    EXPECT_EQ(down(), std::set<NodeId>{3});
    nodes_.run(400);
    EXPECT_TRUE(down().empty());
    EXPECT_FALSE(nodes_.node(3).health().is_fenced());
    EXPECT_FALSE(leaders().contains(3));
    nodes_.run(400);
    EXPECT_EQ(leaders()[3], 2);
}

TEST(SickReplica, KeepsItsRecordsUntilTheSegmentIsFullyReplicated) {
    TestNodes nodes{3, {.controller = {.suspect_ticks = 30}}};
    const TopicConfig config;
    const auto first = place_segment(nodes.state().data(), {.config = config, .leader = 3});
    const TopicId id = nodes.apply(CreateTopic{"t", config, first.value()}).topic;
    nodes.append(id, "stored");
    nodes.run(40);
    nodes.disk(3).write_ticks = TestDisk::kHung;
    nodes.append(id, "missed");
    nodes.run(60);
    nodes.disk(3).write_ticks = 0;
    nodes.run(20);
    ASSERT_FALSE(nodes.state().segment({id, 1})->has_replica(3));
    EXPECT_TRUE(nodes.node(3).stored_end({id, 1}));

    nodes.run(400);
    EXPECT_TRUE(nodes.state().segment({id, 1})->has_replica(3));
    EXPECT_TRUE(nodes.node(3).holds_complete({id, 1}));
}

TEST_P(SickBroker, ASlowDiskDoesNotRollSegmentsAgainAndAgain) {
    for (const std::uint32_t latency : {25U, 35U, 10U}) {
        nodes_.disk(3).write_ticks = latency;
        run(250);
        EXPECT_EQ(down().size(), latency == 25 ? 0U : 1U);
        EXPECT_TRUE(write_all());
    }
    EXPECT_EQ(most_segments(), 2U);
}

TEST_P(SickBroker, AControllerWhoseDiskStaysSlowGivesUpOnlyThatRole) {
    const ClusterHealth& health = nodes_.node(1).health();
    nodes_.disk(1).write_ticks = 15;
    run(60);
    EXPECT_TRUE(health.unfit_controllers().empty());
    run(100);
    EXPECT_EQ(health.unfit_controllers(), std::vector<NodeId>{1});
    EXPECT_TRUE(down().empty());

    for (NodeId id = 2; id <= GetParam(); ++id) nodes_.disk(id).write_ticks = 15;
    run(30);
    EXPECT_TRUE(health.unfit_controllers().empty());
}

TEST_P(SickBroker, LeadersStayIfAllDisksAreSlow) {
    for (NodeId id = 1; id <= GetParam(); ++id)
        nodes_.disk(id).write_ticks = static_cast<std::uint32_t>(20 + 25 * id);
    run(400);
    EXPECT_TRUE(down().empty());
    EXPECT_EQ(most_segments(), 1U);
}

TEST_P(SickBroker, ASlowBrokerReturnsIfTheMajorityNeedsIt) {
    nodes_.disk(3).write_ticks = 40;
    run(50);
    ASSERT_TRUE(down().contains(3));
    for (NodeId id = 2; id < GetParam(); id += 2) nodes_.stop(id);
    run(80);
    EXPECT_FALSE(down().contains(3));
}

TEST_P(SickBroker, TheOnlyReplicaOfAPartitionSkipsProbation) {
    create(3, {.replication_factor = 1, .ack_quorum = 1, .min_ack = 1});
    nodes_.disk(3).write_ticks = TestDisk::kHung;
    run(50);
    nodes_.disk(3).write_ticks = 0;
    run(20);
    EXPECT_TRUE(write_all());
}

TEST_P(SickBroker, TheOnlyReplicaOfAPartitionStaysLiveWhileItsDiskIsSlow) {
    create(3, {.replication_factor = 1, .ack_quorum = 1, .min_ack = 1});
    nodes_.disk(3).write_ticks = 80;
    run(150);
    for (int i = 0; i < 30; ++i) {
        run(10);
        ASSERT_TRUE(down().empty()) << "round " << i;
    }
}

TEST_P(SickBroker, TheOnlyReplicaOfAPartitionStaysItsLeaderBehindABlockedLink) {
    const TopicId id = create(3, {.replication_factor = 1, .ack_quorum = 1, .min_ack = 1});
    blocked_ = {{2, 3}};
    run(120);
    EXPECT_TRUE(down().empty());
    EXPECT_EQ(nodes_.last(id).leader.node, 3U);
    EXPECT_TRUE(write_all());
}

TEST_P(SickBroker, OtherPartitionsLeaveASickBrokerThatOnePartitionNeeds) {
    create(3, {.replication_factor = 1, .ack_quorum = 1, .min_ack = 1});
    for (const auto& [leader, follower] : {std::pair<NodeId, NodeId>{2, 3}, {3, 2}}) {
        const TopicConfig config{.replication_factor = 2, .ack_quorum = 2, .min_ack = 2};
        const auto next = place_segment(
            nodes_.state().data(), {.config = config, .leader = leader, .move = {.to = follower}});
        partitions_.push_back(
            nodes_.apply(CreateTopic{"pair" + std::to_string(leader), config, next.value()}).topic);
    }
    run(20);
    blocked_ = {{2, 3}};
    run(200);
    EXPECT_TRUE(down().empty());
    EXPECT_TRUE(write_all());
    const SegmentNumber segments = most_segments();
    run(200);
    EXPECT_EQ(most_segments(), segments);
}

TEST_P(SickBroker, RotationSkipsABrokerOnProbation) {
    const TopicId id = create(1, {.limits = {.max_records = 2}});
    nodes_.disk(3).write_ticks = TestDisk::kHung;
    run(50);
    nodes_.disk(3).write_ticks = 0;
    run(150);
    ASSERT_TRUE(down().empty());
    const SegmentNumber before = nodes_.last(id).number;
    for (int i = 0; i < 25; ++i) {
        run(10);
        ASSERT_NE(nodes_.last(id).leader.node, 3U);
    }
    EXPECT_GT(nodes_.last(id).number, before + GetParam());
}

TEST_P(SickBroker, AModeratelySlowDiskDoesNotHideAHungOne) {
    for (NodeId id = 2; id <= GetParam(); ++id) nodes_.disk(id).write_ticks = 18;
    run(60);
    nodes_.disk(3).write_ticks = TestDisk::kHung;
    run(100);
    EXPECT_EQ(down(), std::set<NodeId>{3});
}

TEST(DeadLearner, DoesNotKeepAHungVoterInItsRoles) {
    TestNodes nodes(4, {.controller = {.suspect_ticks = 30}});
    for (NodeId id = 1; id <= 4; ++id) nodes.node(id).set_voters({1, 2, 3});
    const TopicId topic = nodes.create_topic(3);
    nodes.stop(4);
    nodes.run(60);
    nodes.disk(3).write_ticks = TestDisk::kHung;
    nodes.append(topic, "x");
    nodes.run(60);
    EXPECT_FALSE(nodes.state().node(3)->serves());
}

TEST(NeededBroker, IsExcludedLessOftenIfItsLongStallsKeepEnding) {
    TestNodes nodes(3);
    ClusterHealth health(1, nodes.state(), 30);
    const HealthHeartbeat healthy{.boot = 1, .applied_index = nodes.state().applied_index()};
    const auto is_excluded_during_stall = [&] {
        bool is_excluded = false;
        for (std::uint32_t stalled = 0; stalled < 400; ++stalled) {
            HealthHeartbeat slow = healthy;
            slow.disk.stalled_ticks = stalled;
            health.on(2, healthy);
            health.on(3, slow);
            health.tick(true);
            health.mark_needed(3);
            is_excluded = health.is_excluded(3);
        }
        return is_excluded;
    };
    EXPECT_TRUE(is_excluded_during_stall());
    EXPECT_TRUE(is_excluded_during_stall());
    EXPECT_FALSE(is_excluded_during_stall());
}

TEST_P(SickBroker, HungDisksOfAMajorityAreReportedButCostNoRole) {
    for (NodeId id = 2; id <= GetParam(); ++id) nodes_.disk(id).write_ticks = TestDisk::kHung;
    run(200);
    EXPECT_EQ(nodes_.node(1).health().sick().size(), GetParam() - 1);
    EXPECT_TRUE(down().empty());
}

TEST_P(SickBroker, OneBlockedLinkCostsOneBrokerThatIsNotTheController) {
    for (const auto& link : {std::pair<NodeId, NodeId>{1, 3}, {3, 1}, {2, 3}}) {
        blocked_ = {link};
        run(50);
        EXPECT_EQ(down(), std::set<NodeId>{3}) << link.first << " to " << link.second;
        EXPECT_TRUE(nodes_.node(3).health().is_fenced());
        EXPECT_TRUE(write_all());
        blocked_.clear();
        nodes_.run(450);
        EXPECT_TRUE(down().empty());
    }
}

TEST_P(SickBroker, AControllerWithSeveralBlockedLinksIsBlamedAndMarksNoBrokerDown) {
    blocked_ = {{2, 1}, {3, 1}};
    run(50);
    EXPECT_TRUE(down().empty());
    EXPECT_EQ(nodes_.node(2).health().excluded(), std::vector<NodeId>{1});
}

TEST_P(SickBroker, AFullLinkAndAShortPauseAreNoSickness) {
    nodes_.lose = [](const Message& message) { return key_of(message) != nullptr; };
    run(100);
    nodes_.lose = [](const Message& message) { return message.from == 3 || message.to == 3; };
    run(20);
    nodes_.lose = nullptr;
    run(50);
    EXPECT_TRUE(nodes_.node(1).health().sick().empty());
    EXPECT_EQ(most_segments(), 1U);
}

TEST_P(SickBroker, ARestartedBrokerHasNoProbation) {
    nodes_.stop(3);
    run(100);
    nodes_.start(3);
    run(10);
    EXPECT_TRUE(down().empty());
}

INSTANTIATE_TEST_SUITE_P(Brokers, SickBroker, ::testing::Values(3, 5));

TEST(RingOfFive, KeepsItsControllerAndTheControllersNeighbours) {
    TestNodes nodes(5, {.controller = {.suspect_ticks = 30}});
    nodes.run(40);
    nodes.lose = [](const Message& message) {
        return message.from % 5 + 1 != message.to && message.to % 5 + 1 != message.from;
    };
    nodes.run(60);
    for (NodeId id = 1; id <= 5; ++id) {
        EXPECT_TRUE(nodes.node(id).health().sick().empty());
        EXPECT_EQ(nodes.state().node(id)->serves(), id != 3 && id != 4);
    }
}

class LargeCluster : public ::testing::Test {
protected:
    static constexpr NodeId kBrokers = 24;

    LargeCluster() { nodes_.run(40); }

    TestNodes nodes_{kBrokers, {.controller = {.suspect_ticks = 30}}};
};

TEST_F(LargeCluster, OnlyTheControllerExchangesHeartbeatsAtEveryTick) {
    std::map<std::pair<NodeId, NodeId>, int> sent;
    nodes_.lose = [&](const Message& message) {
        if (std::holds_alternative<HealthHeartbeat>(message.body))
            ++sent[{message.from, message.to}];
        return false;
    };
    nodes_.run(40);
    EXPECT_EQ(sent.size(), kBrokers * (kBrokers - 1));
    for (const auto& [link, count] : sent)
        EXPECT_EQ(count, link.first == 1 || link.second == 1 ? 40 : 10);
    for (NodeId id = 1; id <= kBrokers; ++id) {
        EXPECT_TRUE(nodes_.node(id).health().sick().empty());
        EXPECT_FALSE(nodes_.node(id).health().doubts_itself());
    }
}

TEST_F(LargeCluster, ABlockedLinkAndASilentBrokerAreStillFoundInTime) {
    nodes_.lose = [](const Message& message) {
        return (message.from == 7 && message.to == 8) || message.from == 9;
    };
    nodes_.run(40);
    for (NodeId id = 1; id <= kBrokers; ++id)
        EXPECT_EQ(nodes_.state().node(id)->serves(), id != 8 && id != 9) << "broker " << id;
}

TEST(StuckMetadata, IsReportedByTheBrokerThatIsBehind) {
    TestNodes nodes(3);
    ClusterHealth health(3, nodes.state(), 30);
    for (int i = 0; i < 70; ++i) {
        EXPECT_TRUE(i > 55 || health.sick().empty());
        for (const NodeId id : {1U, 2U})
            health.on(id, HealthHeartbeat{.boot = id, .applied_index = 1'000});
        health.tick(false);
    }
    ASSERT_EQ(health.excluded(), std::vector<NodeId>{3});
    EXPECT_EQ(health.sick().at(3).symptom, Symptom::kStuckMetadata);
}

TEST(PausedBroker, DoesNotBlameTheOnlyBrokerThatWasNotPaused) {
    TestNodes nodes(3);
    ClusterHealth health(1, nodes.state(), 30);
    const HealthHeartbeat usual{.boot = 1, .applied_index = nodes.state().applied_index()};
    for (int i = 0; i < 50; ++i) {
        for (const NodeId id : {2U, 3U}) health.on(id, usual);
        health.tick(true);
    }
    HealthHeartbeat complaint = usual;
    for (std::uint64_t silence = 4; silence < 300; ++silence) {
        complaint.silent_ticks = {{1, silence}, {2, silence}};
        health.on(3, complaint);
    }
    health.tick(true);
    EXPECT_TRUE(health.sick().empty());
}

TEST(NewestMetadata, NeedsAMajorityThatIsNotAhead) {
    TestNodes nodes(3);
    ClusterHealth health(1, nodes.state(), 30);
    const Index applied = nodes.state().applied_index();
    health.on(2, HealthHeartbeat{.boot = 1, .applied_index = applied});
    health.tick(false);
    EXPECT_TRUE(health.has_newest_metadata());
    for (int i = 0; i < 5; ++i) health.tick(false);
    EXPECT_FALSE(health.has_newest_metadata());
    health.on(2, HealthHeartbeat{.boot = 1, .applied_index = applied});
    health.on(3, HealthHeartbeat{.boot = 1, .applied_index = applied + 1});
    EXPECT_FALSE(health.has_newest_metadata());
}

TEST(PausedBroker, DoesNotMistakeItsOwnSilenceForABlockedLink) {
    TestNodes nodes(3);
    ClusterHealth health(3, nodes.state(), 30);
    HealthHeartbeat heartbeat{.boot = 1, .applied_index = nodes.state().applied_index()};
    const auto run = [&](int ticks) {
        for (int i = 0; i < ticks; ++i) {
            for (const NodeId id : {1U, 2U}) health.on(id, heartbeat);
            health.tick(false);
        }
    };
    run(50);
    heartbeat.silent_ticks = {{3, 60}};
    run(3);
    EXPECT_TRUE(health.sick().empty());
    run(30);
    EXPECT_TRUE(health.sick().contains(3));
}

TEST(RelapsedBroker, WaitsTenMinutesForLeadersUntilItsRelapseIsForgotten) {
    TestNodes nodes(3);
    ClusterHealth health(1, nodes.state(), 30);
    health.tick(true);
    const auto probation_ticks = [&] {
        health.withhold_leaders(3);
        int ticks = 0;
        for (; !health.may_lead(3) && ticks < 100'000; ++ticks) health.tick(true);
        return ticks;
    };
    EXPECT_EQ(probation_ticks(), 600);
    EXPECT_EQ(probation_ticks(), 12'000);
    for (int i = 0; i < 12'000; ++i) health.tick(true);
    EXPECT_EQ(probation_ticks(), 600);
}

TEST(SlowlyJoiningBroker, IsNotMarkedDownAgainBetweenItsRegistrationAndItsFirstHeartbeat) {
    TestNodes nodes(3);
    Controller controller({.suspect_ticks = 30}, 1, nodes.state());
    Output out;
    controller.set_active(true, out);
    // This controller never hears from broker 3.
    const auto run = [&](int ticks) {
        for (int i = 0; i < ticks; ++i) {
            controller.health().on(2, HealthHeartbeat{.boot = nodes.state().node(2)->boot});
            controller.tick(nodes.wall_ms, out);
            for (CommandBody& body : std::exchange(out.proposals, {})) nodes.apply(std::move(body));
        }
        return nodes.state().node(3)->serves();
    };
    ASSERT_FALSE(run(40));
    nodes.start(3);
    ASSERT_TRUE(nodes.state().node(3)->serves());
    controller.update_nodes(out);
    EXPECT_TRUE(run(20));
    EXPECT_FALSE(run(20)) << "a registration counts as only one heartbeat";
}

TEST(SlowFollower, DoesNotLeadEvenIfItIsAskedTo) {
    TestNodes nodes(3);
    const TopicId topic = nodes.create_topic(2);
    nodes.disk(3).write_ticks = TestDisk::kHung;
    nodes.append(topic, "x");
    nodes.run(25);
    nodes.node(2).transfer(topic, 3);
    nodes.run(20);
    EXPECT_EQ(nodes.last(topic).number, 1U);
}

TEST(SlowFollower, CatchesUpFromTheDiskAfterOneRollover) {
    SegmentNodeOptions options{.leader = {.max_window_bytes = 1'000, .max_catch_up_bytes = 100}};
    options.send_window = {200, 200};
    TestNodes nodes(3, options);
    const TopicId topic = nodes.create_topic(2);
    nodes.disk(3).write_ticks = 15;
    for (int i = 0; i < 200; ++i) {
        nodes.append(topic, std::string(200, 'x'));
        nodes.run();
    }
    nodes.disk(3).write_ticks = 0;
    nodes.run(100);
    EXPECT_EQ(nodes.last(topic).number, 2U);
    EXPECT_EQ(nodes.last(topic).leader.node, 2U);
    EXPECT_EQ(nodes.node(3).stored_end({topic, 2}), nodes.node(2).stored_end({topic, 2}));
}

}  // namespace
}  // namespace walrus::cluster
