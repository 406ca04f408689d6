#include "walrus/node/kafka/fetching/backlog_turns.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <vector>

#include "walrus/node/kafka/test_kafka.h"

namespace walrus::node::kafka {
namespace {

// Serves 4,000 turns, and returns how many each partition got.  A turn advances the timestamp of
// partition i by `step_ms[i]`, starting from `start_ms[i]`.
std::vector<int> count_turns(const std::vector<std::int64_t>& step_ms,
                             std::vector<std::int64_t> start_ms) {
    std::vector<FetchEntry> entries(step_ms.size());
    std::deque<FetchEntry*> unread;
    for (FetchEntry& entry : entries) unread.push_back(&entry);
    std::vector<int> counts(entries.size());
    BacklogTurns turns;
    turns.begin(8 << 20);
    for (std::size_t served = 0; served < 4000;) {
        const std::size_t chosen = turns.choose(unread);
        for (std::size_t i = 0; i < chosen; ++i, ++served) {
            const auto index = static_cast<std::size_t>(unread[i] - entries.data());
            turns.note_turn(*unread[i], start_ms[index] += step_ms[index]);
            ++counts[index];
        }
    }
    return counts;
}

TEST(BacklogTurnsTest, APartitionWithTwiceTheTrafficGetsTwiceTheTurns) {
    std::vector<std::int64_t> step_ms(40, 20);
    step_ms[7] = 10;
    const std::vector<int> counts = count_turns(step_ms, std::vector<std::int64_t>(40));
    EXPECT_NEAR(counts[7], 2 * counts[8], 3);
}

TEST(BacklogTurnsTest, NoTimestampStarvesAPartition) {
    std::vector<std::int64_t> start_ms(40);
    start_ms[3] = INT64_MAX / 2;
    std::fill(start_ms.begin() + 20, start_ms.end(), INT64_MIN);
    const std::vector<int> counts = count_turns(std::vector<std::int64_t>(40), start_ms);
    EXPECT_GE(std::ranges::min(counts), 4000 / 40 / 5);
}

TEST(BacklogTurnsTest, AConsumerThatAlwaysNamesTheSamePartitionFirstAdvancesInAllOfThem) {
    constexpr std::int32_t kPartitions = 20;
    KafkaFixture kafka({.has_large_batches = true});
    kafka.create("t", kPartitions);
    wire::FetchRequest request{.max_wait_ms = 0, .min_bytes = 1, .max_bytes = 3 << 20};
    request.topics = {{.name = "t"}};
    const std::string batch = batch_of({std::string(50'000, 'x')});
    for (std::int32_t index = 0; index < kPartitions; ++index) {
        for (int i = 0; i < 60; ++i) kafka.append_to("t", index, batch);
        request.topics[0].partitions.push_back({.index = index, .max_bytes = 1 << 20});
    }
    auto& asked = request.topics[0].partitions;
    for (int fetch = 0; fetch < 4; ++fetch) {
        const auto response = kafka.call<wire::FetchResponse>(11, request);
        for (std::size_t i = 0; i < asked.size(); ++i) {
            const wire::FetchPartitionResponse& part = response.topics.at(0).partitions.at(i);
            ASSERT_EQ(part.index, asked[i].index);
            asked[i].fetch_offset +=
                static_cast<std::int64_t>(part.records.value_or(Bytes()).size() / batch.size());
        }
        if (fetch > 0) continue;
        EXPECT_EQ(asked.front().fetch_offset, 20) << "the first response has Kafka's order";
        EXPECT_EQ(asked.back().fetch_offset, 0);
    }
    for (const wire::FetchPartition& each : asked) EXPECT_GE(each.fetch_offset, 6) << each.index;
}

}  // namespace
}  // namespace walrus::node::kafka
