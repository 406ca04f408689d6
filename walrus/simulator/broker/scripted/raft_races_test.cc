// Work that reaches a broker just after Raft has stepped down or saved a snapshot.
#include "walrus/raft/codec.h"
#include "walrus/simulator/broker/scripted/test_scripted_cluster.h"

namespace walrus::broker_sim {
namespace {

std::uint64_t coordinator_resets = 0;

class SteppingDown : public ScriptedCluster {
protected:
    SteppingDown() : ScriptedCluster(counting_resets()) {}

private:
    static BrokerSettings counting_resets() {
        BrokerSettings settings;
        settings.machine.tuning.broker = [](broker::ClusterBrokerOptions& options) {
            options.uses_group_logs = false;
            options.coordinator_changed = [reset = options.coordinator_changed](std::uint32_t log) {
                ++coordinator_resets;
                reset(log);
            };
        };
        return settings;
    }
};

TEST_F(SteppingDown, ACoordinatorThatHasJustSteppedDownDoesNotChangeAGroup) {
    BrokerHost& former = controller();
    const Awaited<Status> stored;
    former.broker().offsets().keep_group("g", "two members", stored.callback());
    ASSERT_TRUE(await(stored));
    ASSERT_TRUE(stored.get());
    former.set_paused(true);
    ASSERT_TRUE(await_coordinator_other_than(&former));
    run_for_ms(200);

    // Like a session timer that became due during the pause, this write runs after the successor's
    // frames, and before the event-loop iteration that applies them and resets the coordinator.
    const Awaited<Status> expired;
    const std::uint64_t resets = coordinator_resets;
    former.loop().post([&, successor = controller().id()] {
        EXPECT_EQ(former.member().controller(), successor);
        EXPECT_EQ(coordinator_resets, resets);
        former.broker().offsets().keep_group("g", "no members", expired.callback());
    });
    former.set_paused(false);
    ASSERT_TRUE(await(expired));
    EXPECT_FALSE(expired.get());
    run_for_ms(1'000);
    EXPECT_EQ(controller().broker().offsets().kept_group("g"), "two members");
}

// Observes the Raft messages to and from other(), which is a follower.
class SavingASnapshot : public ScriptedCluster {
protected:
    static constexpr std::uint64_t kSnapshotEntries = 20;
    static constexpr std::uint8_t kRaftChannel = 0;  // The peer protocol fixes this number.

    SavingASnapshot() : ScriptedCluster(with_frequent_snapshots()) {}
    ~SavingASnapshot() override { cluster_.network().observe({}); }

    void SetUp() override {
        ASSERT_NO_FATAL_FAILURE(ScriptedCluster::SetUp());
        cluster_.network().observe([this](NodeId, std::uint8_t channel, std::string_view frame) {
            if (channel != kRaftChannel) return;
            const raft::Message message = raft::decode_message(as_bytes(frame)).value();
            if (message.to == other().id() &&
                std::holds_alternative<raft::AppendRequest>(message.body))
                last_request_ = std::string(frame) + static_cast<char>(channel);
            if (message.from == other().id() &&
                std::holds_alternative<raft::AppendReply>(message.body))
                ++replies_;
        });
    }

    std::string last_request_;
    std::uint64_t replies_ = 0;

private:
    static BrokerSettings with_frequent_snapshots() {
        BrokerSettings settings;
        settings.machine.tuning.member = [](auto& member) {
            member.snapshot_entries = kSnapshotEntries;
        };
        return settings;
    }
};

TEST_F(SavingASnapshot, AFollowerRepliesAfterSavingASnapshot) {
    const auto facts = [this] { return other().member().metadata_facts(); };
    run_for_ms(1'000);
    // The pause after each entry makes the snapshot's record the last write to the follower's log.
    const std::uint64_t snapshots = facts().snapshots_taken;
    for (std::uint64_t i = 0; facts().snapshots_taken == snapshots; ++i) {
        ASSERT_LT(i, 2 * kSnapshotEntries);
        controller().member().propose(cluster::SetNotes{{{"counter", std::to_string(i)}}},
                                      [](const auto&) {});
        run_for_ms(400);
    }

    // The network repeats a request.  It has no new entry, and its reply waits for that record.
    const std::uint64_t committed = facts().commit_index;
    replies_ = 0;
    cluster_.network().links().send(controller().id(), other().id(), last_request_);
    run_for_ms(200);
    ASSERT_EQ(facts().commit_index, committed) << "a new entry has caused a flush";
    EXPECT_GT(replies_, 0U);
}

}  // namespace
}  // namespace walrus::broker_sim
