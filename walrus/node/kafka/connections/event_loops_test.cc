// A connection on one event loop, whose partitions are spread over three.
#include <gtest/gtest.h>

#include <array>
#include <utility>

#include "walrus/node/kafka/test_kafka.h"
#include "walrus/testing/seed.h"

namespace walrus::node::kafka {
namespace {

// A stopping service waits for each loop.  This loop then runs its queue, as its thread would.
class OtherLoop final : public net::Loop {
public:
    void post(std::function<void()> work) override {
        manual.post(std::move(work));
        if (!std::exchange(runs_at_once, false)) return;
        manual.run();
        runs_at_once = true;
    }
    net::TimerId after_ms(std::uint64_t delay_ms, std::function<void()> work) override {
        return manual.after_ms(delay_ms, std::move(work));
    }
    void cancel(net::TimerId timer) override { manual.cancel(timer); }
    std::uint64_t now_ms() const override { return manual.now_ms(); }
    std::uint64_t wall_ms() const override { return manual.wall_ms(); }

    testing::ManualLoop manual;
    bool runs_at_once = false;
};

class EventLoopsTest : public ::testing::Test, protected KafkaFixture {
protected:
    static constexpr std::int32_t kPartitions = 6;

    EventLoopsTest() {
        handler = nullptr;
        service = nullptr;
        KafkaService::Parts parts{broker, *offsets, loop, random, &guard, memory};
        for (OtherLoop& other : others_)
            parts.other_loops.push_back(
                {&other, std::make_shared<net::MemoryBudget>(other, *memory)});
        service = std::make_unique<KafkaService>(parts, KafkaOptions());
        handler = service->make_handler("10.0.0.7:40312", nullptr, 1);
        create("t", kPartitions);
    }
    ~EventLoopsTest() override { stop_service(); }

    void stop_service() {
        handler = nullptr;
        for (OtherLoop& other : others_) other.runs_at_once = true;
        service = nullptr;
    }
    void run_all() {
        while (loop.run() + first_.run() + second_.run() > 0) continue;
    }
    void run_one_at_random() { std::array{&loop, &first_, &second_}.at(choices_.below(3))->run(); }
    wire::ProducePartitionResponse produced(std::uint64_t request) {
        return reply<wire::ProduceResponse>(7, request).topics.at(0).partitions.at(0);
    }
    void append(std::int32_t partition) {
        broker.find("t", partition)->append(as_bytes(batch_), {}, {});
    }
    wire::FetchRequest fetch_all() const {
        wire::FetchRequest request{.max_wait_ms = 500, .min_bytes = 1};
        request.topics = {{.name = "t"}};
        for (std::int32_t i = 0; i < kPartitions; ++i)
            request.topics[0].partitions.push_back(
                {.index = i, .fetch_offset = positions_.at(i), .max_bytes = 1 << 20});
        return request;
    }
    // Advances the positions by the records of a response, and returns their number.
    std::size_t consume(std::uint64_t request) {
        std::size_t count = 0;
        for (const auto& topic : reply<wire::FetchResponse>(11, request).topics) {
            for (const auto& part : topic.partitions) {
                EXPECT_EQ(part.error, ErrorCode::kNone);
                for (Bytes left = *part.records; !left.empty();
                     left = left.subspan(batch_.size())) {
                    EXPECT_EQ(records::RecordBatchView::parse(left)->base_offset(),
                              positions_.at(part.index)++);
                    ++count;
                }
            }
        }
        return count;
    }

