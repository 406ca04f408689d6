// Appends that have to wait must keep their order, even if they have no sequence numbers.
#include "walrus/simulator/broker/scripted/test_scripted_cluster.h"

namespace walrus::broker_sim {
namespace {

constexpr std::uint64_t kDiskBytes = 6 << 20;
constexpr std::size_t kRecordBytes = 32 << 10;

using Outcome = Awaited<broker::AppendResult>;

// Starts appending one record without a sequence number.
Outcome append_record(broker::Partition& partition, std::size_t size_bytes = 1) {
    const auto store = [](void* context, const broker::AppendResult& result) {
        std::unique_ptr<Outcome>(static_cast<Outcome*>(context))->callback()(result);
    };
    const std::string batch = records::make_batch(std::string(size_bytes, 'x'));
    Outcome outcome;
    partition.append_kept(as_bytes(batch), [](Bytes) { return nullptr; }, {},
                          {store, new Outcome(outcome)});
    return outcome;
}

class BurstOnASmallDisk : public ScriptedCluster {
protected:
    BurstOnASmallDisk() : ScriptedCluster(with_small_disk()) {}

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
    for (Outcome& result : results) result = append_record(partition(), kRecordBytes);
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

// other() has handed its partition to `second_`, and forwards the appends that it still gets.
class FormerLeader : public ScriptedCluster {
protected:
    void SetUp() override {
        ASSERT_NO_FATAL_FAILURE(ScriptedCluster::SetUp());
        ASSERT_TRUE(create_topic(3, "disk"));
        ASSERT_TRUE(append_and_wait({}));
        second_ = other().id() % 3 + 1;
        third_ = second_ % 3 + 1;
        ASSERT_TRUE(transfer_to(second_));
    }

    // Returns true once the controller has known the new leader for a moment.
    bool transfer_to(NodeId leader) {
        controller().member().operate(
            {.kind = member::OperationKind::kTransferTopic, .node = leader, .topic = kTopic}, 5'000,
            [](const auto&) {});
        const bool has_moved = step_until([&] {
            return controller().member().state().topic(topic_id())->last().leader.node == leader;
        });
        run_for_ms(50);
        return has_moved;
    }

    NodeId second_ = cluster::kNobody;
    NodeId third_ = cluster::kNobody;
};

TEST_F(FormerLeader, ThatLeadsAgainStoresAForwardedAppendBeforeALaterOne) {
    shard_loop().set_paused(true);
    ASSERT_TRUE(transfer_to(other().id()));
    const Outcome forwarded = append_record(partition());
    ASSERT_FALSE(partition().is_led_here());
    catch_up();
    ASSERT_TRUE(partition().is_led_here());
    const Outcome later = append_record(partition());
    shard_loop().set_paused(false);

    ASSERT_TRUE(await(forwarded) && await(later));
    EXPECT_EQ(forwarded.get().outcome, broker::AppendOutcome::kAppended);
    EXPECT_EQ(later.get().outcome, broker::AppendOutcome::kAppended);
    EXPECT_LT(forwarded.get().base_offset.value, later.get().base_offset.value);
}

TEST_F(FormerLeader, RejectsAnAppendThatALaterOneHasOvertaken) {
    ASSERT_TRUE(append_and_wait({}));
    run_for_ms(50);
    cluster_.network().links().hold(other().id());
    ASSERT_TRUE(transfer_to(third_));
    const Outcome sent_back = append_record(partition());
    run_for_ms(50);
    ASSERT_TRUE(transfer_to(second_));
    const Outcome later = append_record(partition());
    run_for_ms(50);
    cluster_.network().links().release(other().id());

    ASSERT_TRUE(await(sent_back) && await(later));
    ASSERT_EQ(later.get().outcome, broker::AppendOutcome::kAppended);
    ASSERT_EQ(sent_back.get().outcome, broker::AppendOutcome::kFailed);
    EXPECT_EQ(sent_back.get().status.error().code, Errc::kNotLeader);
}

}  // namespace
}  // namespace walrus::broker_sim
