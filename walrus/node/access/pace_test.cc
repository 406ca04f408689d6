#include "walrus/node/access/pace.h"

#include <gtest/gtest.h>

#include "walrus/testing/manual_loop.h"

namespace walrus::node {
namespace {

struct PaceTest : ::testing::Test, broker::Notebook {
    PaceTest() { guard.follow(this); }
    std::uint64_t edition() const override { return number; }
    std::vector<std::string> names(const std::string&) const override { return {}; }
    std::string_view read(std::string_view) const override { return text; }
    void write(std::string, Edit, broker::StatusCallback) override {}
    void read_barrier(broker::StatusCallback done) override { done({}); }
    void keep(const AccessBook& book) {
        text = book.encode();
        ++number;
    }
    // Requests of 100 bytes each way that two connections get through in ten seconds.
    int served(const std::string& user, Pace::Kind kind) {
        Pace paces[] = {{guard, [] {}}, {guard, [] {}}};
        int count = 0;
        for (int step = 0; step < 1'000; ++step, loop.advance_ms(10))
            for (Pace& pace : paces) {
                if (!pace.may_take(kind) || !pace.take(user, kind, 100)) continue;
                pace.replied(100);
                ++count;
            }
        return count;
    }

    testing::ManualLoop loop;
    Guard guard{loop};
    std::string text;
    std::uint64_t number = 0;
};

TEST_F(PaceTest, AUsersConnectionsShareHisRatesAndOthersHaveTheDefault) {
    keep({.limits = {{"a", {{"producer_byte_rate", 1000}}}, {"", {{"consumer_byte_rate", 500}}}}});
    EXPECT_EQ(served("a", Pace::Kind::kWrites), 110);
    EXPECT_EQ(served("b", Pace::Kind::kWrites), 2000);
    EXPECT_EQ(served("b", Pace::Kind::kReads), 55);
    keep({.limits = {{"a", {{"request_rate", 20}}}}});
    EXPECT_EQ(served("a", Pace::Kind::kWrites), 220);
}

TEST_F(PaceTest, AQuotaAppliesToEverySpellingOfACertificateSubject) {
    keep({.limits = {{"serialNumber=42,CN=app", {{"producer_byte_rate", 1000}}}}});
    EXPECT_EQ(served("2.5.4.5=#13023432,CN=app", Pace::Kind::kWrites), 110);
}

TEST_F(PaceTest, AConnectionTooManyIsRefusedUntilAnotherEnds) {
    keep({.limits = {{"a", {{"connections", 1}}}}});
    EXPECT_EQ(served("a", Pace::Kind::kOther), 1000);
    EXPECT_EQ(served("a", Pace::Kind::kOther), 1000);
}

TEST_F(PaceTest, WithRulesNobodyIsServedBeforeTheClustersOwnAreKnown) {
    bool is_woken = false;
    Pace pace(guard, [&] { is_woken = true; });
    EXPECT_TRUE(pace.may_take(Pace::Kind::kOther));
    guard.set_rules(Rules::parse("rules.txt", "allow * all everything").value());
    EXPECT_FALSE(pace.may_take(Pace::Kind::kOther));
    keep({.acls = {{false, "*", "*", Acl::kAllOperations, 2, "se", true}}});
    loop.advance_ms(100);
    EXPECT_TRUE(is_woken && pace.may_take(Pace::Kind::kOther));
    const Caller caller(guard, "10.0.0.7:1");
    EXPECT_FALSE(caller.may(Operation::kRead, Resource::kTopic, "secret"));
    EXPECT_TRUE(caller.may(Operation::kRead, Resource::kTopic, "open"));
}

}  // namespace
}  // namespace walrus::node
