// A store whose log is written by the thread that uses it, on the real disk.
#include <gtest/gtest.h>
#include <poll.h>

#include <atomic>
#include <filesystem>
#include <thread>

#include "walrus/cluster/store/test_store.h"
#include "walrus/testing/seed.h"

namespace walrus::replica_store {
namespace {

class DrivenStoreTest : public ::testing::Test {
protected:
    ~DrivenStoreTest() override {
        store_.reset();
        std::filesystem::remove_all(directory_);
    }
    void open() {
        store_.reset();
        Options options;
        options.directory = directory_;
        options.cluster = 0xC1;
        options.node = 3;
        options.file_size_bytes = options.ring_size_bytes = 256 << 10;
        auto store = ReplicaStore::open(std::move(options));
        ASSERT_TRUE(store) << store.error().to_string();
        store_ = *std::move(store);
    }
    // What a loop does, until so many writes are durable.
    void drive_until(std::size_t count) {
        while (done_.size() < count) {
            store_->drive();
            for (const Done& done : store_->take_done()) done_.push_back(done);
            pollfd event{store_->event_fd(), POLLIN, 0};
            ::poll(&event, 1, store_->waits_for_room() ? 1 : 10);
        }
    }

    const std::string directory_ =
        "driven_test_data/" +
        std::string(::testing::UnitTest::GetInstance()->current_test_info()->name());
    std::unique_ptr<ReplicaStore> store_;
    WriteMaker maker_{kKey};
    std::vector<Done> done_;
};

TEST_F(DrivenStoreTest, WritesMoreThanTheLogHasRoomForAndKeepsTheirOrder) {
    open();
    if (!store_->start_driving()) GTEST_SKIP() << "this machine has no io_uring";
    constexpr std::uint64_t kWrites = 300;
    for (std::uint64_t i = 0; i < kWrites; ++i)
        store_->write(maker_.store({batch(std::string(10'000, static_cast<char>('a' + i % 26)))}));
    EXPECT_TRUE(store_->waits_for_room());
    EXPECT_FALSE(store_->out_of_space());
    drive_until(kWrites);
    for (std::uint64_t i = 0; i < kWrites; ++i) EXPECT_EQ(done_[i], (Done{kKey, i + 1}));
    ASSERT_TRUE(store_->close());
    open();
    EXPECT_EQ(shapes(*store_).at(kKey).end, maker_.mark());
    for (const std::uint64_t first : {0, 26, 299}) {
        const auto read = store_->read({.key = kKey, .first = first, .max_bytes = 1});
        ASSERT_TRUE(read.ok);
        EXPECT_EQ(read.batches[0].data.text()[0], static_cast<char>('a' + first % 26));
    }
}

TEST_F(DrivenStoreTest, AnotherThreadMayDropWhatIsRemovedMeanwhile) {
    open();
    if (!store_->start_driving()) GTEST_SKIP() << "this machine has no io_uring";
    store_->write(maker_.store({batch("a")}));
    store_->write(maker_.remove());
    drive_until(2);
    const Garbage garbage = store_->take_garbage();
    ASSERT_EQ(garbage.topics.size(), 1U);
    EXPECT_TRUE(store_->take_garbage().empty());
    std::atomic<bool> gone = false;
    std::thread worker([&] {
        const Dropped dropped = store_->drop(garbage);
        EXPECT_TRUE(dropped.status && dropped.left.empty());
        gone = true;
    });
    while (!gone) {  // Its thread cannot write.
        store_->drive();
        std::this_thread::yield();
    }
    worker.join();
    store_->write(maker_.store({batch("b")}));
    drive_until(3);
}

}  // namespace
}  // namespace walrus::replica_store
