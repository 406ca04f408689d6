// Decommissions and unclean seals under failures, interruptions and concurrent requests.
#include <fmt/format.h>
#include <fmt/ranges.h>
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <array>

#include "walrus/cluster/member/operations/seal_preview.h"
#include "walrus/cluster/member/test_members.h"
#include "walrus/cluster/metadata/removed_brokers.h"
#include "walrus/testing/seed.h"

namespace walrus::member {
namespace {

using cluster::NodeId;
using cluster::NodeState;
using ::testing::ElementsAre;
using ::testing::HasSubstr;
using ::testing::StartsWith;
using Brokers = std::optional<std::vector<NodeId>>;

// Brokers 1 to `size`, of which broker 1 is the first controller and broker 2 takes the requests.
struct OperatedCluster : TestMembers {
    // It is empty at first, and then "ok: MESSAGE" or the error.
    using Response = std::shared_ptr<std::string>;

    explicit OperatedCluster(NodeId size, bool has_racks = false)
        : TestMembers(testing::test_seed()) {
        for (NodeId id = 1; id <= size; ++id) {
            if (has_racks) node(id).options.rack = std::to_string(id % 3);
            EXPECT_TRUE(id == 1 ? bootstrap(id) : join(id, address_of(1)));
            EXPECT_TRUE(start(id));
            run_for(700);
        }
    }

    const cluster::ClusterState& state() { return (*this)[2].state(); }
    NodeState state_of(NodeId id) { return state().node(id)->state; }
    std::vector<NodeId> voters() { return (*this)[2].metadata_facts().voters; }
    bool has_quorum() { return propose(2, cluster::InitProducer{}).has_value(); }
    bool is_recorded(NodeId id) {
        return !state().note(cluster::decommission_note(id)).text.empty();
    }
    bool await_state(NodeId id, NodeState wanted) {
        return run_until([&] { return state_of(id) == wanted; });
    }
    void lose(const std::vector<NodeId>& ids) {
        for (const NodeId id : ids) kill(id);
        for (const NodeId id : ids) EXPECT_TRUE(await_state(id, NodeState::kDown));
    }
    // Creates the partition "t" with two sealed segments of two records and an open one of one.
    cluster::TopicId fill(const std::vector<NodeId>& replicas) {
        cluster::TopicConfig config = replicas.size() == 1 ? single_config() : triple_config();
        config.replication_factor = static_cast<std::uint32_t>(replicas.size());
        config.limits.max_records = 2;
        config.assigned = replicas;
        const cluster::TopicId id = create_topic(2, "t", config);
        for (int i = 0; i < 5; ++i) EXPECT_TRUE(append(id, "record"));
        run_for(200);
        return id;
    }

