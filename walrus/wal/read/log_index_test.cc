// Where a topic's offsets are: builder, finished index, cache.
#include "walrus/wal/read/log_index.h"

#include <gtest/gtest.h>

#include "walrus/wal/format.h"

namespace walrus::wal {
namespace {

constexpr std::uint64_t kStep = kAnchorInterval;

IndexedFrame frame(std::uint32_t topic, std::uint64_t offset, std::uint64_t lsn,
                   std::uint64_t size = 100) {
    return {topic, Offset{offset}, Lsn{lsn}, Lsn{lsn + size}, false};
}

// The first stretch, if there is one.
std::optional<Stretch> locate(const auto& index, const auto& topic, Offset offset) {
    Stretches found;
    if (!index.locate(topic, offset, 0, found)) return std::nullopt;
    EXPECT_EQ(found.size(), 1U);
    return found.front();
}

// A builder with entries of one topic at offsets 0, 10, 20, ... one interval apart.
IndexBuilder builder_with(std::uint32_t topic, std::uint64_t entries, IndexBuilder::Chain& chain) {
    IndexBuilder builder(5);
    for (std::uint64_t i = 0; i < entries; ++i)
        builder.add(chain, frame(topic, 10 * i, 1000 + kStep * i));
    return builder;
}

TEST(IndexBuilder, FindsTheLastEntryAtOrBeforeAnOffset) {
    IndexBuilder::Chain chain;
    const IndexBuilder builder = builder_with(1, 5, chain);
    EXPECT_EQ(locate(builder, chain, Offset{0})->offset, Offset{0});
    EXPECT_EQ(locate(builder, chain, Offset{9})->offset, Offset{0});
    EXPECT_EQ(locate(builder, chain, Offset{10})->offset, Offset{10});
    EXPECT_EQ(locate(builder, chain, Offset{1000})->lsn, Lsn{1000 + 4 * kStep});
}

TEST(IndexBuilder, IsSparsePerTopic) {
    IndexBuilder builder(5);
    IndexBuilder::Chain a;
    IndexBuilder::Chain b;
    builder.add(a, frame(1, 0, 0));
    builder.add(b, frame(2, 0, 8));
    builder.add(a, frame(1, 1, kStep - 1));  // Too near to the one before.
    builder.add(a, frame(1, 2, kStep));
    EXPECT_EQ(locate(builder, a, Offset{1})->offset, Offset{0});
    EXPECT_EQ(locate(builder, a, Offset{2})->offset, Offset{2});
    EXPECT_EQ(locate(builder, b, Offset{9})->lsn, Lsn{8});
}

TEST(IndexBuilder, ForgetsAChainOfAnotherFile) {
    IndexBuilder::Chain chain;
    builder_with(1, 5, chain);
    IndexBuilder next(6);
    EXPECT_FALSE(locate(next, chain, Offset{50}));
    next.add(chain, frame(1, 50, 1000 + 4 * kStep + 8));  // Near, but the first of its file.
    EXPECT_EQ(locate(next, chain, Offset{50})->offset, Offset{50});
    EXPECT_FALSE(locate(next, chain, Offset{49}));
}

// Batches of ten topics in turn: who reads one of them is led from batch to batch.
TEST(IndexBuilder, LargeFramesFarApartAreFoundEachByItself) {
    constexpr std::uint64_t kSize = 10 << 10;
    IndexBuilder builder(5);
    IndexBuilder::Chain chains[10];
    for (std::uint64_t i = 0; i < 1000; ++i)
        builder.add(chains[i % 10],
                    frame(static_cast<std::uint32_t>(i % 10), i / 10, i * kSize, kSize));
    const auto check = [&](const std::optional<Stretch>& stretch, std::uint64_t offset) {
        ASSERT_TRUE(stretch);
        EXPECT_EQ(stretch->offset, Offset{offset});
        EXPECT_EQ(stretch->lsn, Lsn{(10 * offset + 3) * kSize});
        EXPECT_EQ(stretch->end, stretch->lsn + kSize);
    };
    for (std::uint64_t offset = 0; offset < 100; ++offset)
        check(locate(builder, chains[3], Offset{offset}), offset);
    const auto index = std::move(builder).finish(77, 123, {{3, 0, 0, Offset{100}, 0}});
    for (std::uint64_t offset = 0; offset < 100; ++offset)
        check(locate(*index, 3, Offset{offset}), offset);
}

// A reader that wants much is told of several stretches at once.
TEST(FileIndex, NamesAsManyStretchesAsAreWanted) {
    constexpr std::uint64_t kSize = 10 << 10;
    IndexBuilder builder(5);
    IndexBuilder::Chain chains[10];
    for (std::uint64_t i = 0; i < 1000; ++i)
        builder.add(chains[i % 10],
                    frame(static_cast<std::uint32_t>(i % 10), i / 10, i * kSize, kSize));
    const auto check = [&](const Stretches& found, std::uint64_t offset, std::size_t count) {
        ASSERT_EQ(found.size(), count);
        for (std::size_t i = 0; i < count; ++i) {
            EXPECT_EQ(found[i].offset, Offset{offset + i});
            EXPECT_EQ(found[i].lsn, Lsn{(10 * (offset + i) + 3) * kSize});
            EXPECT_EQ(found[i].end, found[i].lsn + kSize);
        }
    };
    Stretches found;
    ASSERT_TRUE(builder.locate(chains[3], Offset{7}, 3 * kSize, found));
    check(found, 7, 3);
    ASSERT_TRUE(builder.locate(chains[3], Offset{98}, 3 * kSize, found));
    check(found, 98, 2);
    const auto index = std::move(builder).finish(77, 123, {{3, 0, 0, Offset{100}, 0}});
    ASSERT_TRUE(index->locate(3, Offset{7}, 3 * kSize - 1, found));
    check(found, 7, 3);
    ASSERT_TRUE(index->locate(3, Offset{98}, 3 * kSize, found));
    check(found, 98, 2);
    ASSERT_TRUE(index->locate(3, Offset{0}, ~std::uint64_t{0}, found));
    check(found, 0, 64);
}

TEST(IndexBuilder, SmallFramesOfManyTopicsShareEntries) {
    IndexBuilder builder(5);
    IndexBuilder::Chain chains[10];
    constexpr std::uint64_t kFrames = 50'000;
    for (std::uint64_t i = 0; i < kFrames; ++i)
        builder.add(chains[i % 10],
                    frame(static_cast<std::uint32_t>(i % 10), i / 10, i * 200, 200));
    const auto index = std::move(builder).finish(77, 123, {{3, 0, 0, Offset{kFrames}, 0}});
    EXPECT_LE(index->find(3)->entry_count, kFrames * 200 / kStep + 1);
}

// Frames of one topic alone are one long stretch, whatever lies between its entries.
TEST(FileIndex, ReadersAreToldHowFarATopicGoesOn) {
    IndexBuilder builder(5);
    IndexBuilder::Chain a;
    IndexBuilder::Chain b;
    constexpr std::uint64_t kSize = 32 << 10;
    for (std::uint64_t i = 0; i < 20; ++i) builder.add(a, frame(1, i, i * kSize, kSize));
    builder.add(b, frame(2, 0, 20 * kSize, kSize));
    builder.add(a, frame(1, 20, 21 * kSize, kSize));
    EXPECT_EQ(locate(builder, a, Offset{1})->end, Lsn{20 * kSize});
    EXPECT_EQ(locate(builder, a, Offset{20})->end, Lsn{22 * kSize});
    const auto index = std::move(builder).finish(77, 123, {{1, 0, 0, Offset{21}, 0}});
    EXPECT_EQ(locate(*index, 1, Offset{1})->end, Lsn{20 * kSize});
    EXPECT_EQ(locate(*index, 1, Offset{20})->end, Lsn{22 * kSize});
}

// 0.1.0 stored fewer entries, and not how far they reach.
TEST(FileIndex, AnIndexWithoutLengthsIsStillBelieved) {
    IndexBuilder::Chain chain;
    const auto rebuilt = builder_with(1, 100, chain).finish(77, 123, {{1, 0, 0, Offset{1000}, 5}});
    const auto stored = [](Lsn second) {
        return FileIndex(5, 77, 9, {{1, 0, 0, Offset{1000}, 5}},
                         {{1, 0, Offset{0}, Lsn{1000}}, {1, 0, Offset{500}, second}});
    };
    EXPECT_TRUE(stored(Lsn{1000 + 50 * kStep}).agrees_with(*rebuilt));
    EXPECT_FALSE(stored(Lsn{1000 + 51 * kStep}).agrees_with(*rebuilt));
    EXPECT_FALSE(locate(stored(Lsn{1000 + 50 * kStep}), 1, Offset{700})->end);
}

TEST(FileIndex, FindsTopicsAndTheirEntries) {
    IndexBuilder::Chain a;
    IndexBuilder builder = builder_with(1, 4, a);
    IndexBuilder::Chain b;
    builder.add(b, frame(2, 100, 1200));
    const auto index = std::move(builder).finish(
        77, 123, {{3, 0, 0, Offset{9}, 90}, {2, 0, 0, Offset{101}, 10}, {1, 0, 0, Offset{40}, 40}});
    EXPECT_EQ(index->number(), 5U);
    EXPECT_EQ(index->epoch(), 77U);
    EXPECT_EQ(index->find(2)->end_offset, Offset{101});
    EXPECT_EQ(index->find(3)->entry_count, 0U);
    EXPECT_EQ(index->find(4), nullptr);
    EXPECT_EQ(locate(*index, 1, Offset{25})->offset, Offset{20});
    EXPECT_EQ(locate(*index, 2, Offset{100})->lsn, Lsn{1200});
    EXPECT_FALSE(locate(*index, 2, Offset{99}));
    EXPECT_FALSE(locate(*index, 3, Offset{0}));
    EXPECT_FALSE(locate(*index, 4, Offset{0}));
}

TEST(FileIndex, HidesEntriesOfTopicsThatAreGone) {
    IndexBuilder::Chain chain;
    const auto index = builder_with(1, 3, chain).finish(77, 123, {{2, 0, 0, Offset{}, 0}});
    EXPECT_FALSE(locate(*index, 1, Offset{0}));
}

TEST(FileIndex, ComesBackFromItsStoredForm) {
    IndexBuilder::Chain chain;
    const auto index = builder_with(1, 100, chain).finish(77, 123, {{1, 0, 0, Offset{1000}, 5}});
    const auto decoded = FileIndex::decode(index->encode(), 5, 77);
    ASSERT_TRUE(decoded) << decoded.error().message;
    EXPECT_EQ((*decoded)->encode(), index->encode());
    EXPECT_EQ(locate(**decoded, 1, Offset{555})->offset, Offset{550});
    EXPECT_TRUE((*decoded)->agrees_with(*index));
    IndexBuilder::Chain other;
    EXPECT_FALSE(builder_with(1, 99, other)
                     .finish(77, 123, {{1, 0, 0, Offset{1000}, 5}})
                     ->agrees_with(*index));
}

TEST(IndexCache, KeepsTheRecentlyUsedWithinItsBudget) {
    const auto make = [](std::uint64_t number) {
        return std::make_shared<FileIndex>(number, 1, 1, std::vector<IndexTopic>{},
                                           std::vector<IndexEntry>(100));
    };
    IndexCache cache(3 * make(0)->memory_bytes());
    for (std::uint64_t number = 0; number < 3; ++number) cache.insert(make(number));
    EXPECT_NE(cache.find(0), nullptr);
    cache.insert(make(3));
    EXPECT_NE(cache.find(0), nullptr);
    EXPECT_EQ(cache.find(1), nullptr);  // The least recently used.
    cache.erase(0);
    EXPECT_EQ(cache.find(0), nullptr);
    cache.insert(make(2));  // Again: the old one goes.
    EXPECT_NE(cache.find(3), nullptr);
}

TEST(IndexCache, KeepsOneIndexWhateverItsSize) {
    IndexCache cache(1);
    cache.insert(std::make_shared<FileIndex>(7, 1, 1, std::vector<IndexTopic>{},
                                             std::vector<IndexEntry>(100)));
    EXPECT_NE(cache.find(7), nullptr);
}

}  // namespace
}  // namespace walrus::wal
