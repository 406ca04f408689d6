// Snapshots in slices, and decoding from a stream.
#include "walrus/cluster/metadata/snapshot_codec.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <memory>
#include <string>
#include <utility>

#include "walrus/base/random.h"
#include "walrus/cluster/metadata/test_cluster_state.h"
#include "walrus/testing/seed.h"

namespace walrus::cluster {
namespace {

// Changes `map` through one of the mutating operations of SnapshotMap.  `change` modifies a value.
template <class Map, class Key, class Change>
void change_map(Map& map, const Key& key, Random& random, const Change& change) {
    const auto found = map.lower_bound(key);
    const bool exists = found != map.end();
    switch (random.below(random.chance(1, 20) ? 14 : 10)) {
        case 0: return change(map[key]);
        case 1: return change(map.try_emplace(key).first->second);
        case 2: return exists ? change(found->second) : void();
        case 3: return exists ? change(map.rbegin()->second) : void();
        case 4: return map.contains(key) ? change(map.at(key)) : void();
        case 5: map.emplace(key, {}); return;
        case 6: map.insert_or_assign(key, {}); return;
        case 7: map.append(key, {}); return;
        case 8: map.erase(key); return;
        case 9: std::ranges::for_each(map, [&](auto& entry) { change(entry.second); }); return;
        case 10: map.erase(map.begin(), found); return;
        case 11: map.erase_if([&](const auto& entry) { return entry.first > key; }); return;
        case 12: map = Map(map); return;
        default: map.clear();
    }
}

void change_anything(ClusterData& data, Random& random) {
    const auto name = [&] { return std::to_string(random.below(12)); };
    const auto change_topic = [&](Topic& topic) {
        topic.trimmed = Offset{random.next()};
        change_map(topic.cursors, name(), random, [&](Cursor& c) { c.generation = random.next(); });
        change_map(topic.segments, random.below(12), random,
                   [&](Segment& segment) { segment.bytes = random.next(); });
    };
    change_map(data.topics, random.below(12), random, change_topic);
    change_map(data.notes, name(), random, [&](KeptNote& note) { note.text = name(); });
    if (random.chance(1, 30)) std::swap(data.topics[random.below(12)], data.topics[12]);
    ++data.applied_index;
    data.dedup.remember({1, data.applied_index}, {.index = data.applied_index});
}

std::string encode_rest(SnapshotEncoder& encoder) {
    std::string bytes;
    while (!encoder.is_done()) bytes += encoder.next_slice(1000);
    return bytes;
}

// Returns a valid state with one partition that has `groups` committed offsets.
ClusterState state_with_offsets(int groups) {
    TestState t(3, kClusterVersion1);
    const TopicId topic = t.create();
    for (int i = 0; i < groups; ++i)
        t.run(AcquireCursor{.topic = topic, .consumer = std::to_string(i), .owner = {1, 101}});
    return std::move(t.state);
}

TEST(SnapshotEncoderTest, NoChangeToTheStateAffectsASnapshotInProgress) {
    SeededRandom random(testing::test_seed());
    for (int round = 0; round < 200; ++round) {
        ClusterData data;
        for (int i = 0; i < 60; ++i) change_anything(data, random);
        const std::string expected = encode(data);
        SnapshotEncoder encoder(data);
        std::string sliced;
        while (!encoder.is_done()) {
            if (random.chance(1, 2)) change_anything(data, random);
            sliced += encoder.next_slice(1 + random.below(400));
        }
        ASSERT_EQ(sliced, expected) << "round " << round;
    }
}

TEST(SnapshotEncoderTest, TheStateMayBeMovedAndDestroyedMeanwhile) {
    auto state = std::make_unique<ClusterState>(state_with_offsets(100));
    const std::string expected = state->snapshot();
    SnapshotEncoder encoder(state->data());
    std::string sliced = encoder.next_slice(1000);
    state = std::make_unique<ClusterState>(std::move(*state));
    sliced += encoder.next_slice(1000);
    state.reset();
    EXPECT_EQ(sliced + encode_rest(encoder), expected);
}

TEST(SnapshotEncoderTest, AnAbandonedSnapshotLeavesTheStateReadyForTheNext) {
    ClusterState state = state_with_offsets(100);
    SnapshotEncoder(state.data()).next_slice(1000);
    state.apply(state.applied_index() + 1, Command{{}, DeleteTopic{1, state.topic(1)->version}});
    SnapshotEncoder encoder(state.data());
    EXPECT_EQ(encode_rest(encoder), state.snapshot());
}

TEST(SnapshotEncoderTest, ALargePartitionIsSplitIntoSlicesEvenAfterItChanged) {
    ClusterState state = state_with_offsets(2000);
    SnapshotEncoder encoder(state.data());
    const CommandResult result =
        state.apply(state.applied_index() + 1, Command{{}, BeginSeal{{1, 1}, Epoch{4}}});
    ASSERT_TRUE(result.applied());
    while (!encoder.is_done()) ASSERT_LT(encoder.next_slice(1000).size(), 1200U);
}

TEST(SnapshotDecoderTest, ASourceMayReturnAnyNumberOfBytes) {
    SeededRandom random(testing::test_seed());
    const ClusterState state = state_with_offsets(100);
    const std::string bytes = state.snapshot();
    const auto decoded = decode_snapshot([&](std::uint64_t position, std::uint64_t) {
        return Result<std::string>(bytes.substr(position, 1 + random.below(50)));
    });
    ASSERT_TRUE(decoded) << decoded.error().to_string();
    EXPECT_TRUE(*decoded == state.data());
}

TEST(SnapshotDecoderTest, MissingOrSurplusBytesAreCorruptionAndAReadErrorIsNot) {
    const std::string bytes = state_with_offsets(2).snapshot();
    for (std::size_t size = 0; size < bytes.size(); ++size)
        ASSERT_FALSE(decode_snapshot(as_bytes(bytes).first(size))) << size;
    EXPECT_EQ(decode_snapshot(as_bytes(bytes + "x")).error().code, Errc::kCorruption);
    const auto unreadable = decode_snapshot([&](std::uint64_t position, std::uint64_t) {
        return position == 0 ? Result<std::string>(bytes.substr(0, 100)) : Error{Errc::kIo, "bad"};
    });
    EXPECT_EQ(unreadable.error().code, Errc::kIo);
}

}  // namespace
}  // namespace walrus::cluster
