// The controller's side of repair and retention, alone: how much it does in one step.
#include <gtest/gtest.h>

#include <set>
#include <string>
#include <utility>

#include "walrus/cluster/metadata/command_codec.h"
#include "walrus/cluster/metadata/test_cluster_state.h"
#include "walrus/cluster/segments/repair_planner.h"

namespace walrus::cluster {
namespace {

class RepairPlannerTest : public ::testing::Test {
protected:
    // Creates a partition with sealed segments of one record and 100 bytes on brokers 1 to 3.
    TopicId create(std::size_t segments, const TopicConfig& config = {}) {
        const TopicId topic = test_.create("t" + std::to_string(++partitions_), config);
        for (SegmentNumber number = 1; number <= segments; ++number) {
            test_.run(SealAndOpen{{topic, number},
                                  test_.segment(topic, number).epoch,
                                  {.length = 1, .bytes = 100},
                                  TestState::all_three(),
                                  TestState::next_on(1)});
        }
        return topic;
    }
    void set_state(NodeId node, NodeState state) {
        test_.run(SetNodeState{node, state, test_.state.node(node)->version});
    }
    void tick(int ticks = 1) {
        for (int i = 0; i < ticks; ++i) planner_.tick(++ticks_, 1'000'000, out_);
    }
    void apply(const CommandBody& body) {
        const CommandResult result = test_.run(body);
        ASSERT_TRUE(result.applied());
        planner_.update(*test_.state.topic(result.topic), out_);
        planner_.update({result.topic, result.segment}, out_);
    }
    // Completes all copies and applies all proposals, without a tick.
    void complete_everything() {
        while (!out_.empty()) {
            const Output out = std::exchange(out_, {});
            max_proposals_ = std::max(max_proposals_, out.proposals.size());
            for (const CommandBody& body : out.proposals) apply(body);
            for (const Message& message : out.messages) {
                const SegmentKey key = std::get<CopyRequest>(message.body).key;
                apply(ChangeReplicas{.key = key,
                                     .expect_version = test_.state.segment(key)->version,
                                     .add = {copy_on(message.to)},
                                     .holder = {message.to, 100 + message.to}});
            }
        }
    }
    std::size_t replicas_on(TopicId topic, NodeId node) const {
        std::size_t count = 0;
        for (const auto& [number, segment] : test_.state.topic(topic)->segments)
            if (segment.state == SegmentState::kSealed && segment.has_replica(node)) ++count;
        return count;
    }
    std::size_t requested_segments() const {
        std::set<SegmentKey> keys;
        for (const Message& message : out_.messages)
            keys.insert(std::get<CopyRequest>(message.body).key);
        return keys.size();
    }

