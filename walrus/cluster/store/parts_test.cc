#include <gtest/gtest.h>

#include <memory>
#include <vector>

#include "walrus/cluster/store/test_store.h"
#include "walrus/testing/seed.h"
#include "walrus/testing/sim_clock.h"

namespace walrus::replica_store {
namespace {

using cluster::Durability;

constexpr cluster::SegmentKey kMoved{8, 1};
constexpr cluster::SegmentKey kMovedNext{8, 2};

class StorePartsTest : public ::testing::Test {
protected:
    void reopen() {
        part_.reset();
        store_.reset();
        auto opened = ReplicaStore::open(options_);
        ASSERT_TRUE(opened) << opened.error().to_string();
        store_ = *std::move(opened);
    }
    void split() {
        part_ = store_->split_off({kMoved.topic}, [this] { ++wakes_; });
    }
    static std::string first_batch(const ReplicaStore& store, const cluster::SegmentKey& key) {
        const Result<ReadPlan> plan = store.plan(key, 0, 1);
        return plan ? std::string(store.read(*plan)->batches.at(0).data.text()) : "missing";
    }

    SeededRandom random_{testing::test_seed()};
    std::unique_ptr<testing::SimEnv> env_ = std::make_unique<testing::SimEnv>();
    testing::SimClock clock_;
    Options options_ = inline_options(*env_, clock_, random_);
    int wakes_ = 0;
    std::unique_ptr<ReplicaStore> store_;
    std::unique_ptr<ReplicaStore> part_;
};

TEST_F(StorePartsTest, APartTakesTheActiveAndRetiredReplicasOfItsPartitions) {
    reopen();
    WriteMaker kept(kKey);
    WriteMaker retired(kMoved, Durability::kProcess);
    WriteMaker active(kMovedNext);
    store_->write(kept.store({batch("kept")}));
    store_->write(retired.store({batch("retired")}));
    store_->write(active.promise(4));
    store_->write(active.store({batch("active")}));
    store_->retire(kMoved);
    ASSERT_TRUE(store_->close(kept.trusted()));
    reopen();
    split();
    EXPECT_EQ(store_->partitions(), std::set{kKey.topic});
    EXPECT_EQ(shapes(*store_).size(), 1U);
    EXPECT_TRUE(store_->take_retired().empty());
    EXPECT_EQ(shapes(*part_).at(kMovedNext), (Shape{4, active.mark(), 1}));
    EXPECT_EQ(part_->take_retired().at(0).key, kMoved);
    EXPECT_EQ(first_batch(*part_, kMoved), "retired");
    EXPECT_EQ(first_batch(*part_, kMovedNext), "active");
    EXPECT_EQ(first_batch(*store_, kMoved), "missing");
}

TEST_F(StorePartsTest, OneFlushServesAllPartsAndEachHearsOnlyOfItsOwnWrites) {
    reopen();
    split();
    store_->write(WriteMaker(kKey).store({batch("a")}));
    part_->write(WriteMaker(kMoved).store({batch("b")}));
    EXPECT_FALSE(part_->has_done());
    ASSERT_TRUE(store_->flush());
    EXPECT_EQ(wakes_, 1);
    EXPECT_EQ(store_->take_done(), (std::vector<Done>{{kKey, 1}}));
    EXPECT_EQ(part_->take_done(), (std::vector<Done>{{kMoved, 1}}));
    EXPECT_EQ(part_->log_stats().size(), 1U);
    EXPECT_EQ(store_->usage().replicas, 2U);
}

TEST_F(StorePartsTest, TheCheckpointsOfAllPartsServeTheNextStart) {
    reopen();
    split();
    WriteMaker first(kKey);
    WriteMaker second(kMoved, Durability::kProcess);
    store_->write(first.store({batch("a")}));
    part_->write(second.store({batch("b")}));
    first.trust();
    second.trust();
    ASSERT_TRUE(store_->close(first.trusted()));
    part_->write(second.store({batch("c")}));  // The WALs are still open.
    ASSERT_TRUE(part_->close(second.trusted()));
    reopen();
    EXPECT_EQ(store_->restored_bytes(), 0U);
    const auto found = shapes(*store_);
    EXPECT_EQ(found.at(kKey).end, first.mark());
    EXPECT_EQ(found.at(kMoved).end, second.mark());
}

TEST_F(StorePartsTest, APowerFailureBeforeTheLastPartClosesMarksItsReplicasAsLossy) {
    reopen();
    split();
    WriteMaker weak(kMoved, Durability::kProcess);
    part_->write(weak.store({batch("a")}));
    ASSERT_TRUE(part_->flush());
    ASSERT_TRUE(store_->close());
    part_.reset();
    store_.reset();
    env_ = env_->after_crash({testing::CrashKind::kPower, testing::Unsynced::kDrop, 1});
    options_.env = env_.get();
    reopen();
    split();
    EXPECT_TRUE(part_->take_restored().at(kMoved).lossy);
}

TEST_F(StorePartsTest, APowerFailureIsAssumedUntilEveryPartHasRecordedItsVanishedReplicas) {
    const auto restart = [&](testing::CrashKind kind) {
        auto disk = env_->after_crash({kind, testing::Unsynced::kDrop, 1});
        part_.reset();
        store_.reset();
        env_ = std::move(disk);
        options_.env = env_.get();
        reopen();
        split();
    };
    reopen();
    split();
    part_->write(WriteMaker(kMoved, Durability::kProcess).store({batch("a")}));
    restart(testing::CrashKind::kPower);
    ASSERT_FALSE(part_->has_replica(kMoved));
    ASSERT_TRUE(store_->record_vanished({}));
    restart(testing::CrashKind::kKill);
    EXPECT_TRUE(store_->wals().lost_power());
    ASSERT_TRUE(store_->record_vanished({}));
    ASSERT_TRUE(part_->record_vanished({}));
    restart(testing::CrashKind::kKill);
    EXPECT_FALSE(store_->wals().lost_power());
}

TEST(WriteTurnsTest, PartsWriteInTheOrderInWhichTheyWereRefused) {
    std::vector<int> woken;
    const std::function<void()> large = [&] { woken.push_back(1); };
    const std::function<void()> small = [&] { woken.push_back(2); };
    WriteTurns turns;
    EXPECT_TRUE(turns.may_write(&small));
    turns.join(&large);
    EXPECT_FALSE(turns.may_write(&small));
    turns.join(&small);
    turns.join(&large);
    EXPECT_TRUE(turns.may_write(&large));
    turns.leave(&large);
    turns.join(&large);
    EXPECT_EQ(woken, std::vector{2});
    EXPECT_FALSE(turns.may_write(&large));
    turns.leave(&small);
    turns.leave(&large);
    EXPECT_EQ(woken, (std::vector{2, 1}));
    EXPECT_TRUE(turns.may_write(&small));
}

}  // namespace
}  // namespace walrus::replica_store
