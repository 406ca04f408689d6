#include "walrus/broker/partition/time_index.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <limits>

namespace walrus::broker {
namespace {

constexpr std::uint64_t kFull = TimeIndex::kStretchBytes;

TEST(TimeIndex, SkipsWhatIsOlderAndStopsAtTheFirstThatMayNotBe) {
    TimeIndex index;
    for (const std::int64_t latest : {10, 5, 10, 30, 20}) {
        const Offset from{10 * index.size()};
        index.add(from, from + 10, kFull, latest);
    }
    EXPECT_EQ(index.skip_older(Offset{0}, 7), Offset{0});
    EXPECT_EQ(index.skip_older(Offset{10}, 7), Offset{20});
    EXPECT_EQ(index.skip_older(Offset{0}, 11), Offset{30});
    EXPECT_EQ(index.skip_older(Offset{43}, 30), Offset{50});
    EXPECT_EQ(index.skip_older(Offset{43}, 20), Offset{43});
    EXPECT_EQ(index.skip_older(Offset{60}, 20), Offset{60}) << "nothing is known of it";
}

TEST(TimeIndex, SmallBatchesShareAStretch) {
    TimeIndex index;
    for (std::uint64_t i = 0; i < 1000; ++i) index.add(Offset{i}, Offset{i + 1}, kFull / 100, 7);
    EXPECT_EQ(index.size(), 10U);
}

// A search may begin before what was appended here, and come to it.
TEST(TimeIndex, HolesAreFilledAndNothingIsCountedTwice) {
    TimeIndex index;
    index.add(Offset{100}, Offset{110}, kFull, 5);
    index.add(Offset{40}, Offset{50}, kFull, 5);
    EXPECT_EQ(index.skip_older(Offset{40}, 6), Offset{50});
    EXPECT_EQ(index.skip_older(Offset{0}, 6), Offset{0});
    index.add(Offset{45}, Offset{105}, kFull, 9);
    EXPECT_EQ(index.skip_older(Offset{40}, 9), Offset{50});
    EXPECT_EQ(index.skip_older(Offset{40}, 10), Offset{110});
    index.add(Offset{45}, Offset{105}, kFull, 99);
    EXPECT_EQ(index.skip_older(Offset{40}, 10), Offset{110});
    index.trim(Offset{50});
    EXPECT_EQ(index.skip_older(Offset{40}, 10), Offset{40});
    EXPECT_EQ(index.skip_older(Offset{50}, 10), Offset{110});
}

TEST(TimeIndex, IsBoundedHoweverLongTheLogIs) {
    TimeIndex index;
    constexpr std::uint64_t kBatches = 50'000;
    for (std::uint64_t i = 0; i < kBatches; ++i)
        index.add(Offset{i}, Offset{i + 1}, kFull, static_cast<std::int64_t>(i));
    EXPECT_LE(index.size(), TimeIndex::kMaxStretches);
    EXPECT_GT(index.size(), TimeIndex::kMaxStretches / 4);
    const Offset found = index.skip_older(Offset{0}, 40'000);
    EXPECT_LE(found, Offset{40'000});
    EXPECT_GT(found, Offset{40'000 - 64});
    // Even where each stretch stands alone.
    TimeIndex torn;
    for (std::uint64_t i = 0; i < kBatches; ++i) torn.add(Offset{2 * i}, Offset{2 * i + 1}, 1, 1);
    EXPECT_LE(torn.size(), TimeIndex::kMaxStretches);
    EXPECT_EQ(torn.skip_older(Offset{2 * kBatches - 2}, 2), Offset{2 * kBatches - 1});
}

TEST(TimeIndex, SurvivesTheRoundTripAndRefusesOtherBytes) {
    TimeIndex index;
    index.add(Offset{3}, Offset{9}, kFull, -1);
    index.add(Offset{12}, Offset{13}, 5, std::numeric_limits<std::int64_t>::max());
    const std::string bytes = index.encode();
    EXPECT_EQ(TimeIndex::decode(as_bytes(bytes)).value(), index);
    EXPECT_EQ(TimeIndex::decode(as_bytes(TimeIndex().encode())).value(), TimeIndex());
    for (std::size_t size = 0; size < bytes.size(); ++size) {
        const bool is_whole = size % 32 == 8;  // A shorter one.
        EXPECT_EQ(TimeIndex::decode(as_bytes(bytes).first(size)).has_value(), is_whole) << size;
    }
    std::string backwards = bytes;
    std::swap_ranges(backwards.begin() + 8, backwards.begin() + 40, backwards.begin() + 40);
    EXPECT_FALSE(TimeIndex::decode(as_bytes(backwards)));
}

TEST(FineTimeIndexes, StayWithinTheirLimitAndNeverSkipAMatch) {
    constexpr std::uint64_t kLimitBytes = 32 << 10;
    for (const std::uint64_t partitions : {3U, 500U}) {
        FineTimeIndexes indexes(kLimitBytes);
        for (std::uint64_t offset = 0; offset < 15'000 / partitions; ++offset) {
            const auto time = static_cast<std::int64_t>(offset);
            for (std::uint64_t id = 0; id < partitions; ++id) {
                indexes.add(id, {Offset{offset}, Offset{offset + 1}, 10'000, time});
                ASSERT_LE(indexes.memory_bytes(), kLimitBytes);
                const TimeIndex* const index = indexes.find(id);
                const std::uint64_t found =
                    index == nullptr ? 0 : index->skip_older({}, time / 2).value;
                ASSERT_LE(found, offset / 2);
                ASSERT_TRUE(partitions > 3 || found + 60 > offset / 2) << offset;
            }
        }
        for (std::uint64_t id = 0; id < partitions; ++id) indexes.erase(id);
        EXPECT_EQ(indexes.memory_bytes(), 0U);
    }
}

}  // namespace
}  // namespace walrus::broker
