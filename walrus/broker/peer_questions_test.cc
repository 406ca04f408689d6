// Requests that a broker can answer although it is neither the controller nor the leader.
#include "walrus/broker/testing/test_transactions.h"

namespace walrus::broker {
namespace {

using PeerQuestions = TransactionalWorld;

TEST_F(PeerQuestions, LiveLeadersAreConfirmedWithoutAPauseAndADeadOneIsNot) {
    world_.network().set_delay_ms(1);
    world_.run_for(1'000);
    const cluster::NodeId asked = world_.controller() % 3 + 1;
    std::optional<bool> are_alive;
    world_[asked].confirm_leaders({1, 2, 3}, [&](bool result) { are_alive = result; });
    world_.run_for(15);
    EXPECT_EQ(are_alive, true);
    world_.kill(asked % 3 + 1);
    world_[asked].confirm_leaders({1, 2, 3}, [&](bool result) { are_alive = result; });
    world_.run_for(50);
    EXPECT_EQ(are_alive, false);
}

TEST_F(PeerQuestions, ALeaderIsConfirmedOnlyOnceItKnowsANewTopic) {
    const cluster::NodeId controller = world_.controller();
    const cluster::NodeId asked = controller % 3 + 1;
    const cluster::NodeId lagging = asked % 3 + 1;
    world_.network().set_delay_ms(1);
    world_.network().cut(controller, lagging);
    ASSERT_TRUE(world_.create(asked, {.name = "t"}));
    for (const bool is_known : {false, true}) {
        ASSERT_EQ(world_.member(lagging).state().find_topic("t") != nullptr, is_known);
        std::optional<bool> is_confirmed;
        world_[asked].confirm_leaders({static_cast<BrokerId>(lagging)},
                                      [&](bool result) { is_confirmed = result; });
        ASSERT_TRUE(world_.run_until([&] { return is_confirmed.has_value(); }));
        EXPECT_EQ(is_confirmed, is_known);
        world_.network().heal(controller, lagging);
        world_.run_for(3'000);
    }
}

TEST_F(PeerQuestions, EveryBrokerDescribesTheQuorumAndTheProducersOfItsReplicas) {
    make("t");
    const Transactor who = init("open");
    write(who, "t", "record");
    world_.run_for(500);
    for (const cluster::NodeId id : world_.running()) {
        std::size_t described = 0;
        world_[id].describe_quorum([&](const ClusterDescription& cluster) {
            described = cluster.metadata->replicated.size();
        });
        EXPECT_TRUE(world_.run_until([&] { return described == 3; }));
        const auto producers = world_.producers(*world_.partition(id, "t"));
        ASSERT_TRUE(producers);
        EXPECT_EQ(producers->at(0).transaction_from, Offset{0});
    }
}

}  // namespace

}  // namespace walrus::broker
