#include "walrus/broker/partition/placed_batches.h"

#include <gtest/gtest.h>

#include "walrus/broker/testing/test_batches.h"

namespace walrus::broker {
namespace {

class PlacedBatchesTest : public ::testing::Test {
protected:
    // Of batches with records of such sizes, out of one buffer.
    FetchedBatches place(const std::vector<std::size_t>& sizes) {
        auto buffer = std::make_shared<std::vector<std::string>>();
        for (const std::size_t size : sizes) buffer->push_back(make_batch(std::string(size, 'x')));
        std::vector<StoredBatch> stored;
        for (const std::string& batch : *buffer)
            stored.push_back({Offset{stored.size()}, 0, as_bytes(batch)});
        buffer_ = buffer;
        FetchedBatches fetched;
        must(place_batches(stored, std::move(buffer), fetched));
        return fetched;
    }

    std::weak_ptr<const void> buffer_;
};

TEST_F(PlacedBatchesTest, SmallOnesLetGoOfWhatTheyWereReadInto) {
    const FetchedBatches fetched = place({10, 5'000, 20});
    EXPECT_TRUE(buffer_.expired());
    EXPECT_EQ(count_batches(fetched), 3U);
}

TEST_F(PlacedBatchesTest, LargeOnesAreNotCopied) {
    const FetchedBatches fetched = place({10, 50'000, 20});
    EXPECT_FALSE(buffer_.expired());
    EXPECT_EQ(count_batches(fetched), 3U);
}

}  // namespace
}  // namespace walrus::broker
