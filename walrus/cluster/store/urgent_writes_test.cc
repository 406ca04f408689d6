// The writes that a store completes on an exhausted disk.
#include <gtest/gtest.h>

#include "walrus/cluster/store/test_store.h"
#include "walrus/testing/sim_clock.h"

namespace walrus::replica_store {
namespace {

// One large replica fills the disk, and the WAL cannot get its next file.
class ExhaustedDiskTest : public ::testing::Test {
protected:
    void SetUp() override {
        ASSERT_NO_FATAL_FAILURE(restart());
        env_.set_capacity(env_.used_bytes() + (8 << 20));
        while (!store_->out_of_space()) {
            store_->write(large_.store({batch(std::string(3'000, 'x'))}));
            ASSERT_TRUE(store_->flush());
        }
    }

    void restart() {
        store_.reset();
        Options options = inline_options(env_, clock_, random_);
        options.file_size_bytes = 1 << 20;
        auto opened = ReplicaStore::open(options);
        ASSERT_TRUE(opened) << opened.error().to_string();
        store_ = *std::move(opened);
    }

    // Returns true if the write has become durable.
    bool write_urgently(const cluster::DiskWrite& write) {
        store_->take_done();
        store_->write(write);
        EXPECT_TRUE(store_->flush());
        store_->submit_urgent_writes();
        EXPECT_TRUE(store_->flush());
        const bool is_done = !store_->take_done().empty();
        EXPECT_TRUE(store_->maintain());
        return is_done;
    }

    void expect_removal_to_free_the_disk() {
        const std::uint64_t before = env_.used_bytes();
        EXPECT_TRUE(write_urgently(large_.remove()));
        EXPECT_LT(env_.used_bytes(), before / 2);
    }

    testing::SimEnv env_;
    testing::SimClock clock_;
    SeededRandom random_{1};
    std::unique_ptr<ReplicaStore> store_;
    WriteMaker large_{kKey};
};

TEST_F(ExhaustedDiskTest, FencesAndSmallRemovalsLeaveSpaceForALargeRemoval) {
    int completed = 0;
    for (cluster::SegmentNumber number = 1; number <= 100; ++number) {
        WriteMaker small({1, number});
        completed += write_urgently(small.promise(2)) ? 1 : 0;
        write_urgently(small.remove());
    }
    EXPECT_GT(completed, 0);
    ASSERT_LT(completed, 100);
    expect_removal_to_free_the_disk();
}

TEST_F(ExhaustedDiskTest, RestartsLeaveSpaceForARemoval) {
    for (int i = 0; i < 40; ++i) ASSERT_NO_FATAL_FAILURE(restart());
    expect_removal_to_free_the_disk();
}

}  // namespace
}  // namespace walrus::replica_store
