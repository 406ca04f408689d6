// A checkpoint spares a start the reading of copies, and costs nothing but time when it is lost.
#include <gtest/gtest.h>

#include "walrus/cluster/store/test_store.h"
#include "walrus/testing/seed.h"
#include "walrus/testing/sim_clock.h"
#include "walrus/testing/sim_env.h"

namespace walrus::replica_store {
namespace {

using testing::SimEnv;
using testing::SimOperation;

const std::string kSavedPath = "node/replicas/checkpoint-journal";

// Writes one when there is something to say, however little that is.
void save_changes(ReplicaStore& store, const FindTrusted& find) {
    for (int call = 0; call < 100; ++call) {
        const std::optional<Checkpoint> next = store.next_checkpoint(find);
        if (!next) continue;
        store.checkpoint_written(*next, store.write_checkpoint(*next));
        return;
    }
}

class StoreCheckpointTest : public ::testing::Test {
protected:
    Options options() {
        Options options = inline_options(*env_, clock_, random_);
        options.checkpoint_every_bytes = 1;
        return options;
    }
    void open() {
        store_.reset();
        auto store = ReplicaStore::open(options());
        ASSERT_TRUE(store) << store.error().to_string();
        store_ = *std::move(store);
        restored_ = store_->take_restored();
    }
    void crash() {
        env_ = env_->after_crash({testing::CrashKind::kPower, testing::Unsynced::kDrop, 1});
        open();
    }
    void write_batches(int count, std::size_t size = 1'000) {
        for (int i = 0; i < count; ++i)
            store_->write(
                maker_.store({batch(std::string(size, static_cast<char>('a' + i % 26)))}));
        ASSERT_TRUE(store_->flush());
        store_->take_done();
        maker_.trust();
    }
    void write_checkpoint() { save_changes(*store_, maker_.trusted()); }
    cluster::Mark end() { return end_of(restored_.at(kKey)); }
    static cluster::Mark end_of(const cluster::RestoredReplica& copy) {
        return copy.tail.empty() ? copy.trusted : copy.tail.back().end;
    }
    // All of the copy, as its batches say.
    cluster::Mark read_whole() {
        cluster::Mark mark{.chain = cluster::chain_start(kKey)};
        while (mark.length < maker_.mark().length) {
            const auto done = store_->read({.key = kKey, .first = mark.length, .max_bytes = 5'000});
            if (!done.ok) break;
            for (const cluster::Batch& each : done.batches) mark = mark_after(mark, each);
        }
        return mark;
    }

    testing::SimClock clock_;
    SeededRandom random_{testing::test_seed()};
    std::unique_ptr<SimEnv> env_ = std::make_unique<SimEnv>();
    std::unique_ptr<ReplicaStore> store_;
    std::map<cluster::SegmentKey, cluster::RestoredReplica> restored_;
    WriteMaker maker_{kKey};
};

TEST_F(StoreCheckpointTest, AStartReadsNoCopyThatWasClosed) {
    open();
    store_->write(maker_.promise(5));
    write_batches(100);
    ASSERT_TRUE(store_->close(maker_.trusted()));
    open();
    EXPECT_EQ(store_->restored_bytes(), 0U);
    EXPECT_EQ(restored_.at(kKey).promised.value, 5U);
    EXPECT_EQ(restored_.at(kKey).trusted, maker_.mark());
    EXPECT_EQ(read_whole(), maker_.mark());
}

TEST_F(StoreCheckpointTest, AStartAfterACrashReadsWhatFollowsTheCheckpoint) {
    open();
    write_batches(100);
    write_checkpoint();
    store_->write(maker_.promise(7));
    write_batches(3);
    crash();
    EXPECT_GT(store_->restored_bytes(), 3'000U);
    EXPECT_LT(store_->restored_bytes(), 4'000U);
    EXPECT_EQ(restored_.at(kKey).promised.value, 7U);
    EXPECT_EQ(restored_.at(kKey).tail.size(), 3U);
    EXPECT_EQ(end(), maker_.mark());
    EXPECT_EQ(read_whole(), maker_.mark());
}

// Counted at the disk, the engine's own recovery included.
TEST_F(StoreCheckpointTest, AStartReadsTheSameWhateverLiesThere) {
    std::vector<std::uint64_t> read_bytes;
    for (const int batches : {100, 3'000}) {
        env_ = std::make_unique<SimEnv>();
        maker_ = WriteMaker(kKey);
        open();
        for (int i = 0; i < batches; i += 20) write_batches(20);
        ASSERT_TRUE(store_->close(maker_.trusted()));
        store_.reset();
        std::uint64_t& sum = read_bytes.emplace_back();
        env_->fail_when(
            [&](const SimOperation& operation) {
                if (operation.kind == SimOperation::Kind::kRead) sum += operation.size_bytes;
                return false;
            },
            Errc::kIo);
        open();
        env_->clear_faults();
        EXPECT_EQ(end(), maker_.mark());
    }
    EXPECT_LT(read_bytes[1], read_bytes[0] + (64 << 10)) << "3 MB instead of 100 KB";
}

TEST_F(StoreCheckpointTest, WhatIsNotTrustedYetComesWithItsHeaders) {
    open();
    write_batches(10);
    const cluster::Mark trusted = maker_.mark();
    const FindTrusted find = [&](const cluster::SegmentKey&) {
        static const cluster::ProducerTable kNone;
        return std::optional(Trusted{trusted, &kNone});
    };
    write_batches(4);
    save_changes(*store_, find);
    crash();
    EXPECT_EQ(store_->restored_bytes(), 0U);
    EXPECT_EQ(restored_.at(kKey).trusted, trusted);
    EXPECT_EQ(restored_.at(kKey).tail.size(), 4U);
    EXPECT_EQ(end(), maker_.mark());
}

TEST_F(StoreCheckpointTest, ACheckpointWaitsUntilAllThatItSpeaksOfIsDurable) {
    open();
    write_batches(2);
    store_->write(maker_.store({batch("late")}));
    for (int call = 0; call < 100; ++call)
        EXPECT_FALSE(store_->next_checkpoint(maker_.trusted())) << call;
    ASSERT_TRUE(store_->flush());
    EXPECT_TRUE(store_->next_checkpoint(maker_.trusted()));
}

TEST_F(StoreCheckpointTest, IdleCopiesCostNothing) {
    open();
    write_batches(2);
    write_checkpoint();
    const std::uint64_t operations = env_->operation_count();
    for (int call = 0; call < 200; ++call)
        EXPECT_FALSE(store_->next_checkpoint(maker_.trusted())) << call;
    EXPECT_EQ(env_->operation_count(), operations);
}

TEST_F(StoreCheckpointTest, ACutAndANewLifeAreKnownBehindTheCheckpoint) {
    open();
    write_batches(5);
    const cluster::Mark kept = maker_.mark();
    store_->write(maker_.store({batch("b")}));
    write_checkpoint();
    store_->write(maker_.cut(kept));
    write_batches(1);
    crash();
    EXPECT_EQ(end(), maker_.mark());
    EXPECT_EQ(read_whole(), maker_.mark());

    store_->write(maker_.remove());
    write_batches(20);
    crash();
    EXPECT_EQ(end(), maker_.mark());
    EXPECT_EQ(read_whole(), maker_.mark());
}

TEST_F(StoreCheckpointTest, OnlyTimeIsLostWithIt) {
    open();
    store_->write(maker_.promise(3));
    write_batches(50);
    ASSERT_TRUE(store_->close(maker_.trusted()));
    store_.reset();
    const auto check = [&](const char* what) {
        open();
        EXPECT_GT(store_->restored_bytes(), 50'000U) << what;
        EXPECT_EQ(restored_.at(kKey).promised.value, 3U) << what;
        EXPECT_EQ(end(), maker_.mark()) << what;
        EXPECT_EQ(read_whole(), maker_.mark()) << what;
        EXPECT_FALSE(env_->exists(kSavedPath)) << what;
        ASSERT_TRUE(store_->close(maker_.trusted()));
        store_.reset();
        // The machine trusts what was sealed; it is known again.
        EXPECT_TRUE(env_->exists(kSavedPath)) << what;
    };
    env_->flip_bit(kSavedPath, 100);
    check("damaged");
    env_->remove_file(kSavedPath);
    check("absent");
    for (const auto kind : {SimOperation::Kind::kOpen, SimOperation::Kind::kRead}) {
        env_->fail_when(testing::fault_on(kind, "checkpoint"), Errc::kIo);
        check("refused");
        env_->clear_faults();
    }
}

// A backup of the log was put back under a newer checkpoint, and the log grows again.
TEST_F(StoreCheckpointTest, OneThatIsAheadOfTheLogIsNotBelieved) {
    open();
    write_batches(10);
    ASSERT_TRUE(store_->close(maker_.trusted()));
    store_.reset();
    auto older = env_->after_crash({testing::CrashKind::kPower, testing::Unsynced::kKeep, 1});
    const WriteMaker then = maker_;
    open();
    store_->write(maker_.promise(9));
    write_batches(10);
    ASSERT_TRUE(store_->close(maker_.trusted()));
    store_.reset();
    older->write_file(kSavedPath, *env_->read_file(kSavedPath));
    env_ = std::move(older);
    maker_ = then;
    open();
    EXPECT_EQ(end(), maker_.mark());
    EXPECT_EQ(restored_.at(kKey).promised.value, 0U);
    write_batches(30, 500);
    crash();
    EXPECT_EQ(end(), maker_.mark());
    EXPECT_EQ(read_whole(), maker_.mark());
}

TEST_F(StoreCheckpointTest, AFullDiskTakesWritesAgainWithoutACheckpoint) {
    open();
    write_batches(10);
    env_->fail_when(testing::fault_on(SimOperation::Kind::kWrite, "checkpoint"), Errc::kNoSpace);
    write_checkpoint();
    env_->clear_faults();
    EXPECT_FALSE(env_->exists(kSavedPath));
    EXPECT_TRUE(store_->status());
    write_batches(10);
    write_checkpoint();  // This repeats the one that has failed.
    write_checkpoint();
    EXPECT_TRUE(env_->exists(kSavedPath));
    crash();
    EXPECT_EQ(store_->restored_bytes(), 0U);
    EXPECT_EQ(end(), maker_.mark());
}

TEST_F(StoreCheckpointTest, ReadersGoOnWhereTheyEnded) {
    open();
    write_batches(60);
    auto plan = store_->plan(kKey, 0, 10'000);
    ASSERT_TRUE(plan);
    const auto found = store_->read(*plan);
    ASSERT_TRUE(found);
    EXPECT_EQ(found->batches.size(), 10U);
    store_->note_end(kKey, found->next);
    plan = store_->plan(kKey, 10, 10'000);
    ASSERT_TRUE(plan);
    EXPECT_EQ(plan->from, Offset{10});
    EXPECT_EQ(store_->plan(kKey, 9, 10'000)->from, Offset{0});
}

// Like ReplicaStoreCrash, with checkpoints all the time and a second crash behind the first.
class CheckpointCrash : public ::testing::TestWithParam<testing::Unsynced> {
protected:
    struct State {
        std::uint64_t promised = 0;
        cluster::Mark end = {.chain = cluster::chain_start(kKey)};

        bool operator==(const State&) const = default;
    };
    struct Written {
        std::vector<State> states = {State{}};
        std::size_t reported = 0;
    };

    static void run(ReplicaStore& store, WriteMaker& maker, Written& written) {
        const std::size_t first = written.states.size();
        for (std::uint64_t i = 1; i <= 24; ++i) {
            State state = written.states.back();
            if (i % 5 == 0) {
                state.promised += 1;
                store.write(maker.promise(state.promised));
            } else {
                store.write(maker.store({batch(std::string(200 * i, 'x'))}));
            }
            state.end = maker.mark();
            written.states.push_back(state);
            if (i % 3 != 0) continue;
            static_cast<void>(store.flush());
            for (const Done& done : store.take_done())
                written.reported = std::max<std::size_t>(written.reported, first + done.ticket - 1);
            if (written.reported + 1 == written.states.size()) maker.trust();
            if (i % 6 == 0) save_changes(store, maker.trusted());
        }
    }
    static Options options_for(SimEnv& env, Clock& clock, Random& random) {
        Options options = inline_options(env, clock, random);
        options.checkpoint_every_bytes = 1;
        return options;
    }
    // What it found, if that is one of those that may be; it is whole.
    static void check(ReplicaStore& store, const Written& written, std::uint64_t cut) {
        State found;
        const auto restored = store.take_restored();
        if (restored.contains(kKey)) {
            const cluster::RestoredReplica& copy = restored.at(kKey);
            found = {copy.promised.value, copy.tail.empty() ? copy.trusted : copy.tail.back().end};
        }
        bool known = false;
        for (std::size_t i = written.reported; i < written.states.size(); ++i)
            known = known || written.states[i] == found;
        ASSERT_TRUE(known) << "cut " << cut << ": length " << found.end.length << ", promised "
                           << found.promised << ", reported " << written.reported;
        cluster::Mark mark{.chain = cluster::chain_start(kKey)};
        while (mark.length < found.end.length) {
            const auto done = store.read({.key = kKey, .first = mark.length, .max_bytes = 9'000});
            ASSERT_TRUE(done.ok) << "cut " << cut << " at " << mark.length;
            for (const cluster::Batch& each : done.batches) mark = mark_after(mark, each);
        }
        ASSERT_EQ(mark, found.end) << "cut " << cut;
    }
};

TEST_P(CheckpointCrash, AtEveryOperationKeepsAPrefixWithEverythingReported) {
    const std::uint64_t seed = testing::test_seed();
    std::uint64_t last = ~std::uint64_t{0};
    for (std::uint64_t cut = 0; cut <= last; ++cut) {
        testing::SimClock clock;
        SeededRandom random(seed);
        SimEnv env(seed);
        env.cut_after(cut);
        Written written;
        WriteMaker maker(kKey);
        auto store = ReplicaStore::open(options_for(env, clock, random));
        if (store) run(**store, maker, written);
        if (!env.dead()) last = cut;
        const auto survivor = env.after_crash({testing::CrashKind::kPower, GetParam(), seed + cut});
        auto again = ReplicaStore::open(options_for(*survivor, clock, random));
        ASSERT_TRUE(again) << "cut " << cut << ": " << again.error().to_string();
        check(**again, written, cut);
        if (HasFatalFailure()) return;
    }
    EXPECT_GT(last, 30U);
}

INSTANTIATE_TEST_SUITE_P(Unsynced, CheckpointCrash,
                         ::testing::Values(testing::Unsynced::kKeep, testing::Unsynced::kDrop,
                                           testing::Unsynced::kTorn512),
                         unsynced_name);

}  // namespace
}  // namespace walrus::replica_store
