// Which volumes are written once more.
#include "walrus/wal/rewrite/sort_plan.h"

#include <gtest/gtest.h>

namespace walrus::wal {
namespace {

constexpr std::uint64_t kLogFileSize = 64 << 20;

// A log file of topics that wrote batches of `batch` bytes in turn.
std::shared_ptr<const FileIndex> in_turn(std::uint32_t topics, std::uint64_t batch) {
    IndexBuilder builder(0);
    std::vector<IndexBuilder::Chain> chains(topics);
    const std::uint64_t rounds = (kLogFileSize - kFileHeaderSize) / batch / topics;
    Lsn at{kFileHeaderSize};
    for (std::uint64_t round = 0; round < rounds; ++round)
        for (std::uint32_t topic = 0; topic < topics; ++topic, at = at + batch)
            builder.add(chains[topic], {topic, Offset{round}, at, at + batch, false});
    std::vector<IndexTopic> totals;
    for (std::uint32_t topic = 0; topic < topics; ++topic)
        totals.push_back({topic, 0, 0, Offset{rounds}, rounds * batch});
    return std::move(builder).finish(1, 0, std::move(totals));
}

VolumeUse use(const FileIndex& index, std::uint64_t start = 0) {
    return use_of(index, nullptr, kLogFileSize, [&](std::uint32_t) { return Offset{start}; });
}

TEST(VolumeUse, TopicsInTurnAreMixedUnlessTheirPartsAreLong) {
    EXPECT_FALSE(use(*in_turn(14, 7 << 10)).mixed);
    EXPECT_TRUE(use(*in_turn(1000, 1 << 10)).mixed);
    EXPECT_FALSE(use(*in_turn(30'000, 1 << 10)).mixed) << "a rewrite would join only two runs";
    EXPECT_TRUE(use(*in_turn(10, 200)).mixed);
    EXPECT_FALSE(use(*in_turn(10, 1 << 20)).mixed);
    EXPECT_FALSE(use(*in_turn(1, 10 << 10)).mixed);
}

TEST(VolumeUse, WhatLiesBeforeTheLogStartIsDead) {
    const auto index = in_turn(4, 64 << 10);
    const Offset end = index->topics().front().end_offset;
    EXPECT_GT(use(*index).live_bytes, kLogFileSize / 10 * 9);
    EXPECT_NEAR(static_cast<double>(use(*index, end.value / 2).live_bytes), kLogFileSize / 2,
                kLogFileSize / 50);
    EXPECT_EQ(use(*index, end.value).live_bytes, 0U);
    const auto gone =
        use_of(*index, nullptr, kLogFileSize, [](std::uint32_t) { return std::nullopt; });
    EXPECT_EQ(gone.live_bytes, 0U);
    EXPECT_FALSE(gone.mixed);
}

TEST(VolumeUse, AFullDiskRewritesMostlyLiveFilesAndBeginsWithTheEmptiest) {
    const auto index = in_turn(4, 64 << 10);
    const std::uint64_t end = index->topics().front().end_offset.value;
    const std::vector<Volume> volumes{{0, 0, 0}, {1, 1, 1}};
    const std::vector<std::optional<VolumeUse>> uses{use(*index, end / 10), use(*index, end / 4)};
    EXPECT_TRUE(choose_volumes(volumes, uses, kLogFileSize, true).empty());
    EXPECT_EQ(choose_volumes(volumes, uses, kLogFileSize, true, 0, true).begin, 1U);
    EXPECT_TRUE(
        choose_volumes(volumes, {use(*index), use(*index)}, kLogFileSize, true, 0, true).empty());
}

TEST(VolumeUse, AFullDiskRewritesAFileOfOneTopicThatIsMostlyPadding) {
    constexpr std::uint64_t kFlushes = kLogFileSize / env::kBlockSize - 1;
    IndexBuilder builder(0);
    IndexBuilder::Chain chain;
    for (std::uint64_t flush = 0; flush < kFlushes; ++flush) {
        const Lsn at{(flush + 1) * env::kBlockSize};
        builder.add(chain, {0, Offset{flush}, at, at + 100, false});
    }
    const auto index =
        std::move(builder).finish(1, 0, {{0, 0, 0, Offset{kFlushes}, kFlushes * 100}});
    const auto is_chosen = [](const FileIndex& file, bool is_full) {
        return !choose_volumes({{0, 0, 0}}, {use(file)}, kLogFileSize, true, 0, is_full).empty();
    };
    EXPECT_TRUE(is_chosen(*index, true));
    EXPECT_FALSE(is_chosen(*index, false));
    EXPECT_FALSE(is_chosen(*in_turn(1, 64 << 10), true));
}

TEST(VolumeUse, ALogFileOfOneTopicIsLeftToItsRetention) {
    const auto index = in_turn(1, 64 << 10);
    const Offset end = index->topics().front().end_offset;
    const std::vector<Volume> volumes{{0, 0, 0}};
    const auto chosen = [&](std::uint64_t start) {
        return !choose_volumes(volumes, {use(*index, start)}, kLogFileSize, false).empty();
    };
    EXPECT_FALSE(chosen(0));
    EXPECT_FALSE(chosen(end.value * 3 / 4));
    EXPECT_TRUE(chosen(end.value));  // Dead among others that are not.
}

VolumeUse dead() {
    return {.size_bytes = kLogFileSize};
}
VolumeUse full() {
    return {.size_bytes = kLogFileSize, .live_bytes = kLogFileSize};
}
VolumeUse sorted(std::uint64_t live_bytes) {
    return {.size_bytes = live_bytes, .live_bytes = live_bytes};
}

TEST(SortChoice, DeadFilesAreTakenTogetherWithSmallSortedOnesBesideThem) {
    const std::uint64_t number = first_sorted_number(kLogFileSize);
    const std::vector<Volume> volumes{{0, 0, 0}, {number, 1, 4}, {5, 5, 5}, {6, 6, 6}, {7, 7, 7}};
    const SortChoice choice =
        choose_volumes(volumes, {full(), sorted(1000), dead(), dead(), full()}, kLogFileSize, true);
    EXPECT_EQ(choice.begin, 1U);
    EXPECT_EQ(choice.end, 4U);
}

TEST(SortChoice, AHalfDeadFileWaitsUntilItsSpaceMatters) {
    const auto is_chosen = [](std::uint64_t full_files, std::uint64_t live_bytes, bool is_full) {
        std::vector<Volume> volumes;
        for (std::uint64_t i = 0; i <= full_files; ++i) volumes.push_back({i, i, i});
        std::vector<std::optional<VolumeUse>> uses(volumes.size(), full());
        uses.front()->live_bytes = live_bytes;
        return !choose_volumes(volumes, uses, kLogFileSize, false, 0, is_full).empty();
    };
    EXPECT_TRUE(is_chosen(5, kLogFileSize / 3, false));
    EXPECT_FALSE(is_chosen(50, kLogFileSize / 3, false));
    EXPECT_TRUE(is_chosen(50, kLogFileSize / 3, true));
    EXPECT_TRUE(is_chosen(50, kLogFileSize / 20, false));
}

TEST(SortChoice, WhatWasSortedAndIsKeptIsNeverWrittenAgain) {
    const std::uint64_t number = first_sorted_number(kLogFileSize);
    const std::vector<Volume> volumes{{number, 0, 0}, {number + 1, 1, 1}};
    EXPECT_TRUE(choose_volumes(volumes, {sorted(100), sorted(0)}, kLogFileSize, false).empty());
}

TEST(SortChoice, AnInterleavedFileWaitsForDemandAndIsNoBacklog) {
    VolumeUse mixed = full();
    mixed.mixed = true;
    EXPECT_TRUE(choose_volumes({{0, 0, 0}}, {mixed}, kLogFileSize, false).empty());
    mixed.is_in_demand = true;
    const SortChoice choice = choose_volumes({{0, 0, 0}}, {mixed}, kLogFileSize, false);
    EXPECT_EQ(choice.waiting_bytes, kLogFileSize);
    EXPECT_EQ(choice.backlog_bytes, 0U);
}

TEST(SortChoice, MixedFilesWaitWhileOnlySpaceMatters) {
    VolumeUse mixed = full();
    mixed.mixed = mixed.has_large_index = true;
    EXPECT_TRUE(choose_volumes({{0, 0, 0}}, {mixed}, kLogFileSize, true).empty());
    EXPECT_FALSE(choose_volumes({{0, 0, 0}}, {mixed}, kLogFileSize, false).empty());
    EXPECT_TRUE(choose_volumes({{0, 0, 0}}, {std::nullopt}, kLogFileSize, false).empty());
}

}  // namespace
}  // namespace walrus::wal
