// What callers may do by the rules of the moment.
#include "walrus/node/access/caller.h"

#include <gtest/gtest.h>

#include "walrus/testing/manual_loop.h"

namespace walrus::node {
namespace {

class CallerTest : public ::testing::Test {
protected:
    void set_rules(std::string_view text) {
        auto rules = Rules::parse("rules.txt", text);
        ASSERT_TRUE(rules) << rules.error().message;
        guard_.set_rules(*std::move(rules));
    }
    bool may(Operation operation, std::string_view topic) const {
        return caller_.may(operation, Resource::kTopic, topic);
    }

    testing::ManualLoop loop_;
    Guard guard_{loop_};
    Caller caller_{guard_, "10.0.0.7:40312"};
};

TEST_F(CallerTest, WithoutRulesEverybodyMayDoEverything) {
    EXPECT_TRUE(may(Operation::kDelete, "t"));
    EXPECT_TRUE(caller_.may_somewhere(Operation::kWrite, Resource::kTopic));
}

TEST_F(CallerTest, WhatNobodyAllowsIsDeniedAndADenialWins) {
    set_rules("");
    EXPECT_FALSE(may(Operation::kRead, "t"));
    set_rules(
        "allow ANONYMOUS all topic:*\n"
        "deny * delete topic:t\n");
    EXPECT_TRUE(may(Operation::kRead, "t"));
    EXPECT_FALSE(may(Operation::kDelete, "t"));
    EXPECT_TRUE(may(Operation::kDelete, "u"));
    EXPECT_FALSE(caller_.may(Operation::kRead, Resource::kGroup, "g"));
}

TEST_F(CallerTest, HeIsWhoHeHasShownToBe) {
    set_rules(
        "allow alice read topic:hers\n"
        "allow * read topic:all\n");
    EXPECT_EQ(caller_.name(), "ANONYMOUS");
    EXPECT_FALSE(may(Operation::kRead, "hers"));
    EXPECT_TRUE(may(Operation::kRead, "all"));
    caller_.set_name("alice");
    EXPECT_TRUE(may(Operation::kRead, "hers"));
}

TEST_F(CallerTest, RulesMayBeAboutAnAddress) {
    set_rules(
        "allow * read topic:a from 10.0.0.7\n"
        "allow * read topic:b from 10.0.0.8\n");
    EXPECT_TRUE(may(Operation::kRead, "a"));
    EXPECT_FALSE(may(Operation::kRead, "b"));
}

TEST_F(CallerTest, OneTopicIsEnoughToBeAWriter) {
    const auto writes = [&] { return caller_.may_somewhere(Operation::kWrite, Resource::kTopic); };
    set_rules("allow * read topic:a");
    EXPECT_FALSE(writes());
    set_rules("allow * write topic:a");
    EXPECT_TRUE(writes());
    set_rules(
        "allow * write topic:a*\n"
        "deny * write topic:*");
    EXPECT_FALSE(writes());
    set_rules("allow * all everything");
    EXPECT_TRUE(writes());
}

TEST_F(CallerTest, OnlyWhatIsAskedForIsARefusal) {
    set_rules("");
    EXPECT_FALSE(may(Operation::kRead, "t"));
    EXPECT_EQ(guard_.refusals(), 0U);
    EXPECT_FALSE(caller_.asks(Operation::kRead, Resource::kTopic, "t"));
    EXPECT_EQ(guard_.refusals(), 1U);
}

TEST_F(CallerTest, NoDenialLocksOutASuperUser) {
    set_rules("deny * all everything\nsuper root\ndeny root read topic:t\n");
    EXPECT_FALSE(may(Operation::kRead, "t"));
    caller_.set_name("root");
    EXPECT_TRUE(may(Operation::kRead, "t"));
}

}  // namespace
}  // namespace walrus::node
