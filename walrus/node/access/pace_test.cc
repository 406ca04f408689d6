#include "walrus/node/access/pace.h"

#include <gtest/gtest.h>

#include "walrus/node/access/test_notebook.h"

namespace walrus::node {
namespace {

struct WorkClock : Clock {
    std::uint64_t monotonic_ns() override { return work_ns; }
    std::uint64_t wall_ms() override { return 0; }

    std::uint64_t work_ns = 0;
};

struct PaceTest : ::testing::Test, WorkClock, StoredAccess {
    PaceTest() : StoredAccess(static_cast<Clock*>(this)) {}
    void set(const QuotaKey& entity, const protocol::QuotaValues& values) {
        ASSERT_TRUE(commit({.quotas = {{entity, values}}}));
    }
    // Returns the throttle time of a new connection that produces 1,000 bytes.
    std::uint64_t produce(const std::string& user, const std::string& client_id) {
        Pace pace(guard, [] {});
        EXPECT_TRUE(pace.take(user, Pace::Kind::kWrites, 1'000, client_id));
        return pace.throttle_ms();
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
};

TEST_F(PaceTest, AUsersConnectionsShareHisRatesAndOthersHaveTheDefault) {
    set({"a"}, {{"producer_byte_rate", 1000}});
    set({""}, {{"consumer_byte_rate", 500}});
    EXPECT_EQ(served("a", Pace::Kind::kWrites), 110);
    EXPECT_EQ(served("b", Pace::Kind::kWrites), 2000);
    EXPECT_EQ(served("b", Pace::Kind::kReads), 55);
    set({"a"}, {{"request_rate", 20}});
    EXPECT_EQ(served("a", Pace::Kind::kWrites), 220);
}

TEST_F(PaceTest, AQuotaAppliesToEverySpellingOfACertificateSubject) {
    set({"serialNumber=42,CN=app"}, {{"producer_byte_rate", 1000}});
    EXPECT_EQ(served("2.5.4.5=#13023432,CN=app", Pace::Kind::kWrites), 110);
}

TEST_F(PaceTest, AConnectionTooManyIsRefusedUntilAnotherEnds) {
    set({"a"}, {{"connections", 1}});
    EXPECT_EQ(served("a", Pace::Kind::kOther), 1000);
    EXPECT_EQ(served("a", Pace::Kind::kOther), 1000);
}

TEST_F(PaceTest, NoClientIsServedBeforeTheStoredAclsAreKnown) {
    notebook.commands = 0;
    bool is_woken = false;
    Pace pace(guard, [&] { is_woken = true; });
    EXPECT_FALSE(pace.may_take(Pace::Kind::kOther));
    guard.set_rules(Rules::parse("rules.txt", "allow * all everything").value());
    EXPECT_FALSE(pace.may_take(Pace::Kind::kOther));
    notebook.commands = 1;
    ASSERT_TRUE(commit({{{false, "*", "*", Acl::kAllOperations, 2, "se", true}}}));
    loop.advance_ms(100);
    EXPECT_TRUE(is_woken && pace.may_take(Pace::Kind::kOther));
    const Caller caller(guard, "10.0.0.7:1");
    EXPECT_FALSE(caller.may(Operation::kRead, Resource::kTopic, "secret"));
    EXPECT_TRUE(caller.may(Operation::kRead, Resource::kTopic, "open"));
}

TEST_F(PaceTest, TheMostSpecificEntityAppliesAndDecidesWhichClientsShareTheQuota) {
    const std::vector<QuotaKey> by_precedence = {{"u", "c"},          {"u", ""},         {"u"},
                                                 {"", "c"},           {"", ""},          {""},
                                                 {std::nullopt, "c"}, {std::nullopt, ""}};
    double rate = 1'000;
    for (const QuotaKey& entity : by_precedence) set(entity, {{"producer_byte_rate", ++rate}});
    Pace open(guard, [] {});
    ASSERT_TRUE(open.take("u", Pace::Kind::kOther, 0, "c"));
    rate = 1'000;
    for (const QuotaKey& entity : by_precedence) {
        EXPECT_EQ(open.quota(Limit::kProduced), ++rate);
        EXPECT_EQ(produce("u", "c"), 0U);
        EXPECT_EQ(produce("u", "other") > 0, !entity.client_id) << rate;
        EXPECT_EQ(produce("other", "c") > 0, !entity.user) << rate;
        EXPECT_GT(produce("u", "c"), 0U);
        set(entity, {{"consumer_byte_rate", 1}});  // Each kind of quota is looked up separately.
        loop.advance_ms(10'000);
    }
    EXPECT_EQ(open.quota(Limit::kProduced), 0);
}

TEST_F(PaceTest, ArbitraryClientIdsNeedBoundedMemoryAndStayThrottled) {
    constexpr std::size_t kLimit = QuotaUsageTable::kMaxTrackedClients;
    set({std::nullopt, ""}, {{"producer_byte_rate", 1'000}});
    set({std::nullopt, "named"}, {{"producer_byte_rate", 1'000}});
    for (std::size_t i = 0; i < kLimit + 100; ++i) produce("u", std::to_string(i));
    EXPECT_LE(guard.usage().size(), kLimit + 1);
    EXPECT_GT(produce("u", "new"), 90'000U);
    EXPECT_EQ(produce("u", "named"), 0U);
    for (std::size_t i = 0; i < kLimit / 2; ++i, loop.advance_ms(1'000))
        produce("u", "later" + std::to_string(i));
    EXPECT_LT(guard.usage().size(), 100U);
}

TEST_F(PaceTest, RequestPercentageLimitsTheShareOfOneThreadAndDelaysASecondAtMost) {
    set({"u"}, {{"request_percentage", 2.5}});
    Pace pace(guard, [] {});
    const auto request = [&](std::uint64_t time_ms) {
        EXPECT_TRUE(pace.take("u", Pace::Kind::kOther, 0));
        const RequestMeter::Timer timer(pace.meter());
        const RequestMeter::Timer nested(pace.meter());
        work_ns += time_ms * 1'000'000;
    };
    for (int now_ms = 0; now_ms < 9'000; ++now_ms, loop.advance_ms(1))
        if (!pace.is_muted()) request(1);
    EXPECT_NEAR(static_cast<double>(work_ns), 250e6, 3e6);  // The burst adds one second.
    request(60'000);
    request(0);
    EXPECT_EQ(pace.throttle_ms(), 1'000U);
    loop.advance_ms(11'000);
    request(0);
    EXPECT_EQ(pace.throttle_ms(), 0U);
}

}  // namespace
}  // namespace walrus::node
