#include "walrus/node/access/principal_mapper.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "walrus/node/access/caller.h"
#include "walrus/testing/manual_loop.h"

namespace walrus::node {
namespace {

std::string mapped(std::string_view rules, const std::string& subject) {
    const auto mapper = PrincipalMapper::parse(rules);
    return mapper ? (*mapper)->map(subject).value_or("no match") : mapper.error().message;
}

TEST(PrincipalMapperTest, TheFirstMatchingRuleGivesThePrincipal) {
    constexpr std::string_view kRules =
        "RULE:^CN=(.*?),OU=Services.*$/$1/,\n"
        "  RULE:^CN=(.*?),OU=(.*?),O=.*$/$1@$2/L , RULE:^CN=([a-z]{1,5})$/$1/U, DEFAULT";
    EXPECT_EQ(mapped(kRules, "CN=Billing,OU=Services,O=Ours"), "Billing");
    EXPECT_EQ(mapped(kRules, "CN=M\u00DCLLER,OU=Admin,O=Ours"), "m\u00FCller@admin");
    EXPECT_EQ(mapped(kRules, "CN=app"), "APP");
    EXPECT_EQ(mapped(kRules, "CN=app,O=Theirs"), "CN=app,O=Theirs");
    EXPECT_EQ(mapped("", "CN=app"), "CN=app");
}

TEST(PrincipalMapperTest, APatternMustMatchTheWholeSubject) {
    EXPECT_EQ(mapped("RULE:CN=(\\w+)/$1/", "CN=app,O=Ours"), "no match");
}

TEST(PrincipalMapperTest, ReplacementsFollowJava) {
    EXPECT_EQ(mapped("RULE:^CN=(\\w+)\\/(\\w+)$/$2\\/$1\\$/", "CN=a/b"), "b/a$");
    EXPECT_EQ(mapped("RULE:^CN=(?<name>.*)$/${name}/", "CN=a"), "a");
    EXPECT_EQ(mapped("RULE:^CN=(a)(b)?$/$12$2$4/", "CN=a"), "a2$4");
    EXPECT_EQ(mapped("RULE:.*/x/", "CN=a"), "xx");
}

TEST(PrincipalMapperTest, AMalformedRuleIsRejected) {
    for (const char* rules : {"default", "RULE:a/b", "RULE:a/b/X", "RULE:(/b/", "RULE:(?=a)/b/",
                              "RULE:a/$x/", "DEFAULT RULE:a/b/"})
        EXPECT_THAT(mapped(rules, "a"), ::testing::HasSubstr("invalid rule")) << rules;
}

TEST(PrincipalMapperTest, NewRulesApplyToAnOpenConnection) {
    testing::ManualLoop loop;
    Guard guard(loop);
    Caller caller(guard, "10.0.0.7:1");
    const auto subject = [] { return std::string("CN=app"); };
    ASSERT_TRUE(caller.identify_by_certificate(subject));
    EXPECT_EQ(caller.name(), "CN=app");
    guard.set_mapper(PrincipalMapper::parse("RULE:CN=(.*)/$1/").value());
    ASSERT_TRUE(caller.identify_by_certificate(subject));
    EXPECT_EQ(caller.name(), "app");
    guard.set_mapper(PrincipalMapper::parse("RULE:O=(.*)/$1/").value());
    EXPECT_FALSE(caller.identify_by_certificate(subject));
    EXPECT_FALSE(caller.identify_by_certificate(subject));
}

}  // namespace
}  // namespace walrus::node
