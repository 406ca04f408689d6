// How the controller finds and checks unfinished transactions without reading all ids.
#include "walrus/broker/notes.h"
#include "walrus/broker/testing/test_transactions.h"
#include "walrus/cluster/metadata/note_budget.h"

namespace walrus::broker {
namespace {

class OpenTransactionsTest : public TransactionalWorld {
protected:
    // More than two slices of the coordinator.
    static constexpr std::uint64_t kMany = 600;

    OpenTransactionsTest() : TransactionalWorld(with_groups_in_metadata()) { make("a"); }

    const cluster::ClusterState& state() { return world_.member(world_.controller()).state(); }
    Texts indexed() { return OpenTransactionIndex::names_after(state(), "", 2 * kMany); }

    void open_many(std::int64_t timeout_ms) {
        TransactionCoordinator& first = coordinator();
        for (std::uint64_t i = 0; i < kMany; ++i)
            first.init({"many" + std::to_string(i)}, timeout_ms,
                       [&first](ErrorCode, const Transactor& who) {
                           first.add_group(who, "g", [](ErrorCode, const Transactor&) {});
                       });
        ASSERT_TRUE(world_.run_until([&] { return first.stats().open_transactions >= kMany; }));
    }
};

TEST_F(OpenTransactionsTest, TheIndexNamesExactlyTheUnfinishedTransactions) {
    init("idle");
    const Transactor open = init("open");
    const Transactor done = init("done");
    write(open, "a", "1");
    write(done, "a", "2");
    EXPECT_EQ(indexed(), (Texts{"done", "open"}));
    ASSERT_EQ(end(done, true), ErrorCode::kNone);
    EXPECT_EQ(coordinator().names_after("", 10, true), Texts{"open"});
    init("open");  // This aborts the transaction.
    EXPECT_EQ(indexed(), Texts{});
    EXPECT_EQ(coordinator().stats().open_transactions, 0U);
}

TEST_F(OpenTransactionsTest, ANewCoordinatorTimesOutManyTransactionsInSlices) {
    open_many(8'000);
    restart(world_.controller());
    ASSERT_TRUE(world_.run_until([&] { return !coordinator().is_loading(); }));
    EXPECT_EQ(coordinator().stats().open_transactions, kMany);
    EXPECT_TRUE(world_.run_until([&] { return indexed().empty(); }, 9'000));
    EXPECT_EQ(coordinator().stats().open_transactions, 0U);
    EXPECT_EQ(coordinator().describe("many599").value().state, "CompleteAbort");
}

TEST_F(OpenTransactionsTest, AForcedAbortIsNoticedBesideManyOpenTransactions) {
    open_many(900'000);
    const Transactor last = init("zzz");
    write(last, "a", "1");
    world_[world_.leader("a")].transactions()->abort_in_partition(last, {"a", 0}, [](ErrorCode) {});
    EXPECT_TRUE(world_.run_until(
        [&] { return coordinator().describe("zzz").value().state == "CompleteAbort"; }, 2'000));
}

TEST_F(OpenTransactionsTest, TheIndexIsNotUsedWhileAnOlderTransactionIsMissing) {
    const Transactor old = init("old");
    write(old, "a", "1");
    world_.member(world_.controller())
        .propose(cluster::SetNotes{{{std::string(kOpenTransactionNotes) + "old", ""},
                                    {kOpenTransactionsIndexedNote, ""}}},
                 [](const auto&) {});
    ASSERT_TRUE(world_.run_until([&] { return indexed().empty(); }));
    coordinator().reset();
    world_.run_for(1'000);
    write(init("new"), "a", "2");
    EXPECT_EQ(indexed(), Texts{"new"});
    coordinator().reset();
    world_.run_for(1'000);
    EXPECT_FALSE(OpenTransactionIndex::is_complete(state()));
    EXPECT_EQ(coordinator().stats().open_transactions, 2U);

    ASSERT_EQ(end(old, true), ErrorCode::kNone);
    world_.run_for(1'000);
    EXPECT_TRUE(OpenTransactionIndex::is_complete(state()));
    EXPECT_EQ(indexed(), Texts{"new"});
}

TEST(CheckQueue, ReturnsOnlyDueIdsAtTheirEarliestTime) {
    using Names = std::vector<std::string>;
    CheckQueue queue;
    queue.schedule("late", 50);
    queue.schedule("moved", 40);
    queue.schedule("moved", 10);
    queue.schedule("kept", 20);
    queue.schedule("kept", 60);
    queue.schedule("cancelled", 5);
    queue.cancel("cancelled");
    EXPECT_EQ(queue.take_due(45, 1), Names{"moved"});
    EXPECT_EQ(queue.take_due(45, 9), Names{"kept"});
    EXPECT_EQ(queue.take_due(99, 9), Names{"late"});
}

TEST(TransactionNotes, AreChargedToTheBudgetOfTransactions) {
    using cluster::note_kind;
    using enum cluster::NoteKind;
    EXPECT_EQ(note_kind(transaction_note("a")), kTransactions);
    EXPECT_EQ(note_kind(producer_note(1)), kTransactions);
    EXPECT_EQ(note_kind(kOpenTransactionNotes), kTransactions);
    EXPECT_EQ(note_kind(kTransactionReignNote), kCluster);
    EXPECT_EQ(note_kind(kAccessNote), kCluster);
}

}  // namespace
}  // namespace walrus::broker
