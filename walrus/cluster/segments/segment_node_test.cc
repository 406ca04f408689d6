#include "walrus/cluster/segments/segment_node.h"

#include <gtest/gtest.h>

#include <algorithm>

#include "walrus/cluster/metadata/test_cluster_state.h"
#include "walrus/cluster/segments/testing/producer_scenario.h"
#include "walrus/cluster/segments/testing/test_nodes.h"

namespace walrus::cluster {
namespace {

using Records = std::vector<std::string>;

AppendOutcome outcome(const TestNodes& nodes, std::uint64_t request) {
    const auto done = nodes.done(request);
    EXPECT_TRUE(done) << "request " << request << " was not answered";
    return done ? done->outcome : AppendOutcome::kOutcomeUnknown;
}

TEST(SegmentNode, AnAppendIsCommittedOnTheQuorumAndReadableOnEveryCopy) {
    TestNodes nodes(3);
    const TopicId topic = nodes.create_topic(1);
    const auto request = nodes.append(topic, "a");
    ASSERT_EQ(outcome(nodes, request), AppendOutcome::kCommitted);
    EXPECT_EQ(nodes.done(request)->offset, Offset{0});
    nodes.append(topic, Batch{.records = 3, .data = Payload("bcd")});
    nodes.run();
    for (NodeId id = 1; id <= 3; ++id) EXPECT_EQ(nodes.node(id).readable_length({topic, 1}), 4u);
    nodes.node(2).append(99, topic, Batch{.records = 1});
    nodes.settle();
    EXPECT_EQ(outcome(nodes, 99), AppendOutcome::kNotLeader);
}

// Every shard has the metadata of compaction output, also if another shard owns it.
TEST(SegmentNode, AShardIgnoresARequestToCopyAnotherShardsSegment) {
    TestNodes nodes(3);
    const TopicId topic = nodes.create_topic(1, {.limits = {.max_records = 1}});
    nodes.append(topic, "a");
    nodes.start(4);
    nodes.run();
    SegmentNode shard({.id = 4, .owns = [](TopicId) { return false; }, .is_main_shard = false},
                      nodes.state(), {});
    shard.step({1, 4, CopyRequest{{topic, 1}}});
    EXPECT_FALSE(shard.has_output());
}

TEST(SegmentNode, ASlowFollowerCatchesUpFromTheLeadersWindow) {
    TestNodes nodes(3);
    const TopicId topic = nodes.create_topic(1);
    nodes.lose = [](const Message& message) { return message.to == 3; };
    for (int i = 0; i < 5; ++i) {
        EXPECT_EQ(outcome(nodes, nodes.append(topic, std::to_string(i))),
                  AppendOutcome::kCommitted);
    }
    EXPECT_EQ(nodes.node(3).replica({topic, 1})->durable_length(), 0u);
    nodes.lose = nullptr;
    nodes.run(6);
    EXPECT_EQ(nodes.node(3).replica({topic, 1})->durable_length(), 5u);
    EXPECT_EQ(nodes.node(3).readable_length({topic, 1}), 5u);
    EXPECT_EQ(nodes.last(topic).number, 1u);
}

TEST(SegmentNode, WithoutAQuorumNothingIsAcknowledged) {
    TestNodes nodes(3);
    const TopicId topic = nodes.create_topic(1);
    nodes.lose = [](const Message& message) { return message.from != message.to; };
    const auto request = nodes.append(topic, "a");
    EXPECT_FALSE(nodes.done(request));
    EXPECT_EQ(nodes.node(1).readable_length({topic, 1}), 0u);
}

TEST(SegmentNode, AFullSegmentRollsOverGracefullyAndNothingIsLost) {
    TestNodes nodes(3);
    TopicConfig config;
    config.limits.max_records = 2;
    const TopicId topic = nodes.create_topic(1, config);
    nodes.append(topic, "a");
    nodes.append(topic, "b");
    EXPECT_EQ(outcome(nodes, nodes.append(topic, "c")), AppendOutcome::kBusy);
    nodes.run(2);
    ASSERT_EQ(nodes.last(topic).number, 2u);
    EXPECT_EQ(nodes.last(topic).leader.node, 2u) << "round robin";
    EXPECT_EQ(nodes.state().topic(topic)->first().length, 2u);
    const auto request = nodes.append(topic, "c");
    EXPECT_EQ(outcome(nodes, request), AppendOutcome::kCommitted);
    EXPECT_EQ(nodes.done(request)->offset, Offset{2});
    EXPECT_EQ(nodes.read_all(topic), (Records{"a", "b", "c"}));
}

TEST(SegmentNode, ABatchThatDoesNotFitEndsTheSegmentAndIsNotOvertaken) {
    TestNodes nodes(3);
    TopicConfig config;
    config.limits.max_records = 4;
    const TopicId topic = nodes.create_topic(1, config);
    const Batch large{.records = 3, .data = Payload("large")};
    ASSERT_EQ(outcome(nodes, nodes.append(topic, large)), AppendOutcome::kCommitted);
    nodes.node(1).append(50, topic, large);
    nodes.node(1).append(51, topic, Batch{.records = 1, .data = Payload("small")});
    nodes.settle();
    EXPECT_EQ(outcome(nodes, 50), AppendOutcome::kBusy);
    EXPECT_EQ(outcome(nodes, 51), AppendOutcome::kBusy);
    nodes.run(20);
    EXPECT_EQ(nodes.last(topic).number, 2u);
    EXPECT_EQ(outcome(nodes, nodes.append(topic, large)), AppendOutcome::kCommitted);
}

TEST(SegmentNode, AnAppendThatWasRefusedAsBusyIsNotOvertakenBeforeItsSenderKnows) {
    TestNodes nodes(3);
    const TopicId topic = nodes.create_topic(1);
    std::vector<Message> held;
    nodes.lose = [&](const Message& message) {
        const bool hold = message.to == 1 && message.from != 1;
        if (hold) held.push_back(message);
        return hold;
    };
    nodes.append(topic, std::string(LeaderOptions{}.max_unacked_bytes, 'a'));
    nodes.node(1).append(50, topic, Batch{.records = 1, .data = Payload("b")});
    for (const Message& message : held) nodes.node(1).step(message);
    nodes.node(1).append(51, topic, Batch{.records = 1, .data = Payload("c")});
    nodes.lose = nullptr;
    nodes.settle();
    EXPECT_EQ(outcome(nodes, 50), AppendOutcome::kBusy);
    EXPECT_EQ(outcome(nodes, 51), AppendOutcome::kBusy);
    EXPECT_EQ(outcome(nodes, nodes.append(topic, "b")), AppendOutcome::kCommitted);
}

TEST(SegmentNode, ADeadLeadersSegmentIsSealedWithEverythingAcknowledged) {
    TestNodes nodes(4);
    const TopicId topic = nodes.create_topic(2);
    nodes.append(topic, "a");
    nodes.lose = [](const Message& message) { return message.to == 1; };
    EXPECT_EQ(outcome(nodes, nodes.append(topic, "b")), AppendOutcome::kCommitted);
    nodes.stop(2);
    nodes.lose = nullptr;
    nodes.run(60);
    ASSERT_EQ(nodes.last(topic).number, 2u);
    EXPECT_EQ(nodes.last(topic).state, SegmentState::kOpen);
    EXPECT_EQ(nodes.state().topic(topic)->first().length, 2u);
    EXPECT_GE(nodes.state().topic(topic)->first().replicas.size(), 2u);
    EXPECT_EQ(outcome(nodes, nodes.append(topic, "c")), AppendOutcome::kCommitted);
    EXPECT_EQ(nodes.read_all(topic), (Records{"a", "b", "c"}));
}

TEST(SegmentNode, ALeaderWhoseProcessEndedIsReplacedAtOnce) {
    TestNodes nodes(3);
    const TopicId topic = nodes.create_topic(2);
    nodes.append(topic, "a");
    nodes.stop(2);
    nodes.node(1).node_lost(2);
    nodes.settle();
    ASSERT_EQ(nodes.last(topic).number, 2u) << "without a tick";
    EXPECT_EQ(outcome(nodes, nodes.append(topic, "b")), AppendOutcome::kCommitted);
    EXPECT_EQ(nodes.read_all(topic), (Records{"a", "b"}));
}

TEST(SegmentNode, AHintThatIsWrongCostsATakeOverAndNothingElse) {
    TestNodes nodes(3);
    const TopicId topic = nodes.create_topic(2);
    nodes.append(topic, "a");
    nodes.node(1).node_lost(2);
    nodes.settle();
    EXPECT_EQ(nodes.state().node(2)->state, NodeState::kDown);
    nodes.run(2);
    EXPECT_EQ(outcome(nodes, nodes.append(topic, "b")), AppendOutcome::kCommitted);
    EXPECT_EQ(nodes.state().node(2)->state, NodeState::kLive) << "it was heard again";
    EXPECT_EQ(nodes.read_all(topic), (Records{"a", "b"}));
}

TEST(SegmentNode, ANewControllerKnowsWhoWasSilentBefore) {
    TestNodes nodes(3);
    const TopicId topic = nodes.create_topic(1);
    nodes.append(topic, "a");
    nodes.run(5);
    nodes.stop(1);  // The controller, too.
    nodes.run(9);
    nodes.node(2).set_controller(true);
    nodes.settle();
    EXPECT_EQ(nodes.state().node(1)->state, NodeState::kLive) << "it may be late";
    nodes.run(2);
    EXPECT_EQ(nodes.last(topic).number, 2u);
    EXPECT_EQ(outcome(nodes, nodes.append(topic, "b")), AppendOutcome::kCommitted);
}

TEST(SegmentNode, AControllerThatWasTakenForDeadMakesItselfLiveAgain) {
    TestNodes nodes(3);
    nodes.stop(2);
    nodes.node(1).set_controller(false);
    nodes.node(3).set_controller(true);
    nodes.run(5);
    nodes.start(2);
    nodes.node(3).set_controller(false);
    nodes.node(2).set_controller(true);
    nodes.run(2);
    nodes.node(2).set_controller(false);
    nodes.apply(SetNodeState{2, NodeState::kDown, nodes.state().node(2)->version});
    nodes.node(2).set_controller(true);
    nodes.run(20);
    EXPECT_EQ(nodes.state().node(2)->state, NodeState::kLive);
}

TEST(SegmentNode, ANewControllerThatHeardNobodyForLongGivesEverybodyAMoment) {
    TestNodes nodes(3);
    nodes.create_topic(1);
    nodes.run(2);
    nodes.lose = [](const Message& message) { return message.to == 2 && message.from != 2; };
    nodes.run(40);
    nodes.lose = nullptr;
    nodes.node(1).set_controller(false);
    nodes.node(2).set_controller(true);
    nodes.run(20);
    for (const NodeId id : {1, 2, 3}) {
        EXPECT_EQ(nodes.state().node(id)->state, NodeState::kLive) << id;
    }
    EXPECT_EQ(nodes.state().data().topics.begin()->second.last().number, 1u);
}

TEST(SegmentNode, AFullSegmentRollsOverWithoutWaitingForATick) {
    TestNodes nodes(3);
    TopicConfig config;
    config.limits.max_records = 2;
    const TopicId topic = nodes.create_topic(1, config);
    nodes.append(topic, "a");
    nodes.append(topic, "b");
    EXPECT_EQ(outcome(nodes, nodes.append(topic, "c")), AppendOutcome::kBusy);
    ASSERT_EQ(nodes.last(topic).number, 2u);
    EXPECT_EQ(outcome(nodes, nodes.append(topic, "c")), AppendOutcome::kCommitted);
}

TEST(SegmentNode, ADrainedLeaderHandsOverWithoutWaitingForATick) {
    TestNodes nodes(3);
    const TopicId topic = nodes.create_topic(1);
    nodes.append(topic, "a");
    nodes.run();
    nodes.apply(SetNodeState{1, NodeState::kDraining, nodes.state().node(1)->version});
    nodes.settle();
    EXPECT_EQ(nodes.last(topic).number, 2u);
    EXPECT_NE(nodes.last(topic).leader.node, 1u);
    EXPECT_EQ(nodes.state().topic(topic)->first().replicas.size(), 3u);
}

TEST(SegmentNode, ALeaderThatNobodyCanFollowGoesOn) {
    TestNodes nodes(3);
    const TopicId topic = nodes.create_topic(1);
    for (const NodeId id : {3, 2, 1}) {
        nodes.apply(SetNodeState{id, NodeState::kDraining, nodes.state().node(id)->version});
    }
    nodes.run(3);
    ASSERT_EQ(nodes.last(topic).number, 1u);
    EXPECT_EQ(outcome(nodes, nodes.append(topic, "a")), AppendOutcome::kCommitted);
}

TEST(SegmentNode, ARestartedLeaderDoesNotGoOnInItsSegment) {
    TestNodes nodes(3);
    const TopicId topic = nodes.create_topic(2);
    nodes.append(topic, "a");
    nodes.stop(2);
    nodes.lose = [](const Message& message) {
        return std::holds_alternative<FenceRequest>(message.body);
    };
    nodes.start(2);
    EXPECT_EQ(outcome(nodes, nodes.append(topic, "b")), AppendOutcome::kNotLeader);
    nodes.lose = nullptr;
    nodes.run(30);
    EXPECT_EQ(nodes.last(topic).number, 2u);
    EXPECT_EQ(outcome(nodes, nodes.append(topic, "b")), AppendOutcome::kCommitted);
    EXPECT_EQ(nodes.read_all(topic), (Records{"a", "b"}));
}

// Broker 2 leads.  Its output is taken from it, so that it never applies a rollover.
class FollowerAheadOfTheLeader : public ::testing::Test {
protected:
    FollowerAheadOfTheLeader() {
        nodes_.append(topic_, "a");
        nodes_.run();
    }

