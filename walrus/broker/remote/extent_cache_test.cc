#include "walrus/broker/remote/extent_cache.h"

#include <gtest/gtest.h>

#include "walrus/broker/cluster_broker.h"
#include "walrus/broker/remote/bucket.h"
#include "walrus/records/test_make_batch.h"
#include "walrus/testing/manual_loop.h"
#include "walrus/testing/memory_object_store.h"

namespace walrus::broker {
namespace {

// The cache holds 4,000 bytes.  Downloads stay in flight until the test runs the loop.
class SmallExtentCache : public ::testing::Test {
protected:
    // Stores an object with one batch of about this size, and opens its extent.
    ExtentCache::Entry& add_extent(std::size_t size_bytes) {
        constexpr cluster::TopicId kPartitionId = 3;
        const std::string batch = records::make_batch(std::string(size_bytes, 'x'));
        ObjectBuilder builder(0);
        builder.begin_extent(kPartitionId, Offset{0});
        builder.add_batch(records::RecordBatchView::parse(as_bytes(batch)).value());
        cluster::Extent extent = builder.end_extent("t", true, 1);
        extent.object = cluster::make_object_id(1, objects_.size() + 1);
        objects_[object_key(extent.object)] = std::move(builder).finish();
        return cache_.open(kPartitionId, extent);
    }

    ClusterBrokerOptions options() {
        const auto post = [this](std::function<void()> job) { loop_.post(std::move(job)); };
        ClusterBrokerOptions all;
        all.remote = std::make_shared<RemoteContext>(store_, RemoteOptions{.run_download = post});
        all.remote_cache_bytes = 4'000;
        return all;
    }

    testing::MemoryObjectStore::Objects objects_;
    testing::MemoryObjectStore store_{objects_};
    testing::ManualLoop loop_;
    Core core_{.options = options(),
               .loop = loop_,
               .configs = configs_of(options()).value(),
               .member = nullptr,
               .is_closed = true};
    ExtentCache cache_{core_, [](cluster::TopicId) {}};
};

// Otherwise two readers of one partition could evict each other's blocks for ever.
TEST_F(SmallExtentCache, AnUnreadBlockIsEvictedOnlyIfThatMakesEnoughSpace) {
    ExtentCache::Entry& awaited = add_extent(1'000);
    ASSERT_TRUE(cache_.load_index(awaited, ExtentCache::Need::kNow));
    loop_.run();
    ASSERT_TRUE(awaited.blocks.at(0).is_loaded());
    ASSERT_TRUE(cache_.load_index(add_extent(1'000), ExtentCache::Need::kAhead));

    // The second reader's block does not fit beside the download in flight.
    ExtentCache::Entry& large = add_extent(3'500);
    ASSERT_FALSE(cache_.load_index(large, ExtentCache::Need::kNow));
    EXPECT_TRUE(awaited.blocks.at(0).is_loaded());

    loop_.run();
    ASSERT_TRUE(cache_.load_index(large, ExtentCache::Need::kNow));
    EXPECT_FALSE(awaited.blocks.at(0).is_loaded());
    loop_.run();
    EXPECT_TRUE(large.blocks.at(0).is_loaded());
}

}  // namespace
}  // namespace walrus::broker
