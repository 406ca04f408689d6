#include "harness/resilience/network/links.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <set>

namespace walrus::harness {
namespace {

bool holds(const std::vector<Link>& links, Link link) {
    return std::ranges::find(links, link) != links.end();
}

// Those that `node` reaches and is reached by, itself too.
std::set<Party> seen_by(Party node, const std::vector<Link>& cut, std::uint32_t nodes) {
    std::set<Party> seen = {node};
    for (Party other = 0; other < nodes; ++other) {
        if (!holds(cut, {node, other}) && !holds(cut, {other, node})) seen.insert(other);
    }
    return seen;
}

TEST(Links, AnIsolatedNodeReachesNobody) {
    const auto cut = isolating(1, 3);
    EXPECT_EQ(cut.size(), 6U);
    for (const Link link : all_links(3)) {
        EXPECT_EQ(holds(cut, link), link.from == 1 || link.to == 1) << links_text({&link, 1});
    }
}

TEST(Links, CuttingPeersLeavesClientsAndTheOtherWayRound) {
    EXPECT_EQ(links_text(cutting_peers(0, 2)), "n1->n2, n2->n1");
    EXPECT_EQ(links_text(cutting_clients(0, 2)), "n1->clients, clients->n1");
}

TEST(Links, OneWayIsOneWay) {
    EXPECT_EQ(links_text(one_way(1, true, 3)), "n2->n1, n2->n3");
    EXPECT_EQ(links_text(one_way(1, false, 3)), "n1->n2, n3->n2");
}

TEST(Links, HalvesLeaveTheNodeInAMinority) {
    for (std::uint32_t nodes = 2; nodes <= 7; ++nodes) {
        for (Party node = 0; node < nodes; ++node) {
            const auto cut = halving(node, nodes);
            const auto side = seen_by(node, cut, nodes);
            EXPECT_LE(side.size(), nodes / 2) << nodes;
            for (Party other = 0; other < nodes; ++other) {
                const std::size_t expected =
                    side.contains(other) ? side.size() : nodes - side.size();
                EXPECT_EQ(seen_by(other, cut, nodes).size(), expected) << nodes;
            }
            EXPECT_FALSE(holds(cut, {node, kClients}));
        }
    }
}

TEST(Links, InARingEveryNodeSeesAMajorityAndNoTwoTheSame) {
    for (const std::uint32_t nodes : {4U, 5U, 6U, 7U, 9U}) {
        const auto cut = ringing(0, nodes);
        std::set<std::set<Party>> majorities;
        for (Party node = 0; node < nodes; ++node) {
            const auto seen = seen_by(node, cut, nodes);
            EXPECT_GT(seen.size(), nodes / 2) << nodes;
            majorities.insert(seen);
        }
        EXPECT_EQ(majorities.size(), nodes);
        EXPECT_FALSE(cut.empty());
    }
}

TEST(Links, ThreeNodesHaveABridge) {
    EXPECT_EQ(links_text(ringing(2, 3)), "n1->n3, n3->n1");
}

TEST(Links, LongListsAreCounted) {
    EXPECT_EQ(links_text(all_links(2)),
              "n1->n2, n1->clients, n2->n1, n2->clients, clients->n1, "
              "clients->n2");
    EXPECT_TRUE(links_text(all_links(3)).ends_with(" and 6 more"));
}

}  // namespace
}  // namespace walrus::harness
