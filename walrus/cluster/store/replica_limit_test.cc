#include "walrus/cluster/store/replica_limit.h"

#include <gtest/gtest.h>

#include <set>

#include "walrus/cluster/store/test_store.h"
#include "walrus/testing/sim_clock.h"

namespace walrus::replica_store {
namespace {

class ReplicaLimitTest : public ::testing::Test {
protected:
    void SetUp() override { open(); }

    void open() {
        store_.reset();
        store_ = ReplicaStore::open(inline_options(env_, clock_, random_)).value();
    }

    // Returns the replicas whose writes have become durable.
    std::set<cluster::SegmentKey> flush() {
        EXPECT_TRUE(store_->flush());
        std::set<cluster::SegmentKey> keys;
        for (const Done& done : store_->take_done()) keys.insert(done.key);
        return keys;
    }

    // Stores replicas until the WAL takes no more.  Returns the first one that was deferred.
    cluster::SegmentKey fill() {
        for (cluster::SegmentNumber number = 1;; ++number) {
            const cluster::SegmentKey key{1, number};
            store_->write(WriteMaker(key).store({batch("data")}));
            if (!flush().contains(key)) return key;
        }
    }

    testing::SimEnv env_;
    testing::SimClock clock_;
    SeededRandom random_{1};
    std::unique_ptr<ReplicaStore> store_;
};

TEST_F(ReplicaLimitTest, AFullWalIsNoFailureAndExistingReplicasStayWritable) {
    WriteMaker existing(kKey);
    store_->write(existing.store({batch("first")}));
    const cluster::SegmentKey deferred = fill();
    EXPECT_TRUE(store_->status());
    EXPECT_FALSE(store_->out_of_space());
    EXPECT_FALSE(store_->has_replica(deferred));
    EXPECT_FALSE(store_->has_capacity(cluster::Durability::kDisk, ReplicaOrigin::kOtherLeader));

    // Enough to pass the full table through several new files, with the largest batches.
    for (int i = 0; i < 20; ++i) {
        store_->write(existing.store({batch(std::string(16'000, 'x'))}));
        ASSERT_TRUE(flush().contains(kKey));
    }
}

TEST_F(ReplicaLimitTest, TheWalHasAReserveAboveTheLimit) {
    fill();
    const ReplicaUsage usage = store_->usage();
    EXPECT_GT(usage.replicas, usage.limit + usage.limit / 8);
}

TEST_F(ReplicaLimitTest, DeferredWritesAreStoredInOrderOnceReplicasAreRemoved) {
    const cluster::SegmentKey first_deferred = fill();
    WriteMaker later(kKey);
    store_->write(later.promise(5));
    store_->write(later.store({batch("a"), batch("b")}));
    EXPECT_TRUE(flush().empty());

    for (cluster::SegmentNumber number = 1; number <= 5; ++number)
        store_->write(WriteMaker({1, number}).remove());
    EXPECT_EQ(flush().size(), 5U);
    ASSERT_TRUE(store_->maintain());
    store_->retry();
    EXPECT_EQ(flush(), (std::set{first_deferred, kKey}));
    EXPECT_EQ(store_->deferred_bytes(), 0U);

    const std::uint64_t replicas = store_->usage().replicas;
    open();
    EXPECT_EQ(store_->usage().replicas, replicas);
    EXPECT_EQ(shapes(*store_).at(kKey), (Shape{5, later.mark(), 2}));
}

}  // namespace
}  // namespace walrus::replica_store