    Response send(Operation operation, NodeId at = 2) {
        Response response = std::make_shared<std::string>();
        (*this)[at].operate(std::move(operation), 20'000,
                            [response](const Result<std::string>& result) {
                                *response = result ? "ok: " + *result : result.error().to_string();
                            });
        return response;
    }
    Response remove(NodeId id) { return send({.kind = OperationKind::kRemove, .node = id}); }
    Response seal(Brokers named = {}) {
        return send({.kind = OperationKind::kUncleanSeal,
                     .topic = "t",
                     .reason = "lost",
                     .brokers = std::move(named)});
    }
    // Returns "SEGMENTS BROKER OFFSETS OUTCOME" for each range.
    std::vector<std::string> preview(Brokers named = {}) {
        const std::string response = await(send({.kind = OperationKind::kUncleanSeal,
                                                 .topic = "t",
                                                 .brokers = std::move(named),
                                                 .is_preview = true}));
        const SealPreview preview = decode_seal_preview(response.substr(4)).value();
        std::vector<std::string> lines;
        lines.reserve(preview.ranges.size());
        for (const PreviewRange& range : preview.ranges)
            lines.push_back(fmt::format("{}-{} {} [{},{}) {}", range.first_segment,
                                        range.last_segment, fmt::join(range.brokers, ","),
                                        range.first.value, range.end.value,
                                        std::array{"lost", "maybe", "uploaded", "untouched"}.at(
                                            static_cast<std::size_t>(range.outcome))));
        return lines;
    }
    std::string await(const Response& response) {
        EXPECT_TRUE(run_until([&] { return !response->empty(); }));
        return *response;
    }
    // Kills and restarts broker 1 when its Raft log has grown by `entries`.  Returns false if the
    // response comes first.
    bool interrupt_after(std::uint64_t entries, const Response& response) {
        const auto log_size = [&] { return (*this)[1].metadata_facts().log_entries; };
        const std::uint64_t limit = log_size() + entries;
        network().set_delay_ms(5);
        EXPECT_TRUE(run_until([&] { return log_size() >= limit || !response->empty(); }));
        if (!response->empty()) return false;
        kill(1);
        run_for(3'000);
        EXPECT_TRUE(start(1));
        return true;
    }
};

TEST(DecommissionTest, ALearnerIsPromotedBeforeTheVoterLeaves) {
    OperatedCluster brokers(4, true);
    ASSERT_THAT(brokers.voters(), ElementsAre(1, 2, 3));
    brokers.lose({3});
    EXPECT_THAT(brokers.await(brokers.remove(1)), StartsWith("ok"));
    EXPECT_TRUE(brokers.node(1).watcher->failure);
    EXPECT_THAT(brokers.voters(), ElementsAre(2, 3, 4));
    EXPECT_TRUE(brokers.has_quorum());
}

TEST(DecommissionTest, AVoterThatTheQuorumNeedsStaysUntilALostOneIsRemoved) {
    OperatedCluster brokers(5);
    brokers.lose({4, 5});
    const cluster::Node before = *brokers.state().node(3);
    EXPECT_THAT(brokers.await(brokers.remove(3)), HasSubstr("brokers that are down (4, 5)"));
    EXPECT_EQ(*brokers.state().node(3), before);
    for (const NodeId id : {4U, 3U, 5U})
        EXPECT_THAT(brokers.await(brokers.remove(id)), StartsWith("ok"));
    EXPECT_THAT(brokers.voters(), ElementsAre(1, 2));
}

TEST(DecommissionTest, AFailureThatIsNotYetDetectedCancelsTheDecommission) {
    OperatedCluster brokers(3);
    const auto response = brokers.remove(1);
    ASSERT_TRUE(brokers.await_state(1, NodeState::kDraining));
    brokers.network().isolate(3);
    EXPECT_THAT(brokers.await(response), HasSubstr("no quorum"));
    EXPECT_EQ(brokers.state_of(1), NodeState::kLive);
    EXPECT_FALSE(brokers.is_recorded(1));
    EXPECT_TRUE(brokers.has_quorum());
}

TEST(DecommissionTest, ABrokerThatAnEarlierReleaseRemovedRunsWhileTheQuorumNeedsIt) {
    OperatedCluster brokers(3);
    brokers.lose({3});
    const cluster::Index version = brokers.state().node(1)->version;
    ASSERT_TRUE(brokers.propose(2, cluster::SetNodeState{1, NodeState::kRemoved, version}));
    brokers.run_for(3'000);
    EXPECT_TRUE(brokers.has_quorum());
    ASSERT_TRUE(brokers.start(3));
    EXPECT_TRUE(brokers.run_until([&] { return brokers.node(1).watcher->failure.has_value(); }));
    EXPECT_TRUE(brokers.has_quorum());
}

TEST(DecommissionTest, ConcurrentRequestsDoNotCountOnEachOthersBroker) {
    for (const OperationKind kind : {OperationKind::kDrain, OperationKind::kRemove}) {
        OperatedCluster brokers(3);
        const cluster::TopicId id = brokers.fill({1, 2, 3});
        const auto first = brokers.send({.kind = kind, .node = 1});
        const auto second = brokers.send({.kind = kind, .node = 3});
        EXPECT_THAT(brokers.await(first), StartsWith("ok"));
        EXPECT_THAT(brokers.await(second), HasSubstr("partition t needs 2"));
        brokers.kill(1);
        EXPECT_TRUE(brokers.append(id, "after"));
    }
}

TEST(DecommissionTest, TheNextControllerFinishesAfterACrashAtAnyStep) {
    for (std::uint64_t entries = 2;; ++entries) {
        SCOPED_TRACE(entries);
        OperatedCluster brokers(4);
        const cluster::TopicId id = brokers.fill({4, 2, 3});
        // The request dies with broker 1, and is not repeated.
        const auto response = brokers.send({.kind = OperationKind::kRemove, .node = 4}, 1);
        if (!brokers.interrupt_after(entries, response)) {
            EXPECT_GT(entries, 8U);
            return;
        }
        ASSERT_TRUE(brokers.run_until([&] { return !brokers.is_recorded(4); }));
        EXPECT_EQ(brokers.state_of(4), NodeState::kRemoved);
        EXPECT_THAT(brokers.voters(), ElementsAre(1, 2, 3));
        EXPECT_TRUE(brokers.state().topic(id)->config.assigned.empty());
        EXPECT_EQ(brokers.read_all(2, id).size(), 5U);
    }
}

TEST(DecommissionTest, UndrainCancelsIt) {
    OperatedCluster brokers(4);
    brokers.fill({4, 2, 3});
    const auto response = brokers.remove(4);
    ASSERT_TRUE(brokers.await_state(4, NodeState::kDraining));
    EXPECT_EQ(brokers.await(brokers.send({.kind = OperationKind::kUndrain, .node = 4})),
              "ok: broker 4 is live");
    EXPECT_THAT(brokers.await(response), HasSubstr("cancelled"));
    EXPECT_FALSE(brokers.is_recorded(4));
    EXPECT_TRUE(brokers.wait_for_live(4));
}

TEST(DecommissionTest, ALostBrokerIsRemovedEvenIfAPartitionNeedsAllBrokers) {
    OperatedCluster brokers(3);
    const cluster::TopicId id = brokers.create_topic(2, "t", {.ack_quorum = 3, .min_ack = 3});
    ASSERT_TRUE(brokers.append(id, "one"));
    brokers.lose({3});
    EXPECT_THAT(brokers.await(brokers.remove(3)), StartsWith("ok"));
    ASSERT_TRUE(brokers.join(4, TestMembers::address_of(2)));
    ASSERT_TRUE(brokers.start(4));
    EXPECT_EQ(brokers.append(id, "two"), Offset{1});
}

// Broker 2 stays, and the victim fails at a random moment, before or during the decommissions.
TEST(DecommissionTest, RandomDecommissionsAndAFailureKeepTheQuorumAndTheRecords) {
    SeededRandom random(testing::test_seed());
    for (const NodeId size : {5U, 6U, 7U}) {
        OperatedCluster brokers(size, random.next() % 2 == 0);
        const cluster::TopicId id = brokers.fill({1, 3, 4});
        const auto pick = [&] {
            const NodeId drawn = 2 + random.next() % (size - 1);
            return drawn == 2 ? 1 : drawn;
        };
        const std::vector<NodeId> removed{pick(), pick(), pick()};
        SCOPED_TRACE(::testing::PrintToString(std::pair(size, removed)));
        brokers.remove(removed[0]);
        brokers.remove(removed[1]);
        brokers.run_for(random.next() % 1'200);
        brokers.network().isolate(removed[2]);
        brokers.run_for(5'000);
        for (const NodeId each : removed)
            EXPECT_THAT(brokers.await(brokers.remove(each)), StartsWith("ok"));
        for (const NodeId each : std::set(removed.begin(), removed.end())) brokers.kill(each);
        EXPECT_TRUE(brokers.has_quorum());
        EXPECT_EQ(brokers.append(id, "after"), Offset{5});
        EXPECT_EQ(brokers.read_anywhere(id).size(), 6U);
    }
}

TEST(StaleBrokerTest, ItDoesNotConfirmRolesThatItHasLost) {
    OperatedCluster brokers(3);
    brokers.fill({1, 2, 3});
    brokers.network().isolate(1);
    ASSERT_TRUE(brokers.await_state(1, NodeState::kDown));
    const Operation election{.kind = OperationKind::kTransferTopic, .node = 1, .topic = "t"};
    EXPECT_THAT(brokers.await(brokers.send(election, 1)), StartsWith("timeout"));
}

TEST(UncleanSealTest, SealedSegmentsWithoutAReplicaAreGivenUpByConcurrentRequests) {
    OperatedCluster brokers(5);
    const cluster::TopicId id = brokers.fill({4, 5});
    brokers.lose({4, 5});
    EXPECT_THAT(brokers.await(brokers.remove(4)), HasSubstr("unclean-seal t --partition 0"));
    EXPECT_THAT(brokers.await(brokers.seal()), HasSubstr("name the lost brokers"));
    EXPECT_THAT(brokers.await(brokers.seal({{4}})), HasSubstr("names only some of them"));
    EXPECT_EQ(brokers.state().topic(id)->last().state, cluster::SegmentState::kSealing);
    for (const auto& response : {brokers.seal({{4, 5}}), brokers.seal({{4, 5}})})
        EXPECT_THAT(brokers.await(response), HasSubstr("offsets 0 to 1 are lost"));
    EXPECT_THAT(brokers.await(brokers.seal()), StartsWith("ok: the unclean seal is already"));
    EXPECT_THAT(brokers.await(brokers.remove(4)), StartsWith("ok"));
    ASSERT_TRUE(brokers.start(5));
    ASSERT_TRUE(brokers.await_state(5, NodeState::kLive));
    EXPECT_EQ(brokers.append(id, "after"), Offset{6});
}

TEST(UncleanSealTest, TheHistoryOfABrokerThatWasNotNamedSurvives) {
    OperatedCluster brokers(5);
    cluster::TopicConfig config = single_config();
    config.limits.max_records = 10;
    config.assigned = {4};
    const cluster::TopicId id = brokers.create_topic(2, "t", config);
    ASSERT_TRUE(brokers.append(id, "old"));
    config.assigned = {};
    ASSERT_TRUE(
        brokers.propose(2, cluster::UpdateTopic{id, brokers.state().topic(id)->version, config}));
    const Operation move{.kind = OperationKind::kTransferTopic, .node = 5, .topic = "t"};
    ASSERT_THAT(brokers.await(brokers.send(move)), StartsWith("ok"));
    ASSERT_TRUE(brokers.append(id, "new"));
    brokers.lose({4, 5});

    EXPECT_THAT(brokers.preview(), ElementsAre("1-1 4 [0,1) untouched", "2-2 5 [1,11) maybe"));
    EXPECT_THAT(brokers.preview({{4}}), ElementsAre("1-1 4 [0,1) lost", "2-2 5 [1,11) untouched"));
    EXPECT_THAT(brokers.await(brokers.seal({{9}})), HasSubstr("there is no broker 9"));
    EXPECT_THAT(brokers.await(brokers.seal()), HasSubstr("0 to 0 of partition t were not given"));
    EXPECT_THAT(brokers.await(brokers.seal()), HasSubstr("nothing was discarded"));
    EXPECT_EQ(brokers.append(id, "after"), Offset{11});
    ASSERT_TRUE(brokers.start(4));
    ASSERT_TRUE(brokers.await_state(4, NodeState::kLive));
    EXPECT_EQ(brokers.read(4, id, Offset{0}).value().front().data.text(), "old");
}

TEST(UncleanSealTest, ThePreviewMergesTheSegmentsOfTheSameBrokers) {
    OperatedCluster brokers(3);
    brokers.fill({3});
    brokers.lose({3});
    EXPECT_THAT(brokers.preview(), ElementsAre("1-2 3 [0,4) lost", "3-3 3 [4,6) maybe"));
}

TEST(UncleanSealTest, AnOperatorEndsTheWaitAfterAPowerFailure) {
    OperatedCluster brokers(4);
    cluster::TopicConfig config = triple_config();
    config.durability = cluster::Durability::kProcess;
    config.limits.max_records = 2;
    config.assigned = {2, 3, 4};
    const cluster::TopicId id = brokers.create_topic(2, "t", config);
    for (int i = 0; i < 3; ++i) ASSERT_TRUE(brokers.append(id, "record"));
    brokers.kill(4);
    for (const NodeId each : {2U, 3U}) brokers.cut_power(each, testing::Unsynced::kDrop);
    for (const NodeId each : {2U, 3U}) ASSERT_TRUE(brokers.start(each));
    brokers.run_for(90'000);
    EXPECT_THAT(brokers.preview(), ElementsAre("1-1 4 [0,2) lost", "2-2 4 [2,4) maybe"));
    EXPECT_THAT(brokers.await(brokers.seal({{4}})), StartsWith("ok"));
    EXPECT_EQ(brokers.append(id, "after"), Offset{4});
}

TEST(UncleanSealTest, RepeatingItCompletesItAfterACrashAtAnyStep) {
    for (std::uint64_t entries = 1;; ++entries) {
        SCOPED_TRACE(entries);
        OperatedCluster brokers(3);
        const cluster::TopicId id = brokers.fill({3});
        brokers.lose({3});
        if (!brokers.interrupt_after(entries, brokers.seal({{3}}))) {
            EXPECT_GT(entries, 3U);
            return;
        }
        EXPECT_THAT(brokers.await(brokers.seal({{3}})), StartsWith("ok"));
        EXPECT_THAT(brokers.await(brokers.remove(3)), StartsWith("ok"));
        EXPECT_EQ(brokers.append(id, "after"), Offset{6});
    }
}

TEST(UncleanSealTest, ItEndsAlthoughTheLongestReplicaIsLostAfterItsFence) {
    OperatedCluster brokers(7);
    brokers.fill({5, 6, 7});
    brokers.lose({5, 6});
    brokers.run_for(500);
    brokers.lose({7});
    EXPECT_THAT(brokers.await(brokers.seal({{5, 6, 7}})), HasSubstr("offsets 4 to 5 are lost"));
}

TEST(UncleanSealTest, TheMetadataKeepsASegmentWithALiveReplicaAndTheLogStart) {
    OperatedCluster brokers(3);
    const cluster::TopicId id = brokers.fill({3});
    ASSERT_TRUE(brokers.propose(2, cluster::TrimTopics{{{id, Offset{5}}}}));
    cluster::ClusterState state =
        cluster::ClusterState::restore(as_bytes(brokers.state().snapshot())).value();
    const auto apply = [&](cluster::CommandBody body) {
        return state.apply(state.applied_index() + 1, {{}, std::move(body)}).outcome;
    };
    const cluster::UncleanSeal discard{
        .key = {id, 1}, .expect_epoch = state.topic(id)->first().epoch, .reason = "lost"};
    EXPECT_EQ(apply(discard), cluster::Outcome::kInUse);
    apply(cluster::SetNodeState{3, NodeState::kDown, state.node(3)->version});
    EXPECT_EQ(apply(discard), cluster::Outcome::kApplied);
    EXPECT_EQ(state.topic(id)->log_start_offset(), Offset{5});
}

}  // namespace
}  // namespace walrus::member