    std::array<OtherLoop, 2> others_;
    testing::ManualLoop& first_ = others_[0].manual;
    testing::ManualLoop& second_ = others_[1].manual;
    SeededRandom choices_{testing::test_seed()};
    const std::string batch_ = batch_of({"x"});
    std::array<std::int64_t, kPartitions> positions_ = {};
};

TEST_F(EventLoopsTest, ProduceAndFetchDoNotNeedTheMainLoop) {
    const std::uint64_t append = ask(7, produce_request("t", 2, batch_));
    while (first_.run() + second_.run() > 0) continue;
    EXPECT_EQ(produced(append).base_offset, 0);
    wire::FetchRequest request = fetch_request("t", 0);
    request.topics[0].partitions[0].index = 2;
    const std::uint64_t fetch = ask(11, request);
    while (first_.run() + second_.run() > 0) continue;
    EXPECT_EQ(consume(fetch), 1U);
}

TEST_F(EventLoopsTest, OtherRequestsRunOnTheMainLoop) {
    const std::uint64_t request = ask(8, wire::MetadataRequest{});
    first_.run();
    EXPECT_FALSE(answered(request));
    run_all();
    EXPECT_EQ(reply<wire::MetadataResponse>(8, request).topics.size(), 1U);
}

TEST_F(EventLoopsTest, BatchesKeepTheirOrderHoweverTheLoopsInterleave) {
    std::vector<std::int64_t> expected;
    std::array<std::int64_t, kPartitions> ends = {};
    for (int i = 0; i < 500; ++i) {
        const auto partition = static_cast<std::int32_t>(choices_.below(kPartitions));
        ask(7, produce_request("t", partition, batch_));
        expected.push_back(ends.at(partition)++);
        if (choices_.chance(1, 3)) run_one_at_random();
    }
    run_all();
    for (std::size_t i = 0; i < expected.size(); ++i)
        ASSERT_EQ(produced(i).base_offset, expected[i]);
}

TEST_F(EventLoopsTest, ABatchOnItsWayDoesNotOvertakeARejectedBatch) {
    MemoryPartition& partition = *broker.find("t", 2);
    partition.next_outcome = broker::AppendOutcome::kFailed;
    partition.next_status = Error{Errc::kNoSpace, "full"};
    const std::uint64_t rejected = ask(7, produce_request("t", 2, batch_));
    first_.run();
    second_.run();  // The connection's loop has not heard of the rejection yet.
    partition.next_outcome = broker::AppendOutcome::kAppended;
    const std::uint64_t too_early = ask(7, produce_request("t", 2, batch_));
    run_all();
    EXPECT_EQ(produced(rejected).error, ErrorCode::kKafkaStorageError);
    EXPECT_EQ(produced(too_early).error, ErrorCode::kKafkaStorageError);
    EXPECT_EQ(partition.info().high_watermark, Offset{0});
}

TEST_F(EventLoopsTest, ABatchThatWasDelayedInTheBrokerIsNotTakenForARetry) {
    MemoryPartition& partition = *broker.find("t", 2);
    partition.next_outcome = broker::AppendOutcome::kFailed;
    partition.next_status = Error{Errc::kNoSpace, "full"};
    ask(7, produce_request("t", 2, batch_));
    first_.run();
    second_.run();
    partition.next_outcome = broker::AppendOutcome::kAppended;
    const std::uint64_t too_early = ask(7, produce_request("t", 2, batch_));
    second_.advance_ms(200);
    run_all();
    EXPECT_EQ(produced(too_early).error, ErrorCode::kKafkaStorageError);
}

TEST_F(EventLoopsTest, WithLittleMemoryAResponseDoesNotGrowWithTheNumberOfLoops) {
    memory->set_limit(net::MemoryKind::kCatchUpFetches, 4 << 20);
    const std::string large = batch_of({std::string(900'000, 'x')});
    for (std::int32_t i = 0; i < kPartitions; ++i)
        broker.find("t", i)->append(as_bytes(large), {}, {});
    const std::uint64_t fetch = ask(11, fetch_all());
    run_all();
    std::size_t bytes = 0;
    for (const auto& topic : reply<wire::FetchResponse>(11, fetch).topics)
        for (const auto& part : topic.partitions) bytes += part.records->size();
    EXPECT_EQ(bytes, large.size());
}

TEST_F(EventLoopsTest, OnlyTheFirstBatchOfAResponseMayExceedItsLimit) {
    for (std::int32_t i = 0; i < kPartitions; ++i) append(i);
    wire::FetchRequest request = fetch_all();
    request.min_bytes = request.max_bytes = static_cast<std::int32_t>(batch_.size() * 5 / 2);
    const std::uint64_t fetch = ask(11, request);
    run_all();
    EXPECT_EQ(consume(fetch), 2U);
    request = fetch_all();
    request.max_bytes = 1;
    const std::uint64_t tiny = ask(11, request);
    run_all();
    EXPECT_EQ(consume(tiny), 1U);
}

TEST_F(EventLoopsTest, AStalledLoopTimesOutOnlyItsOwnPartitions) {
    wire::ProduceRequest request = produce_request("t", 2, batch_);
    request.topics[0].partitions.push_back({0, as_bytes(batch_)});
    const std::uint64_t number = ask(7, request);
    while (loop.run() + first_.run() > 0) continue;
    first_.advance_ms(6000);
    const auto parts = reply<wire::ProduceResponse>(7, number).topics.at(0).partitions;
    EXPECT_EQ(parts.at(0).error, ErrorCode::kRequestTimedOut);
    EXPECT_EQ(parts.at(1).error, ErrorCode::kNone);
    run_all();
}

TEST_F(EventLoopsTest, AConsumerGetsEveryRecordOnceHoweverTheLoopsInterleave) {
    std::size_t unread = 0;
    for (int round = 0; round < 500; ++round) {
        wire::FetchRequest request = fetch_all();
        const std::size_t limit = 1 + choices_.below(8);
        request.max_bytes = static_cast<std::int32_t>(limit * batch_.size());
        const std::uint64_t number = ask(11, request);
        // No time passes, so a lost wake-up would leave the fetch waiting.
        for (int step = 0; !answered(number); ++step) {
            ASSERT_LT(step, 1000);
            if ((unread == 0 || step == 0) && choices_.chance(1, 2))
                for (std::size_t i = choices_.below(9); i > 0; --i, ++unread)
                    append(static_cast<std::int32_t>(choices_.below(kPartitions)));
            run_one_at_random();
        }
        const std::size_t count = consume(number);
        ASSERT_GE(count, 1U);
        ASSERT_LE(count, limit);
        unread -= count;
    }
}

TEST_F(EventLoopsTest, AFetchThatDoesNotWaitSeesEveryAcknowledgedRecord) {
    wire::FetchRequest request = fetch_all();
    request.max_wait_ms = 0;
    ask(11, request);
    run_all();
    append(2);  // Its loop has not reported the change yet.
    const std::uint64_t number = ask(11, request);
    run_all();
    EXPECT_EQ(consume(number), 1U);
}

TEST_F(EventLoopsTest, AClosedConnectionLeavesNoWatchOnAnyLoop) {
    for (int steps = 0; steps < 30; ++steps) {
        handler = service->make_handler("10.0.0.7:40312", nullptr, 1);
        ask(11, fetch_all());
        for (int i = 0; i < steps; ++i) run_one_at_random();
        handler = nullptr;
        run_all();
        for (std::int32_t i = 0; i < kPartitions; ++i)
            ASSERT_EQ(broker.find("t", i)->watches(), 0U);
        ASSERT_EQ(memory->used_bytes(), 0U);
    }
}

TEST_F(EventLoopsTest, TheServiceCanStopWhileMessagesAreOnTheirWay) {
    const std::uint64_t request = ask(7, produce_request("t", 2, batch_));
    first_.run();
    stop_service();
    run_all();
    EXPECT_TRUE(closed(request));
}

TEST_F(EventLoopsTest, TheServiceCanStopWhileAChangeOfAWatchedPartitionIsOnItsWay) {
    const std::uint64_t request = ask(11, fetch_all());
    run_all();
    append(0);
    while (loop.run() + second_.run() > 0) continue;
    ASSERT_FALSE(answered(request));
    stop_service();
    run_all();
    for (std::int32_t i = 0; i < kPartitions; ++i) EXPECT_EQ(broker.find("t", i)->watches(), 0U);
}

}  // namespace
}  // namespace walrus::node::kafka
