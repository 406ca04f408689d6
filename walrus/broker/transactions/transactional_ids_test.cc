// Expiration and eviction of transactional ids in the metadata.
#include "walrus/broker/notes.h"
#include "walrus/broker/testing/test_transactions.h"

namespace walrus::broker {
namespace {

constexpr std::uint64_t kLimitBytes = 1'000;  // Space for 12 ids with short names.
constexpr std::uint64_t kExpirationMs = 20'000;

class EvictionTest : public TransactionalWorld {
protected:
    EvictionTest()
        : TransactionalWorld({.transactional_id_bytes = kLimitBytes, .uses_group_logs = false}) {
        make("a");
    }

    void create_ids(int count) {
        for (int i = 0; i < count; ++i) init("id" + std::to_string(next_id_++));
    }
    std::uint64_t stored_bytes() {
        std::uint64_t bytes = 0;
        for (const auto& [name, note] : world_.member(world_.controller()).state().data().notes)
            if (name.starts_with(kTransactionNotes) || name.starts_with("producer/"))
                bytes += name.size() + note.text.size();
        return bytes;
    }

    int next_id_ = 0;
};

TEST_F(EvictionTest, TheLeastRecentlyUsedIdsMakeSpaceAlsoAfterAFailover) {
    const Transactor busy = init("busy");
    const Transactor open = init("open");
    write(open, "a", "open");
    for (int round = 0; round < 8; ++round) {
        if (round == 4) restart(world_.controller());
        write(busy, "a", "busy");
        ASSERT_EQ(end(busy, false), ErrorCode::kNone);
        create_ids(5);
    }
    EXPECT_FALSE(coordinator().describe("id25"));
    EXPECT_TRUE(coordinator().describe("id35"));
    EXPECT_EQ(coordinator().stats().open_transactions, 1U);
    ASSERT_EQ(end(open, true), ErrorCode::kNone);
    EXPECT_EQ(committed("a"), Texts{"open"});

    world_.run_for(500);
    const TransactionStats stats = coordinator().stats();
    EXPECT_EQ(stats.ids, coordinator().names_after("", 100).size());
    EXPECT_EQ(stats.id_bytes, stored_bytes());
    EXPECT_LT(stats.id_bytes, kLimitBytes);
    EXPECT_GE(stats.evictions, 19U);
    EXPECT_EQ(stats.expirations + stats.rejections, 0U);
}

TEST_F(EvictionTest, TheProducerOfAnEvictedIdCannotDisturbItsSuccessor) {
    Transactor evicted = init("p");
    write(evicted, "a", "first");
    ASSERT_EQ(end(evicted, true), ErrorCode::kNone);
    create_ids(15);
    EXPECT_EQ(add(evicted, "a"), ErrorCode::kInvalidProducerIdMapping);

    const Transactor successor = init("p");
    EXPECT_NE(successor.producer, evicted.producer);
    write(successor, "a", "second");
    EXPECT_EQ(append("a", {"late"}, evicted), AppendOutcome::kInvalidProducerIdMapping);
    EXPECT_EQ(end(evicted, false), ErrorCode::kInvalidProducerIdMapping);
    EXPECT_EQ(ask(evicted, [&](const auto& done) { coordinator().init(evicted, 1'000, done); }),
              ErrorCode::kProducerFenced);
    ASSERT_EQ(end(successor, true), ErrorCode::kNone);
    EXPECT_EQ(committed("a"), (Texts{"first", "second"}));
}

TEST_F(EvictionTest, ATransactionThatRacesWithTheEvictionOfItsIdIsRejectedOrKept) {
    int kept = 0;
    int rejected = 0;
    for (std::uint64_t delay_ms = 0; delay_ms < 40; delay_ms += 2) {
        create_ids(12);
        world_.run_for(100);
        // Producer ids ascend, and these ids were used only once.
        Transactor oldest{.producer = INT64_MAX};
        for (const std::string& name : coordinator().names_after("", 100))
            if (const Transactor who = coordinator().describe(name)->who;
                who.producer < oldest.producer)
                oldest = who;
        coordinator().init({std::string(100, 'n') + std::to_string(delay_ms)}, 1'000,
                           [](ErrorCode, const auto&) {});
        world_.run_for(delay_ms);
        const ErrorCode error = add(oldest, "a");
        world_.run_for(100);
        if (error == ErrorCode::kNone) {
            ++kept;
            ASSERT_EQ(end(oldest, true), ErrorCode::kNone);
        } else {
            ++rejected;
            ASSERT_EQ(error, ErrorCode::kInvalidProducerIdMapping);
        }
        ASSERT_EQ(coordinator().stats().id_bytes, stored_bytes());
    }
    EXPECT_GT(kept, 0);
    EXPECT_GT(rejected, 0);
}

TEST_F(EvictionTest, ABurstOfNewIdsWaitsForSpaceAndIsServed) {
    create_ids(12);
    int served = 0;
    for (int i = 0; i < 600; ++i) {
        coordinator().init({"burst" + std::to_string(i)}, 1'000, [&](ErrorCode error, const auto&) {
            served += error == ErrorCode::kNone ? 1 : 0;
        });
        if (i % 10 == 0) world_.run_for(1);
    }
    EXPECT_TRUE(world_.run_until([&] { return served == 600; })) << served;
    EXPECT_TRUE(world_.run_until([&] { return stored_bytes() < kLimitBytes; }));
}

class ExpirationTest : public TransactionalWorld {
protected:
    ExpirationTest()
        : TransactionalWorld({.transaction_max_timeout_ms = 3'600'000,
                              .transactional_id_expiration_ms = kExpirationMs,
                              .uses_group_logs = false}) {
        make("a");
    }
};

TEST_F(ExpirationTest, AnIdExpiresOnlyAfterItsLastTransactionHasEnded) {
    init("idle");
    const Transactor slow = init("slow");
    write(slow, "a", "1");
    restart(world_.controller());
    world_.run_for(kExpirationMs + 1'000);
    EXPECT_EQ(coordinator().names_after("", 10), Texts{"slow"});
    ASSERT_EQ(end(slow, true), ErrorCode::kNone);
    world_.run_for(kExpirationMs - 1'000);
    EXPECT_TRUE(coordinator().describe("slow"));
    world_.run_for(2'000);
    EXPECT_FALSE(coordinator().describe("slow"));
    EXPECT_EQ(coordinator().name_of(slow.producer), "");
    EXPECT_EQ(coordinator().stats().expirations, 2U);
    EXPECT_EQ(coordinator().stats().id_bytes, 0U);
}

TEST_F(ExpirationTest, TheMaximumTimeoutIsASetting) {
    init("hour", 3'600'000);
    Transactor who{"longer"};
    EXPECT_EQ(ask(who, [&](const auto& done) { coordinator().init(who, 3'600'001, done); }),
              ErrorCode::kInvalidTransactionTimeout);
}

TEST_F(ExpirationTest, ANewCoordinatorLoadsAndExpiresManyIdsInSlices) {
    constexpr std::uint64_t kIds = 5'000;
    const Transactor open = init("zzz is loaded last", 10'000);
    write(open, "a", "1");
    for (std::uint64_t first = 0; first < kIds; first += 500) {
        cluster::SetNotes command;
        for (std::uint64_t i = first; i < first + 500; ++i) {
            const Transaction idle{.producer = 100 + i, .began_ms = world_.loop().wall_ms()};
            command.notes.push_back({transaction_note(std::to_string(i)), encode(idle)});
            command.notes.push_back({producer_note(idle.producer), std::to_string(i)});
        }
        world_.member(world_.controller()).propose(command, [](const auto&) {});
    }
    world_.run_for(500);
    TransactionCoordinator& loading = coordinator();
    loading.reset();
    std::set<std::uint64_t> counts;
    for (int ms = 0; ms < 100; ++ms) {
        if (!loading.is_loading()) counts.insert(loading.stats().ids);
        world_.run_for(1);
    }
    EXPECT_GT(counts.size(), 2U) << "it serves requests before it has counted the ids";
    EXPECT_EQ(loading.stats().ids, kIds + 1);
    EXPECT_EQ(loading.stats().open_transactions, 1U);
    ASSERT_TRUE(world_.run_until([&] { return loading.stats().expirations > 0; }));
    EXPECT_LE(loading.stats().expirations, 2 * TransactionalIds::kSliceIds);
    EXPECT_TRUE(world_.run_until([&] { return loading.stats().expirations == kIds + 1; }));
}

class FullOfOpenTransactionsTest : public TransactionalWorld {
protected:
    FullOfOpenTransactionsTest()
        : TransactionalWorld({.transactional_id_bytes = kLimitBytes, .uses_group_logs = false}) {
        make("a");
    }
};

TEST_F(FullOfOpenTransactionsTest, ANewIdIsRejectedUntilATransactionEnds) {
    // The transaction is queued behind the init, so the id is never idle.
    Transactor open{std::string(kLimitBytes / 2, 'p'), 1, 0};
    coordinator().init({open.name}, 60'000, [](ErrorCode, const auto&) {});
    ASSERT_EQ(add(open, "a"), ErrorCode::kNone);
    Transactor next{"next"};
    const auto init_next = [&](const auto& done) { coordinator().init(next, 1'000, done); };
    EXPECT_EQ(ask(next, init_next), ErrorCode::kCoordinatorNotAvailable);
    EXPECT_EQ(coordinator().stats().rejections, 1U);
    ASSERT_EQ(end(open, true), ErrorCode::kNone);
    EXPECT_EQ(ask(next, init_next), ErrorCode::kNone);
}

TEST(TransactionalIds, AnIdThatIsCreatedDuringLoadingIsCountedOnce) {
    TransactionalIds ids({kExpirationMs, 1'000'000, 512 << 20});
    cluster::ClusterState state;
    const auto create = [&](const std::string& name) {
        const cluster::Index index = state.applied_index() + 1;
        const cluster::SetNotes note{
            {{transaction_note(name), encode(Transaction{.producer = index})}}};
        ASSERT_TRUE(state.apply(index, cluster::Command{.body = note}).applied());
        ids.added(name, {0, index});
    };
    for (std::size_t i = 0; i <= TransactionalIds::kLoadSliceIds; ++i)
        create("m" + std::to_string(i));
    ids.load_slice(state, [](const std::string&) {});
    EXPECT_EQ(ids.usage().count, TransactionalIds::kLoadSliceIds);
    EXPECT_FALSE(ids.has_work(state, 2 * kExpirationMs));
    create("a");
    create("z");
    ids.load_slice(state, [](const std::string&) {});
    EXPECT_EQ(ids.usage().count, TransactionalIds::kLoadSliceIds + 3);
    EXPECT_TRUE(ids.has_work(state, 2 * kExpirationMs));
}

class IdCountTest : public TransactionalWorld {
protected:
    IdCountTest() : TransactionalWorld({.max_transactional_ids = 3, .uses_group_logs = false}) {
        make("a");
    }
};

TEST_F(IdCountTest, OnlyAnIdBeyondTheLimitEvictsAndOpenTransactionsAreKept) {
    ASSERT_EQ(add(init("1"), "a"), ErrorCode::kNone);
    init("2");
    const Transactor third = init("3");
    world_.run_for(1'000);
    EXPECT_EQ(coordinator().stats().evictions, 0U);
    ASSERT_EQ(add(init("4"), "a"), ErrorCode::kNone);
    EXPECT_EQ(coordinator().names_after("", 10), (Texts{"1", "3", "4"}));

    ASSERT_EQ(add(third, "a"), ErrorCode::kNone);
    Transactor next{"5"};
    const auto init_next = [&](const auto& done) { coordinator().init(next, 1'000, done); };
    EXPECT_EQ(ask(next, init_next), ErrorCode::kCoordinatorNotAvailable);
    ASSERT_EQ(end(third, true), ErrorCode::kNone);
    EXPECT_EQ(ask(next, init_next), ErrorCode::kNone);
    EXPECT_EQ(coordinator().names_after("", 10), (Texts{"1", "4", "5"}));
}

}  // namespace
}  // namespace walrus::broker
