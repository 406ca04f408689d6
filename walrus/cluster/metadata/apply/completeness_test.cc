// The form of ChangeReplicas that records whether a listed replica is complete.
#include <gtest/gtest.h>

#include "walrus/cluster/metadata/snapshot_codec.h"
#include "walrus/cluster/metadata/test_cluster_state.h"

namespace walrus::cluster {
namespace {

// The partition has a sealed and an open segment, each on the brokers 1, 2 and 3.
class CompletenessTest : public ::testing::Test {
protected:
    static constexpr SegmentNumber kSealed = 1;
    static constexpr SegmentNumber kOpen = 2;

    CompletenessTest() { EXPECT_EQ(seal(kSealed, TestState::all_three()), Outcome::kApplied); }

    void set_version(ClusterVersion version) {
        t_.run(set_version_state(
            {version, version, false, version_state(t_.state.data()).entry_version}));
    }
    const Segment& segment(SegmentNumber number) const { return t_.segment(topic_, number); }
    // Applies the command, and checks that the resulting state survives a snapshot.
    Outcome run(const CommandBody& body) {
        const Outcome outcome = t_.run(body).outcome;
        const auto restored = decode_snapshot(as_bytes(t_.state.snapshot()));
        EXPECT_TRUE(restored && restored->topics == t_.state.data().topics);
        return outcome;
    }
    Outcome seal(SegmentNumber number, const std::vector<ReplicaId>& holders) {
        return run(SealAndOpen{{topic_, number},
                               segment(number).epoch,
                               {10, 100, ChainHash{1}},
                               holders,
                               TestState::next_on(1)});
    }
    ChangeReplicas complete(SegmentNumber number, NodeId node) const {
        return {{topic_, number}, segment(number).version, {copy_on(node)}, {}, {node, 100 + node}};
    }
    ChangeReplicas incomplete(SegmentNumber number, NodeId node) const {
        ChangeReplicas command = complete(number, node);
        command.add[0].disk = kNoDisk;
        return command;
    }
    void set_state(NodeId node, NodeState state) {
        EXPECT_EQ(run(SetNodeState{node, state, t_.state.node(node)->version}), Outcome::kApplied);
    }

