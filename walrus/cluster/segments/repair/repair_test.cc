// Repair between whole brokers: what is sent, in which order, and how fast.
#include <gtest/gtest.h>

#include <map>
#include <string>
#include <vector>

#include "walrus/base/wire.h"
#include "walrus/cluster/metadata/test_cluster_state.h"
#include "walrus/cluster/segments/repair/rate_meter.h"
#include "walrus/cluster/segments/testing/test_nodes.h"

namespace walrus::cluster {
namespace {

constexpr NodeId kNewBroker = 4;
constexpr std::size_t kRecordBytes = 10'000;
constexpr const char* kFollowerRate = "follower.replication.throttled.rate";
constexpr const char* kFollowerReplicas = "follower.replication.throttled.replicas";
constexpr const char* kLeaderRate = "leader.replication.throttled.rate";
constexpr const char* kLeaderReplicas = "leader.replication.throttled.replicas";

// Three brokers with sealed segments of one record each.  The tests replace broker 3 by broker 4.
class RepairCluster : public TestNodes {
public:
    explicit RepairCluster(const RepairOptions& repair = {})
        : TestNodes(3, {.controller = {.repair = repair}}) {}

    TopicId fill(const std::string& name, std::size_t segments,
                 std::map<std::string, std::string> settings = {},
                 std::size_t record_bytes = kRecordBytes) {
        const TopicConfig config{.limits = {.max_records = 1}, .settings = std::move(settings)};
        const TopicId topic = apply(CreateTopic{name, config, TestState::next_on(1)}).topic;
        settle();
        while (state().topic(topic)->segments.size() <= segments)
            append(topic, std::string(record_bytes, 'x'));
        return topic;
    }
    void lose_third_broker() {
        stop(3);
        run(20);
    }
    // `broker` is empty for the cluster's default.
    void set_broker_config(const std::string& broker, const std::string& name, std::uint64_t rate) {
        const std::map<std::string, std::string> configs = {{name, std::to_string(rate)}};
        apply(SetNotes{{{"configs/4/" + broker, walrus::wire::encode(std::uint8_t{1}, configs)}}});
    }
    // Returns the number of the partition's segments with records that the new broker holds.
    std::size_t repaired(TopicId topic) const {
        std::size_t count = 0;
        for (const auto& [number, segment] : state().topic(topic)->segments)
            if (segment.length > 0 && segment.has_replica(kNewBroker)) ++count;
        return count;
    }
    // Records the new broker's read requests, and loses them if `are_lost` is true.
    void watch_reads(bool are_lost) {
        lose = [this, are_lost](const Message& message) {
            const auto* read = std::get_if<ReadRequest>(&message.body);
            if (read == nullptr || message.from != kNewBroker) return false;
            reads.push_back(read->key);
            return are_lost;
        };
    }

