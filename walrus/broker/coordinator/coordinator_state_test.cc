#include "walrus/broker/coordinator/coordinator_state.h"

#include <gtest/gtest.h>

#include <vector>

#include "walrus/base/random.h"
#include "walrus/base/test_hex.h"
#include "walrus/cluster/metadata/coordinator_logs.h"
#include "walrus/testing/seed.h"

namespace walrus::broker {
namespace {

TEST(CoordinatorBatch, ASmallBatchIsOneRecord) {
    const CoordinatorBatch batch{Offset{9}, Offset{4}, {{"a", "xy"}, {"b", ""}}};
    const std::string bytes = encode(batch, {}).at(0);
    EXPECT_EQ(to_hex(bytes),
              "01"
              "0900000000000000"
              "0400000000000000"
              "02000000"
              "0100000061020000007879"
              "010000006200000000");
    EXPECT_EQ(load_from_of(bytes, Offset{9}).value(), Offset{4});
    EXPECT_FALSE(CoordinatorState().replay(bytes.substr(0, bytes.size() - 1), Offset{9}));
}

TEST(CoordinatorBatch, OnlyTheLastFragmentOfALargeBatchMovesTheStartOfLoading) {
    const std::string value(kCoordinatorFragmentBytes, 'v');
    const auto records = encode({Offset{9}, Offset{4}, {{"a", value}}}, Offset{2});
    ASSERT_EQ(records.size(), 2U);
    EXPECT_EQ(to_hex(records[1].substr(0, 31)),
              "02"
              "0a00000000000000"
              "0400000000000000"
              "0900000000000000"
              "01"
              "1e000000"
              "76");
    EXPECT_EQ(load_from_of(records[0], Offset{9}).value(), Offset{2});
    EXPECT_EQ(load_from_of(records[1], Offset{11}).value(), std::nullopt);
}

// Stored states would be in the wrong log if these changed.
TEST(CoordinatorBatch, AGroupKeepsItsLog) {
    EXPECT_EQ(cluster::coordinator_log_number("123456789"), 1 + 0xE3069283U % 64);
    EXPECT_EQ(cluster::coordinator_log_name(4), "@coordinator/4");
}

TEST(CoordinatorState, ABatchAtAnotherOffsetThanItsOwnIsVoid) {
    CoordinatorState state;
    ASSERT_TRUE(state.replay(encode({Offset{0}, {}, {{"key", "first"}}}, {}).at(0), Offset{0}));
    ASSERT_TRUE(state.replay(encode({Offset{0}, {}, {{"key", "stale"}}}, {}).at(0), Offset{1}));
    EXPECT_EQ(state.get("key"), "first");
}

TEST(CoordinatorState, ABatchThatLacksAFragmentChangesNothing) {
    const std::string large(2 * kCoordinatorFragmentBytes, 'v');
    const auto abandoned = encode({Offset{0}, {}, {{"a", "1"}, {"b", large}}}, {});
    CoordinatorState state;
    ASSERT_TRUE(state.replay(abandoned.at(0), Offset{0}));
    ASSERT_TRUE(state.replay(encode({Offset{1}, {}, {{"c", "1"}}}, {}).at(0), Offset{1}));
    ASSERT_TRUE(state.replay(abandoned.at(2), Offset{2}));
    EXPECT_EQ(state.entries(), (CoordinatorState::Entries{{"c", "1"}}));
}

TEST(CoordinatorState, OnlyOperationsSeeAChangeBeforeItIsCommitted) {
    CoordinatorState state;
    state.put("key", "value");
    EXPECT_EQ(state.keys("k"), std::vector<std::string>{"key"});
    EXPECT_EQ(state.take_records(Offset{0}).size(), 1U);
    EXPECT_TRUE(state.entries().empty());
    state.commit();
    EXPECT_EQ(state.entries().at("key"), "value");
}

TEST(CoordinatorState, AnUnchangedValueIsNotStoredAgain) {
    CoordinatorState state;
    state.put("key", "value");
    EXPECT_FALSE(state.take_records(Offset{0}).empty());
    state.commit();
    state.put("key", "value");
    state.put("missing", "");
    EXPECT_TRUE(state.take_records(Offset{1}).empty());
}

// Replays the log as a new leader does, and adds the size of the records to `replayed_bytes`.
CoordinatorState load_coordinator_state(const std::vector<std::string>& log,
                                        std::size_t& replayed_bytes) {
    CoordinatorState state;
    const Offset from = load_from_of(log.back(), Offset{log.size() - 1}).value().value();
    for (std::uint64_t at = from.value; at < log.size(); ++at) {
        EXPECT_TRUE(state.replay(log[at], Offset{at}));
        replayed_bytes += log[at].size();
    }
    return state;
}

TEST(CoordinatorState, ANewLeaderLoadsTheSameStateFromABoundedPartOfTheLog) {
    const std::uint64_t seed = testing::test_seed();
    SCOPED_TRACE(seed);
    SeededRandom random(seed);
    CoordinatorState state;
    std::vector<std::string> log;
    int loads_during_snapshots = 0;
    for (int step = 0; step < 6'000; ++step) {
        for (std::uint64_t left = 1 + random.below(8); left > 0; --left) {
            const std::size_t size = random.chance(1, 5) ? 0 : 1 + random.below(200);
            state.put(std::to_string(random.below(600)), std::string(size, char('a' + step % 26)));
        }
        if (random.chance(1, 300)) state.put("large", std::string(random.below(100'000), 'l'));
        const std::vector<std::string> records = state.take_records(Offset{log.size()});
        if (!records.empty()) state.commit();
        log.append_range(records);
        const bool is_first_during_snapshot =
            state.is_writing_snapshot() && loads_during_snapshots == 0;
        if (log.empty() || !(random.chance(1, 100) || is_first_during_snapshot)) continue;
        loads_during_snapshots += state.is_writing_snapshot() ? 1 : 0;
        std::size_t replayed_bytes = 0;
        CoordinatorState loaded = load_coordinator_state(log, replayed_bytes);
        ASSERT_EQ(loaded.entries(), state.entries());
        ASSERT_EQ(loaded.size_bytes(), state.size_bytes());
        ASSERT_LT(replayed_bytes, 8 * (state.size_bytes() + 100'000));
        state = std::move(loaded);
    }
    EXPECT_GT(loads_during_snapshots, 0);
    EXPECT_GT(state.load_from().value, log.size() / 2);
}

}  // namespace
}  // namespace walrus::broker
