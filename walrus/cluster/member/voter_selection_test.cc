#include "walrus/cluster/member/voter_selection.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "walrus/cluster/member/test_members.h"
#include "walrus/cluster/metadata/coordinator_logs.h"
#include "walrus/cluster/metadata/racks.h"
#include "walrus/cluster/metadata/test_cluster_state.h"

namespace walrus::member {
namespace {

using ::testing::UnorderedElementsAre;

// Each letter of `racks` is the rack of one broker.  Broker 1 is the controller.
struct Electorate {
    Electorate(std::string_view racks, std::vector<cluster::NodeId> first_voters)
        : metadata(static_cast<cluster::NodeId>(racks.size())), voters(std::move(first_voters)) {
        for (cluster::NodeId id = 1; id <= racks.size(); ++id)
            metadata.run(cluster::announce_rack(id, racks.substr(id - 1, 1)));
    }

    // Applies steps until there is none, and returns the voters.
    std::vector<cluster::NodeId> settle(std::uint64_t now_ms = 0) {
        for (int i = 0; i < 20; ++i) {
            std::vector<cluster::NodeId> ready;
            for (const auto& [id, node] : metadata.state.data().nodes)
                if (node.serves() && std::ranges::count(voters, id) == 0) ready.push_back(id);
            const auto step = selection.next_step({.voters = voters}, ready, {}, now_ms);
            if (!step) return voters;
            std::erase(voters, step->node);
            if (step->kind == raft::ConfChangeKind::kAddVoter) voters.push_back(step->node);
        }
        return {};
    }

    cluster::TestState metadata;
    std::vector<cluster::NodeId> voters;
    VoterSelection selection{metadata.state, 1};
};

TEST(VoterChangesTest, ALogThatGainsNoReplicaDelaysTheThirdVoterOnlyForAWhile) {
    TestMembers members(1);
    ASSERT_TRUE(members.make_cluster({1}));
    members.create_topic(1, cluster::coordinator_log_name(1), single_config());
    for (const cluster::NodeId id : {2, 3}) {
        ASSERT_TRUE(members.join(id, TestMembers::address_of(1)));
        ASSERT_TRUE(members.start(id));
    }
    members.run_for(5'000);
    EXPECT_EQ(members[1].voters().size(), 2U);
    members.run_for(7'000);
    EXPECT_EQ(members[1].voters().size(), 3U);
}

TEST(VoterSelectionTest, FiveVotersAreSpreadOverTheRacks) {
    EXPECT_THAT(Electorate("aaabbbccc", {1, 2, 3, 4, 5}).settle(),
                UnorderedElementsAre(1, 2, 4, 5, 7));
    EXPECT_THAT(Electorate("aaabbbccc", {1, 2, 3, 4, 5, 6, 7, 8, 9}).settle(),
                UnorderedElementsAre(1, 2, 4, 5, 7));
}

TEST(VoterSelectionTest, OneLargeRackDoesNotGetTheMajority) {
    EXPECT_THAT(Electorate("aaabc", {1, 2, 3}).settle(), UnorderedElementsAre(1, 4, 5));
}

TEST(VoterSelectionTest, AVoterIsReplacedOnlyAfterALongOutage) {
    Electorate brokers("abcabc", {1, 2, 3, 4, 5});
    brokers.metadata.run(cluster::SetNodeState{3, cluster::NodeState::kDown,
                                               brokers.metadata.state.node(3)->version});
    EXPECT_THAT(brokers.settle(), UnorderedElementsAre(1, 2, 3, 4, 5));
    EXPECT_THAT(brokers.settle(VoterSelection::kReplaceAfterMs),
                UnorderedElementsAre(1, 2, 4, 5, 6));
}

}  // namespace
}  // namespace walrus::member
