// Batches that add their partition to a transaction (transaction.version 2).
#include <deque>

#include "walrus/broker/testing/test_transactions.h"

namespace walrus::broker {
namespace {

// The parameter is true if the transactions are still in the metadata.
class ImplicitAddsTest : public ::testing::WithParamInterface<bool>, public TransactionalWorld {
protected:
    using Pending = std::optional<AppendOutcome>;

    ImplicitAddsTest() : TransactionalWorld(with_groups_in_metadata(GetParam())) { make("t"); }

    // Sends one record, without waiting for the outcome.
    const Pending& send(const Transactor& who, std::int32_t sequence, const std::string& value,
                        const std::string& topic = "t") {
        return send(who, sequence, value, led(topic));
    }
    // Does the same without running the loop, so that several batches are like those of one
    // request.
    const Pending& send(const Transactor& who, std::int32_t sequence, const std::string& value,
                        Partition& partition) {
        records::RecordBatchBuilder builder({who.producer, who.epoch, sequence, who.producer > 0});
        builder.add({.timestamp_ms = 1, .value = as_bytes(value)});
        const std::string batch = std::move(builder).finish();
        const auto store = [](void* to, const AppendResult& result) {
            *static_cast<Pending*>(to) = result.outcome;
        };
        Pending& pending = outcomes_.emplace_back();
        partition.append_kept(as_bytes(batch), [](Bytes) { return nullptr; },
                              {.adds_partition = true}, {store, &pending});
        return pending;
    }
    Pending outcome_of(const Pending& pending) {
        world_.run_until([&] { return pending.has_value(); });
        return pending;
    }

private:
    std::deque<Pending> outcomes_;
};

TEST_P(ImplicitAddsTest, OnlyTheSameProducerWaitsForTheCoordinator) {
    const Transactor who = init("p");
    send(who, 0, "first");
    const Pending& second = send(who, 1, "second");
    EXPECT_EQ(outcome_of(send({}, -1, "plain")), AppendOutcome::kAppended);
    EXPECT_EQ(outcome_of(second), AppendOutcome::kAppended);
    ASSERT_EQ(end(who, true), ErrorCode::kNone);
    EXPECT_EQ(committed("t"), (Texts{"plain", "first", "second"}));
}

TEST_P(ImplicitAddsTest, TheCallsOfSeveralLeadersShareACommandOrNeedNone) {
    const Texts topics = {"1", "2", "3"};
    for (const std::string& topic : topics)
        ASSERT_TRUE(world_.create(
            1, {.name = topic, .replication_factor = 1, .assignments = {{std::stoi(topic)}}}));
    const Transactor who = init("p");
    world_.run_for(1'000);
    const cluster::ClusterState& state = world_.member(world_.controller()).state();
    const cluster::Index before = state.applied_index();
    const auto sent = {&send(who, 0, "x", "1"), &send(who, 0, "x", "2"), &send(who, 0, "x", "3")};
    for (const Pending* pending : sent) EXPECT_EQ(outcome_of(*pending), AppendOutcome::kAppended);
    EXPECT_EQ(state.applied_index() - before, GetParam() ? 2U : 0U);
    ASSERT_EQ(end(who, true), ErrorCode::kNone);
    for (const std::string& topic : topics) EXPECT_EQ(committed(topic), Texts{"x"});
}

TEST_P(ImplicitAddsTest, ManyBatchesShareATimerAndResumeInSeveralTurns) {
    Texts topics(150);
    for (std::size_t i = 0; i < topics.size(); ++i) {
        topics[i] = std::to_string(i);
        ASSERT_TRUE(
            world_.create(1, {.name = topics[i], .replication_factor = 1, .assignments = {{1}}}));
    }
    const Transactor who = init("p");
    world_.run_for(200);
    std::deque<Partition*> partitions;
    for (const std::string& topic : topics) partitions.push_back(&led(topic));
    const std::size_t timers = world_.loop().timers();
    std::deque<const Pending*> sent;
    for (Partition* const each : partitions) sent.push_back(&send(who, 0, "x", *each));
    world_.loop().run();
    EXPECT_LT(world_.loop().timers(), timers + topics.size() / 2);
    for (const Pending* pending : sent) ASSERT_EQ(outcome_of(*pending), AppendOutcome::kAppended);
}

TEST_P(ImplicitAddsTest, AStuckTransactionFailsNoOtherProducer) {
    const cluster::NodeId doomed = world_.controller() % 3 + 1;
    ASSERT_TRUE(world_.create(1, {.name = "offline",
                                  .replication_factor = 1,
                                  .assignments = {{static_cast<BrokerId>(doomed)}}}));
    world_.run_for(200);
    const Transactor who = init("p");
    write(who, "offline", "x");
    world_.kill(doomed);
    world_.run_for(5'000);
    ASSERT_EQ(end(who, true), ErrorCode::kNone);

    const Pending& first = send(who, 0, "first");
    const Pending& second = send(who, 1, "second");
    EXPECT_EQ(outcome_of(send({}, -1, "plain")), AppendOutcome::kAppended);
    EXPECT_EQ(outcome_of(first), AppendOutcome::kFailed);
    EXPECT_EQ(outcome_of(second), AppendOutcome::kFailed);
}

// The first batch needs the controller, although the second one could be appended.
TEST_P(ImplicitAddsTest, BatchesOfTwoEpochsTimeOutWithoutAController) {
    // With more replicas, the batches would fail for lack of an ack quorum.
    ASSERT_TRUE(world_.create(1, {.name = "single", .replication_factor = 1}));
    world_.run_for(200);
    const Transactor replaced = init("p");
    const Transactor current = init("p");
    write(current, "single", "first");
    const std::uint64_t begin_ms = world_.loop().now_ms();
    world_.network().isolate(world_.leader("single"));
    const Pending& stale = send(replaced, 0, "stale", "single");
    const Pending& second = send(current, 1, "second", "single");
    world_.run_for(500);
    ASSERT_FALSE(stale || second);

    EXPECT_EQ(outcome_of(stale), AppendOutcome::kFailed);
    EXPECT_EQ(outcome_of(second), AppendOutcome::kFailed);
    EXPECT_LT(world_.loop().now_ms() - begin_ms, 2 * world_.broker_options.patience_ms);
}

TEST_P(ImplicitAddsTest, AProducerWithoutATransactionalIdMustInitializeAgain) {
    Transactor who = init("p");
    who.producer += cluster::kCoordinatorLogs;
    EXPECT_EQ(outcome_of(send(who, 0, "x")), AppendOutcome::kInvalidProducerIdMapping);
}

TEST_P(ImplicitAddsTest, ATransactionStartsAtSequenceZero) {
    const Transactor who = init("p");
    for (const std::int32_t sequence : {1, 2})
        EXPECT_EQ(outcome_of(send(who, sequence, "early")), AppendOutcome::kOutOfOrderSequence);
    for (const std::int32_t sequence : {0, 1})
        EXPECT_EQ(outcome_of(send(who, sequence, "in order")), AppendOutcome::kAppended);
}

INSTANTIATE_TEST_SUITE_P(Stores, ImplicitAddsTest, ::testing::Bool());

}  // namespace
}  // namespace walrus::broker
