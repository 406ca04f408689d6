#include "walrus/base/test_hex.h"
#include "walrus/broker/notes.h"
#include "walrus/broker/testing/test_transactions.h"
#include "walrus/broker/transactions/logs/transaction_entries.h"
#include "walrus/broker/transactions/transaction.h"

namespace walrus::broker {
namespace {

// The parameter is true if the transactions are still in the metadata.
class TransactionsTest : public ::testing::WithParamInterface<bool>, public TransactionalWorld {
protected:
    TransactionsTest() : TransactionalWorld(with_groups_in_metadata(GetParam())) {
        make("a", {{"walrus.segment.records", "40"}});
        make("b");
    }
    ErrorCode send_offset(const Transactor& who, std::uint64_t offset) {
        EXPECT_EQ(add_group(who, who.name), ErrorCode::kNone);
        return add_offset(who, who.name, "a", offset);
    }
    ErrorCode force_abort(const Transactor& who, const std::string& topic, cluster::NodeId at = 0) {
        std::optional<ErrorCode> error;
        world_[at == 0 ? world_.leader(topic) : at].transactions()->abort_in_partition(
            who, {topic, 0}, [&](ErrorCode result) { error = result; });
        WALRUS_ASSERT(world_.run_until([&] { return error.has_value(); }));
        return *error;
    }
    // Makes the coordinator forget the id "p", as an unclean seal or a recovery can.
    void lose_transaction() {
        if (GetParam())
            world_.member(1).propose(cluster::SetNotes{{{transaction_note("p"), ""}}},
                                     [](const auto&) {});
        else
            overwrite_log("p", {{transactional_id_key("p"), ""}});
        world_.run_for(500);
    }
    std::uint64_t offset_of(const std::string& group) {
        return world_.offsets(group)
            .committed(group, "a", 0)
            .value_or(CommittedOffset{})
            .offset.value;
    }
};

TEST_P(TransactionsTest, AStandbyTopicJoinsNoTransactionAndGetsNoMarker) {
    make("copy", {{"walrus.standby", "true"}});
    const Transactor who = init("stray");
    ASSERT_EQ(add(who, "b"), ErrorCode::kNone);
    EXPECT_EQ(add(who, "copy"), ErrorCode::kPolicyViolation);
    ASSERT_EQ(end(who, false), ErrorCode::kNone);
    EXPECT_EQ(world_.end_offset(world_.leader("b"), "b").value(), Offset{1});
    EXPECT_EQ(world_.end_offset(world_.leader("copy"), "copy").value(), Offset{0});
}

TEST(WideTransaction, OnePartitionIsFoundWithoutReadingTheOffsets) {
    const Transaction wide{.producer = 7,
                           .state = TransactionState::kOngoing,
                           .partitions = {2, 4, 6},
                           .offsets = {{2, "group"}}};
    std::string bytes = encode(wide);
    bytes.pop_back();
    for (cluster::TopicId id = 1; id < 8; ++id)
        EXPECT_EQ(decode_for_partition(bytes, id).accepts_batch(id, 0), id % 2 == 0);
    EXPECT_EQ(decode_for_partition(bytes.substr(0, 50), 2), Transaction());
}

TEST_P(TransactionsTest, AWideCommitWritesOneMarkerInEachPartition) {
    constexpr std::int32_t kPartitions = 900;  // Each leader needs two requests.
    ASSERT_TRUE(world_.create(world_.controller(), {.name = "wide", .partitions = kPartitions}));
    world_.run_for(1'000);
    std::vector<TopicPartition> places(kPartitions);
    for (std::int32_t index = 0; TopicPartition & place : places) place = {"wide", index++};
    Transactor who = init("p");
    ASSERT_EQ(ask(who, [&](auto done) { coordinator().add(who, places, done); }), ErrorCode::kNone);
    ASSERT_EQ(end(who, true), ErrorCode::kNone);
    world_.run_for(5'000);
    EXPECT_EQ(coordinator().describe("p").value().state, "CompleteCommit");
    for (std::int32_t index = 0; index < kPartitions; ++index) {
        const auto leader =
            static_cast<cluster::NodeId>(world_[1].find("wide", index)->info().leader);
        ASSERT_EQ(world_[leader].find("wide", index)->info().high_watermark, Offset{1});
    }
}

TEST_P(TransactionsTest, RecordsAndOffsetsCountTogetherWhenTheyCommit) {
    const Transactor who = init("p");
    write(who, "a", "1");
    write(who, "b", "2");
    append("a", {"behind it"});
    ASSERT_EQ(send_offset(who, 7), ErrorCode::kNone);
    EXPECT_EQ(committed("a"), Texts());
    EXPECT_EQ(offset_of("p"), 0U);
    EXPECT_EQ(world_.offsets("p").unstable("p"), (TransactionCoordinator::Places{{"a", 0}}));

    ASSERT_EQ(end(who, true), ErrorCode::kNone);
    EXPECT_EQ(committed("a"), (Texts{"1", "behind it"}));
    EXPECT_EQ(committed("b"), Texts{"2"});
    EXPECT_EQ(offset_of("p"), 7U);
    EXPECT_EQ(world_.offsets("p").unstable("p"), TransactionCoordinator::Places());
    EXPECT_EQ(end(who, true), ErrorCode::kNone) << "its answer may have been lost";
    EXPECT_EQ(end(who, false), ErrorCode::kInvalidTxnState);
}

TEST_P(TransactionsTest, ACommitWaitsUntilItIsReleasedOrTheHoldRunsOut) {
    const auto stamp = [&](std::optional<std::uint64_t> hold_ms) {
        std::optional<std::uint64_t> told;
        world_[world_.controller()].transactions()->hold_commits(
            hold_ms, [&](const CommitActivity& now) { told = now.stamp; });
        WALRUS_ASSERT(world_.run_until([&] { return told.has_value(); }));
        return *told;
    };
    const Transactor who = init("p");
    for (const bool is_released : {true, false}) {
        write(who, "a", "1");
        const std::uint64_t before = stamp(5'000);
        std::optional<ErrorCode> ended;
        coordinator().end(who, true, [&](ErrorCode error, const auto&) { ended = error; });
        world_.run_for(2'000);
        EXPECT_EQ(stamp(5'000), before);
        EXPECT_FALSE(ended);
        if (is_released) stamp(0);
        world_.run_for(is_released ? 1'000 : 4'000);
        ASSERT_EQ(ended, ErrorCode::kNone);
        EXPECT_GT(stamp({}), before);
    }
}

TEST_P(TransactionsTest, ASuccessorAbortsWhatIsOpenAndFencesWhoHadTheName) {
    const Transactor old = init("p");
    write(old, "a", "old");
    const Transactor next = init("p");
    write(next, "a", "new");
    EXPECT_EQ(append("a", {"late"}, old), AppendOutcome::kProducerFenced);
    EXPECT_EQ(end(old, true), ErrorCode::kProducerFenced);
    ASSERT_EQ(end(next, true), ErrorCode::kNone);
    EXPECT_EQ(committed("a"), Texts{"new"});
}

TEST_P(TransactionsTest, ABatchBehindItsTransactionOpensNone) {
    const Transactor who = init("p");
    write(who, "a", "1");
    EXPECT_EQ(append("b", {"not added"}, who), AppendOutcome::kNotInTransaction);
    ASSERT_EQ(end(who, false), ErrorCode::kNone);
    EXPECT_EQ(append("a", {"late"}, who), AppendOutcome::kNotInTransaction);
    append("a", {"plain"});
    EXPECT_EQ(committed("a"), Texts{"plain"});
}

TEST_P(TransactionsTest, APlainBatchIsRejectedWhileItsProducerHasAnOpenTransaction) {
    const Transactor who = init("p");
    write(who, "a", "1");
    EXPECT_EQ(append("a", {"plain"}, who, false), AppendOutcome::kNotInTransaction);
    ASSERT_EQ(end(who, false), ErrorCode::kNone);
    EXPECT_EQ(append("a", {"later"}, who, false), AppendOutcome::kAppended);
    EXPECT_EQ(committed("a"), Texts{"later"});
}

TEST_P(TransactionsTest, OnlyGroupsThatWereAddedToThisTransactionTakeOffsets) {
    const Transactor who = init("p");
    ASSERT_EQ(add_group(who, "added"), ErrorCode::kNone);
    restart(coordinating_broker());
    EXPECT_EQ(add_offset(who, "other", "a", 1), ErrorCode::kInvalidTxnState);
    EXPECT_EQ(add_offset(who, "added", "a", 2), ErrorCode::kNone);
    ASSERT_EQ(end(who, true), ErrorCode::kNone);
    EXPECT_EQ(offset_of("other"), 0U);
    EXPECT_EQ(offset_of("added"), 2U);
    ASSERT_EQ(add(who, "a"), ErrorCode::kNone);
    EXPECT_EQ(add_offset(who, "added", "a", 3), ErrorCode::kInvalidTxnState);
}

TEST_P(TransactionsTest, AForcedAbortEndsTheTransactionEverywhereAndFencesItsProducer) {
    init("p");
    const Transactor who = init("p");
    write(who, "a", "1");
    write(who, "b", "2");
    ASSERT_EQ(send_offset(who, 7), ErrorCode::kNone);
    append("a", {"plain"});
    append("b", {"plain"});
    EXPECT_EQ(force_abort(who, "a", world_.follower("a")), ErrorCode::kNotLeaderOrFollower);
    EXPECT_EQ(force_abort({"", who.producer, 0}, "a"), ErrorCode::kInvalidProducerEpoch);
    EXPECT_EQ(committed("a"), Texts());

    ASSERT_EQ(force_abort(who, "a"), ErrorCode::kNone);
    EXPECT_EQ(committed("a"), Texts{"plain"});
    world_.run_for(1'000);
    EXPECT_EQ(committed("b"), Texts{"plain"});
    EXPECT_EQ(end(who, true), ErrorCode::kProducerFenced);
    EXPECT_EQ(offset_of("p"), 0U);
    EXPECT_EQ(force_abort(who, "a"), ErrorCode::kNone) << "its response may have been lost";
}

TEST_P(TransactionsTest, AForcedAbortThatRacesWithTheCommitLeavesNoHalfTransaction) {
    Texts expected;
    for (std::uint64_t delay_ms = 0; delay_ms < 40; delay_ms += 2) {
        const Transactor who = init("p");
        write(who, "a", std::to_string(delay_ms));
        write(who, "b", std::to_string(delay_ms));
        bool is_abort_done = false;
        world_[world_.leader("b")].transactions()->abort_in_partition(
            who, {"b", 0}, [&](ErrorCode) { is_abort_done = true; });
        world_.run_for(delay_ms);
        if (end(who, true) == ErrorCode::kNone) expected.push_back(std::to_string(delay_ms));
        ASSERT_TRUE(world_.run_until([&] { return is_abort_done; }));
    }
    init("p");
    EXPECT_EQ(committed("a"), expected);
    EXPECT_EQ(committed("b"), expected);
}

TEST_P(TransactionsTest, AForcedAbortEndsATransactionThatTheCoordinatorDoesNotKnow) {
    const Transactor who = init("p");
    write(who, "a", "1");
    lose_transaction();
    ASSERT_TRUE(world_.producers(led("a"))->at(0).transaction_from);
    EXPECT_EQ(force_abort(who, "a"), ErrorCode::kNone);
    EXPECT_FALSE(world_.producers(led("a"))->at(0).transaction_from);
}

TEST_P(TransactionsTest, TheNextCoordinatorAbortsWhatTakesTooLong) {
    const Transactor who = init("p", 10'000);
    write(who, "a", "1");
    append("a", {"plain"});
    restart(coordinating_broker());
    world_.run_for(11'000);
    EXPECT_EQ(committed("a"), Texts{"plain"});
    EXPECT_EQ(end(who, true), ErrorCode::kProducerFenced);
}

TEST_P(TransactionsTest, WhatAFormerCoordinatorStillProposesChangesNothing) {
    init("p");
    const cluster::ClusterState& state = world_.member(world_.controller()).state();
    const cluster::Settle late{kTransactionReignNote,
                               state.note(kTransactionReignNote).version,
                               {},
                               {{state.find_topic("a")->id, "p", 0, Offset{9}}}};
    restart(world_.controller());
    std::optional<cluster::Outcome> outcome;
    world_.member(1).propose(late, [&](const auto& result) { outcome = result->outcome; });
    ASSERT_TRUE(world_.run_until([&] { return outcome.has_value(); }));
    EXPECT_EQ(outcome, cluster::Outcome::kStaleEpoch);
    EXPECT_EQ(offset_of("p"), 0U);
}

TEST_P(TransactionsTest, ADeletedTopicHoldsNoCommitUp) {
    const Transactor who = init("p");
    write(who, "a", "1");
    write(who, "b", "2");
    ASSERT_TRUE(world_.drop(1, "b"));
    ASSERT_EQ(end(who, true), ErrorCode::kNone);
    EXPECT_EQ(coordinator().describe("p")->state, "CompleteCommit");
}

TEST_P(TransactionsTest, ATransactionThatTheCoordinatorDoesNotKnowIsAborted) {
    write(init("p"), "a", "1");
    append("a", {"plain"});
    lose_transaction();
    world_.run_for(30'000);
    committed("a");
    world_.run_for(500);
    EXPECT_EQ(committed("a"), Texts{"plain"});
}

TEST_P(TransactionsTest, AbortsThatTheLedgerHasForgottenAreFoundInTheLog) {
    const Transactor quick = init("quick");
    const Transactor slow = init("slow");
    Texts expected;
    for (std::size_t i = 0; i < 2 * cluster::ProducerTable::kMaxAborts; ++i) {
        if (i % 20 == 0) write(slow, "a", "slow");
        if (i % 150 == 149) end(slow, false);
        write(quick, "a", std::to_string(i));
        ASSERT_EQ(end(quick, i % 5 == 0), ErrorCode::kNone);
        if (i % 5 == 0) expected.push_back(std::to_string(i));
    }
    end(slow, false);
    for (const cluster::NodeId node : world_.running()) restart(node);
    ASSERT_EQ(committed("a"), expected);
    const Offset middle{static_cast<std::uint64_t>(offsets_[9] + 1)};
    EXPECT_EQ(committed("a", middle), Texts(expected.begin() + 10, expected.end()));
}

TEST_P(TransactionsTest, GetGivesOnlyWhatCounts) {
    const Transactor who = init("p");
    write(who, "b", "aborted");
    end(who, false);
    write(who, "b", "committed");
    EXPECT_EQ(world_.get(1, "b").value(), std::nullopt);
    end(who, true);
    EXPECT_EQ(world_.get(2, "b").value(), "committed");
    EXPECT_EQ(world_.get(3, "b").value(), std::nullopt);
}

// The producer that ends it dies with a node, so what became of it is told by its offset alone.
TEST_P(TransactionsTest, NoneIsHalfWhicheverNodeDiesWhileItEnds) {
    SeededRandom random(seed_);
    Texts expected;
    Transactor who = init("p");
    for (std::uint64_t round = 1; round <= 40; ++round) {
        write(who, "a", std::to_string(round));
        write(who, "b", std::to_string(round));
        ASSERT_EQ(send_offset(who, round), ErrorCode::kNone);
        const bool commits = random.next() % 4 != 0;
        const auto told = std::make_shared<bool>(false);
        coordinator().end(who, commits, [told](ErrorCode error, const auto&) {
            *told = error == ErrorCode::kNone;
        });
        world_.run_for(random.next() % 36);
        restart(1 + random.next() % 3);
        who = init("p");
        const bool counts = offset_of("p") == round;
        ASSERT_TRUE(*told ? counts == commits : commits || !counts) << "round " << round;
        if (counts) expected.push_back(std::to_string(round));
        ASSERT_EQ(committed("a"), expected);
        ASSERT_EQ(committed("b"), expected);
    }
}

INSTANTIATE_TEST_SUITE_P(Stores, TransactionsTest, ::testing::Bool());

TEST(Transaction, AnInitThatIsSentAgainGetsTheSameEpoch) {
    Transaction kept{.producer = 5, .epoch = 3};
    for (int i = 0; i < 2; ++i) {
        EXPECT_EQ(kept.init({"p", 5, 3}, 100, 0, 0), ErrorCode::kNone);
        EXPECT_EQ(kept.epoch, 4);
    }
    EXPECT_EQ(kept.init({"p"}, 100, 0, 0), ErrorCode::kNone);
    EXPECT_EQ(kept.init({"p", 5, 3}, 100, 0, 0), ErrorCode::kProducerFenced);
}

TEST(Transaction, BehindTheLastEpochComesAnotherProducerId) {
    const Transactor who{"p", 5, Transaction::kLastEpoch};
    Transaction kept{.producer = 5, .epoch = Transaction::kLastEpoch};
    ASSERT_EQ(kept.add(who, {.partitions = {1}}, 0), ErrorCode::kNone);
    EXPECT_EQ(kept.init(who, 100, 6, 0), ErrorCode::kConcurrentTransactions);
    EXPECT_EQ(kept.producer, 5U) << "its markers are still to be written";
    kept.finish(0);
    EXPECT_EQ(kept.init(who, 100, 7, 0), ErrorCode::kNone);
    EXPECT_EQ(kept.producer, 7U);
    EXPECT_EQ(kept.epoch, 0);
}

TEST(Transaction, TheBytesAreThoseOfTheFormat) {
    const Transaction kept{1, 2, 3, 4, TransactionState::kCommitting, 5, 6, {7}};
    EXPECT_EQ(encode(kept), from_hex("01"
                                     "01000000000000000200"                // producer, epoch
                                     "03000000000000000400"                // as which it asked
                                     "0205000000000000000600000000000000"  // state, timeout, began
                                     "010000000700000000000000"            // partitions
                                     "00000000"));                         // offsets
}

TEST(Transaction, RecordedGroupsFollowInFormatVersion2) {
    Transaction stored{1, 2, 3, 4, TransactionState::kOngoing, 5, 6};
    stored.groups.emplace().emplace_back("g");
    const std::string bytes = from_hex(
        "02"
        "01000000000000000200"                // producer, epoch
        "03000000000000000400"                // as which it asked
        "0105000000000000000600000000000000"  // state, timeout, began
        "0000000000000000"                    // partitions, offsets
        "010000000100000067");                // groups
    EXPECT_EQ(encode(stored), bytes);
    EXPECT_EQ(decode_transaction(bytes), stored);
}

}  // namespace
}  // namespace walrus::broker
