// Transactions in the metadata, at moments when the parts of a cluster disagree about their state.
#include "walrus/broker/transactions/transaction_coordinator.h"
#include "walrus/simulator/broker/scripted/test_scripted_cluster.h"

namespace walrus::broker_sim {
namespace {

BrokerSettings with_transactions_in_metadata() {
    BrokerSettings settings;
    settings.machine.tuning.broker = [](auto& broker) { broker.uses_group_logs = false; };
    return settings;
}

// The partition has one non-transactional record, and other() is its leader.
class TransactionRaces : public ScriptedCluster {
protected:
    TransactionRaces() : ScriptedCluster(with_transactions_in_metadata()) {}

    void SetUp() override {
        ASSERT_NO_FATAL_FAILURE(ScriptedCluster::SetUp());
        ASSERT_TRUE(create_topic(3, "disk"));
        ASSERT_TRUE(append_and_wait({}));
        const Awaited<broker::Transactor> initialized;
        coordinator().init(
            {"payments"}, 600'000,
            [done = initialized.callback()](ErrorCode, const auto& who) { done(who); });
        ASSERT_TRUE(await(initialized));
        who_ = initialized.get();
        ASSERT_GT(who_.producer, 0);
    }

    broker::TransactionCoordinator& coordinator() { return *controller().broker().transactions(); }
    cluster::ProducerId producer() const { return static_cast<cluster::ProducerId>(who_.producer); }
    records::BatchProducer first_batch() const { return {who_.producer, who_.epoch, 0, true}; }
    bool is_open_at_leader() {
        return shard().producers(topic_id())->transactions().open.contains(producer());
    }
    void begin_commit() {
        coordinator().end_epoch(who_, true, [](ErrorCode, const broker::Transactor&) {});
    }
    // Waits until the transaction has this state in the metadata of the broker's main loop.
    bool await_state(BrokerHost& host, broker::TransactionState state) {
        return step_until(
            [&] { return broker::transaction_of(host.member(), producer()).state == state; });
    }
    Awaited<broker::FetchedBatches> fetch_as_follower(Offset from) {
        Awaited<broker::FetchedBatches> fetched;
        partition().fetch_as_follower(partition().weak_from_this(), from, 1 << 16,
                                      {.is_read_committed = true}, fetched.callback());
        return fetched;
    }

    broker::Transactor who_;
};

TEST_F(TransactionRaces, ALeaderHidesOpenTransactionsFromAFetchForAFollower) {
    // The high watermark must pass a transaction's first record before the leader's own replica
    // knows that.  Rarely, both happen in one event, and the next transaction has to be used.
    Offset first;
    for (int attempt = 1;; ++attempt) {
        ASSERT_LE(attempt, 10) << "the leader's replica never lagged behind the high watermark";
        run_for_ms(context_.between(400, 450));
        // This fetch obtains a new read lease, so that the next fetch does not wait.
        ASSERT_TRUE(await(fetch_as_follower(Offset{0})));
        first = shard().readable_end(topic_id());
        ASSERT_TRUE(append_and_wait(first_batch()));
        ASSERT_TRUE(step_until([&] { return shard().readable_end(topic_id()) > first; }));
        const records::TransactionLedger* const known = shard().replica_transactions(topic_id());
        ASSERT_NE(known, nullptr);
        if (!known->open.contains(producer())) break;
        begin_commit();
        ASSERT_TRUE(await_state(other(), broker::TransactionState::kCommitted));
        ++who_.epoch;
    }
    ASSERT_TRUE(is_open_at_leader());

    const auto fetched = fetch_as_follower(first);
    EXPECT_TRUE(fetched.is_ready());
    ASSERT_TRUE(await(fetched));
    EXPECT_TRUE(fetched.get().status);
    EXPECT_EQ(fetched.get().size_bytes, 0U);
}

TEST_F(TransactionRaces, ADeposedLeaderDoesNotHideACommittedTransaction) {
    ASSERT_TRUE(append_and_wait(first_batch()));
    ASSERT_TRUE(step_until([&] { return shard().readable_end(topic_id()) == Offset{2}; }));
    other().set_paused(true);
    begin_commit();
    ASSERT_TRUE(await_state(controller(), broker::TransactionState::kCommitted));

    // The main loop learns that a successor has ended the transaction, and the shard does not.
    other().loop().set_paused(false);
    ASSERT_TRUE(await_state(other(), broker::TransactionState::kCommitted));
    ASSERT_TRUE(partition().is_led_here());
    ASSERT_TRUE(is_open_at_leader());

    // The shard handles the coordinator's old request for a marker, and then a fetch.
    const Awaited<broker::AppendResult> marker;
    partition().end_transaction(producer(), 0, marker.callback());
    EXPECT_TRUE(is_open_at_leader()) << "the deposed leader has appended an abort marker";
    const Awaited<broker::FetchedBatches> fetched;
    partition().fetch_committed(partition().weak_from_this(), Offset{1}, 1 << 16,
                                fetched.callback());
    other().set_paused(false);
    ASSERT_TRUE(await(fetched));
    EXPECT_TRUE(fetched.get().aborted.empty());
    ASSERT_TRUE(await(marker));
    ASSERT_FALSE(marker.get().status);
    EXPECT_EQ(marker.get().status.error().code, Errc::kNotLeader);
}

TEST_F(TransactionRaces, ABatchThatWaitsForTheCoordinatorDoesNotBlockAMarker) {
    ASSERT_TRUE(append_and_wait(first_batch()));
    testing::SimNetwork& links = cluster_.network().links();
    links.hold(other().id());
    begin_commit();
    ASSERT_TRUE(await_state(controller(), broker::TransactionState::kCommitting));

    // The next transaction's batch arrives before the marker.  Its request to the coordinator is
    // lost, so the batch waits until that request times out.
    ++who_.epoch;
    links.cut(other().id(), controller().id());
    const auto next = append(first_batch());
    run_for_ms(20);
    ASSERT_FALSE(next.is_ready());
    ASSERT_TRUE(is_open_at_leader());

    links.heal();
    links.release(other().id());
    ASSERT_TRUE(await_state(controller(), broker::TransactionState::kCommitted));
    EXPECT_FALSE(next.is_ready()) << "the marker has waited for the batch";
}

TEST_F(TransactionRaces, TheCoordinatorDoesNotMakeABatchWaitForMarkers) {
    ASSERT_TRUE(append_and_wait(first_batch()));
    begin_commit();
    ASSERT_TRUE(await_state(controller(), broker::TransactionState::kCommitting));

    const Awaited<ErrorCode> added;
    coordinator().add_for_producer(
        producer(), static_cast<std::uint16_t>(who_.epoch + 1), {topic_id()},
        [done = added.callback()](ErrorCode error, const broker::Transactor&) { done(error); });
    ASSERT_TRUE(added.is_ready());
    EXPECT_EQ(added.get(), ErrorCode::kConcurrentTransactions);
}

}  // namespace
}  // namespace walrus::broker_sim
