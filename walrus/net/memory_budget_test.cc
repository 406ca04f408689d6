#include "walrus/net/memory_budget.h"

#include <gtest/gtest.h>

#include <deque>
#include <vector>

#include "walrus/testing/manual_loop.h"

namespace walrus::net {
namespace {

class MemoryBudgetTest : public ::testing::Test {
protected:
    static constexpr MemoryKind kKind = MemoryKind::kRequests;

    MemoryBudgetTest() {
        budget_->set_limit(kKind, 100);
        for (int i = 0; i < 3; ++i)
            claims_.emplace_back(budget_, [this, i] { granted_.push_back(i); });
    }

    testing::ManualLoop loop_;
    std::shared_ptr<MemoryBudget> budget_ = std::make_shared<MemoryBudget>(loop_);
    std::vector<int> granted_;
    std::deque<MemoryClaim> claims_;
};

TEST_F(MemoryBudgetTest, ALeaseCountsItsBytesOnceUntilItEnds) {
    {
        MemoryLease first(budget_, kKind, 30);
        MemoryLease second = std::move(first);
        second.resize(70);
        EXPECT_EQ(budget_->used_bytes(kKind), 70U);
        second.reset(MemoryKind::kAppends, 5);
        EXPECT_EQ(budget_->used_bytes(kKind), 0U);
        EXPECT_EQ(budget_->used_bytes(), 5U);
    }
    EXPECT_EQ(budget_->used_bytes(), 0U);
    EXPECT_EQ(budget_->take_peak_bytes(), 70U);
    EXPECT_EQ(budget_->take_peak_bytes(), 0U);
}

TEST_F(MemoryBudgetTest, LoopsShareTheLimitAndTheQueue) {
    testing::ManualLoop other_loop;
    const auto other = std::make_shared<MemoryBudget>(other_loop, *budget_);
    MemoryClaim earlier(other, [&] { granted_.push_back(9); });
    MemoryLease all(budget_, kKind, 100);
    EXPECT_FALSE(earlier.acquire(kKind, 100));
    EXPECT_FALSE(claims_[0].acquire(kKind, 100));
    all.resize(0);
    EXPECT_TRUE(granted_.empty()) << "a claim hears of its grant on its own loop";
    other_loop.run();
    EXPECT_EQ(granted_, std::vector{9});
    earlier.cancel();
    loop_.run();
    EXPECT_EQ(granted_, (std::vector{9, 0}));
}

TEST_F(MemoryBudgetTest, AGrantForAClaimThatHasEndedIsReleased) {
    testing::ManualLoop other_loop;
    const auto other = std::make_shared<MemoryBudget>(other_loop, *budget_);
    MemoryLease all(budget_, kKind, 100);
    {
        MemoryClaim claim(other, [] { ADD_FAILURE(); });
        EXPECT_FALSE(claim.acquire(kKind, 100));
        all.resize(0);
    }
    other_loop.run();
    EXPECT_EQ(budget_->used_bytes(), 0U);
}

TEST_F(MemoryBudgetTest, ClaimsAreGrantedInOrderUntilTheLimitIsReached) {
    MemoryLease all(budget_, kKind, 100);
    for (MemoryClaim& claim : claims_) EXPECT_FALSE(claim.acquire(kKind, 60));
    EXPECT_FALSE(claims_[0].acquire(kKind, 60)) << "asking again keeps the place";
    all.resize(0);
    EXPECT_EQ(granted_, (std::vector{0, 1}));
    ASSERT_TRUE(claims_[0].acquire(kKind, 60));
    EXPECT_EQ(claims_[0].take().bytes(), 60U);
    EXPECT_EQ(granted_, (std::vector{0, 1, 2}));
}

TEST_F(MemoryBudgetTest, AClaimAboveTheLimitIsGrantedAndBlocksOnlyItsOwnKind) {
    EXPECT_TRUE(claims_[0].acquire(kKind, 1000));
    EXPECT_FALSE(claims_[1].acquire(kKind, 1));
    EXPECT_TRUE(claims_[2].acquire(MemoryKind::kAppends, 1));
}

TEST_F(MemoryBudgetTest, ACancelledClaimPassesItsTurnOn) {
    ASSERT_TRUE(claims_[0].acquire(kKind, 100));
    ASSERT_FALSE(claims_[1].acquire(kKind, 100));
    ASSERT_FALSE(claims_[2].acquire(kKind, 100));
    claims_[1].cancel();
    claims_[0].cancel();
    EXPECT_EQ(granted_, std::vector{2});
}

TEST_F(MemoryBudgetTest, AHigherLimitGrantsClaims) {
    const MemoryLease all(budget_, kKind, 100);
    ASSERT_FALSE(claims_[0].acquire(kKind, 1));
    budget_->set_limit(kKind, 101);
    EXPECT_EQ(granted_, std::vector{0});
}

TEST_F(MemoryBudgetTest, TheWaitingTimeIncludesClaimsThatStillWait) {
    const MemoryLease all(budget_, kKind, 100);
    ASSERT_FALSE(claims_[0].acquire(kKind, 1));
    loop_.advance_ms(10);
    ASSERT_FALSE(claims_[1].acquire(kKind, 1));
    loop_.advance_ms(5);
    claims_[0].cancel();
    loop_.advance_ms(2);
    const MemoryUsage usage = budget_->usage(kKind);
    EXPECT_EQ(usage.waited_ms, 15U + 7U);
    EXPECT_EQ(usage.waiting, 1U);
    EXPECT_EQ(usage.waits, 2U);
}

}  // namespace
}  // namespace walrus::net
