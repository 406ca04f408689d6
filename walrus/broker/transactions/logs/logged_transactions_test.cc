// Transactions in coordinator logs, on whole brokers that fail.
#include <gtest/gtest.h>

#include "walrus/base/test_hex.h"
#include "walrus/broker/notes.h"
#include "walrus/broker/testing/test_transactions.h"
#include "walrus/broker/transactions/logs/transaction_entries.h"

namespace walrus::broker {
namespace {

class LoggedTransactionsTest : public TransactionalWorld {
protected:
    explicit LoggedTransactionsTest(ClusterBrokerOptions options = {})
        : TransactionalWorld(std::move(options)) {
        make("a");
        make("b");
    }

    // Returns a name that begins with `prefix` and has the same coordinator as "p".
    static std::string beside_p(const std::string& prefix) {
        for (int i = 0;; ++i)
            if (std::string name = prefix + "-" + std::to_string(i);
                cluster::coordinator_log_number(name) == cluster::coordinator_log_number("p"))
                return name;
    }
    std::uint64_t serial_of(const Transactor& who) {
        const TransactionStateCall call{.producer = static_cast<cluster::ProducerId>(who.producer)};
        return decode_transaction_state_answer(call_broker(1, call)).value().serial;
    }
    std::string call_broker(cluster::NodeId at, const Call& call) {
        std::optional<std::string> response;
        world_.member(at).call(at, encode_call(call), 10'000,
                               [&](const auto& bytes) { response = bytes.value(); });
        EXPECT_TRUE(world_.run_until([&] { return response.has_value(); }));
        return response.value();
    }
    CommitActivity activity() {
        std::optional<CommitActivity> found;
        world_[world_.controller()].transactions()->hold_commits(
            std::nullopt, [&](const CommitActivity& now) { found = now; }, true);
        EXPECT_TRUE(world_.run_until([&] { return found.has_value(); }));
        return found.value();
    }
};

TEST_F(LoggedTransactionsTest, IdsAreSpreadOverTheBrokersAndTheirTransactionsAddNoMetadataEntry) {
    std::vector<Transactor> producers(60);
    for (int i = 0; Transactor & who : producers) who = init(std::to_string(i++));
    ASSERT_TRUE(world_.commit("g", "a", 0));
    world_.run_for(3'000);
    const cluster::ClusterState& metadata = world_.member(world_.controller()).state();
    const cluster::Index before = metadata.applied_index();
    for (const Transactor& who : producers) {
        write(who, "a", who.name);
        ASSERT_EQ(add_offsets(who, "g", {{"a", 0, {Offset{1}}}}, true), ErrorCode::kNone);
        ASSERT_EQ(end(who, true), ErrorCode::kNone);
    }
    EXPECT_EQ(metadata.applied_index(), before);
    EXPECT_EQ(metadata.data().transaction_notes_bytes, 0U);
    std::size_t listed = 0;
    for (const cluster::NodeId id : world_.running()) {
        const TransactionCoordinator& here = *world_[id].transactions();
        EXPECT_GE(here.stats().ids, 5U);
        for (Texts page = here.names_after("", 7); !page.empty();
             page = here.names_after(page.back(), 7))
            listed += page.size();
    }
    EXPECT_EQ(listed, producers.size());
}

TEST_F(LoggedTransactionsTest, ATransactionCommitsWhileTheControllerIsCutOff) {
    const cluster::NodeId controller = world_.controller();
    const auto other = static_cast<BrokerId>(controller % 3 + 1);
    ASSERT_TRUE(world_.create(controller, {.name = "t", .assignments = {{other}}}));
    std::string name = "p";
    while (world_.coordinator(name) == controller) name += "p";
    const Transactor who = init(name);
    const std::uint64_t began_ms = world_.loop().now_ms();
    TransactionCoordinator& alive = coordinator(name);
    world_.network().isolate(controller);
    write(who, "t", "1");
    std::optional<ErrorCode> ended;
    alive.end(who, true, [&](ErrorCode error, const Transactor&) { ended = error; });
    ASSERT_TRUE(world_.run_until([&] { return ended.has_value(); }));
    EXPECT_EQ(ended, ErrorCode::kNone);
    EXPECT_LT(world_.loop().now_ms() - began_ms, 300U) << "it has waited for an election";
}

TEST_F(LoggedTransactionsTest, RequestsFailInTimeWhileTheLogLacksItsAckQuorum) {
    const Transactor who = init("p");
    write(who, "a", "1");
    const cluster::NodeId survivor = world_.coordinator("p");
    TransactionCoordinator& alone = coordinator();
    world_.network().isolate(survivor);
    // The first request finds a loaded log, and the second one does not.
    for (int request = 0; request < 2; ++request) {
        std::optional<ErrorCode> ended;
        alone.end(who, true, [&](ErrorCode error, const Transactor&) { ended = error; });
        world_.run_for(7'000);
        EXPECT_EQ(ended, ErrorCode::kNotCoordinator);
    }
    world_.network().heal_all();
    ASSERT_TRUE(world_.wait_for_live(3));
    ASSERT_EQ(end(who, true), ErrorCode::kNone);
    EXPECT_EQ(committed("a"), Texts{"1"});
}

TEST_F(LoggedTransactionsTest, AnInitThatWasOvertakenWhileItWaitedForAProducerIdFencesNobody) {
    init(beside_p("other"));
    std::vector<ErrorCode> errors;
    Transactor who;
    for (int i = 0; i < 2; ++i)
        coordinator().init({"p"}, 60'000, [&](ErrorCode error, const Transactor& now) {
            errors.push_back(error);
            if (error == ErrorCode::kNone) who = now;
        });
    ASSERT_TRUE(world_.run_until([&] { return errors.size() == 2; }));
    EXPECT_EQ(errors, (std::vector{ErrorCode::kNone, ErrorCode::kCoordinatorLoadInProgress}));
    EXPECT_EQ(who.epoch, 0);
    write(who, "a", "1");
}

TEST_F(LoggedTransactionsTest, ProducerIdsAscendWithAndWithoutATransactionalId) {
    const Transactor first = init("p");
    std::optional<std::int64_t> second;
    world_[1].new_producer_id([&](Result<std::int64_t> id) { second = id.value(); });
    ASSERT_TRUE(world_.run_until([&] { return second.has_value(); }));
    EXPECT_LT(first.producer, second);
    EXPECT_LT(second, init("q").producer);
}

TEST_F(LoggedTransactionsTest, TheNextTransactionSavesTheBatchThatFinishesThePreviousOne) {
    const Transactor who = init("p");
    const cluster::NodeId at = world_.coordinator("p");
    const std::string name = cluster::coordinator_log_name(cluster::coordinator_log_number("p"));
    const cluster::TopicId log = world_.member(at).state().find_topic(name)->id;
    const auto batches = [&] { return world_.host(at, log).committed_end(log).value().value; };
    world_.run_for(500);
    const std::uint64_t before = batches();
    for (int i = 0; i < 10; ++i) {
        write(who, "a", "x");
        ASSERT_EQ(end(who, true), ErrorCode::kNone);
        world_.run_for(20);
    }
    world_.run_for(500);
    EXPECT_EQ(batches() - before, 2 * 10 + 1U);
}

// Without transaction.version 2, all transactions of a producer have the same epoch.
TEST_F(LoggedTransactionsTest, ADelayedMarkerDoesNotEndTheNextTransactionAtAnyLeader) {
    for (const bool has_new_leader : {false, true}) {
        const Transactor who = init("p");
        write(who, "a", "aborted");
        const Marker delayed{static_cast<cluster::ProducerId>(who.producer),
                             static_cast<std::uint16_t>(who.epoch), serial_of(who), false};
        ASSERT_EQ(end(who, false), ErrorCode::kNone);
        write(who, "a", "committed");
        if (has_new_leader) restart(world_.leader("a"));
        const cluster::TopicId id = world_.member(1).state().find_topic("a")->id;
        const std::string response =
            call_broker(world_.leader("a"), DecidedMarkersCall{{id}, delayed});
        EXPECT_TRUE(decode_markers_answer(response).value().written.empty());
        ASSERT_EQ(end(who, true), ErrorCode::kNone);
    }
    EXPECT_EQ(committed("a"), (Texts{"committed", "committed"}));
}

TEST_F(LoggedTransactionsTest, ABatchThatRacesWithTheAbortLeavesNoOpenTransaction) {
    std::map<AppendOutcome, int> outcomes;
    for (std::uint64_t delay_ms = 0; delay_ms < 30; ++delay_ms) {
        const Transactor who = init("p");
        ASSERT_EQ(add(who, "a"), ErrorCode::kNone);
        std::optional<AppendOutcome> outcome;
        world_.produce_later(world_.leader("a"), "a", {"x"}, {who.producer, who.epoch, 0, true},
                             [&](const AppendResult& result) { outcome = result.outcome; });
        world_.run_for(delay_ms);
        ASSERT_EQ(end(who, false), ErrorCode::kNone);
        ASSERT_TRUE(world_.run_until([&] { return outcome.has_value(); }));
        ++outcomes[*outcome];
        for (const ProducerInfo& each : world_.producers(led("a")).value())
            ASSERT_FALSE(each.transaction_from) << "after " << delay_ms << " ms";
    }
    EXPECT_GT(outcomes[AppendOutcome::kAppended], 0);
}

TEST_F(LoggedTransactionsTest, ABatchUnderAnotherTransactionalIdNeitherJoinsNorAborts) {
    const Transactor who = init("p");
    init("intruder");
    write(who, "a", "mine");
    for (const char* topic : {"a", "b"}) {
        records::RecordBatchBuilder builder({who.producer, who.epoch, topic[0] == 'a', true});
        builder.add({.timestamp_ms = 1, .value = as_bytes("forged")});
        const std::string batch = std::move(builder).finish();
        std::optional<AppendOutcome> outcome;
        const auto store = [](void* to, const AppendResult& result) {
            *static_cast<std::optional<AppendOutcome>*>(to) = result.outcome;
        };
        led(topic).append_kept(as_bytes(batch), [](Bytes) { return nullptr; },
                               {.adds_partition = true, .transactional_id = "intruder"},
                               {store, &outcome});
        ASSERT_TRUE(world_.run_until([&] { return outcome.has_value(); }));
        EXPECT_EQ(outcome, AppendOutcome::kInvalidProducerIdMapping);
    }
    EXPECT_EQ(coordinator().describe("p").value().partitions.size(), 1U);
    ASSERT_EQ(end(who, true), ErrorCode::kNone);
    EXPECT_EQ(committed("a"), Texts{"mine"});
}

TEST_F(LoggedTransactionsTest, PendingOffsetsAreDiscardedOnlyIfTheirTransactionIsLost) {
    const Transactor lost = init("p");
    const Transactor slow = init("slow");
    ASSERT_EQ(add_offsets(lost, "g", {{"a", 0, {Offset{5}}}}, true), ErrorCode::kNone);
    ASSERT_EQ(add_offsets(slow, "g", {{"b", 0, {Offset{6}}}}, true), ErrorCode::kNone);
    overwrite_log("p", {{transactional_id_key("p"), ""}});
    world_.run_for(10'000);
    EXPECT_EQ(world_.offsets("g").unstable("g"), (TransactionCoordinator::Places{{"b", 0}}));
    ASSERT_EQ(end(slow, true), ErrorCode::kNone);
    EXPECT_FALSE(world_.offsets("g").committed("g", "a", 0));
    EXPECT_EQ(world_.offsets("g").committed("g", "b", 0).value().offset, Offset{6});
}

TEST_F(LoggedTransactionsTest, ARecoveryAbortsTheOpenTransactionsAndFencesTheirProducers) {
    const Transactor who = init("p");
    write(who, "a", "lost");
    append("a", {"plain"});
    world_.member(1).propose(cluster::SetNotes{{{kRecoveryNote, "recovered"}}}, [](const auto&) {});
    world_.run_for(100);
    restart(coordinating_broker());
    world_.run_for(1'000);
    EXPECT_EQ(committed("a"), Texts{"plain"});
    EXPECT_EQ(end(who, true), ErrorCode::kProducerFenced);
    const Transactor next = init("p");
    write(next, "a", "later");
    restart(coordinating_broker());
    EXPECT_EQ(end(next, true), ErrorCode::kNone);
}

TEST_F(LoggedTransactionsTest, TheControllerSeesTheCommitsOfEveryLog) {
    const cluster::NodeId doomed = world_.controller() % 3 + 1;
    ASSERT_TRUE(
        world_.create(1, {.name = "offline", .assignments = {{static_cast<BrokerId>(doomed)}}}));
    std::uint64_t stamp = 0;
    for (int i = 0; i < 10; ++i) {
        const Transactor who = init(std::to_string(i));
        write(who, "a", "x");
        stamp = activity().stamp;
        ASSERT_EQ(activity().stamp, stamp);
        ASSERT_EQ(end(who, true), ErrorCode::kNone);
        ASSERT_GT(activity().stamp, stamp);
    }
    const Transactor stuck = init("p");
    write(stuck, "offline", "x");
    world_.kill(doomed);
    world_.run_for(5'000);
    ASSERT_EQ(end(stuck, true), ErrorCode::kNone);
    EXPECT_EQ(activity().error, ErrorCode::kConcurrentTransactions);
    EXPECT_EQ(activity().committing.size(), 1U);
}

TEST_F(LoggedTransactionsTest, ANewCoordinatorTimesOutManyTransactions) {
    constexpr std::uint64_t kMany = 600;
    TransactionCoordinator& first = coordinator();
    for (std::uint64_t i = 0; i < kMany; ++i)
        first.init({beside_p(std::to_string(i))}, 8'000, [&](ErrorCode, const Transactor& who) {
            first.add_group(who, "g", [](ErrorCode, const Transactor&) {});
        });
    ASSERT_TRUE(world_.run_until([&] { return first.stats().open_transactions == kMany; }));
    restart(coordinating_broker());
    TransactionCoordinator& next = coordinator();
    EXPECT_EQ(next.names_after("", 2 * kMany, true).size(), kMany);
    EXPECT_TRUE(world_.run_until([&] { return next.stats().open_transactions == 0; }, 9'000));
    EXPECT_EQ(next.describe(beside_p("599")).value().state, "CompleteAbort");
}

class LoggedIdLimitsTest : public LoggedTransactionsTest {
protected:
    static constexpr std::uint64_t kExpirationMs = 20'000;

    LoggedIdLimitsTest()
        : LoggedTransactionsTest(
              {.transactional_id_expiration_ms = kExpirationMs, .max_transactional_ids = 3}) {}

    bool exists(const std::string& prefix) {
        return coordinator().describe(beside_p(prefix)).has_value();
    }
};

TEST_F(LoggedIdLimitsTest, TheLeastRecentlyUsedIdWithoutATransactionMakesSpace) {
    const Transactor open = init(beside_p("open"));
    ASSERT_EQ(add(open, "a"), ErrorCode::kNone);
    init(beside_p("used"));
    const Transactor evicted = init(beside_p("idle"));
    init(beside_p("used"));
    restart(coordinating_broker());
    EXPECT_EQ(coordinator().stats().evictions, 0U);
    ASSERT_EQ(add(init(beside_p("new")), "a"), ErrorCode::kNone);
    EXPECT_TRUE(exists("open") && exists("used") && !exists("idle"));
    EXPECT_EQ(add(evicted, "a"), ErrorCode::kInvalidProducerIdMapping);
    EXPECT_EQ(append("a", {"late"}, evicted), AppendOutcome::kInvalidProducerIdMapping);

    ASSERT_EQ(add(init(beside_p("used")), "a"), ErrorCode::kNone);
    Transactor next{beside_p("rejected")};
    const auto init_next = [&](const auto& done) { coordinator().init(next, 1'000, done); };
    EXPECT_EQ(ask(next, init_next), ErrorCode::kCoordinatorNotAvailable);
    ASSERT_EQ(end(open, true), ErrorCode::kNone);
    world_.run_for(100);
    EXPECT_EQ(ask(next, init_next), ErrorCode::kNone);
    EXPECT_EQ(coordinator().stats().ids, 3U);
    EXPECT_EQ(coordinator().stats().rejections, 1U);
}

TEST_F(LoggedIdLimitsTest, AnIdExpiresOnlyAfterItsLastTransactionHasEnded) {
    init(beside_p("idle"));
    const Transactor slow = init(beside_p("slow"));
    write(slow, "a", "1");
    restart(coordinating_broker());
    world_.run_for(kExpirationMs + 1'000);
    EXPECT_TRUE(exists("slow") && !exists("idle"));
    ASSERT_EQ(end(slow, true), ErrorCode::kNone);
    world_.run_for(kExpirationMs - 1'000);
    EXPECT_TRUE(exists("slow"));
    world_.run_for(2'000);
    EXPECT_FALSE(exists("slow"));
    EXPECT_EQ(coordinator().name_of(slow.producer), "");
    EXPECT_EQ(coordinator().stats().id_bytes, 0U);
}

TEST(TransactionEntries, TheBytesAreThoseOfTheFormat) {
    const LoggedTransaction logged{{.producer = 1, .epoch = 2, .serial = 3}, 4, 5};
    const std::string bytes = from_hex(
        "030000000000000004000000000000000500000000000000"  // serial, changed, recovery
        "0101000000000000000200"                            // version, producer, epoch
        "00000000000000000000"                              // as which it asked
        "0000000000000000000000000000000000"                // state, timeout, time
        "0000000000000000");                                // partitions, offsets
    EXPECT_EQ(encode(logged), bytes);
    EXPECT_EQ(decode_logged_transaction(bytes), logged);
    EXPECT_EQ(transactional_id_key("p"), "xp");
    EXPECT_EQ(to_hex(transactional_producer_key(1)), "790100000000000000");
    EXPECT_EQ(logged_producer_id(2, 64), (std::uint64_t{1} << 52) + 191);
    EXPECT_EQ(log_in_producer_id(logged_producer_id(2, 64)), 64U);
    EXPECT_EQ(log_in_producer_id(191), std::nullopt);
}

}  // namespace
}  // namespace walrus::broker