    TestState t_;
    TopicId topic_ = t_.create();
};

TEST_F(CompletenessTest, ASealedReplicaKeepsItsPlaceWhileItIsIncomplete) {
    ASSERT_EQ(run(incomplete(kSealed, 2)), Outcome::kApplied);
    EXPECT_EQ(segment(kSealed).replicas, (std::vector{copy_on(1), {2, kNoDisk}, copy_on(3)}));
    EXPECT_EQ(segment(kSealed).version, t_.state.applied_index());
    EXPECT_FALSE(segment(kSealed).has_complete_replica(2));
    ASSERT_EQ(run(complete(kSealed, 2)), Outcome::kApplied);
    EXPECT_EQ(segment(kSealed).replicas, TestState::all_three());
}

TEST_F(CompletenessTest, AnUnsealedSegmentOnlyMarksItsReplicaUntilTheSeal) {
    ASSERT_EQ(run(incomplete(kOpen, 3)), Outcome::kApplied);
    ASSERT_EQ(run(incomplete(kOpen, 2)), Outcome::kApplied);
    EXPECT_EQ(segment(kOpen).failed_replicas, 0b110);
    EXPECT_EQ(segment(kOpen).replicas, TestState::all_three());
    ASSERT_EQ(run(complete(kOpen, 2)), Outcome::kApplied);
    EXPECT_TRUE(segment(kOpen).has_complete_replica(2));
    EXPECT_FALSE(segment(kOpen).has_complete_replica(3));
    ASSERT_EQ(seal(kOpen, {copy_on(1), copy_on(2)}), Outcome::kApplied);
    EXPECT_EQ(segment(kOpen).failed_replicas, 0);
}

TEST_F(CompletenessTest, AFailedReplicaStaysIncompleteIfTheLeaderNamesItAsAHolder) {
    ASSERT_EQ(run(incomplete(kOpen, 3)), Outcome::kApplied);
    ASSERT_EQ(seal(kOpen, TestState::all_three()), Outcome::kApplied);
    EXPECT_EQ(segment(kOpen).replicas, (std::vector{copy_on(1), copy_on(2), {3, kNoDisk}}));
}

TEST_F(CompletenessTest, AReplicaThatFailsDuringAFailoverStaysIncompleteAfterTheSeal) {
    ASSERT_EQ(run(BeginSeal{{topic_, kOpen}, segment(kOpen).epoch}), Outcome::kApplied);
    ASSERT_EQ(run(incomplete(kOpen, 3)), Outcome::kApplied);
    ASSERT_EQ(run(Seal{{topic_, kOpen},
                       segment(kOpen).epoch,
                       {10, 100, ChainHash{1}},
                       {copy_on(2), copy_on(3)}}),
              Outcome::kApplied);
    EXPECT_EQ(segment(kOpen).replicas, (std::vector{copy_on(2), {3, kNoDisk}}));
}

TEST_F(CompletenessTest, AReportThatChangesNothingIsRejected) {
    for (const SegmentNumber number : {kSealed, kOpen}) {
        EXPECT_EQ(run(complete(number, 2)), Outcome::kInvalid);
        ASSERT_EQ(run(incomplete(number, 2)), Outcome::kApplied);
        EXPECT_EQ(run(incomplete(number, 2)), Outcome::kInvalid);
        EXPECT_FALSE(segment(number).has_complete_replica(2));
    }
}

TEST_F(CompletenessTest, ADelayedReportIsRejected) {
    ASSERT_EQ(run(incomplete(kSealed, 2)), Outcome::kApplied);
    const ChangeReplicas delayed = complete(kSealed, 2);
    ASSERT_EQ(run(delayed), Outcome::kApplied);
    ASSERT_EQ(run(incomplete(kSealed, 2)), Outcome::kApplied);
    EXPECT_EQ(run(delayed), Outcome::kStaleVersion);
}

TEST_F(CompletenessTest, ABrokerReportsOnlyItsOwnListedReplica) {
    ChangeReplicas foreign = incomplete(kSealed, 2);
    foreign.holder = {1, 101};
    EXPECT_EQ(run(foreign), Outcome::kStaleNode);
    ASSERT_EQ(run(upsert(4)), Outcome::kApplied);
    EXPECT_EQ(run(incomplete(kSealed, 4)), Outcome::kStaleNode);
    EXPECT_EQ(segment(kSealed).replicas, TestState::all_three());
}

TEST_F(CompletenessTest, AnUnregisteredRunReportsALossButNoRecovery) {
    set_state(2, NodeState::kDown);
    ChangeReplicas loss = incomplete(kSealed, 2);
    loss.holder.boot = 999;
    ASSERT_EQ(run(loss), Outcome::kApplied);
    EXPECT_EQ(run(complete(kSealed, 2)), Outcome::kStaleNode) << "the broker is down";
    set_state(2, NodeState::kLive);
    ChangeReplicas recovery = complete(kSealed, 2);
    recovery.holder.boot = 999;
    EXPECT_EQ(run(recovery), Outcome::kStaleNode) << "another run";
    recovery = complete(kSealed, 2);
    recovery.add[0].disk = 999;
    EXPECT_EQ(run(recovery), Outcome::kStaleNode) << "another disk";
    EXPECT_EQ(run(complete(kSealed, 2)), Outcome::kApplied);
}

TEST_F(CompletenessTest, TheLastCompleteReplicaCanBeReportedButNotRemoved) {
    for (const NodeId node : {2U, 3U}) ASSERT_EQ(run(incomplete(kSealed, node)), Outcome::kApplied);
    EXPECT_EQ(run(ChangeReplicas{{topic_, kSealed}, segment(kSealed).version, {}, {copy_on(1)}}),
              Outcome::kNotEnoughReplicas);
    EXPECT_EQ(run(incomplete(kSealed, 1)), Outcome::kApplied);
}

TEST_F(CompletenessTest, AtClusterVersion8AReportIsRejectedAsTheEarlierReleasesDo) {
    set_version(kClusterVersion8);
    EXPECT_EQ(run(incomplete(kSealed, 2)), Outcome::kStaleNode);
    EXPECT_EQ(run(complete(kSealed, 2)), Outcome::kInvalid);
    EXPECT_EQ(run(incomplete(kOpen, 2)), Outcome::kWrongState);
}

}  // namespace
}  // namespace walrus::cluster
