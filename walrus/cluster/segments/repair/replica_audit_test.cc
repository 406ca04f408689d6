// What the metadata says about empty and corrupt replicas, and what may be removed meanwhile.
#include <gtest/gtest.h>

#include <algorithm>
#include <string>
#include <vector>

#include "walrus/cluster/metadata/test_cluster_state.h"
#include "walrus/cluster/segments/repair/missing_replicas.h"
#include "walrus/cluster/segments/testing/test_nodes.h"

namespace walrus::cluster {
namespace {

// Broker 1 is the controller.  The tests watch one sealed segment with one record.
class ReplicaAuditTest : public ::testing::Test {
protected:
    using Brokers = std::vector<NodeId>;
    // Every periodic check and every retry happens several times in so many ticks.
    static constexpr int kLongTicks = 1'000;

    ReplicaAuditTest() {
        nodes_.lose = [this](const Message& message) {
            if (std::holds_alternative<ProofRequest>(message.body)) proofs_.push_back(message);
            return stalls_copies_ && std::holds_alternative<ReadRequest>(message.body);
        };
    }

    static TopicConfig config_on(const Brokers& brokers) {
        const auto factor = static_cast<std::uint32_t>(brokers.size());
        return {.replication_factor = factor,
                .ack_quorum = std::min(factor, 2U),
                .min_ack = std::min(factor, 2U),
                .limits = {.max_records = 1},
                .assigned = brokers};
    }
    // Writes the segment to these brokers.  Copies between brokers stall from then on.
    void write_to(const Brokers& brokers, ClusterVersion version = kClusterVersion9) {
        NextSegment first{.leader = {brokers[0], 100 + brokers[0]}};
        for (const NodeId id : brokers) first.replicas.push_back(copy_on(id));
        key_ = {nodes_.apply(CreateTopic{"t", config_on(brokers), first}).topic, 1};
        nodes_.set_cluster_version(version);
        nodes_.settle();
        nodes_.append(key_.topic, "record");
        nodes_.run(100);
        ASSERT_EQ(segment().state, SegmentState::kSealed);
        ASSERT_EQ(counted(), brokers);
        stalls_copies_ = true;
    }
    void assign_to(const Brokers& brokers) {
        const Index version = nodes_.state().topic(key_.topic)->version;
        ASSERT_TRUE(nodes_.apply(UpdateTopic{key_.topic, version, config_on(brokers)}).applied());
    }
    void restart_without_the_replica(NodeId id) {
        nodes_.disk(id).copies.erase(key_);
        nodes_.start(id);
    }
    void corrupt_unnoticed(NodeId id) { nodes_.disk(id).copies.at(key_).is_corrupt = true; }
    void stall_disk_reads(bool are_stalled) {
        for (const NodeId id : {1U, 2U, 3U}) nodes_.disk(id).ignores_reads = are_stalled;
    }

    const Segment& segment() const { return *nodes_.state().segment(key_); }
    // Returns the brokers whose replicas count according to the metadata.
    Brokers counted() const {
        Brokers brokers = {1, 2, 3};
        std::erase_if(brokers, [&](NodeId id) { return !segment().has_complete_replica(id); });
        return brokers;
    }
    // Returns the brokers whose disks really have the record.
    Brokers sound() {
        Brokers brokers = {1, 2, 3};
        std::erase_if(brokers, [&](NodeId id) {
            const auto& copies = nodes_.disk(id).copies;
            const auto found = copies.find(key_);
            return found == copies.end() || found->second.is_corrupt ||
                   found->second.batches.empty();
        });
        return brokers;
    }
    void expect_to_end_on(const Brokers& brokers) {
        stalls_copies_ = false;
        stall_disk_reads(false);
        nodes_.run(kLongTicks);
        EXPECT_EQ(counted(), brokers);
        EXPECT_EQ(sound(), brokers);
        EXPECT_EQ(segment().replicas.size(), brokers.size());
    }

