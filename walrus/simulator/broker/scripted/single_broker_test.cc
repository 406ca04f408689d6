// Situations of one whole broker: interrupted starts, a full disk, and the ownership of its state.
#include <gtest/gtest.h>

#include "walrus/node/admin/admin_source.h"
#include "walrus/simulator/broker/partition_writer.h"
#include "walrus/testing/seed.h"

namespace walrus::broker_sim {
namespace {

class SingleBroker : public ::testing::Test {
protected:
    void SetUp() override {
        ASSERT_TRUE(cluster_.form());
        cluster_.create_topic({"events"});
        const std::string batch = encode_batch({{}}, context_.wall_ms());
        ClientConnection leader(cluster_, broker::TopicPartition{"events", 0});
        std::optional<ErrorCode> result;
        leader.send(produce_request(cluster_, {"events", 0}, batch), {3},
                    [&](ErrorCode error, const auto&) { result = error; });
        ASSERT_TRUE(context_.run_until([&] { return result == ErrorCode::kNone; }, 5'000));
    }
    void TearDown() override { EXPECT_EQ(context_.violation().value_or(""), ""); }

    const cluster::Topic& partition() { return *host_.member().state().find_topic("events"); }
    void run_for_ms(std::uint64_t duration_ms) {
        context_.run_until([] { return false; }, duration_ms);
    }

    SimContext context_{testing::test_seed(), testing::test_switch("WALRUS_SIM_TRACE")};
    BrokerCluster cluster_{context_, 1, {}};
    BrokerHost& host_ = cluster_.host(1);
};

TEST_F(SingleBroker, RetentionKeepsASegmentWhoseSealWasInterruptedByACrash) {
    host_.crash(testing::CrashKind::kKill);
    ASSERT_TRUE(host_.start());
    const std::uint64_t deadline_ns = context_.schedule().now_ns() + 10 * testing::kSecondNs;
    while (host_.member().state().find_topic("events") == nullptr ||
           partition().first().state != cluster::SegmentState::kSealing)
        ASSERT_TRUE(context_.schedule().run_next(deadline_ns)) << "the start has sealed nothing";

    host_.crash(testing::CrashKind::kKill);
    ASSERT_TRUE(host_.start());
    run_for_ms(30'000);
    ASSERT_EQ(partition().log_start_offset(), Offset{0});
    EXPECT_GE(partition().first().sealed_ms, testing::SimClock::kStartWallMs);
}

TEST_F(SingleBroker, AMetadataLogWithoutSpaceDoesNotKeepTheLoopBusy) {
    host_.disk().set_capacity(host_.disk().used_bytes());
    for (int i = 0; host_.member().space(); ++i) {
        ASSERT_LT(i, 500) << "the metadata log has never run out of space";
        host_.member().propose(cluster::SetNotes{{{"group/filler", std::string(10'000, 'x')}}},
                               [](const auto&) {});
        run_for_ms(50);
    }
    const std::uint64_t before = host_.disk().operation_count();
    run_for_ms(500);
    EXPECT_LT(host_.disk().operation_count() - before, 200U);

    host_.disk().set_capacity(UINT64_MAX);
    run_for_ms(1'000);
    EXPECT_TRUE(host_.member().space());
}

TEST_F(SingleBroker, MayStopDecidesBeforeItsPageLeavesTheLoop) {
    const auto may_stop = std::make_shared<std::atomic<bool>>(false);
    const std::shared_ptr<node::AdminPage> page =
        host_.platform().admin()->cluster->stop_page({}, may_stop);
    host_.loop().post([&] {
        node::gather_part(
            host_.loop(), page, [] { return true; }, [] {});
    });
    run_for_ms(50);
    EXPECT_TRUE(*may_stop);
    host_.crash(testing::CrashKind::kKill);
    EXPECT_NE(page->write().value().find("may_stop"), std::string::npos);
}

TEST_F(SingleBroker, ReadingTheMetadataOnAnotherLoopFailsAnAssertion) {
    host_.platform().worker_loop().post([this] { partition(); });
    EXPECT_DEATH(run_for_ms(50), "is_foreign");
}

}  // namespace
}  // namespace walrus::broker_sim
