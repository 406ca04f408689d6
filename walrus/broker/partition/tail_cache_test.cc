#include "walrus/broker/partition/tail_cache.h"

#include <gtest/gtest.h>

#include <array>

#include "walrus/base/random.h"
#include "walrus/records/record_batch_builder.h"
#include "walrus/testing/seed.h"

namespace walrus::broker {
namespace {

std::string sized_batch(std::size_t records, std::size_t bytes) {
    records::RecordBatchBuilder builder;
    const std::string value(bytes, 'v');
    for (std::size_t i = 0; i < records; ++i) builder.add({.value = as_bytes(value)});
    return std::move(builder).finish();
}

std::string served(const FetchedBatches& fetched) {
    std::string all;
    for (const Bytes piece : fetched.pieces) all += as_text(piece);
    return all;
}

class TailCacheTest : public ::testing::Test {
protected:
    void add(std::uint64_t offset, std::size_t bytes = 10) {
        cache_.add(tail_, {Offset{offset}, 3, as_bytes(sized_batch(1, bytes))}, 1);
    }
    // Where what is read ends.
    std::optional<std::uint64_t> read(std::uint64_t from, std::uint64_t end = 1 << 20) {
        FetchedBatches fetched;
        if (!cache_.read(tail_, {Offset{from}, Offset{end}}, 1 << 20, fetched)) return {};
        return fetched.end.value;
    }

    TailCache cache_;
    TailCache::Tail tail_;
};

TEST_F(TailCacheTest, KeepsNothingUntilSomebodyFollows) {
    add(0);
    EXPECT_EQ(read(0), std::nullopt);
    cache_.follow(tail_);
    add(1);
    add(2);
    EXPECT_EQ(read(0), std::nullopt);
    EXPECT_EQ(read(1), 3U);
    EXPECT_EQ(read(3), std::nullopt);
}

TEST_F(TailCacheTest, GivesNothingBehindTheEndThatIsAskedFor) {
    cache_.follow(tail_);
    for (std::uint64_t offset = 0; offset < 3; ++offset) add(offset);
    EXPECT_EQ(read(0, 2), 2U);
    EXPECT_EQ(read(2, 2), std::nullopt);
}

TEST_F(TailCacheTest, NoReadJumpsOverABatchThatWasLeftOut) {
    cache_.follow(tail_);
    add(0);
    add(1, TailCache::kMostBatchBytes);
    EXPECT_EQ(read(0), 1U);
    EXPECT_EQ(read(1), std::nullopt);
    add(2);
    EXPECT_EQ(read(1), std::nullopt);
    EXPECT_EQ(read(2), 3U);
    tail_.forget();
    EXPECT_EQ(read(2), std::nullopt);
}

TEST_F(TailCacheTest, AReplyOutlastsItsPageAndWhoHasLeftCostsNothingMore) {
    cache_.follow(tail_);
    add(0);
    FetchedBatches fetched;
    ASSERT_TRUE(cache_.read(tail_, {Offset{0}, Offset{1}}, 1, fetched));
    const std::string before = served(fetched);
    const std::uint64_t count = 2 * TailCache::kMinPages * TailCache::kPageBytes / 4000;
    for (std::uint64_t offset = 1; offset <= count; ++offset) add(offset, 4000);
    EXPECT_EQ(served(fetched), before);
    EXPECT_EQ(read(count), std::nullopt);
}

TEST_F(TailCacheTest, OneReadServesAConsumerThatIsSeveralPagesBehind) {
    const std::uint64_t count = 2 * TailCache::kMinPages * TailCache::kPageBytes / 4000;
    for (std::uint64_t offset = 0; offset < count; ++offset) {
        cache_.follow(tail_);
        add(offset, 4000);
    }
    EXPECT_EQ(read(count / 4), std::nullopt);
    EXPECT_EQ(read(count * 4 / 5), count);
}

TEST_F(TailCacheTest, GrowsToItsLimitForALaggingConsumerAndShrinksWhenThatCatchesUp) {
    constexpr std::uint64_t kCacheBytes = 8 << 20;
    constexpr std::uint64_t kBatchBytes = 64 << 10;
    TailCache cache(kCacheBytes);
    const std::string batch = sized_batch(1, kBatchBytes - 100);
    std::uint64_t end = 0;
    // Returns whether the last read of a consumer that stays `lag_bytes` behind was served.
    const auto consume = [&](std::uint64_t lag_bytes) {
        bool is_served = false;
        for (int i = 0; i < 600; ++i) {
            cache.follow(tail_);
            cache.add(tail_, {Offset{end++}, 3, as_bytes(batch)}, 1);
            const Offset from{end - std::min(end, lag_bytes / kBatchBytes)};
            FetchedBatches fetched;
            is_served = cache.read(tail_, {from, Offset{end}}, 1, fetched).has_value();
        }
        return is_served;
    };
    EXPECT_TRUE(consume(kBatchBytes));
    EXPECT_EQ(cache.size_bytes(), 2U << 20);
    EXPECT_TRUE(consume(6 << 20));
    EXPECT_FALSE(consume(9 << 20));
    EXPECT_EQ(cache.size_bytes(), kCacheBytes);
    EXPECT_TRUE(consume(kBatchBytes));
    EXPECT_EQ(cache.size_bytes(), 2U << 20);
}

TEST_F(TailCacheTest, ServesWhatTheLogWouldToPartitionsThatTakeTurns) {
    struct Followed {
        TailCache::Tail tail;
        std::vector<std::pair<Offset, std::string>> batches;
        Offset end;
    };
    SeededRandom random(testing::test_seed());
    std::array<Followed, 3> all;
    for (int round = 0; round < 5000; ++round) {
        Followed& one = all[random.below(all.size())];
        const auto records = static_cast<std::uint32_t>(1 + random.below(3));
        one.batches.emplace_back(one.end, sized_batch(records, random.below(2800)));
        cache_.follow(one.tail);
        cache_.add(one.tail, {one.end, 3, as_bytes(one.batches.back().second)}, records);
        one.end = one.end + records;

        const Offset from{one.end.value - 1 - random.below(std::min(one.end.value, 20UL))};
        const std::uint64_t most = random.below(20'000);
        FetchedBatches got;
        const auto first = cache_.read(one.tail, {from, one.end}, most, got);
        auto at = one.batches.end() - 1;
        while (at->first > from) --at;
        ASSERT_EQ(first, at->first);
        std::vector<StoredBatch> stored;
        for (std::uint64_t bytes = 0; at != one.batches.end(); ++at) {
            bytes += at->second.size();
            if (bytes > most && !stored.empty()) break;
            stored.push_back({at->first, 3, as_bytes(at->second)});
        }
        FetchedBatches expected;
        ASSERT_TRUE(place_batches(stored, nullptr, expected));
        ASSERT_EQ(got.size_bytes, served(got).size());
        ASSERT_TRUE(served(expected) == served(got)) << "round " << round;
        ASSERT_EQ(got.end, expected.end);
    }
}

}  // namespace
}  // namespace walrus::broker