    bool proposes_rollover() {
        return std::ranges::any_of(leader_.take_output().proposals, [](const CommandBody& body) {
            return std::holds_alternative<SealAndOpen>(body);
        });
    }

    void follower_reports_seal() {
        const Segment& segment = nodes_.last(topic_);
        leader_.step({1, 2,
                      AppendReply{.key = {topic_, segment.number},
                                  .epoch = segment.epoch,
                                  .disk = segment.replica(1)->disk,
                                  .status = AppendStatus::kSealed}});
        ASSERT_TRUE(leader_.leader(topic_)->fenced());
    }

    void tick(std::uint32_t count) {
        while (count-- > 0) leader_.tick(nodes_.wall_ms);
    }

    AppendOutcome append() {
        leader_.append(99, topic_, {.records = 1, .data = Payload(std::string("b"))});
        return leader_.take_output().appends.at(0).outcome;
    }

    TestNodes nodes_{3};
    const TopicId topic_ = nodes_.create_topic(2);
    SegmentNode& leader_ = nodes_.node(2);
};

TEST_F(FollowerAheadOfTheLeader, AppendsWaitForTheLeadersOwnRolloverButNotForever) {
    leader_.request_rollover(topic_);
    ASSERT_TRUE(proposes_rollover());
    follower_reports_seal();
    EXPECT_EQ(append(), AppendOutcome::kBusy);
    tick(SegmentNodeOptions().drain_ticks);
    EXPECT_EQ(append(), AppendOutcome::kNotLeader);
}

TEST_F(FollowerAheadOfTheLeader, AppendsAlsoWaitForARolloverThatLeftAFollowerBehind) {
    nodes_.lose = [](const Message& message) { return message.to == 3; };
    ASSERT_EQ(outcome(nodes_, nodes_.append(topic_, "a")), AppendOutcome::kCommitted);
    leader_.request_rollover(topic_);
    ASSERT_FALSE(proposes_rollover());
    tick(SegmentNodeOptions().propose_ticks);
    ASSERT_TRUE(proposes_rollover());
    follower_reports_seal();
    EXPECT_EQ(append(), AppendOutcome::kBusy);
}

TEST_F(FollowerAheadOfTheLeader, AppendsAreRejectedAfterASealThatTheLeaderDidNotPropose) {
    follower_reports_seal();
    for (int i = 0; i < 30; ++i) {
        EXPECT_EQ(append(), AppendOutcome::kNotLeader);
        tick(1);
    }
}

TEST(SegmentNode, APausedLeaderIsFencedAndItsLateAppendHasNoKnownOutcome) {
    TestNodes nodes(4);
    const TopicId topic = nodes.create_topic(2);
    nodes.append(topic, "a");
    // Node 2 hears and says nothing, and does not apply the metadata: the others go on.
    const auto isolated = [](const Message& m) {
        return m.to != m.from && (m.to == 2 || m.from == 2);
    };
    nodes.lose = isolated;
    nodes.node(2).append(50, topic, Batch{.records = 1, .data = Payload("late")});
    nodes.run(60);
    EXPECT_EQ(nodes.last(topic).number, 2u);
    nodes.lose = nullptr;
    nodes.run(10);
    EXPECT_EQ(outcome(nodes, 50), AppendOutcome::kOutcomeUnknown);
    EXPECT_EQ(nodes.read_all(topic), (Records{"a"}));
}

TEST(SegmentNode, MissingCopiesOfSealedSegmentsAreMadeElsewhere) {
    TestNodes nodes(4);
    TopicConfig config;
    config.limits.max_records = 2;
    const TopicId topic = nodes.create_topic(1, config);
    nodes.append(topic, "a");
    nodes.append(topic, "b");
    nodes.run(2);
    nodes.stop(3);
    nodes.run(300);
    const Segment& first = nodes.state().topic(topic)->first();
    EXPECT_EQ(first.replicas, (std::vector{copy_on(1), copy_on(2), copy_on(4)}));
    EXPECT_TRUE(nodes.node(4).holds_complete({topic, 1}));
    // The node comes back: its copy is no longer wanted and goes.
    nodes.start(3);
    EXPECT_FALSE(nodes.disk(3).copies.contains({topic, 1}));
}

TEST(SegmentNode, ARepairWhoseSourceDiesGoesOnFromAnotherHolder) {
    TestNodes nodes(4);
    TopicConfig config;
    config.limits.max_records = 2;
    const TopicId topic = nodes.create_topic(1, config);
    nodes.append(topic, "a");
    nodes.append(topic, "b");
    nodes.run(2);
    const SegmentKey key{topic, 1};
    ASSERT_EQ(nodes.state().topic(topic)->first().state, SegmentState::kSealed);
    std::vector<NodeId> sources;
    nodes.lose = [&](const Message& message) {
        const bool asks = std::holds_alternative<ReadRequest>(message.body) && message.from == 4;
        if (asks) sources.push_back(message.to);
        return asks;
    };
    nodes.node(4).step({1, 4, CopyRequest{key}});
    nodes.settle();
    ASSERT_EQ(sources, (std::vector<NodeId>{2}));
    nodes.lose = nullptr;
    nodes.stop(2);
    nodes.run(300);
    EXPECT_EQ(nodes.state().topic(topic)->first().replicas,
              (std::vector{copy_on(1), copy_on(3), copy_on(4)}));
    EXPECT_TRUE(nodes.node(4).holds_complete(key));
}

// Of two damaged copies each may have what the other lacks.
TEST(SegmentNode, ADamagedCopyIsMadeAnewOnceAnotherIsSeenToBeWhole) {
    TestNodes nodes(3);
    TopicConfig config;
    config.limits.max_records = 2;
    const TopicId topic = nodes.create_topic(1, config);
    nodes.append(topic, "a");
    nodes.append(topic, "b");
    nodes.run(2);
    const SegmentKey key{topic, 1};
    const auto last_of = [&](NodeId id) -> Payload& {
        return nodes.disk(id).copies.at(key).batches.back().data;
    };
    last_of(1) = last_of(2) = last_of(3) = Payload("?");
    nodes.node(1).found_damaged(key);
    nodes.run(500);
    EXPECT_TRUE(nodes.node(1).replica(key)->damaged());
    EXPECT_EQ(nodes.disk(1).copies.at(key).batches.size(), 2U);

    last_of(3) = Payload("b");
    nodes.run(500);
    EXPECT_TRUE(nodes.node(1).holds_complete(key));
    EXPECT_FALSE(nodes.node(1).replica(key)->damaged());
    EXPECT_EQ(last_of(1).text(), "b");
    EXPECT_EQ(nodes.state().topic(topic)->first().replicas.size(), 3U);
}

// It could not go, so nothing is read for it.
TEST(SegmentNode, ADamagedCopyStaysWhileTheOthersAreTooFew) {
    TestNodes nodes(3);
    TopicConfig config;
    config.limits.max_records = 2;
    const TopicId topic = nodes.create_topic(1, config);
    nodes.append(topic, "a");
    nodes.append(topic, "b");
    nodes.run(2);
    const SegmentKey key{topic, 1};
    nodes.stop(2);
    nodes.run(300);
    std::size_t reads = 0;
    nodes.lose = [&](const Message& message) {
        reads += std::holds_alternative<ReadRequest>(message.body) && message.from == 1 ? 1U : 0U;
        return false;
    };
    nodes.node(1).found_damaged(key);
    nodes.run(500);
    EXPECT_TRUE(nodes.node(1).replica(key)->damaged());
    EXPECT_EQ(reads, 0U);

    nodes.start(2);
    nodes.run(500);
    EXPECT_FALSE(nodes.node(1).replica(key)->damaged());
    EXPECT_TRUE(nodes.node(1).holds_complete(key));
    EXPECT_GT(reads, 0U);
}

TEST(SegmentNode, ACorruptReplicaThatTheQuorumNeedsIsRebuiltOnlyFromASoundOne) {
    TestNodes nodes(2);
    const TopicId topic =
        nodes.create_topic(1, {.replication_factor = 2, .limits = {.max_records = 2}});
    nodes.append(topic, "a");
    nodes.append(topic, "b");
    nodes.run(2);
    const SegmentKey key{topic, 1};
    nodes.node(1).found_damaged(key);
    nodes.run(500);
    EXPECT_TRUE(nodes.node(1).holds_complete(key));

    for (const NodeId id : {1U, 2U}) nodes.node(id).found_damaged(key);
    nodes.run(500);
    for (const NodeId id : {1U, 2U}) EXPECT_EQ(nodes.node(id).damaged_copies(), 1U);
}

TEST(SegmentNode, ACorruptReplicaOfAManualAssignmentIsRebuiltInPlace) {
    TestNodes nodes(3);
    const TopicConfig config{
        .replication_factor = 2, .limits = {.max_records = 2}, .assigned = {1, 2}};
    const auto first = place_segment(nodes.state().data(), {.config = config});
    const TopicId topic = nodes.apply(CreateTopic{"t", config, first.value()}).topic;
    nodes.append(topic, "a");
    nodes.append(topic, "b");
    nodes.run(2);
    const SegmentKey key{topic, 1};
    nodes.node(2).found_damaged(key);
    nodes.run(500);
    EXPECT_EQ(nodes.node(2).damaged_copies(), 0U);
    EXPECT_TRUE(nodes.node(2).holds_complete(key));
    EXPECT_FALSE(nodes.node(3).stored_end(key));
}

TEST(SegmentNode, AnOpenSegmentWithADamagedCopyIsSucceeded) {
    TestNodes nodes(3);
    const TopicId topic = nodes.create_topic(1);
    nodes.append(topic, "a");
    nodes.run(2);
    nodes.node(3).found_damaged({topic, 1});
    nodes.run(500);
    EXPECT_EQ(nodes.last(topic).number, 2U);
    EXPECT_TRUE(nodes.node(3).holds_complete({topic, 1}));
    EXPECT_FALSE(nodes.node(3).replica({topic, 1})->damaged());
    EXPECT_EQ(outcome(nodes, nodes.append(topic, "b")), AppendOutcome::kCommitted);
}

TEST(SegmentNode, TooFewRepliesLeaveTheSegmentSealingAndWhatIsReadableStaysReadable) {
    TestNodes nodes(3);
    const TopicId topic = nodes.create_topic(2);
    nodes.append(topic, "a");
    nodes.run(1);
    nodes.stop(2);
    nodes.stop(3);
    nodes.run(100);
    EXPECT_EQ(nodes.last(topic).state, SegmentState::kSealing);
    EXPECT_EQ(nodes.node(1).readable_length({topic, 1}), 1u);
    const auto stuck = nodes.node(1).controller().stuck();
    ASSERT_EQ(stuck.size(), 1u);
    EXPECT_EQ(stuck.begin()->second.kept.content.length, 1u) << "what an operator could keep";
    nodes.start(3);
    nodes.run(60);
    EXPECT_EQ(nodes.last(topic).number, 2u);
    EXPECT_EQ(nodes.read_all(topic), (Records{"a"}));
}

TEST(SegmentNode, ASegmentIsNotSealedOnOneDiskWhileTheOthersAreTakenForDead) {
    TestNodes nodes(3);
    const TopicId topic = nodes.create_topic(2);
    EXPECT_EQ(outcome(nodes, nodes.append(topic, "a")), AppendOutcome::kCommitted);
    nodes.lose = [](const Message& message) {
        return message.from == 3 && std::holds_alternative<HealthHeartbeat>(message.body);
    };
    nodes.run(30);
    ASSERT_FALSE(nodes.state().node(3)->serves());
    const SegmentNumber last = nodes.last(topic).number;
    EXPECT_EQ(outcome(nodes, nodes.append(topic, "b")), AppendOutcome::kCommitted);
    ASSERT_EQ(nodes.last(topic).leader.node, 2U);
    nodes.stop(2);
    nodes.lose = [](const Message& message) { return message.from == 3; };
    nodes.run(100);
    EXPECT_EQ(nodes.state().segment({topic, last})->state, SegmentState::kSealing);
    nodes.lose = nullptr;
    nodes.run(60);
    EXPECT_EQ(nodes.state().segment({topic, last})->state, SegmentState::kSealed);
    EXPECT_EQ(nodes.state().segment({topic, last})->replicas.size(), 2U);
    EXPECT_EQ(nodes.read_all(topic), (Records{"a", "b"}));
}

TEST(SegmentNode, ARejectedSealRestartsInANewEpoch) {
    TestNodes nodes(3);
    const TopicId topic = nodes.create_topic(2);
    const SegmentKey key{topic, 1};
    ASSERT_EQ(outcome(nodes, nodes.append(topic, "a")), AppendOutcome::kCommitted);
    nodes.node(1).set_controller(false);
    nodes.node(3).set_controller(true);
    // Both survivors respond to the fence request, but the seal is rejected, because its first
    // replica is marked as down just before.
    Seal rejected;
    nodes.watch_proposals = [&](const std::vector<CommandBody>& proposals) {
        for (const CommandBody& proposal : proposals) {
            const auto* const seal = std::get_if<Seal>(&proposal);
            if (seal == nullptr) continue;
            rejected = *seal;
            const Node& first = *nodes.state().node(seal->holders.front().node);
            nodes.apply(SetNodeState{first.id, NodeState::kDown, first.version});
        }
    };
    nodes.stop(2);
    nodes.run(30);
    nodes.watch_proposals = nullptr;
    ASSERT_EQ(rejected.holders, (std::vector{copy_on(1), copy_on(3)}));
    ASSERT_EQ(nodes.state().segment(key)->state, SegmentState::kSealing);

    nodes.stop(1);
    nodes.start(2);
    nodes.run(300);
    ASSERT_EQ(nodes.state().segment(key)->state, SegmentState::kSealed);
    EXPECT_GT(nodes.state().segment(key)->epoch, rejected.expect_epoch);
    EXPECT_EQ(outcome(nodes, nodes.append(topic, "b")), AppendOutcome::kCommitted);
    EXPECT_EQ(nodes.read_all(topic), (Records{"a", "b"}));
}

TEST(SegmentNode, AnEmptyAnswerIsConfirmedByARoundOrNotAtAll) {
    TestNodes nodes(3);
    const TopicId topic = nodes.create_topic(1);
    nodes.append(topic, "a");
    nodes.node(1).confirm_read(70, topic);
    nodes.settle();
    ASSERT_TRUE(nodes.read_done(70));
    EXPECT_TRUE(nodes.read_done(70)->confirmed);
    EXPECT_EQ(nodes.read_done(70)->end, Offset{1});
    nodes.lose = [](const Message& message) { return message.from != message.to; };
    nodes.node(1).confirm_read(71, topic);
    nodes.settle();
    EXPECT_FALSE(nodes.read_done(71)) << "nobody but itself answered";
    nodes.lose = nullptr;
    nodes.run(2);
    EXPECT_TRUE(nodes.read_done(71)->confirmed);
}

TEST(SegmentNode, ARetryAfterALeaderChangeIsRecognised) {
    EXPECT_EQ(retry_after_leader_change(), "");
}

// Node 2 leads twice, and is answered the second time what it asked the first time.
TEST(SegmentNode, ALateAnswerAboutProducersIsNotTakenForTheLaterOne) {
    TestNodes nodes(2);
    const Node& first = *nodes.state().node(1);
    const NextSegment next{.leader = {1, first.boot}, .replicas = {{1, first.disk}}};
    const TopicConfig alone{.replication_factor = 1, .ack_quorum = 1, .min_ack = 1};
    const TopicId topic = nodes.apply(CreateTopic{"t", alone, next}).topic;
    ASSERT_NE(topic, 0U);
    nodes.settle();
    const auto batch = [](std::uint32_t sequence) {
        return Batch{.records = 1, .producer = {7, 0, sequence}, .data = Payload("x")};
    };
    std::optional<Message> late;
    nodes.lose = [&](const Message& message) {
        if (!late && std::holds_alternative<ProducersReply>(message.body)) late = message;
        return false;
    };
    for (std::uint32_t sequence = 0; sequence < 3; ++sequence) {
        const NodeId leader = nodes.last(topic).leader.node;
        EXPECT_EQ(outcome(nodes, nodes.append(topic, batch(sequence))), AppendOutcome::kCommitted);
        if (sequence == 2) {
            nodes.lose = [](const Message& message) {
                return std::holds_alternative<ProducersReply>(message.body);
            };
        }
        nodes.node(leader).transfer(topic, 3 - leader);
        nodes.run(8);
        ASSERT_EQ(nodes.last(topic).leader.node, 3 - leader);
    }
    ASSERT_TRUE(late);
    nodes.node(2).step(*late);
    EXPECT_EQ(nodes.node(2).leader(topic), nullptr);
    nodes.lose = nullptr;
    nodes.run(8);
    const auto again = nodes.done(nodes.append(topic, batch(1)));
    ASSERT_TRUE(again);
    EXPECT_EQ(again->outcome, AppendOutcome::kDuplicate);
    EXPECT_EQ(again->offset, Offset{1});
}

// The copy may have been given up before the restart, after a seal that this metadata lacks.
TEST(SegmentNode, ARestartedNodeMakesNoCopyByOldMetadata) {
    TestNodes nodes(3);
    const SegmentKey key{nodes.create_topic(1), 1};
    const Node before = *nodes.state().node(3);
    const BootId boot = before.boot + 1'000;
    SegmentNode restarted({.id = 3, .boot = boot, .disk = before.disk}, nodes.state(), {});
    restarted.metadata_replaced();
    restarted.step({1, 3, AppendRequest{.key = key, .epoch = nodes.last(key.topic).epoch}});
    const Output output = restarted.take_output();
    ASSERT_EQ(output.messages.size(), 1U);
    const auto* reply = std::get_if<AppendReply>(&output.messages.front().body);
    ASSERT_NE(reply, nullptr);
    EXPECT_EQ(reply->status, AppendStatus::kUnknown);
    EXPECT_EQ(restarted.replica(key), nullptr);

    nodes.apply(UpsertNode{.id = 3, .boot = boot, .disk = before.disk, .expect_boot = before.boot});
    restarted.tick(1);
    EXPECT_NE(restarted.replica(key), nullptr);
}

// A restarted broker replays metadata from before the repairs that gave it its replicas.
TEST(SegmentNode, ARestartedBrokerDeletesNoReplicaUntilItsMetadataIsCurrent) {
    TestNodes nodes(4);
    const SegmentKey key{nodes.create_topic(1, {.limits = {.max_records = 2}}), 1};
    nodes.append(key.topic, "a");
    nodes.append(key.topic, "b");
    nodes.run(2);
    const Segment sealed = *nodes.state().segment(key);
    ASSERT_EQ(sealed.state, SegmentState::kSealed);
    ASSERT_EQ(sealed.replicas, TestState::all_three());
    const Node before = *nodes.state().node(4);
    const BootId boot = before.boot + 1'000;
    RestoredReplica repaired{.promised = sealed.epoch};
    repaired.trusted = {sealed.length, sealed.bytes, sealed.chain};
    SegmentNode restarted({.id = 4, .boot = boot, .disk = before.disk}, nodes.state(),
                          {{key, repaired}});
    const auto deletes_replica = [&] {
        restarted.tick(1);
        return std::ranges::any_of(restarted.take_output().writes, [&](const DiskWrite& write) {
            return write.key == key && std::holds_alternative<RemoveCopy>(write.operation);
        });
    };
    restarted.metadata_replaced();
    EXPECT_FALSE(deletes_replica());

    // The current metadata does not name the replica either.
    ASSERT_TRUE(nodes.apply(upsert(4, boot, before.boot)).applied());
    EXPECT_TRUE(deletes_replica());
}

TEST(SegmentNode, AFailedDiskTakesItsCopyOutAndTheTopicGoesOn) {
    TestNodes nodes(4);
    const TopicId topic = nodes.create_topic(1);
    nodes.append(topic, "a");
    nodes.node(2).write_failed({topic, 1});
    nodes.settle();
    EXPECT_EQ(outcome(nodes, nodes.append(topic, "b")), AppendOutcome::kCommitted);
    nodes.run(10);
    EXPECT_EQ(nodes.last(topic).number, 2u) << "a segment with a healthy set";
    EXPECT_EQ(nodes.read_all(topic), (Records{"a", "b"}));
}

TEST(SegmentNode, AFailedFollowerNeitherConfirmsNorDeposesItsLeader) {
    TestNodes nodes(3);
    const TopicId topic = nodes.create_topic(1);
    nodes.append(topic, "a");
    nodes.node(2).write_failed({topic, 1});
    nodes.lose = [](const Message& message) { return message.from == 3; };
    nodes.node(1).confirm_read(70, topic);
    nodes.settle();
    EXPECT_FALSE(nodes.read_done(70));
    nodes.lose = nullptr;
    EXPECT_EQ(outcome(nodes, nodes.append(topic, "b")), AppendOutcome::kCommitted);
}

TEST(SegmentNode, AFencedLeaderWhoseSegmentStaysOpenAsksForTheSeal) {
    TestNodes nodes(3);
    const TopicId topic = nodes.create_topic(1);
    nodes.append(topic, "a");
    const Segment first = nodes.last(topic);
    nodes.node(1).step({2, 1,
                        ConfirmReply{.key = {topic, 1},
                                     .epoch = first.epoch,
                                     .disk = first.replica(2)->disk,
                                     .round = 1,
                                     .confirmed = false}});
    nodes.run(200);
    EXPECT_EQ(outcome(nodes, nodes.append(topic, "b")), AppendOutcome::kCommitted);
    EXPECT_EQ(nodes.read_all(topic), (Records{"a", "b"}));
}

TEST(SegmentNode, ARolloverGoesOnWithoutAHolderThatIsGoneForGood) {
    TestNodes nodes(4);
    const TopicId topic = nodes.create_topic(1);
    EXPECT_EQ(outcome(nodes, nodes.append(topic, "a")), AppendOutcome::kCommitted);
    nodes.run();
    // All three have everything; then one of them is lost.
    nodes.stop(3);
    nodes.run(15);
    ASSERT_EQ(nodes.state().node(3)->state, NodeState::kDown);
    const SetNodeState drain{1, NodeState::kDraining, nodes.state().node(1)->version};
    ASSERT_TRUE(nodes.apply(drain).applied());
    nodes.run(20);
    EXPECT_EQ(nodes.last(topic).number, 2u);
    EXPECT_EQ(nodes.read_all(topic), (Records{"a"}));
}

TEST(SegmentNode, AnIdleSegmentThatLostACopyIsSucceededByOneThatHasThem) {
    TestNodes nodes(4);
    const TopicId topic = nodes.create_topic(1);
    EXPECT_EQ(outcome(nodes, nodes.append(topic, "a")), AppendOutcome::kCommitted);
    nodes.run();
    nodes.stop(3);
    nodes.run(40);
    EXPECT_EQ(nodes.last(topic).number, 1u) << "it may come back";
    nodes.run(40);
    EXPECT_EQ(nodes.last(topic).number, 2u);
    EXPECT_FALSE(nodes.last(topic).has_replica(3));
    EXPECT_EQ(nodes.last(topic).replicas.size(), 3u);
}

TEST(SegmentNode, ASegmentThatOpenedWithTooFewCopiesIsSucceededWhenANodeComesBack) {
    TestNodes nodes(3);
    nodes.stop(3);
    nodes.run(15);
    const NextSegment next{.leader = {1, nodes.state().node(1)->boot},
                           .replicas = {copy_on(1), copy_on(2)}};
    const TopicId topic = nodes.apply(CreateTopic{"t", {}, next}).topic;
    EXPECT_EQ(outcome(nodes, nodes.append(topic, "a")), AppendOutcome::kCommitted);
    nodes.run(100);
    ASSERT_EQ(nodes.last(topic).replicas.size(), 2u);
    nodes.start(3);
    nodes.run(100);
    EXPECT_EQ(nodes.last(topic).number, 2u);
    EXPECT_EQ(nodes.last(topic).replicas.size(), 3u);
    nodes.run(200);
    EXPECT_EQ(nodes.last(topic).number, 2u) << "and then it is at rest";
}

TEST(SegmentNode, ALeaderWhoseOnlyFollowerIsDeadDoesNotWaitForIt) {
    TestNodes nodes(3);
    const NextSegment next{.leader = {1, nodes.state().node(1)->boot},
                           .replicas = {copy_on(1), copy_on(2)}};
    const TopicId topic = nodes.apply(CreateTopic{"t", {}, next}).topic;
    ASSERT_NE(topic, 0U);
    nodes.settle();
    EXPECT_EQ(outcome(nodes, nodes.append(topic, "a")), AppendOutcome::kCommitted);
    nodes.stop(2);
    nodes.append(topic, "b");
    nodes.node(1).node_lost(2);
    nodes.run(8);
    ASSERT_EQ(nodes.last(topic).number, 2U);
    EXPECT_EQ(outcome(nodes, nodes.append(topic, "c")), AppendOutcome::kCommitted);
    EXPECT_EQ(nodes.read_all(topic), (Records{"a", "b", "c"}));
}

TEST(SegmentNode, ALeaderStaysWhileItsFollowersGoAndComeBack) {
    TestNodes nodes(3);
    const TopicId topic = nodes.create_topic(1);
    nodes.stop(3);
    nodes.append(topic, "a");
    nodes.run(100);
    ASSERT_FALSE(nodes.state().node(3)->serves());
    EXPECT_EQ(nodes.last(topic).leader.node, 1U);
    nodes.start(3);
    nodes.run(100);
    ASSERT_EQ(nodes.last(topic).replicas.size(), 3U);
    EXPECT_EQ(nodes.last(topic).leader.node, 1U);
}

TEST(SegmentNode, DeletedTopicsAndDroppedSegmentsLeaveTheDisk) {
    TestNodes nodes(3);
    const TopicId topic = nodes.create_topic(1);
    nodes.append(topic, "a");
    ASSERT_TRUE(nodes.disk(2).copies.contains({topic, 1}));
    nodes.apply(DeleteTopic{topic, nodes.state().topic(topic)->version});
    nodes.settle();
    for (NodeId id = 1; id <= 3; ++id) EXPECT_TRUE(nodes.disk(id).copies.empty()) << id;
}

}  // namespace
}  // namespace walrus::cluster
