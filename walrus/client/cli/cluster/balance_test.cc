#include "walrus/client/cli/cluster/balance.h"

#include <gtest/gtest.h>

#include <map>

namespace walrus::client {
namespace {

std::vector<LedTopic> topics(int count, std::uint64_t leader) {
    std::vector<LedTopic> all;
    for (int i = 0; i < count; ++i) all.push_back({"t" + std::to_string(i), leader, {1, 2, 3}});
    return all;
}

TEST(PlanBalance, ANodeThatLeadsEverythingGivesAwayTwoThirds) {
    std::map<std::uint64_t, int> moved;
    for (const LeaderMove& move : plan_balance(topics(6, 2))) {
        EXPECT_EQ(move.from, 2u);
        ++moved[move.to];
    }
    EXPECT_EQ(moved, (std::map<std::uint64_t, int>{{1, 2}, {3, 2}}));
}

TEST(PlanBalance, WhatIsEqualStays) {
    EXPECT_TRUE(plan_balance({}).empty());
    EXPECT_TRUE(plan_balance(topics(1, 2)).empty());
    std::vector<LedTopic> equal = topics(7, 1);
    for (std::size_t i = 0; i < equal.size(); ++i) equal[i].leader = 1 + i % 3;
    EXPECT_TRUE(plan_balance(equal).empty());
}

TEST(PlanBalance, OnlyNodesWithCopiesAreAsked) {
    std::vector<LedTopic> bound = topics(4, 1);
    for (LedTopic& topic : bound) topic.candidates = {1};
    EXPECT_TRUE(plan_balance(bound).empty());
    bound[3].candidates = {1, 2};
    EXPECT_EQ(plan_balance(bound), (std::vector<LeaderMove>{{"t3", 1, 2}}));
}

}  // namespace
}  // namespace walrus::client