    std::vector<SegmentKey> reads;
};

TEST(Repair, CopiesManySmallSegmentsOnceEachWithoutWaitingForTicks) {
    RepairCluster nodes;
    const TopicId topic = nodes.fill("t", 600, {}, 1);
    nodes.lose_third_broker();
    nodes.watch_reads(false);
    nodes.start(kNewBroker);
    nodes.run(1);
    EXPECT_EQ(nodes.repaired(topic), 600U);
    EXPECT_EQ(nodes.reads.size(), 600U);
    EXPECT_FALSE(nodes.state().topic(topic)->first().has_replica(3));
}

// After a restart with old metadata, only this promise would reject the former leader.
TEST(Repair, ACopyStoresThePromiseOfItsSegment) {
    RepairCluster nodes;
    const TopicId topic = nodes.fill("t", 1);
    nodes.lose_third_broker();
    nodes.start(kNewBroker);
    nodes.run(1);
    ASSERT_EQ(nodes.repaired(topic), 1U);
    EXPECT_EQ(nodes.disk(kNewBroker).copies.at({topic, 1}).promised,
              nodes.state().segment({topic, 1})->epoch);
}

TEST(Repair, ABrokerThatIsAskedForEverythingCopiesAFewSegmentsAtATime) {
    RepairCluster nodes({.concurrency = 2, .piece_bytes = kRecordBytes});
    const TopicId topic = nodes.fill("t", 20);
    nodes.lose_third_broker();
    nodes.watch_reads(true);
    nodes.start(kNewBroker);
    for (SegmentNumber number = 1; number <= 20; ++number)
        nodes.node(kNewBroker).step({1, kNewBroker, CopyRequest{{topic, number}}});
    nodes.run(30);
    EXPECT_EQ(nodes.reads.size(), 2U);
    EXPECT_EQ(nodes.node(kNewBroker).repair_stats().received.running, 2U);
    nodes.watch_reads(false);
    nodes.run(20);
    EXPECT_EQ(nodes.repaired(topic), 20U);
    EXPECT_EQ(nodes.node(kNewBroker).repair_stats().timeouts, 2U);
}

TEST(Repair, TheLeastReplicatedSegmentIsCopiedFirst) {
    RepairCluster nodes;
    const TopicId topic = nodes.fill("t", 10);
    const SegmentKey last{topic, 10};
    ASSERT_TRUE(nodes
                    .apply(ChangeReplicas{.key = last,
                                          .expect_version = nodes.state().segment(last)->version,
                                          .remove = {copy_on(2)}})
                    .applied());
    nodes.lose = [](const Message& message) {
        return std::holds_alternative<CopyRequest>(message.body);
    };
    nodes.lose_third_broker();
    nodes.watch_reads(false);
    nodes.start(kNewBroker);
    nodes.run(1);
    ASSERT_FALSE(nodes.reads.empty());
    EXPECT_EQ(nodes.reads.front(), last);
}

TEST(Repair, ASilentSourceIsReplacedByAnother) {
    RepairCluster nodes({.timeout_ticks = 5});
    const TopicId topic = nodes.fill("t", 4);
    nodes.lose_third_broker();
    nodes.lose = [](const Message& message) {
        return std::holds_alternative<ReadRequest>(message.body) && message.to == 2;
    };
    nodes.start(kNewBroker);
    nodes.run(1);
    EXPECT_EQ(nodes.repaired(topic), 2U);
    nodes.run(90);
    EXPECT_EQ(nodes.repaired(topic), 4U);
}

TEST(Repair, ASourceReadsOnePieceAtATimeAndARepeatedRequestOnce) {
    RepairCluster nodes({.piece_bytes = kRecordBytes});
    const TopicId topic = nodes.fill("t", 3);
    SegmentNode& source = nodes.node(2);
    for (int repetition = 0; repetition < 3; ++repetition)
        for (SegmentNumber number = 1; number <= 3; ++number)
            source.step({kNewBroker, 2, ReadRequest{.key = {topic, number}, .max_bytes = 1 << 20}});
    for (SegmentNumber number = 1; number <= 3; ++number) {
        const Output out = source.take_output();
        ASSERT_EQ(out.reads.size(), 1U);
        EXPECT_EQ(out.reads[0].key.segment, number);
        source.read_done({.request = out.reads[0], .ok = true});
    }
    EXPECT_TRUE(source.take_output().reads.empty());
}

TEST(Repair, KeepsToTheGeneralRate) {
    RepairCluster nodes({.rate_bytes_per_second = 10 * kRecordBytes});
    const TopicId topic = nodes.fill("t", 40);
    nodes.lose_third_broker();
    nodes.start(kNewBroker);
    nodes.run(40);
    EXPECT_NEAR(static_cast<double>(nodes.repaired(topic)), 20, 2);
}

TEST(Repair, AFollowerThrottleSlowsOnlyTheReplicasThatItNames) {
    RepairCluster nodes;
    const TopicId named = nodes.fill("t/1", 300, {{kFollowerReplicas, "0:4,1:4"}});
    const TopicId other = nodes.fill("u", 10, {{kLeaderReplicas, ""}});
    nodes.set_broker_config("", kFollowerRate, 1'000'000'000);
    nodes.set_broker_config("4", kFollowerRate, 5 * kRecordBytes);
    nodes.lose_third_broker();
    nodes.start(kNewBroker);
    nodes.run(40);
    EXPECT_NEAR(static_cast<double>(nodes.repaired(named)), 10, 2);
    EXPECT_EQ(nodes.repaired(other), 10U);
    nodes.apply(SetNotes{{{"configs/4/4", ""}}});
    nodes.run(2);
    EXPECT_EQ(nodes.repaired(named), 300U);
}

TEST(Repair, ALeaderThrottleLimitsEachSourceAndSendsNothingTwice) {
    RepairCluster nodes({.timeout_ticks = 5});
    const TopicId topic = nodes.fill("t", 30, {{kLeaderReplicas, "*"}});
    nodes.set_broker_config("", kLeaderRate, kRecordBytes);
    nodes.lose_third_broker();
    nodes.start(kNewBroker);
    nodes.run(100);
    EXPECT_NEAR(static_cast<double>(nodes.repaired(topic)), 10, 2);
    nodes.run(220);
    EXPECT_EQ(nodes.repaired(topic), 30U);
    EXPECT_EQ(nodes.node(1).repair_stats().sent.bytes + nodes.node(2).repair_stats().sent.bytes,
              30 * kRecordBytes);
}

TEST(Repair, AThrottleOfZeroDoesNotDelayAFailover) {
    RepairCluster nodes({.rate_bytes_per_second = 1});
    const TopicId topic = nodes.create_topic(2, {.settings = {{kLeaderReplicas, "*"}}});
    nodes.set_broker_config("", kLeaderRate, 0);
    nodes.run(1);
    nodes.lose = [](const Message& message) {
        return std::holds_alternative<AppendRequest>(message.body) && message.to == 1;
    };
    nodes.append(topic, "only on brokers 2 and 3");
    nodes.stop(2);
    nodes.lose = nullptr;
    nodes.node(1).node_lost(2);
    nodes.run(1);
    const Segment& sealed = nodes.state().topic(topic)->first();
    EXPECT_EQ(sealed.length, 1U);
    EXPECT_TRUE(sealed.has_replica(1));
}

TEST(Repair, ThrottledReplicasAreMatchedExactly) {
    TestState test;
    const TopicConfig config{.settings = {{kLeaderReplicas, "11:2,1:22,0:3"}}};
    const auto is_throttled = [&](TopicId id, NodeId node) {
        return is_throttled_replica(test.state, *test.state.topic(id), node, ThrottleSide::kLeader);
    };
    const TopicId first = test.create("t", config);
    const TopicId second = test.create("t/1", config);
    EXPECT_TRUE(is_throttled(first, 3));
    EXPECT_TRUE(is_throttled(second, 22));
    EXPECT_FALSE(is_throttled(second, 2));
    EXPECT_FALSE(is_throttled(second, 3));
    EXPECT_TRUE(is_throttled(test.create("/compacted/t/1@7"), 22));
}

TEST(RepairRateMeter, FollowsARateThatChanges) {
    RepairRateMeter meter;
    meter.add(0, 1000);
    EXPECT_EQ(meter.rate(500).bytes_per_second, 0);
    std::uint64_t now_ms = 0;
    while (now_ms < 60'000) meter.add(now_ms += 100, 1000);
    EXPECT_NEAR(meter.rate(now_ms).bytes_per_second, 10'000, 100);
    for (int i = 0; i < 10; ++i) meter.add(now_ms += 50'000, 1'000'000);
    EXPECT_NEAR(meter.rate(now_ms).bytes_per_second, 20'000, 100);
}

}  // namespace
}  // namespace walrus::cluster
