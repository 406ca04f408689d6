// The rules of SegmentLoad that keep the simulator from accusing a correct cluster.
#include "walrus/simulator/segment_load.h"

#include <gtest/gtest.h>

#include <set>

#include "walrus/cluster/metadata/test_cluster_state.h"
#include "walrus/simulator/sim_cluster.h"

namespace walrus::testing {
namespace {

// Runs three brokers without faults, and gives the test access to their hosts.
class SegmentLoadTest : public ::testing::Test, public SimLoad {
public:
    std::unique_ptr<SimStateMachine> make_state() override { return load_.make_state(); }
    void add_host(SimHost& host) override {
        hosts_.push_back(&host);
        load_.add_host(host);
    }
    void request(SimHost& host) override {
        if (before_request_) host.run([&] { before_request_(broker_on(host)); });
        load_.request(host);
    }
    bool may_lose_disk(SimAddress address) override { return load_.may_lose_disk(address); }
    bool may_hold_alone(SimAddress address) override { return load_.may_hold_alone(address); }
    void lost_disk(SimAddress address) override { load_.lost_disk(address); }
    bool recovered() override { return load_.recovered(); }
    void finish() override { load_.finish(); }
    std::optional<std::string> violation() const override { return load_.violation(); }

protected:
    static SimSegments& broker_on(SimHost& host) {
        return static_cast<SimSegments&>(host.machine(1));
    }
    // Returns the violation, or an empty string.  The restart at the end empties the caches.
    std::string run_cluster() {
        cluster_ = std::make_unique<SimCluster>(
            SimClusterOptions{.seconds = 5, .fault_every_ms = 0, .full_restarts = 1, .load = this});
        return cluster_->run().violation.value_or("");
    }

    SegmentLoad load_{1};
    std::vector<SimHost*> hosts_;
    std::function<void(SimSegments&)> before_request_;
    std::unique_ptr<SimCluster> cluster_;
};

// A late heartbeat can make a broker live again after its disk was lost.  New segments would then
// count that broker as a replica, and would not survive the loss of a second disk.
TEST_F(SegmentLoadTest, NoSecondDiskIsLostWhileTheFirstBrokerIsOnlyDown) {
    constexpr cluster::NodeId kSilentBroker = 9;
    before_request_ = [](SimSegments& broker) {
        if (broker.state().node(kSilentBroker) == nullptr)
            broker.propose(cluster::upsert(kSilentBroker));
    };
    ASSERT_EQ(run_cluster(), "");
    const cluster::ClusterState& state = broker_on(*hosts_.front()).state();
    ASSERT_NE(state.node(kSilentBroker), nullptr);
    ASSERT_EQ(state.node(kSilentBroker)->state, cluster::NodeState::kDown);
    for (const auto& [id, partition] : state.data().topics)
        for (const auto& [number, segment] : partition.segments)
            ASSERT_FALSE(segment.has_replica(kSilentBroker));
    ASSERT_TRUE(load_.may_lose_disk(1));
    load_.lost_disk(kSilentBroker);
    EXPECT_FALSE(load_.may_lose_disk(1));
}

// Only a read starts the repair of a corrupt replica.  If the check stopped at the first failure,
// the repairs would run in sequence and could exceed the recovery timeout.
TEST_F(SegmentLoadTest, TheRecoveryCheckReadsAgainAndContinuesAfterAnUnreadableReplica) {
    ASSERT_EQ(run_cluster(), "");
    ASSERT_TRUE(load_.recovered()) << load_.missing();
    std::set<SimAddress> failed_disks;
    for (SimHost* host : hosts_) {
        host->disk().fail_when(
            [&failed_disks, host](const SimOperation& operation) {
                if (operation.kind != SimOperation::Kind::kRead) return false;
                failed_disks.insert(host->address());
                return true;
            },
            Errc::kIo);
    }
    EXPECT_FALSE(load_.recovered());
    EXPECT_EQ(failed_disks.size(), 3U);
    for (SimHost* host : hosts_) host->disk().clear_faults();
}

}  // namespace
}  // namespace walrus::testing
