#include "walrus/cluster/segments/read_rounds.h"

#include <gtest/gtest.h>

namespace walrus::cluster {
namespace {

TEST(ReadRounds, AReadIsConfirmedByAnAckQuorumOfARoundThatBeganAfterIt) {
    ReadRounds rounds(2);
    EXPECT_EQ(rounds.begin(), 1u);
    rounds.add(70);
    EXPECT_TRUE(rounds.confirm(1, 1).empty());
    EXPECT_TRUE(rounds.confirm(2, 1).empty()) << "round 1 began before the read";
    EXPECT_EQ(rounds.begin(), 2u);
    rounds.add(71);
    EXPECT_TRUE(rounds.confirm(1, 2).empty());
    EXPECT_TRUE(rounds.confirm(1, 2).empty()) << "one node counts once";
    EXPECT_TRUE(rounds.confirm(3, 9).empty()) << "an answer nobody asked for";
    EXPECT_EQ(rounds.confirm(2, 2), (std::vector<std::uint64_t>{70}));
    EXPECT_EQ(rounds.abandon(), (std::vector<std::uint64_t>{71}));
}

}  // namespace
}  // namespace walrus::cluster
