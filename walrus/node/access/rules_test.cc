// What a file of rules may say, and what it means.
#include "walrus/node/access/rules.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

namespace walrus::node {
namespace {

using ::testing::HasSubstr;

Rule rule(std::string_view line) {
    const auto rules = Rules::parse("rules.txt", line);
    EXPECT_TRUE(rules) << rules.error().message;
    EXPECT_EQ((*rules)->all().size(), 1U);
    return (*rules)->all().front();
}

std::string refusal(std::string_view text) {
    const auto rules = Rules::parse("rules.txt", text);
    EXPECT_FALSE(rules) << text;
    return rules ? "" : rules.error().message;
}

TEST(RulesTest, ALineSaysWhoMayDoWhatOnWhat) {
    const Rule one = rule("allow alice read,write topic:orders");
    EXPECT_TRUE(one.allows);
    EXPECT_EQ(one.who, "alice");
    EXPECT_TRUE(one.is_about(Operation::kRead, Resource::kTopic, "orders"));
    EXPECT_TRUE(one.is_about(Operation::kWrite, Resource::kTopic, "orders"));
    EXPECT_FALSE(one.is_about(Operation::kDelete, Resource::kTopic, "orders"));
    EXPECT_FALSE(one.is_about(Operation::kRead, Resource::kTopic, "orders2"));
    EXPECT_FALSE(one.is_about(Operation::kRead, Resource::kGroup, "orders"));
}

TEST(RulesTest, WhoMayReadOrChangeMaySeeToo) {
    for (const char* word : {"read", "write", "delete", "alter"})
        EXPECT_TRUE(rule("allow a " + std::string(word) + " topic:t")
                        .is_about(Operation::kDescribe, Resource::kTopic, "t"));
    EXPECT_TRUE(rule("allow a alter-configs topic:t")
                    .is_about(Operation::kDescribeConfigs, Resource::kTopic, "t"));
    EXPECT_FALSE(
        rule("allow a create topic:t").is_about(Operation::kDescribe, Resource::kTopic, "t"));
    // Who must not write may still look.
    EXPECT_FALSE(
        rule("deny a write topic:t").is_about(Operation::kDescribe, Resource::kTopic, "t"));
}

TEST(RulesTest, NamesMayBeTheBeginningsOfNames) {
    const Rule some = rule("allow a read group:billing-*");
    EXPECT_TRUE(some.is_about(Operation::kRead, Resource::kGroup, "billing-1"));
    EXPECT_FALSE(some.is_about(Operation::kRead, Resource::kGroup, "billing"));
    EXPECT_TRUE(rule("allow a read topic:*").is_about(Operation::kRead, Resource::kTopic, "x"));
    const Rule all = rule("allow a all everything");
    EXPECT_TRUE(all.is_about(Operation::kAlterConfigs, Resource::kCluster, ""));
    EXPECT_TRUE(all.is_about(Operation::kDelete, Resource::kGroup, "g"));
}

TEST(RulesTest, FilesAsPeopleSaveThemAreRead) {
    const auto rules =
        Rules::parse("rules.txt",
                     "\xEF\xBB\xBF# who may what\r\n\r\n"
                     "allow\tUser:alice  READ,Describe_Configs topic:a # hers\r\n"
                     "  deny \"CN=Anna Smith,O=Ours\" DescribeConfigs cluster from 10.0.0.7");
    ASSERT_TRUE(rules) << rules.error().message;
    ASSERT_EQ((*rules)->all().size(), 2U);
    const Rule& first = (*rules)->all()[0];
    EXPECT_EQ(first.who, "alice");
    EXPECT_TRUE(first.is_about(Operation::kDescribeConfigs, Resource::kTopic, "a"));
    const Rule& second = (*rules)->all()[1];
    EXPECT_FALSE(second.allows);
    EXPECT_EQ(second.who, "CN=Anna Smith,O=Ours");
    EXPECT_EQ(second.host, "10.0.0.7");
}

TEST(RulesTest, EachLineThatIsNoneIsNamed) {
    const std::string told = refusal(
        "allow alice read topic:a\n"
        "allow alice\n"
        "permit alice read topic:a\n"
        "allow alice fly topic:a\n"
        "allow alice read queue:a\n"
        "allow alice read topic:\n"
        "allow \"alice read topic:a\n"
        "allow \"\" read topic:a\n"
        "allow alice , topic:a\n"
        "allow alice read topic:a at home\n");
    for (int line = 2; line <= 10; ++line)
        EXPECT_THAT(told, HasSubstr("rules.txt:" + std::to_string(line) + ": "));
    EXPECT_THAT(told, HasSubstr("unknown operation 'fly'; expected all, read, write"));
    EXPECT_THAT(told, ::testing::Not(HasSubstr("rules.txt:1:")));
}

TEST(RulesTest, SuperUsersThatAreSeparatedByCommasAreRejected) {
    const Rules none;
    EXPECT_TRUE(none.with_settings("User:CN=a,O=b;User:c", false));
    for (const char* list : {"User:a,User:b", "User:a;User:b, User:c"})
        EXPECT_FALSE(none.with_settings(list, false)) << list;
}

}  // namespace
}  // namespace walrus::node