    TestNodes nodes_{3};
    SegmentKey key_;
    bool stalls_copies_ = false;
    std::vector<Message> proofs_;
};

TEST_F(ReplicaAuditTest, AnEmptiedReplicaDoesNotCountUntilItIsCopiedAgain) {
    write_to({1, 2, 3});
    restart_without_the_replica(3);
    EXPECT_FALSE(nodes_.node(3).has_recorded_incomplete_replicas());
    nodes_.run(1);
    EXPECT_TRUE(nodes_.node(3).has_recorded_incomplete_replicas());
    EXPECT_EQ(counted(), (Brokers{1, 2}));
    nodes_.run(kLongTicks);
    EXPECT_TRUE(segment().has_replica(3));
    EXPECT_EQ(live_replicas(nodes_.state().data(), segment()), 2U);
    expect_to_end_on({1, 2, 3});
}

TEST_F(ReplicaAuditTest, ACorruptReplicaDoesNotCountUntilItIsCopiedAgain) {
    write_to({1, 2, 3});
    corrupt_unnoticed(3);
    nodes_.node(3).found_damaged(key_);
    nodes_.run(1);
    EXPECT_EQ(counted(), (Brokers{1, 2}));
    expect_to_end_on({1, 2, 3});
}

TEST_F(ReplicaAuditTest, ACorruptReplicaOfAnOpenSegmentDoesNotCount) {
    const TopicId topic = nodes_.create_topic(1);
    nodes_.set_cluster_version(kClusterVersion9);
    nodes_.append(topic, "record");
    nodes_.node(3).found_damaged({topic, 1});
    nodes_.run(1);
    ASSERT_EQ(nodes_.last(topic).number, 1U);
    EXPECT_FALSE(nodes_.last(topic).has_complete_replica(3));
    EXPECT_EQ(live_replicas(nodes_.state().data(), nodes_.last(topic)), 2U);
}

// A restart forgets the corruption, so the replica seems whole.
TEST_F(ReplicaAuditTest, ARecordedReplicaCountsAfterARestartOnlyIfAllOfItCanBeRead) {
    write_to({1, 2, 3});
    corrupt_unnoticed(3);
    for (const NodeId id : {2U, 3U}) nodes_.node(id).found_damaged(key_);
    nodes_.run(kLongTicks);
    ASSERT_EQ(counted(), Brokers{1});
    stall_disk_reads(true);
    for (const NodeId id : {2U, 3U}) nodes_.start(id);
    nodes_.run(kLongTicks);
    EXPECT_EQ(counted(), Brokers{1});
    stall_disk_reads(false);
    nodes_.run(kLongTicks);
    EXPECT_EQ(counted(), (Brokers{1, 2}));
}

TEST_F(ReplicaAuditTest, AReassignmentKeepsTheOnlyCompleteReplica) {
    write_to({1, 2, 3});
    for (const NodeId id : {2U, 3U}) restart_without_the_replica(id);
    nodes_.run(kLongTicks);
    assign_to({2, 3});
    nodes_.run(kLongTicks);
    EXPECT_EQ(counted(), Brokers{1});
    EXPECT_EQ(sound(), Brokers{1});
    expect_to_end_on({2, 3});
}

TEST_F(ReplicaAuditTest, ALowerReplicationFactorKeepsTheOnlyCompleteReplica) {
    write_to({2, 3});
    restart_without_the_replica(3);
    assign_to({3});
    nodes_.run(kLongTicks);
    EXPECT_EQ(counted(), Brokers{2});
    EXPECT_EQ(sound(), Brokers{2});
    expect_to_end_on({3});
}

TEST_F(ReplicaAuditTest, TheLastReplicaIsReadBeforeTheOthersAreRemoved) {
    write_to({1, 2, 3});
    stall_disk_reads(true);
    assign_to({3});
    nodes_.run(kLongTicks);
    ASSERT_FALSE(proofs_.empty());
    EXPECT_EQ(proofs_[0].to, 3U);
    EXPECT_EQ(counted(), (Brokers{1, 2, 3}));
    expect_to_end_on({3});
}

TEST_F(ReplicaAuditTest, ACorruptLastReplicaKeepsTheOthersUntilItIsRebuilt) {
    write_to({2, 3});
    corrupt_unnoticed(3);
    assign_to({3});
    nodes_.run(kLongTicks);
    EXPECT_EQ(counted(), Brokers{2});
    EXPECT_EQ(sound(), Brokers{2});
    expect_to_end_on({3});
}

TEST_F(ReplicaAuditTest, NothingIsRemovedIfTheAssignmentIsRestoredDuringTheRead) {
    write_to({2, 3});
    stall_disk_reads(true);
    assign_to({3});
    nodes_.run(1);
    ASSERT_FALSE(proofs_.empty());
    const Index version = segment().version;
    assign_to({2, 3});
    expect_to_end_on({2, 3});
    EXPECT_EQ(segment().version, version);
}

TEST_F(ReplicaAuditTest, NothingIsRecordedBeforeClusterVersion9) {
    write_to({1, 2, 3}, kClusterVersion8);
    std::size_t proposals = 0;
    nodes_.watch_proposals = [&](const std::vector<CommandBody>& commands) {
        for (const CommandBody& each : commands)
            proposals += std::holds_alternative<ChangeReplicas>(each) ? 1 : 0;
    };
    restart_without_the_replica(3);
    nodes_.run(kLongTicks);
    EXPECT_EQ(proposals, 0U);
    EXPECT_TRUE(nodes_.node(3).has_recorded_incomplete_replicas());
    nodes_.set_cluster_version(kClusterVersion9);
    nodes_.run(1);
    EXPECT_EQ(counted(), (Brokers{1, 2}));
    expect_to_end_on({1, 2, 3});
}

// A broker of an earlier release could not decode the request.
TEST_F(ReplicaAuditTest, NoProofIsRequestedBeforeClusterVersion9) {
    write_to({2, 3}, kClusterVersion8);
    assign_to({3});
    expect_to_end_on({3});
    EXPECT_TRUE(proofs_.empty());
}

}  // namespace
}  // namespace walrus::cluster
