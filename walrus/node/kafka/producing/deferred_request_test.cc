// Produce requests whose batches are checked on other event loops.
#include <gtest/gtest.h>

#include <array>

#include "walrus/node/kafka/test_kafka.h"
#include "walrus/testing/seed.h"

namespace walrus::node::kafka {
namespace {

class EarlyCheckTest : public ::testing::Test, protected KafkaFixture {
protected:
    EarlyCheckTest() {
        handler = nullptr;
        KafkaService::Parts parts{broker, *offsets, loop, random};
        parts.io_loops = &io_loops_;
        service = std::make_unique<KafkaService>(parts, KafkaOptions());
        handler = service->make_handler("10.0.0.7:40312");
        create("t");
    }
    std::uint64_t send_batch(const std::string& batch) {
        return ask(7, produce_request("t", 0, batch));
    }
    wire::ProducePartitionResponse result_of(std::uint64_t request) {
        return reply<wire::ProduceResponse>(7, request).topics.at(0).partitions.at(0);
    }
    void run_all() {
        first_.run();
        second_.run();
        loop.run();
        loop.advance_ms(1);
    }

    testing::ManualLoop first_;
    testing::ManualLoop second_;
    net::IoLoops io_loops_{loop, {&first_, &second_}};
    std::string large_ = batch_of({std::string(100'000, 'x')});
    std::string small_ = batch_of({"x"});
};

TEST_F(EarlyCheckTest, OnlyAnExpensiveRequestWaitsForAnotherLoop) {
    const std::uint64_t cheap = send_batch(small_);
    const std::uint64_t expensive = send_batch(large_);
    loop.advance_ms(1);
    EXPECT_TRUE(answered(cheap));
    EXPECT_FALSE(answered(expensive));
    EXPECT_EQ(broker.room().bytes(), large_.size());
    run_all();
    EXPECT_EQ(result_of(expensive).base_offset, 1);
    EXPECT_EQ(broker.room().bytes(), 0U);
}

TEST_F(EarlyCheckTest, RequestsAreAppendedInOrderHoweverTheLoopsInterleave) {
    SeededRandom choices(testing::test_seed());
    const std::array loops = {&loop, &first_, &second_};
    constexpr std::uint64_t kRequests = 200;
    for (std::uint64_t i = 0; i < kRequests; ++i) {
        send_batch(choices.below(3) == 0 ? small_ : large_);
        if (choices.below(4) == 0) loops.at(choices.below(loops.size()))->advance_ms(1);
    }
    run_all();
    for (std::uint64_t i = 0; i < kRequests; ++i)
        ASSERT_EQ(result_of(i).base_offset, static_cast<std::int64_t>(i));
}

TEST_F(EarlyCheckTest, ARequestIsAppendedAfterItsConnectionHasClosed) {
    send_batch(large_);
    handler = service->make_handler("10.0.0.7:40313");
    run_all();
    const std::uint64_t next = send_batch(small_);
    loop.run();
    EXPECT_EQ(result_of(next).base_offset, 1);
}

TEST_F(EarlyCheckTest, TheServiceCanStopWhileACheckIsQueued) {
    const std::uint64_t request = send_batch(large_);
    handler = nullptr;
    service = nullptr;
    run_all();
    EXPECT_TRUE(closed(request));
}

}  // namespace
}  // namespace walrus::node::kafka
