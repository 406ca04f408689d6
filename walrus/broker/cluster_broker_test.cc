// Three brokers in one process: what clients see, also when nodes die.
#include "walrus/broker/cluster_broker.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <algorithm>
#include <optional>
#include <set>

#include "walrus/broker/partition/expiry.h"
#include "walrus/broker/testing/test_world.h"
#include "walrus/testing/seed.h"

namespace walrus::broker {
namespace {

std::vector<std::string> values_of(const std::vector<Consumed>& records) {
    std::vector<std::string> values;
    for (const Consumed& record : records) values.push_back(record.value);
    return values;
}

class ClusterBrokerTest : public ::testing::Test {
protected:
    void make(std::size_t nodes = 3, const TopicSpec& spec = {.name = "t"}) {
        world_.make(nodes);
        const Status created = world_.create(1, spec);
        ASSERT_TRUE(created) << created.error().to_string();
    }
    PartitionInfo info(cluster::NodeId at, std::int32_t partition = 0) {
        return world_[at].find("t", partition)->info();
    }

    World world_{testing::test_seed()};
};

// --- topics ---

TEST_F(ClusterBrokerTest, ATopicThatOneNodeMadeIsTheSameOnAll) {
    make(3, {.name = "t", .partitions = 3, .configs = {{"retention.ms", "60000"}}});
    for (const cluster::NodeId id : {1, 2, 3}) {
        ASSERT_TRUE(world_.run_until([&] { return world_[id].find("t", 2) != nullptr; }));
        EXPECT_EQ(world_[id].topic_names(), std::vector<std::string>{"t"});
        const auto topic = world_[id].describe("t").value();
        EXPECT_EQ(topic.spec.partitions, 3u);
        EXPECT_EQ(topic.spec.replication_factor, 3u);
        EXPECT_EQ(topic.partitions.size(), 3u);
        EXPECT_EQ(topic.partitions[2].index, 2);
        EXPECT_EQ(topic.partitions[0].replicas.size(), 3u);
        EXPECT_EQ(topic.partitions[0].in_sync.size(), 3u);
        EXPECT_EQ(topic.partitions[0].leader_epoch, 1);
        EXPECT_EQ(topic.partitions[0].segments.front().state, "open");
        EXPECT_EQ(world_[id].find("t", 3), nullptr);
        EXPECT_EQ(world_[id].find("t/1", 0), nullptr) << "a partition has no name of its own";
    }
    std::set<BrokerId> leaders;
    const TopicDescription topic = world_[1].describe("t").value();
    for (const PartitionInfo& partition : topic.partitions) leaders.insert(partition.leader);
    EXPECT_EQ(leaders.size(), 3u) << "leaders go round";
}

TEST_F(ClusterBrokerTest, ATopicIsMadeOnceAndRefusedWhenItCannotBe) {
    make();
    EXPECT_EQ(world_.create(2, {.name = "t"}).error().code, Errc::kAlreadyExists);
    for (const TopicSpec& wrong :
         {TopicSpec{.name = "a/b"}, TopicSpec{.name = "a", .partitions = 0},
          TopicSpec{.name = "a", .replication_factor = 4},
          TopicSpec{.name = "a", .configs = {{"no.such", "1"}}}})
        EXPECT_EQ(world_.create(1, wrong).error().code, Errc::kInvalidArgument);
    EXPECT_EQ(world_[1].topic_names().size(), 1u);
}

TEST_F(ClusterBrokerTest, ADeletedTopicIsGoneEverywhereAndMayComeAgainEmpty) {
    make(3, {.name = "t", .partitions = 2});
    ASSERT_TRUE(world_.put(1, "t", "old"));
    ASSERT_TRUE(world_.drop(2, "t"));
    EXPECT_EQ(world_.drop(2, "t").error().code, Errc::kNotFound);
    EXPECT_EQ(world_.put(3, "t", "x").error().code, Errc::kNotFound);
    ASSERT_TRUE(world_.create(3, {.name = "t"}));
    EXPECT_EQ(world_.get(1, "t").value(), std::nullopt);
    EXPECT_EQ(world_[3].describe("t")->spec.partitions, 1u);
}

TEST_F(ClusterBrokerTest, WhatIsDeletedIsFreed) {
    make(3, {.name = "t", .partitions = 2});
    ASSERT_TRUE(world_.put(1, "t", "x"));
    std::vector<std::weak_ptr<Partition>> partitions;
    for (const cluster::NodeId id : {1, 2, 3})
        for (const std::int32_t index : {0, 1}) {
            ASSERT_TRUE(world_.run_until([&] { return world_[id].find("t", index) != nullptr; }));
            partitions.push_back(world_.partition(id, "t", index)->weak_from_this());
        }
    ASSERT_TRUE(world_.drop(2, "t"));
    EXPECT_TRUE(world_.run_until([&] {
        return std::ranges::all_of(partitions, [](const auto& each) { return each.expired(); });
    }));
}

TEST_F(ClusterBrokerTest, ConfigsAreChangedOnEveryPartition) {
    make(3, {.name = "t", .partitions = 2});
    ASSERT_TRUE(world_.configure(2, "t", {{"retention.ms", "1234"}}));
    for (const char* name : {"t", "t/1"})
        EXPECT_EQ(world_.member(2).state().find_topic(name)->config.retention.max_age_ms, 1234u);
    EXPECT_EQ(world_.configure(2, "t", {{"retention.ms", "no"}}).error().code,
              Errc::kInvalidArgument);
    EXPECT_EQ(world_.configure(2, "nope", {}).error().code, Errc::kNotFound);
}

TEST_F(ClusterBrokerTest, AStrongerDurabilityClassAppliesToTheNextWrite) {
    make(1, {.name = "t", .configs = {{"walrus.durability", "process"}}});
    ASSERT_TRUE(world_.produce(1, "t", {"before"}).status);
    ASSERT_TRUE(world_.configure(1, "t", {{"walrus.durability", "disk"}}));
    ASSERT_TRUE(world_.produce(1, "t", {"after"}).status);
    const cluster::Segment& last = world_.member(1).state().find_topic("t")->last();
    EXPECT_EQ(last.durability, cluster::Durability::kDisk);
    EXPECT_EQ(last.base, Offset{1});
}

TEST_F(ClusterBrokerTest, AHigherAckQuorumAppliesToTheNextWrite) {
    make();
    const cluster::NodeId leader = world_.leader("t");
    ASSERT_TRUE(world_.produce(leader, "t", {"before"}).status);
    ASSERT_TRUE(world_.configure(leader, "t", {{"walrus.ack.quorum", "3"}}));
    ASSERT_TRUE(world_.produce(leader, "t", {"after"}).status);
    const cluster::Segment& last = world_.member(leader).state().find_topic("t")->last();
    EXPECT_EQ(last.ack_quorum, 3U);
    EXPECT_EQ(last.base, Offset{1});
}

TEST_F(ClusterBrokerTest, ATopicGrowsWithConfigsAndKeepsItsRecords) {
    make(3, {.name = "t", .partitions = 2, .configs = {{"retention.ms", "1234"}}});
    ASSERT_TRUE(world_.put(1, "t", "kept"));
    EXPECT_EQ(world_.change(1, "t", {.partitions = 2}).error().code, Errc::kInvalidArgument);
    EXPECT_EQ(world_.change(1, "nope", {.partitions = 9}).error().code, Errc::kNotFound);
    ASSERT_TRUE(world_.change(2, "t", {.partitions = 5, .validate_only = true}));
    EXPECT_EQ(world_[2].describe("t")->spec.partitions, 2u);
    ASSERT_TRUE(world_.change(2, "t", {.configs = {{"segment.ms", "60000"}}, .partitions = 5}));
    EXPECT_EQ(world_[2].describe("t")->spec.partitions, 5u);
    for (const char* name : {"t", "t/1", "t/4"}) {
        const cluster::TopicConfig& config = world_.member(2).state().find_topic(name)->config;
        EXPECT_EQ(config.retention.max_age_ms, 1234u) << name;
    }
    EXPECT_EQ(world_.get(3, "t").value(), "kept");
}

TEST_F(ClusterBrokerTest, EveryNodeNamesAllNodesAndTheController) {
    make();
    const cluster::NodeId controller = world_.controller();
    for (const cluster::NodeId id : {1, 2, 3}) {
        const ClusterDescription cluster = world_[id].cluster();
        EXPECT_EQ(cluster.self, static_cast<BrokerId>(id));
        EXPECT_EQ(cluster.controller, static_cast<BrokerId>(controller));
        EXPECT_EQ(cluster.brokers.size(), 3u);
        EXPECT_EQ(cluster.cluster_id, world_[1].cluster().cluster_id);
        EXPECT_EQ(cluster.metadata->voters.size(), 3u);
        EXPECT_GT(cluster.metadata->term, 0u);
        EXPECT_EQ(world_[id].offsets().controls().has_value(), id == controller);
    }
}

// --- Kafka's clients ---

TEST_F(ClusterBrokerTest, TheLeaderTakesBatchesAndOthersSayThatTheyDoNotLead) {
    make();
    const cluster::NodeId leader = world_.leader("t");
    const auto appended = world_.produce(leader, "t", {"a", "b"});
    EXPECT_EQ(appended.outcome, AppendOutcome::kAppended);
    EXPECT_EQ(appended.base_offset, Offset{0});
    EXPECT_EQ(world_.produce(leader, "t", {"c"}).base_offset, Offset{2});
    const cluster::NodeId other = world_.follower("t");
    EXPECT_EQ(world_.produce(other, "t", {"x"}).status.error().code, Errc::kNotLeader);
    EXPECT_EQ(world_.fetch(other, "t", Offset{0}).status.error().code, Errc::kNotLeader);
    EXPECT_EQ(world_.end_offset(other, "t").error().code, Errc::kNotLeader);
    EXPECT_EQ(info(other).leader, static_cast<BrokerId>(leader));
    EXPECT_EQ(world_.consume("t"), (std::vector<Consumed>{{0, "a"}, {1, "b"}, {2, "c"}}));
    EXPECT_EQ(world_.fetch(leader, "t", Offset{4}).status.error().code, Errc::kOutOfRange);
    EXPECT_EQ(world_.fetch(leader, "t", Offset{3}).size_bytes, 0u);
}

TEST_F(ClusterBrokerTest, AFormerLeaderSendsWhatStillComesToItsSuccessor) {
    make();
    const cluster::NodeId former = world_.leader("t");
    const cluster::NodeId next = world_.follower("t");
    ASSERT_EQ(world_.produce(former, "t", {"a"}).outcome, AppendOutcome::kAppended);
    ASSERT_TRUE(world_.transfer(former, "t", next));
    ASSERT_EQ(world_.leader("t"), next);
    for (const char* value : {"b", "c", "d"}) {
        const AppendResult result = world_.produce(former, "t", {value});
        EXPECT_EQ(result.outcome, AppendOutcome::kAppended) << result.status.error().to_string();
    }
    EXPECT_EQ(values_of(world_.consume("t")), (std::vector<std::string>{"a", "b", "c", "d"}));
    // An idempotent producer retries, and is better off at the leader.  Others may not retry.
    world_.run_for(331'000);
    const records::BatchProducer idempotent{.id = 7, .epoch = 0, .base_sequence = 0};
    EXPECT_EQ(world_.produce(former, "t", {"x"}, idempotent).status.error().code, Errc::kNotLeader);
    EXPECT_EQ(world_.produce(former, "t", {"e"}).outcome, AppendOutcome::kAppended);
}

TEST_F(ClusterBrokerTest, AProducerThatStaysWithOneBrokerSeesNoErrorWhileTheLeaderRotates) {
    make(5, {.name = "t", .configs = {{"walrus.segment.records", "2"}}, .is_text_topic = true});
    ASSERT_TRUE(world_.transfer(1, "t", 1));
    ASSERT_TRUE(world_.member(1).is_newcomer(2));
    std::set<cluster::NodeId> leaders;
    for (int i = 0; i < 12; ++i) {
        ASSERT_EQ(world_.produce(1, "t", {"a"}).outcome, AppendOutcome::kAppended) << i;
        leaders.insert(world_.leader("t"));
    }
    EXPECT_EQ(leaders.size(), 5U);
}

TEST_F(ClusterBrokerTest, ASlowForwardDoesNotEndTheForwardingForAProducerWithoutRetries) {
    make();
    const cluster::NodeId former = world_.leader("t");
    ASSERT_TRUE(world_.transfer(former, "t", world_.follower("t")));
    world_.run_for(1'000);
    world_.network().set_delay_ms(150);
    world_.run_for(1'000);
    // The second batch waits for the first, so it takes more than a second in all.
    world_.network().set_delay_ms(300);
    std::vector<AppendOutcome> outcomes;
    for (const char* value : {"a", "b"})
        world_.produce_later(former, "t", {value}, {}, [&](const AppendResult& result) {
            outcomes.push_back(result.outcome);
        });
    ASSERT_TRUE(world_.run_until([&] { return outcomes.size() == 2; }));
    EXPECT_EQ(outcomes, std::vector(2, AppendOutcome::kAppended));
}

TEST_F(ClusterBrokerTest, ANewLeaderThatHasNotHeardOfItsElectionDoesNotRejectABatch) {
    make();
    const cluster::NodeId former = world_.controller();
    const cluster::NodeId first = world_.leader("t");
    cluster::NodeId next = former % 3 + 1;
    if (next == first) next = next % 3 + 1;
    ASSERT_TRUE(world_.transfer(former, "t", former));
    world_.run_for(1'000);
    world_.network().cut(former, next);
    world_.member(former).operate(
        {.kind = member::OperationKind::kTransferTopic, .node = next, .topic = "t"}, 20'000,
        [](const Result<std::string>&) {});
    ASSERT_TRUE(world_.run_until([&] { return std::cmp_equal(info(former).leader, next); }));
    ASSERT_FALSE(world_.partition(next, "t")->is_led_here());
    std::optional<AppendResult> result;
    world_.produce_later(next, "t", {"a"}, {}, [&](const auto& done) { result = done; });
    world_.network().heal_all();
    ASSERT_TRUE(world_.run_until([&] { return result.has_value(); }));
    EXPECT_EQ(result->outcome, AppendOutcome::kAppended);
}

TEST_F(ClusterBrokerTest, ABrokerIsANewcomerFromItsJoinAndNotFromTheFirstQuestion) {
    make();
    world_.run_for(331'000);
    EXPECT_FALSE(world_.member(1).is_newcomer(2));
}

TEST_F(ClusterBrokerTest, NoBatchOvertakesAnotherWhileTheLeaderMoves) {
    make();
    const records::BatchProducer producer{.id = 7'000, .epoch = 0, .base_sequence = 0};
    const cluster::NodeId former = world_.leader("t");
    const cluster::NodeId next = world_.follower("t");
    std::vector<AppendOutcome> outcomes;
    std::int32_t sequence = 0;
    bool moved = false;
    world_.member(former).operate(
        {.kind = member::OperationKind::kTransferTopic, .node = next, .topic = "t"}, 20'000,
        [&](const Result<std::string>& done) {
            EXPECT_TRUE(done);
            moved = true;
        });
    while (!moved) {
        for (int burst = 0; burst < 5; ++burst) {
            auto stamped = producer;
            stamped.base_sequence = sequence++;
            world_.produce_later(
                former, "t", {std::to_string(stamped.base_sequence)}, stamped,
                [&](const AppendResult& result) { outcomes.push_back(result.outcome); });
        }
        world_.run_for(1);
    }
    ASSERT_TRUE(
        world_.run_until([&] { return outcomes.size() == static_cast<std::size_t>(sequence); }));
    for (const AppendOutcome outcome : outcomes) EXPECT_EQ(outcome, AppendOutcome::kAppended);
    std::vector<std::string> expected;
    for (std::int32_t i = 0; i < sequence; ++i) expected.push_back(std::to_string(i));
    EXPECT_EQ(values_of(world_.consume("t")), expected);
}

TEST_F(ClusterBrokerTest, ADamagedBatchIsRefused) {
    make();
    std::string batch = records::one_record_batch(as_bytes("x"), 0);
    batch.back() ^= 1;
    AppendResult result;
    world_.partition(world_.leader("t"), "t", 0)
        ->append(as_bytes(batch), Acks::kAll,
                 {[](void* where, const AppendResult& given) {
                      *static_cast<AppendResult*>(where) = given;
                  },
                  &result});
    world_.loop().run();
    EXPECT_EQ(result.status.error().code, Errc::kCorruption);
}

// A consumer that is ahead of a leader of the past must not be told that its offset does not exist:
// it would start somewhere else and leave records out.
TEST_F(ClusterBrokerTest, AReplacedLeaderDoesNotTellAConsumerThatItIsPastTheEnd) {
    make();
    const cluster::NodeId old = world_.leader("t");
    world_.produce(old, "t", {"a"});
    world_.network().isolate(old);
    const cluster::NodeId other = old % 3 + 1;
    const auto next_of = [&] { return static_cast<cluster::NodeId>(info(other).leader); };
    ASSERT_TRUE(world_.run_until([&] { return next_of() != old && info(other).leader > 0; }));
    const cluster::NodeId leader = next_of();
    world_.produce(leader, "t", {"b"});
    world_.produce(leader, "t", {"c"});
    std::optional<FetchedBatches> answer;
    world_.partition(old, "t", 0)->fetch(Offset{3}, 1000, [&](FetchedBatches fetched) {
        answer = std::move(fetched);
    });
    world_.run_for(2'000);
    // Who cannot ask the others does not know the end.
    if (answer) {
        EXPECT_EQ(answer->status.error().code, Errc::kNotLeader);
    }
    world_.network().heal_all();
    ASSERT_TRUE(world_.run_until([&] { return answer.has_value(); }));
    EXPECT_EQ(answer->status.error().code, Errc::kNotLeader);
    EXPECT_EQ(world_.fetch(world_.leader("t"), "t", Offset{4}).status.error().code,
              Errc::kOutOfRange);
}

TEST_F(ClusterBrokerTest, AWatchEndsWhenThereIsMoreOrNobodyLeadsHere) {
    make();
    const cluster::NodeId leader = world_.leader("t");
    int told = 0;
    world_.partition(leader, "t", 0)->watch(Offset{0}, [&] { ++told; });
    EXPECT_EQ(told, 0);
    world_.produce(leader, "t", {"a"});
    ASSERT_TRUE(world_.run_until([&] { return told == 1; }));
    world_.partition(leader, "t", 0)->watch(Offset{1}, [&] { ++told; });
    ASSERT_TRUE(world_.drop(leader, "t"));
    EXPECT_EQ(told, 2);
}

TEST_F(ClusterBrokerTest, AnIdempotentProducerFindsItsBatchWithTheNextLeader) {
    make();
    const records::BatchProducer first{.id = 77, .epoch = 0, .base_sequence = 0};
    const records::BatchProducer second{.id = 77, .epoch = 0, .base_sequence = 2};
    const cluster::NodeId leader = world_.leader("t");
    EXPECT_EQ(world_.produce(leader, "t", {"a", "b"}, first).base_offset, Offset{0});
    EXPECT_EQ(world_.produce(leader, "t", {"c"}, second).base_offset, Offset{2});
    EXPECT_EQ(world_.produce(leader, "t", {"c"}, second).outcome, AppendOutcome::kDuplicate);
    world_.kill(leader);
    const auto again = world_.produce(world_.leader("t"), "t", {"c"}, second);
    EXPECT_EQ(again.outcome, AppendOutcome::kDuplicate);
    EXPECT_EQ(again.base_offset, Offset{2});
    // What is missing may be on its way from the old leader to the client and back to here.
    const records::BatchProducer gap{.id = 77, .epoch = 0, .base_sequence = 9};
    const auto early = world_.produce(world_.leader("t"), "t", {"x"}, gap);
    EXPECT_EQ(early.outcome, AppendOutcome::kFailed);
    EXPECT_EQ(early.status.error().code, Errc::kTimeout);
    world_.run_for(60'000);
    EXPECT_EQ(world_.produce(world_.leader("t"), "t", {"x"}, gap).outcome,
              AppendOutcome::kOutOfOrderSequence);
    EXPECT_EQ(values_of(world_.consume("t")), (std::vector<std::string>{"a", "b", "c"}));
}

TEST_F(ClusterBrokerTest, AnAppendThatWasPassedOnDoesNotWaitForADeadLeader) {
    make();
    const cluster::NodeId first = world_.leader("t");
    ASSERT_TRUE(world_.transfer(first, "t", world_.follower("t")));
    ASSERT_TRUE(world_.run_until([&] { return world_.leader("t") != first; }));
    const cluster::NodeId second = world_.leader("t");
    const records::BatchProducer producer{.id = 77, .epoch = 0, .base_sequence = 0};
    std::optional<AppendResult> result;
    world_.produce_later(first, "t", {"a"}, producer, [&](const auto& done) { result = done; });
    world_.kill(second);
    world_.network().tell_lost(second);
    // Well before the call to it times out.
    ASSERT_TRUE(world_.run_until([&] { return result.has_value(); }, 1'000));
    EXPECT_NE(result->outcome, AppendOutcome::kFailed) << result->status.error().to_string();
    EXPECT_EQ(values_of(world_.consume("t")), (std::vector<std::string>{"a"}));
}

TEST_F(ClusterBrokerTest, AnAppendThatADeadLeaderMayHaveTakenIsNotCalledRefused) {
    make(3, {.name = "t", .replication_factor = 1});
    const cluster::NodeId first = world_.leader("t");
    const cluster::NodeId second = world_.follower("t");
    ASSERT_TRUE(world_.transfer(first, "t", second));
    ASSERT_TRUE(world_.run_until([&] { return world_.leader("t") == second; }));
    const records::BatchProducer producer{.id = 77, .epoch = 0, .base_sequence = 0};
    std::optional<AppendResult> result;
    world_.produce_later(first, "t", {"a"}, producer, [&](const auto& done) { result = done; });
    world_.kill(second);
    world_.network().tell_lost(second);  // Nobody can take its place.
    ASSERT_TRUE(world_.run_until([&] { return result.has_value(); }));
    ASSERT_EQ(result->outcome, AppendOutcome::kFailed);
    EXPECT_EQ(result->status.error().code, Errc::kTimeout) << result->status.error().to_string();
}

TEST_F(ClusterBrokerTest, SegmentsEndWhileAProducerWritesAndNothingIsLost) {
    make(3, {.name = "t",
             .replication_factor = 2,
             .configs = {{"walrus.segment.records", "5"}, {"walrus.leader.rotation", "replicas"}}});
    std::vector<std::string> written;
    for (int i = 0; i < 23; ++i) {
        written.push_back("record " + std::to_string(i));
        for (;;) {  // As a client does that follows the leader.
            const auto result = world_.produce(world_.leader("t"), "t", {written.back()});
            if (result.outcome == AppendOutcome::kAppended) break;
            ASSERT_EQ(result.status.error().code, Errc::kNotLeader);
        }
    }
    const cluster::NodeId leader = world_.leader("t");
    EXPECT_GT(info(leader).leader_epoch, 4);
    // With two copies of each on three nodes, the leader must ask others for some.
    EXPECT_EQ(values_of(world_.consume("t")), written);
    EXPECT_EQ(world_.end_offset(leader, "t").value(), Offset{23});
    EXPECT_EQ(world_.offset_at(leader, "t", 0).value().offset, Offset{0});
    const TimedOffset none{Offset{23}, {}};
    EXPECT_EQ(world_.offset_at(leader, "t", INT64_MAX).value(), none);
    const TopicDescription topic = world_[leader].describe("t").value();
    const std::vector<SegmentInfo>& segments = topic.partitions[0].segments;
    EXPECT_EQ(segments.front().records, 5u);
    EXPECT_EQ(segments[1].base_offset, Offset{5});
}

// Each copy knows the times of its records: nobody reads the log from its start to find one.
TEST_F(ClusterBrokerTest, ANewLeaderFindsATimeWithoutReadingTheLog) {
    make();
    constexpr std::uint64_t kBatches = 240;
    std::vector<std::int64_t> times;
    const cluster::NodeId first = world_.leader("t");
    for (std::uint64_t i = 0; i < kBatches; ++i) {
        world_.run_for(100);
        times.push_back(static_cast<std::int64_t>(world_.loop().wall_ms()));
        const auto result = world_.produce(first, "t", {std::string(100 << 10, 'x')});
        ASSERT_EQ(result.outcome, AppendOutcome::kAppended);
    }
    world_.run_for(1'000);
    world_.kill(first);
    const cluster::NodeId next = world_.leader("t");
    ASSERT_NE(next, first);
    std::uint64_t read_bytes = 0;
    world_.disk(next).fail_when(
        [&](const testing::SimOperation& operation) {
            if (operation.kind == testing::SimOperation::Kind::kRead)
                read_bytes += operation.size_bytes;
            return false;
        },
        Errc::kIo);
    EXPECT_EQ(world_.offset_at(next, "t", times.back()).value().offset, Offset{kBatches - 1});
    EXPECT_EQ(world_.offset_at(next, "t", times[20]).value().offset, Offset{20});
    world_.disk(next).clear_faults();
    // The index has an entry for every 2 MiB, and the search reads ahead.
    EXPECT_LT(read_bytes, 12U << 20) << "of 24 MB";
}

TEST_F(ClusterBrokerTest, RecordsAreGivenUpWhereItWasAskedForAndWholeSegmentsGoFromTheDisk) {
    make(3, {.name = "t", .configs = {{"walrus.segment.records", "5"}}});
    for (int i = 0; i < 12; ++i) ASSERT_TRUE(world_.put(1, "t", std::to_string(i)));
    std::optional<Status> done;
    const cluster::NodeId leader = world_.leader("t");
    world_[leader].find("t", 0)->delete_records(Offset{7}, [&](Status status) { done = status; });
    ASSERT_TRUE(world_.run_until([&] { return done.has_value(); }));
    EXPECT_TRUE(*done);
    EXPECT_EQ(info(leader).log_start_offset, Offset{7});
    EXPECT_EQ(world_.consume("t").front().value, "7");
    EXPECT_EQ(world_.get(leader, "t").value(), "7");
    EXPECT_EQ(world_.fetch(leader, "t", Offset{6}).status.error().code, Errc::kOutOfRange);
    const auto segments = [&](cluster::NodeId id) {
        return world_[id].describe("t").value().partitions[0].segments;
    };
    ASSERT_TRUE(world_.run_until([&] { return segments(leader).front().number == 2; }));
    world_.kill(leader);
    const cluster::NodeId next = world_.leader("t");
    EXPECT_EQ(info(next).log_start_offset, Offset{7});
    EXPECT_EQ(world_.consume("t").front().value, "7");
}

TEST_F(ClusterBrokerTest, ManyQuietPartitionsExpireInFewCommands) {
    make(1, {.name = "t", .partitions = 50, .configs = {{"retention.ms", "60000"}}});
    for (std::int32_t i = 0; i < 50; ++i) {
        ASSERT_EQ(world_.produce(1, "t", {"x", "y"}, {}, i).outcome, AppendOutcome::kAppended);
    }
    Expiry expiry(world_[1], world_.loop(), 1000);
    world_.run_for(55'000);
    EXPECT_EQ(info(1).log_start_offset, Offset{0});
    const auto before = world_.member(1).metadata_facts().applied_index;
    const auto expired = [&] {
        const auto topic = world_[1].describe("t").value();
        return std::ranges::all_of(topic.partitions, [](const PartitionInfo& each) {
            return each.log_start_offset == Offset{2};
        });
    };
    ASSERT_TRUE(world_.run_until(expired));
    EXPECT_LE(world_.member(1).metadata_facts().applied_index, before + 10);
}

// --- PUT and GET ---

TEST_F(ClusterBrokerTest, PutAndGetWorkFromEveryNodeAndEachRecordIsGotOnce) {
    make();
    std::vector<std::string> written;
    for (int i = 0; i < 9; ++i) {
        written.push_back(std::to_string(i));
        const Status put = world_.put(static_cast<cluster::NodeId>(1 + i % 3), "t", written.back());
        ASSERT_TRUE(put) << put.error().to_string();
    }
    EXPECT_EQ(values_of(world_.consume("t")), written);
    for (int i = 0; i < 9; ++i) {
        const auto got = world_.get(static_cast<cluster::NodeId>(1 + (i + 1) % 3), "t");
        ASSERT_TRUE(got) << got.error().to_string();
        EXPECT_EQ(*got, written[static_cast<std::size_t>(i)]);
    }
    for (const cluster::NodeId id : {1, 2, 3}) EXPECT_EQ(world_.get(id, "t").value(), std::nullopt);
    EXPECT_EQ(world_.get(1, "nope").error().code, Errc::kNotFound);
    EXPECT_EQ(world_.put(1, "nope", "x").error().code, Errc::kNotFound);
}

TEST_F(ClusterBrokerTest, TheFirstPutIntoEachTopicIsAcknowledged) {
    make();
    for (const std::string topic : {"u", "v"}) ASSERT_TRUE(world_.create(1, {.name = topic}));
    for (const cluster::NodeId at : {1, 2, 3})
        for (const std::string topic : {"t", "u", "v"})
            EXPECT_TRUE(world_.put(at, topic, "x")) << "node " << at << ", topic " << topic;
}

TEST_F(ClusterBrokerTest, ARecordIsThereForWhoeverAsksAfterItsAcknowledgement) {
    make();
    for (int i = 0; i < 20; ++i) {
        const auto at = [i](int n) { return static_cast<cluster::NodeId>(1 + (i + n) % 3); };
        ASSERT_TRUE(world_.put(at(0), "t", std::to_string(i)));
        EXPECT_EQ(world_.get(at(1), "t").value(), std::to_string(i));
        EXPECT_EQ(world_.get(at(2), "t").value(), std::nullopt);
    }
}

TEST_F(ClusterBrokerTest, ManyPutsShareBatchesAndKeepTheirOrder) {
    make();
    const cluster::NodeId other = world_.follower("t");
    std::vector<std::string> written;
    int acknowledged = 0;
    for (int i = 0; i < 2'500; ++i) {
        written.push_back("record " + std::to_string(i));
        world_[other].put("t", as_bytes(written.back()), [&](const Status& status) {
            EXPECT_TRUE(status);
            ++acknowledged;
        });
    }
    ASSERT_TRUE(world_.run_until([&] { return acknowledged == 2'500; }));
    EXPECT_EQ(values_of(world_.consume("t")), written);
}

// A PUT whose leader dies is sent again; it is there once.
TEST_F(ClusterBrokerTest, PutsSurviveTheirLeaderExactlyOnce) {
    make();
    std::vector<std::string> written;
    int acknowledged = 0;
    for (int round = 0; round < 3; ++round) {
        const cluster::NodeId leader = world_.leader("t");
        const cluster::NodeId other = world_.follower("t");
        for (int i = 0; i < 50; ++i) {
            written.push_back(std::to_string(round) + "." + std::to_string(i));
            world_[other].put("t", as_bytes(written.back()), [&](const Status& status) {
                EXPECT_TRUE(status) << status.error().to_string();
                ++acknowledged;
            });
            if (i == 25) world_.run_for(static_cast<std::uint64_t>(round) * 7);
            if (i == 25) world_.kill(leader);
        }
        ASSERT_TRUE(
            world_.run_until([&] { return acknowledged == static_cast<int>(written.size()); }));
        world_.start(leader);
        ASSERT_TRUE(world_.wait_for_live(3));
    }
    EXPECT_EQ(values_of(world_.consume("t")), written);
}

// What an unknown GET took is lost to it; but no record is given to two.
TEST_F(ClusterBrokerTest, NoRecordIsGotTwiceWhileLeadersDie) {
    make();
    constexpr int kRecords = 60;
    for (int i = 0; i < kRecords; ++i) ASSERT_TRUE(world_.put(1, "t", std::to_string(i)));
    std::multiset<std::string> got;
    int answered = 0;
    int asked = 0;
    int unknown = 0;
    for (int round = 0; round < 3; ++round) {
        const cluster::NodeId leader = world_.leader("t");
        for (int i = 0; i < 10; ++i) {
            for (const cluster::NodeId id : world_.running()) {
                if (id == leader) continue;
                ++asked;
                world_[id].get("t", [&](const Result<std::optional<std::string>>& record) {
                    ++answered;
                    if (!record) ++unknown;
                    if (record && *record) got.insert(**record);
                });
            }
            world_.run_for(static_cast<std::uint64_t>(i % 3));
            if (i == 5) world_.kill(leader);
        }
        ASSERT_TRUE(world_.run_until([&] { return answered == asked; }));
        world_.start(leader);
        ASSERT_TRUE(world_.wait_for_live(3));
    }
    for (;;) {
        const auto rest = world_.get(1, "t");
        ASSERT_TRUE(rest);
        if (!*rest) break;
        got.insert(**rest);
    }
    for (const std::string& value : got) EXPECT_EQ(got.count(value), 1u) << value;
    EXPECT_GE(static_cast<int>(got.size()) + unknown, kRecords) << "only unknown ones are missing";
}

TEST_F(ClusterBrokerTest, WithoutAQuorumAPutSaysInTheEndThatItIsNotKnown) {
    make();
    const cluster::NodeId leader = world_.leader("t");
    ASSERT_TRUE(world_.put(leader, "t", "first"));
    world_.network().isolate(leader);
    const Status put = world_.put(leader, "t", "x");
    ASSERT_FALSE(put);
    EXPECT_EQ(put.error().code, Errc::kTimeout);
    EXPECT_FALSE(world_.get(leader, "t")) << "it cannot be known whether that was read";
    world_.network().heal_all();
    ASSERT_TRUE(world_.wait_for_live(3));
    ASSERT_TRUE(world_.put(leader, "t", "y"));
    const auto values = values_of(world_.consume("t"));
    EXPECT_EQ(values.front(), "first");
    EXPECT_EQ(values.back(), "y");
    EXPECT_LE(values.size(), 3u);
}

TEST_F(ClusterBrokerTest, APutThatNoLeaderTookSaysThatNothingWasAppended) {
    make(3, {.name = "t", .replication_factor = 1});
    const cluster::NodeId other = world_.follower("t");
    ASSERT_TRUE(world_.put(other, "t", "first"));
    const cluster::NodeId leader = world_.leader("t");
    world_.kill(leader);
    world_.run_for(30'000);  // Found dead, and nobody can take its place.
    const Status put = world_.put(other, "t", "refused");
    ASSERT_FALSE(put);
    EXPECT_EQ(put.error().code, Errc::kResourceExhausted);
    EXPECT_THAT(put.error().message, ::testing::HasSubstr("nothing was appended"));
    world_.start(leader);
    ASSERT_TRUE(world_.wait_for_live(3));
    ASSERT_TRUE(world_.put(other, "t", "last"));
    EXPECT_EQ(values_of(world_.consume("t")), (std::vector<std::string>{"first", "last"}));
}

// --- groups ---

TEST_F(ClusterBrokerTest, OffsetsOfGroupsSurviveTheirCoordinator) {
    make(3, {.name = "t", .partitions = 2});
    for (int i = 0; i < 9; ++i) ASSERT_TRUE(world_.put(1, "t", "x"));
    const cluster::NodeId coordinator = world_.coordinator("g");
    ASSERT_TRUE(world_.commit("g", "t", 3));
    ASSERT_TRUE(world_.commit("g", "t", 7));
    ASSERT_TRUE(world_.commit("other", "t", 1));
    EXPECT_EQ(world_[coordinator].offsets().committed("g", "t", 0)->offset, Offset{7});
    world_.kill(coordinator);
    const cluster::NodeId next = world_.coordinator("g");
    ASSERT_NE(next, coordinator);
    OffsetStore& offsets = world_[next].offsets();
    EXPECT_EQ(offsets.committed("g", "t", 0)->offset, Offset{7});
    EXPECT_EQ(offsets.committed("g", "t", 1), std::nullopt);
    EXPECT_EQ(offsets.of_group("g").size(), 1u);
    EXPECT_EQ(world_.offsets("other").committed("other", "t", 0)->offset, Offset{1});
    ASSERT_TRUE(world_.commit("g", "t", 8));
    ASSERT_TRUE(world_.commit("g", "t", 2)) << "a group may go back";
    EXPECT_EQ(offsets.committed("g", "t", 0)->offset, Offset{2});
    const CommittedOffset said{Offset{~0ULL}, 4, "mine", 5};
    std::optional<Status> done;
    offsets.commit("g", {{"t", 0, said}}, [&](Status status) { done = status; });
    ASSERT_TRUE(world_.run_until([&] { return done.has_value(); }));
    ASSERT_TRUE(*done);
    const auto committed = offsets.committed("g", "t", 0).value();
    EXPECT_EQ(committed.offset, said.offset);
    EXPECT_EQ(committed.leader_epoch, 4);
    EXPECT_EQ(committed.metadata, "mine");
    EXPECT_EQ(committed.commit_time_ms, 5u);
    EXPECT_EQ(world_.commit("g", "nope", 2).error().code, Errc::kNotFound);
}

TEST_F(ClusterBrokerTest, AForgottenGroupIsGone) {
    make();
    const cluster::NodeId coordinator = world_.coordinator("g");
    ASSERT_TRUE(world_.commit("g", "t", 0));
    std::optional<Status> done;
    world_[coordinator].offsets().forget_group("g", [&](Status status) { done = status; });
    ASSERT_TRUE(world_.run_until([&] { return done.has_value(); }));
    EXPECT_TRUE(*done);
    EXPECT_TRUE(world_[coordinator].offsets().groups().empty());
}

TEST_F(ClusterBrokerTest, AGroupCannotBeLoadedWhileItIsBeingDeleted) {
    make();
    auto& store = world_[world_.coordinator("g")].offsets();
    store.keep_group("g", "with members", [](const Status&) {});
    ASSERT_TRUE(world_.run_until([&] { return !store.kept_group("g").empty(); }));
    store.keep_group("g", "without members", [](const Status&) {});
    bool is_done = false;
    store.forget_group("g", [&](const Status&) { is_done = true; });
    EXPECT_TRUE(world_.run_until([&] {
        EXPECT_EQ(store.kept_group("g"), "");
        return is_done;
    }));
}

TEST_F(ClusterBrokerTest, DeletingATopicDeletesItsCommittedOffsets) {
    make(1);
    ASSERT_TRUE(world_.commit("g", "t", 0));
    ASSERT_TRUE(world_[1].offsets().committed("g", "t", 0));
    ASSERT_TRUE(world_.drop(1, "t"));
    ASSERT_TRUE(world_.create(1, {.name = "t"}));
    EXPECT_FALSE(world_[1].offsets().committed("g", "t", 0));
}

TEST_F(ClusterBrokerTest, CommitsAddNothingToTheMetadataLog) {
    make();
    for (int i = 0; i < 100; ++i) ASSERT_TRUE(world_.put(1, "t", "x"));
    const cluster::NodeId coordinator = world_.coordinator("g");
    ASSERT_TRUE(world_.commit("g", "t", 0));
    const auto before = world_.member(coordinator).metadata_facts().applied_index;
    int done = 0;
    for (std::uint64_t i = 1; i <= 100; ++i) {
        std::vector<OffsetCommit> offsets(1);
        offsets[0].topic = "t";
        offsets[0].committed.offset = Offset{i};
        world_[coordinator].offsets().commit("g", std::move(offsets), [&](const Status& status) {
            EXPECT_TRUE(status);
            ++done;
        });
    }
    ASSERT_TRUE(world_.run_until([&] { return done == 100; }));
    EXPECT_EQ(world_.member(coordinator).metadata_facts().applied_index, before);
    EXPECT_EQ(world_[coordinator].offsets().committed("g", "t", 0)->offset, Offset{100});
}

// The first one takes the cursor, and the others must not pass it meanwhile.
TEST_F(ClusterBrokerTest, TheLastOfCommitsThatComeTogetherCounts) {
    make();
    const cluster::NodeId coordinator = world_.coordinator("g");
    int done = 0;
    for (const std::uint64_t offset : {9, 8, 7}) {
        world_[coordinator].offsets().commit("g", {{"t", 0, {.offset = Offset{offset}}}},
                                             [&](const Status& status) {
                                                 EXPECT_TRUE(status);
                                                 ++done;
                                             });
    }
    ASSERT_TRUE(world_.run_until([&] { return done == 3; }));
    EXPECT_EQ(world_[coordinator].offsets().committed("g", "t", 0)->offset, Offset{7});
}

TEST_F(ClusterBrokerTest, ProducerIdsAreNeverGivenTwice) {
    make();
    std::set<std::int64_t> ids;
    int answered = 0;
    for (const cluster::NodeId id : {1, 2, 3, 1, 2, 3})
        world_[id].new_producer_id([&](const Result<std::int64_t>& producer) {
            ++answered;
            ASSERT_TRUE(producer);
            EXPECT_GT(*producer, 0);
            ids.insert(*producer);
        });
    ASSERT_TRUE(world_.run_until([&] { return answered == 6; }));
    EXPECT_EQ(ids.size(), 6u);
}

// --- the end ---

TEST_F(ClusterBrokerTest, ClosingAnswersWhatWaitsAndLaterCalls) {
    make();
    const cluster::NodeId leader = world_.leader("t");
    int answered = 0;
    const auto closed = [&](const auto& answer) {
        ++answered;
        EXPECT_EQ(answer.error().code, Errc::kClosed);
    };
    world_[leader].put("t", as_bytes("x"), closed);
    world_[leader].get("t", closed);
    world_[leader].create_topic({.name = "new"}, false, closed);
    world_[leader].close();
    EXPECT_EQ(answered, 3);
    world_[leader].put("t", as_bytes("x"), closed);
    world_[leader].get("t", closed);
    world_[leader].create_topic({.name = "new"}, false, closed);
    world_[leader].new_producer_id(closed);
    EXPECT_EQ(answered, 7);
    EXPECT_EQ(world_[leader].find("t", 0)->info().leader, -1);
}

}  // namespace
}  // namespace walrus::broker
