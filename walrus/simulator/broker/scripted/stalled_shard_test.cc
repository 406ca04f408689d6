// A shard that does not run while work for it arrives.
#include "walrus/broker/call_codec.h"
#include "walrus/simulator/broker/scripted/test_scripted_cluster.h"

namespace walrus::broker_sim {
namespace {

// The partition commits a batch without waiting for a follower or a flush.
class StalledShard : public ScriptedCluster {
protected:
    // This is so short that every tick checks for expired producers.
    static constexpr std::uint64_t kExpirationMs = 320;

    StalledShard() : ScriptedCluster(with_short_expiration()) {}

    void SetUp() override {
        ASSERT_NO_FATAL_FAILURE(ScriptedCluster::SetUp());
        ASSERT_TRUE(create_topic(1, "process"));
        ASSERT_TRUE(append_and_wait({}));
        run_for_ms(200);
        shard_loop().set_paused(true);
    }

private:
    static BrokerSettings with_short_expiration() {
        BrokerSettings settings;
        settings.config.producer_id_expiration_ms = kExpirationMs;
        return settings;
    }
};

TEST_F(StalledShard, DoesNotExpireProducersEarly) {
    constexpr std::int64_t kProducer = 7;
    const auto is_known = [&] {
        return shard().producers(topic_id())->producers().contains(cluster::ProducerId{kProducer});
    };
    run_for_ms(2 * kExpirationMs);

    // The batch is committed before the shard handles the tick from the beginning of the stall.
    const std::uint64_t appended_ms = context_.now_ms();
    const auto outcome = append({kProducer, 0, 0, false});
    ASSERT_TRUE(outcome.is_ready());
    ASSERT_EQ(outcome.get(), broker::AppendOutcome::kAppended);
    ASSERT_TRUE(is_known());

    shard_loop().set_paused(false);
    ASSERT_TRUE(step_until([&] { return !is_known(); }));
    EXPECT_GE(context_.now_ms() - appended_ms, kExpirationMs);
}

// The simulator ends a crashed process by closing its broker, which runs the queued work.
TEST_F(StalledShard, ACrashedBrokerAcknowledgesNothing) {
    const broker::AppendCall forwarded{
        topic_id(), {.records = 1, .data = Payload(records::make_batch("forwarded"))}};
    const Awaited<Result<std::string>> response;
    controller().member().call(other().id(), broker::encode_call(forwarded), 2'000,
                               response.callback());
    run_for_ms(100);
    ASSERT_FALSE(response.is_ready());

    other().crash(testing::CrashKind::kPower);
    EXPECT_TRUE(context_.counts().contains("frames of crashed brokers dropped"));
    ASSERT_TRUE(await(response));
    EXPECT_FALSE(response.get()) << "the broker has responded after it lost power";
}

}  // namespace
}  // namespace walrus::broker_sim
