// Appends that have to wait must keep their order, even if they have no sequence numbers.
#include "walrus/simulator/broker/scripted/test_scripted_cluster.h"

namespace walrus::broker_sim {
namespace {

constexpr std::uint64_t kDiskBytes = 6 << 20;
constexpr std::size_t kRecordBytes = 32 << 10;

class BurstOnASmallDisk : public ScriptedCluster {
protected:
    BurstOnASmallDisk() : ScriptedCluster(with_small_disk()) {}

    using Outcome = Awaited<broker::AppendResult>;

    // Starts appending one large record.
    Outcome append_large_record() {
        const auto store = [](void* context, const broker::AppendResult& result) {
            std::unique_ptr<Outcome>(static_cast<Outcome*>(context))->callback()(result);
        };
        const std::string batch = records::make_batch(std::string(kRecordBytes, 'x'));
        Outcome outcome;
        partition().append_kept(as_bytes(batch), [](Bytes) { return nullptr; }, {},
                                {store, new Outcome(outcome)});
        return outcome;
    }

private:
    static BrokerSettings with_small_disk() {
        BrokerSettings settings;
        settings.machine.disk_bytes = kDiskBytes;
        return settings;
    }
};

TEST_F(BurstOnASmallDisk, KeepsItsOrderAcrossARollover) {
    ASSERT_TRUE(create_topic(1, "disk"));
    ASSERT_TRUE(append_and_wait({}));
    run_for_ms(2'000);
    const cluster::TopicId id = topic_id();
    const_cast<member::PartitionHost&>(shard()).roll_over(id);
    ASSERT_TRUE(step_until([&] { return other().member().state().topic(id)->last().number == 2; }));
    ASSERT_EQ(shard().state().topic(id)->last().number, 1U) << "the shard knows the new segment";

    // The old segment rejects the first batches in its next output.  The last batches exceed the
    // shard's half of the disk, which is known at once.
    std::vector<Outcome> results(kDiskBytes / 2 / kRecordBytes + 2);
    for (Outcome& result : results) result = append_large_record();
    ASSERT_FALSE(results.front().is_ready());
    // The next request makes the shard apply the rollover before that output is delivered.
    catch_up();
    ASSERT_EQ(shard().state().topic(id)->last().number, 2U);

    std::uint64_t expected = 1;
    for (const auto& result : results) {
        ASSERT_TRUE(await(result));
        if (result.get().outcome != broker::AppendOutcome::kAppended) continue;
        ASSERT_EQ(result.get().base_offset, Offset{expected++});
    }
    EXPECT_GT(expected, 20U);
}

}  // namespace
}  // namespace walrus::broker_sim
