// Copies of classes that promise less than the disk: what each kind of crash leaves of them.
#include <gtest/gtest.h>

#include "walrus/cluster/store/test_store.h"
#include "walrus/testing/seed.h"
#include "walrus/testing/sim_clock.h"

namespace walrus::replica_store {
namespace {

using cluster::Durability;
using testing::CrashKind;
using testing::SimEnv;
using testing::Unsynced;

class StoreClassesTest : public ::testing::TestWithParam<Durability> {
protected:
    void open() {
        store_.reset();
        Options options = inline_options(*env_, clock_, random_);
        options.checkpoint_every_bytes = 1;
        auto store = ReplicaStore::open(std::move(options));
        ASSERT_TRUE(store) << store.error().to_string();
        store_ = *std::move(store);
        restored_ = store_->take_restored();
    }
    void crash(CrashKind kind) {
        env_ = env_->after_crash({kind, Unsynced::kDrop, 1});
        open();
    }
    std::vector<Done> write(const cluster::DiskWrite& write) {
        store_->write(write);
        return store_->take_done();
    }
    std::uint64_t length() {
        const cluster::RestoredReplica& copy = restored_.at(kKey);
        return copy.tail.empty() ? copy.trusted.length : copy.tail.back().end.length;
    }

    testing::SimClock clock_;
    SeededRandom random_{testing::test_seed()};
    std::unique_ptr<SimEnv> env_ = std::make_unique<SimEnv>();
    std::unique_ptr<ReplicaStore> store_;
    std::map<cluster::SegmentKey, cluster::RestoredReplica> restored_;
    WriteMaker maker_{kKey, GetParam()};
};

TEST_P(StoreClassesTest, RecordsAreReportedAtOnceAndSurviveTheProcess) {
    open();
    EXPECT_EQ(write(maker_.store({batch("a"), batch("bb", 2)})), (std::vector<Done>{{kKey, 1}}));
    crash(CrashKind::kKill);
    EXPECT_EQ(length(), 3U);
    EXPECT_FALSE(restored_.at(kKey).lossy);
    const auto read = store_->read({.key = kKey, .first = 0, .max_bytes = 100});
    ASSERT_TRUE(read.ok);
    EXPECT_EQ(read.batches.size(), 2U);
}

TEST_P(StoreClassesTest, TheWalOfClassDiskStandsInIfThereIsNoSpaceForAnother) {
    open();
    env_->set_capacity(env_->used_bytes() + (16 << 10));
    store_->write(maker_.store({batch("a")}));
    ASSERT_TRUE(store_->flush());
    EXPECT_EQ(store_->take_done(), (std::vector<Done>{{kKey, 1}}));
    const std::uint64_t capacity = env_->used_bytes() + (16 << 10);
    env_ = env_->after_crash({CrashKind::kKill, Unsynced::kDrop, 1});
    env_->set_capacity(capacity);
    ASSERT_NO_FATAL_FAILURE(open());
    EXPECT_EQ(length(), 1U);
}

TEST_P(StoreClassesTest, WhatIsWrittenNowIsInTheStreamLikeTheRest) {
    open();
    write(maker_.store({batch("a")}));
    std::vector<cluster::Batch> all = {batch("a")};
    for (std::uint32_t i = 0; i < 300; ++i) {
        all.push_back(batch(std::string(100 + i, 'x'), 1 + i % 3));
        const cluster::Mark before = maker_.mark();
        const cluster::DiskWrite long_way = maker_.store({all.back()});
        const cluster::DirectAppend direct{.key = kKey, .before = before, .end = maker_.mark()};
        if (i % 10 == 0) {
            EXPECT_EQ(write(long_way).size(), 1U);
        } else {
            ASSERT_TRUE(store_->write_now(direct, all.back())) << i;
            EXPECT_FALSE(store_->has_done());
        }
        if (i % 50 == 0) maker_.trust();
        if (const auto checkpoint = store_->next_checkpoint(maker_.trusted()))
            store_->checkpoint_written(*checkpoint, store_->write_checkpoint(*checkpoint));
    }
    crash(CrashKind::kKill);
    EXPECT_EQ(length(), maker_.mark().length);
    EXPECT_EQ(store_->read({.key = kKey, .first = 0, .max_bytes = 1 << 20}).batches, all);
}

TEST_P(StoreClassesTest, NothingIsWrittenNowBeforeWhatCameEarlierIsReported) {
    open();
    EXPECT_FALSE(store_->write_now({.key = kKey}, batch("a"))) << "there is no such copy";
    store_->write(maker_.store({batch("a")}));
    EXPECT_FALSE(store_->write_now({.key = kKey, .before = maker_.mark()}, batch("b")));
    WriteMaker of_disk(kOther);
    store_->write(of_disk.store({batch("a")}));
    ASSERT_TRUE(store_->flush());
    store_->take_done();
    EXPECT_FALSE(store_->write_now({.key = kOther, .before = of_disk.mark()}, batch("b")));
}

TEST_P(StoreClassesTest, APromiseIsReportedOnceAPowerCutCannotTakeItBack) {
    open();
    write(maker_.store({batch("a")}));
    EXPECT_TRUE(write(maker_.promise(9)).empty());
    EXPECT_TRUE(write(maker_.store({batch("b")})).empty()) << "before the promise that it follows";
    const auto sync = store_->next_sync();
    ASSERT_TRUE(sync);
    EXPECT_FALSE(store_->next_sync());
    sync->end(sync->run());
    EXPECT_TRUE(store_->has_done());
    EXPECT_EQ(store_->take_done(), (std::vector<Done>{{kKey, 2}, {kKey, 3}}));
    EXPECT_EQ(write(maker_.store({batch("c")})), (std::vector<Done>{{kKey, 4}}));
    crash(CrashKind::kPower);
    EXPECT_EQ(restored_.at(kKey).promised.value, 9U);
    EXPECT_GE(length(), 2U);
}

TEST_P(StoreClassesTest, ACopyWhoseEndAPowerCutMayHaveTakenSaysSoUntilItIsGone) {
    open();
    write(maker_.store({batch("a")}));
    crash(CrashKind::kPower);
    for (const auto& [key, copy] : restored_) EXPECT_TRUE(copy.lossy);
    WriteMaker other(kOther, GetParam());
    write(other.promise(1));
    write(other.store({batch("b")}));
    ASSERT_TRUE(store_->flush());
    crash(CrashKind::kPower);
    ASSERT_TRUE(store_->record_vanished({}));
    for (const CrashKind kind : {CrashKind::kKill, CrashKind::kKill}) {
        EXPECT_TRUE(restored_.at(kOther).lossy);
        crash(kind);
    }
    ASSERT_TRUE(store_->close());
    open();
    EXPECT_TRUE(restored_.at(kOther).lossy);
    write(other.remove());
    write(other.store({batch("c")}));
    ASSERT_TRUE(store_->close());
    open();
    EXPECT_FALSE(restored_.at(kOther).lossy);
}

TEST_P(StoreClassesTest, WhatWasClosedIsWholeAfterAPowerCut) {
    open();
    write(maker_.store({batch("a"), batch("b")}));
    ASSERT_TRUE(store_->close(maker_.trusted()));
    crash(CrashKind::kPower);
    EXPECT_EQ(length(), 2U);
    EXPECT_FALSE(restored_.at(kKey).lossy);
}

TEST_P(StoreClassesTest, ACheckpointSpeaksOfWhatWasSyncedForIt) {
    open();
    for (int i = 0; i < 50; ++i) write(maker_.store({batch(std::string(500, 'x'))}));
    maker_.trust();
    std::optional<Checkpoint> next;
    for (int call = 0; call < 100 && !next; ++call)
        next = store_->next_checkpoint(maker_.trusted());
    ASSERT_TRUE(next);
    ASSERT_TRUE(store_->write_checkpoint(*next));
    write(maker_.store({batch("late")}));
    crash(CrashKind::kPower);
    EXPECT_GE(length(), 50U);
    EXPECT_LT(store_->restored_bytes(), 500U);
}

// Every moment of a workload: promises and what was synced are there, and each copy is a prefix.
TEST_P(StoreClassesTest, APowerCutAtAnyMomentLeavesAPrefixWithEveryPromise) {
    for (std::uint64_t cut = 1;; ++cut) {
        env_ = std::make_unique<SimEnv>();
        maker_ = WriteMaker(kKey, GetParam());
        open();
        env_->cut_after(env_->operation_count() + cut);
        std::uint64_t promised = 0;
        std::uint64_t synced = 0;
        for (std::uint64_t i = 1; i <= 6 && store_->status(); ++i) {
            store_->write(maker_.store({batch(std::string(3'000, 'x'))}));
            if (i % 2 == 0) store_->write(maker_.promise(i));
            if (i % 2 != 0 || !store_->flush()) continue;
            for (const Done& done : store_->take_done()) promised = done.ticket / 3 * 2;
            synced = i;
        }
        const bool survived = synced == 6;
        crash(CrashKind::kPower);
        ASSERT_FALSE(HasFatalFailure()) << "cut after " << cut;
        if (synced > 0) {
            EXPECT_GE(restored_.at(kKey).promised.value, promised) << "cut after " << cut;
            EXPECT_GE(length(), synced) << "cut after " << cut;
        }
        if (survived) break;
    }
}

INSTANTIATE_TEST_SUITE_P(Classes, StoreClassesTest,
                         ::testing::Values(Durability::kProcess, Durability::kOsInterval),
                         [](const auto& each) {
                             return each.param == Durability::kProcess ? "Process" : "OsInterval";
                         });

}  // namespace
}  // namespace walrus::replica_store