    TestState test_{4};
    RepairPlanner planner_{
        {.monitor_ticks = 10, .repair = {.max_queued_segments = 600}}, 1, test_.state};
    Output out_;
    std::size_t max_proposals_ = 0;

private:
    std::uint64_t ticks_ = 0;
    int partitions_ = 0;
};

TEST_F(RepairPlannerTest, RepairsMoreSegmentsThanOneScanStepOrItsQueueHolds) {
    const TopicId topic = create(3000);
    set_state(3, NodeState::kDown);
    tick();
    EXPECT_EQ(out_.messages.size(), 256U);
    complete_everything();
    EXPECT_LE(replicas_on(topic, 4), 1000U);
    for (int i = 0; i < 9; ++i) {
        tick();
        complete_everything();
    }
    EXPECT_EQ(replicas_on(topic, 4), 3000U);
    EXPECT_EQ(replicas_on(topic, 3), 0U);
}

TEST_F(RepairPlannerTest, CopiesThatNeverCompleteDoNotBlockTheOthers) {
    create(300);
    set_state(3, NodeState::kDown);
    tick(100);
    EXPECT_EQ(requested_segments(), 256U);
    tick(120);
    EXPECT_EQ(requested_segments(), 300U);
}

TEST_F(RepairPlannerTest, QueuedCopiesAreNotRequestedOnceTheBrokerIsBack) {
    const TopicId topic = create(500);
    set_state(3, NodeState::kDown);
    tick();
    set_state(3, NodeState::kLive);
    out_ = {};
    tick(30);
    EXPECT_TRUE(out_.empty());
    EXPECT_EQ(replicas_on(topic, 3), 500U);
}

TEST_F(RepairPlannerTest, ADecommissionCopiesEachReplicaOnceBeforeItIsRemoved) {
    test_.run(upsert(5));
    const TopicId topic = create(100);
    set_state(3, NodeState::kDraining);
    tick(20);
    EXPECT_TRUE(out_.empty());
    planner_.set_decommissioning(3, true);
    tick();
    EXPECT_TRUE(out_.proposals.empty());
    complete_everything();
    EXPECT_EQ(replicas_on(topic, 3), 0U);
    EXPECT_EQ(replicas_on(topic, 4), 50U);
    EXPECT_EQ(replicas_on(topic, 5), 50U);
}

TEST_F(RepairPlannerTest, RemovalsInFlightAreBounded) {
    const TopicId topic = create(500);
    set_state(4, NodeState::kRemoved);
    set_state(3, NodeState::kDraining);
    planner_.set_decommissioning(3, true);
    tick(10);
    complete_everything();
    EXPECT_EQ(max_proposals_, RepairPlanner::kMaxProposals);
    EXPECT_EQ(replicas_on(topic, 3), 0U);
}

TEST_F(RepairPlannerTest, AReassignmentMovesEverySegmentOfAPartition) {
    const TopicId topic = create(100);
    tick(11);
    apply(UpdateTopic{topic, test_.state.topic(topic)->version, {.assigned = {1, 2, 4}}});
    tick();
    complete_everything();
    EXPECT_EQ(replicas_on(topic, 3), 0U);
    EXPECT_EQ(replicas_on(topic, 4), 100U);
}

TEST_F(RepairPlannerTest, RetentionBoundsItsProposalsAndContinuesWhenTheyAreApplied) {
    const TopicConfig config{.retention = {.max_age_ms = 1}};
    const TopicId large = create(2500, config);
    for (int i = 0; i < 200; ++i) create(1, config);
    tick(10);
    ASSERT_FALSE(out_.proposals.empty());
    EXPECT_EQ(out_.proposals.front(),
              CommandBody(DropSegments{large, 1 + RetentionPlanner::kMaxSegmentsPerProposal,
                                       test_.state.topic(large)->version}));
    complete_everything();
    EXPECT_EQ(max_proposals_, RetentionPlanner::kMaxProposals);
    for (const auto& [id, topic] : test_.state.data().topics) EXPECT_EQ(topic.segments.size(), 1U);
}

TEST_F(RepairPlannerTest, ReadSegmentsStayIfAGroupIsResetBeforeTheirDeletionIsApplied) {
    const TopicId topic = create(5, {.retention = {.reclaim_read = true}});
    const auto commit = [&](std::uint64_t offset) {
        test_.run(ChangeOffsets{{{"g", test_.state.applied_index(), {{topic, Offset{offset}}}}}});
    };
    commit(4);
    tick(10);
    ASSERT_EQ(out_.proposals.size(), 1U);
    const std::string proposed = encode(Command{.body = std::exchange(out_, {}).proposals.front()});
    commit(1);
    EXPECT_EQ(test_.run(decode_command(as_bytes(proposed))->body).outcome, Outcome::kStaleVersion);
    tick(40);
    complete_everything();
    EXPECT_EQ(test_.state.topic(topic)->log_start_offset(), Offset{1});
}

TEST_F(RepairPlannerTest, RetentionByAgeCountsFromItsStartAtTheEarliest) {
    TopicConfig config{.retention = {.max_age_ms = 100}};
    config.settings[kRetentionStartConfig] = "1000000";
    const Topic& topic = *test_.state.topic(create(3, config));
    EXPECT_EQ(first_kept_segment(topic, 1'000'100), 1U);
    EXPECT_EQ(first_kept_segment(topic, 1'000'101), 4U);
}

TEST_F(RepairPlannerTest, RetentionBySizeIsComputedInSlices) {
    const TopicId topic = create(100, {.retention = {.max_bytes = 4'950}});
    RetentionScan scan;
    std::optional<SegmentNumber> first_kept;
    int slices = 0;
    for (; !first_kept; ++slices) {
        std::size_t budget = 10;
        first_kept = scan.advance(*test_.state.topic(topic), 0, budget);
    }
    EXPECT_EQ(first_kept, 51U);
    EXPECT_EQ(slices, 6);
}

TEST_F(RepairPlannerTest, ACursorResumesInsideAPartitionThatChangesMeanwhile) {
    const TopicId first = create(9);
    create(4);
    SegmentCursor cursor;
    std::vector<SegmentNumber> visited;
    const auto visit = [&](const Topic&, const Segment& segment) {
        visited.push_back(segment.number);
        return 1U;
    };
    ASSERT_TRUE(cursor.advance(test_.state.data(), 3, visit));
    test_.run(DropSegments{first, 9});
    ASSERT_TRUE(cursor.advance(test_.state.data(), 3, visit));
    ASSERT_FALSE(cursor.advance(test_.state.data(), 4, visit));
    EXPECT_EQ(visited, (std::vector<SegmentNumber>{1, 2, 3, 9, 10, 1, 2, 3, 4, 5}));
}

}  // namespace
}  // namespace walrus::cluster
