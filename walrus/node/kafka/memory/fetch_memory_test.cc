// How the Kafka handlers draw on the memory budget.
#include "walrus/node/kafka/memory/fetch_memory.h"

#include <gtest/gtest.h>

#include "walrus/node/kafka/memory/request_memory.h"
#include "walrus/node/kafka/test_kafka.h"

namespace walrus::node::kafka {
namespace {

using net::MemoryKind;

class KafkaMemoryTest : public ::testing::Test, protected KafkaFixture {
protected:
    static constexpr std::size_t kBatchBytes = 600'000;
    static constexpr std::int32_t kPartitions = 4;

    KafkaMemoryTest() : KafkaFixture({.has_large_batches = true}) {
        create("tail");
        create("backlog", kPartitions);
        const std::string batch = batch_of({std::string(kBatchBytes, 'x')});
        for (std::int32_t i = 0; i < kPartitions; ++i)
            call<wire::ProduceResponse>(7, produce_request("backlog", i, batch));
    }

    static wire::FetchRequest backlog_request() {
        wire::FetchRequest request{.max_wait_ms = 500, .min_bytes = 1, .max_bytes = 50 << 20};
        request.topics = {{.name = "backlog"}};
        for (std::int32_t i = 0; i < kPartitions; ++i)
            request.topics[0].partitions.push_back({.index = i, .max_bytes = 1 << 20});
        return request;
    }
    // Returns how many partitions have records in the response to request `number`.
    std::ptrdiff_t partitions_with_records(std::uint64_t number) {
        run();
        if (!answered(number)) return -1;
        const auto response = reply<wire::FetchResponse>(11, number);
        return std::ranges::count_if(response.topics.at(0).partitions, [](const auto& partition) {
            EXPECT_EQ(partition.error, ErrorCode::kNone);
            return partition.records && !partition.records->empty();
        });
    }
    net::MemoryLease exhaust(MemoryKind kind) { return {memory, kind, memory->limit_bytes(kind)}; }
};

TEST_F(KafkaMemoryTest, ResponsesShrinkWhenOtherConsumersHoldHalfOfTheMemory) {
    memory->set_limit(MemoryKind::kCatchUpFetches, 64 << 20);
    EXPECT_EQ(partitions_with_records(ask(11, backlog_request())), kPartitions);
    EXPECT_EQ(memory->used_bytes(), memory->used_bytes(MemoryKind::kFetchSessions));
    const net::MemoryLease others(memory, MemoryKind::kCatchUpFetches, 32 << 20);
    wire::FetchRequest request = backlog_request();
    request.min_bytes = 2 << 20;
    EXPECT_EQ(partitions_with_records(ask(11, request)), 1) << "without waiting for min_bytes";
}

TEST_F(KafkaMemoryTest, AConsumerThatCatchesUpWaitsForMemory) {
    net::MemoryLease others = exhaust(MemoryKind::kCatchUpFetches);
    const std::uint64_t number = ask(11, backlog_request());
    advance_ms(1000);
    EXPECT_FALSE(answered(number));
    EXPECT_EQ(memory->used_bytes(MemoryKind::kTailFetches), 0U);
    others.resize(0);
    EXPECT_GE(partitions_with_records(number), 1);
    handler.reset();
    EXPECT_EQ(memory->used_bytes(), 0U);
}

TEST_F(KafkaMemoryTest, AFetchThatGetsNoMemoryEndsWithAnEmptyResponse) {
    const net::MemoryLease others = exhaust(MemoryKind::kCatchUpFetches);
    const std::uint64_t number = ask(11, backlog_request());
    advance_ms(5000);
    EXPECT_EQ(partitions_with_records(number), 0);
    EXPECT_FALSE(memory->has_waiters(MemoryKind::kCatchUpFetches));
}

TEST_F(KafkaMemoryTest, AClientThatDisconnectsLeavesTheQueue) {
    const net::MemoryLease others = exhaust(MemoryKind::kCatchUpFetches);
    advance_ms(2000);  // The timer of the Produce requests ends.
    ask(11, backlog_request());
    run();
    ASSERT_TRUE(memory->has_waiters(MemoryKind::kCatchUpFetches));
    handler.reset();
    EXPECT_FALSE(memory->has_waiters(MemoryKind::kCatchUpFetches));
    EXPECT_EQ(loop.timers(), idle_timers);
}

TEST_F(KafkaMemoryTest, ANewConsumerNearTheEndIsServedWhileOthersHoldTheMemory) {
    const net::MemoryLease others = exhaust(MemoryKind::kCatchUpFetches);
    produce("tail", {"a"});
    EXPECT_EQ(partitions_with_records(ask(11, fetch_request("tail", 0))), 1);
}

TEST_F(KafkaMemoryTest, AConsumerThatWaitedAtTheEndGetsLargeBatchesWhileOthersHoldTheMemory) {
    const net::MemoryLease others = exhaust(MemoryKind::kCatchUpFetches);
    EXPECT_EQ(partitions_with_records(ask(11, fetch_request("tail", 0))), 0);
    for (std::int64_t offset = 0; offset < 10; ++offset) {
        produce("tail", {std::string(300'000, 'x')});
        EXPECT_EQ(partitions_with_records(ask(11, fetch_request("tail", offset))), 1);
    }
}

TEST_F(KafkaMemoryTest, AFetchSessionIsCountedAndIsNotCreatedWithoutMemory) {
    wire::FetchRequest request = fetch_request("tail", 0);
    request.session_epoch = 0;
    EXPECT_NE(call<wire::FetchResponse>(11, request).session_id, 0);
    EXPECT_GT(memory->used_bytes(MemoryKind::kFetchSessions), 0U);
    const net::MemoryLease others = exhaust(MemoryKind::kFetchSessions);
    const auto response = call<wire::FetchResponse>(11, request);
    EXPECT_EQ(response.session_id, 0);
    EXPECT_EQ(response.topics.size(), 1U);
    EXPECT_EQ(memory->used_bytes(), others.bytes());
}

TEST_F(KafkaMemoryTest, BatchesStayCountedAfterTheirRequestHasTimedOut) {
    host.disk_delay().set(broker_sim::DiskDelay::kHangsMs);
    const std::string batch = batch_of({"a"});
    const std::string frame =
        wire::encode_request({7, 1, "test-client"}, produce_request("tail", 0, batch));
    const Bytes bytes = as_bytes(frame).subspan(4);
    const net::MemoryNeed need = handler->memory_for(bytes);
    const auto sink = std::make_shared<Replies>();
    handler->on_frame(bytes, net::ReplySlot(sink, 0, {memory, need.kind, need.bytes}));
    advance_ms(6000);
    ASSERT_EQ(sink->sent.size(), 1U);
    EXPECT_GT(memory->used_bytes(MemoryKind::kAppends), bytes.size());
    host.disk_delay().set(0);
    advance_ms(100);
    EXPECT_EQ(memory->used_bytes(), 0U);
}

TEST(RequestMemoryTest, OnlyAnApiWithLargeRecentResponsesReservesMemory) {
    const std::string metadata("\0\3", 2);
    const std::string heartbeat("\0\14", 2);
    RequestMemory requests;
    EXPECT_EQ(requests.need_of(as_bytes(metadata)).bytes, 0U);
    requests.note_response(3, 1 << 20);
    EXPECT_EQ(requests.need_of(as_bytes(metadata)).bytes, 1U << 20);
    EXPECT_EQ(requests.need_of(as_bytes(heartbeat)).bytes, 0U);
    for (int i = 0; i < 40; ++i) requests.note_response(3, 100);
    EXPECT_EQ(requests.need_of(as_bytes(metadata)).bytes, 0U);
}

TEST_F(KafkaMemoryTest, ReadsThatShareABufferAreCountedOnceAndCopiedOnlyIfMemoryIsScarce) {
    constexpr std::uint64_t kReadBytes = 1000;
    const auto buffer = std::make_shared<const std::string>(2 << 20, 'x');
    const Bytes records = as_bytes(*buffer).first(kReadBytes);
    for (const bool is_scarce : {false, true}) {
        memory->set_limit(MemoryKind::kCatchUpFetches, (is_scarce ? 2 : 8) * buffer->size());
        FetchHistory history;
        FetchMemory response(memory, [] {});
        response.begin(history);
        for (int i = 0; i < 100; ++i) {
            broker::FetchedBatches read;
            read.pieces = {records};
            read.size_bytes = kReadBytes;
            read.owner = buffer;
            read.pages = {buffer.get(), 0, buffer->size()};
            response.hold(read);
            ASSERT_EQ(read.owner != buffer, is_scarce);
            ASSERT_EQ(as_text(read.pieces.at(0)), as_text(records));
        }
        EXPECT_EQ(memory->used_bytes(MemoryKind::kCatchUpFetches),
                  is_scarce ? 100 * kReadBytes : buffer->size());
    }
}

TEST_F(KafkaMemoryTest, AResponseCountsTheRangeOfPagesThatItUsesInEachCache) {
    memory->set_limit(MemoryKind::kCatchUpFetches, 1 << 20);
    FetchHistory history;
    FetchMemory response(memory, [] {});
    response.begin(history);
    const auto hold = [&](broker::CachedPages pages) {
        broker::FetchedBatches read;
        read.size_bytes = 1;
        read.pages = pages;
        response.hold(read);
        return memory->used_bytes(MemoryKind::kCatchUpFetches);
    };
    const std::array<int, 2> caches = {};
    EXPECT_EQ(hold({&caches.front(), 500, 600}), 100U);
    EXPECT_EQ(hold({&caches.front(), 300, 400}), 300U);
    EXPECT_EQ(hold({&caches.front(), 400, 700}), 400U);
    EXPECT_EQ(hold({&caches.back(), 400, 500}), 500U);
}

}  // namespace
}  // namespace walrus::node::kafka
