#include "walrus/simulator/broker/checkers/topic_model.h"

#include <gtest/gtest.h>

namespace walrus::broker_sim {
namespace {

// The topic was created at 10 ms, and its record at offset 5 was acknowledged at 110 ms.
class TopicModelTest : public ::testing::Test {
protected:
    using Kind = TopicRequest::Kind;
    using Outcome = TopicRequest::Outcome;
    static constexpr std::uint64_t kLongMs = 1'000'000;

    const AcknowledgedRecord record_{{std::byte{1}}, 0, 5, 1, 100, 110};
    TopicModel model_{
        {{Kind::kCreate, 10, 20, Outcome::kAccepted, 4, kLongMs, 0, 0, record_.topic}}, {}};
};

TEST_F(TopicModelTest, APurgeIsUncertainOnlyInAStateThatOverlapsIt) {
    model_.requests.push_back({Kind::kPurge, 200, 210, Outcome::kAccepted, 0, 0, 0, 6});
    EXPECT_FALSE(model_.as_of(150, 199).may_be_gone(record_, 199));
    EXPECT_TRUE(model_.as_of(205, 300).may_be_gone(record_, 300));
    EXPECT_FALSE(model_.as_of(205, 300).must_be_gone(record_));
    EXPECT_TRUE(model_.as_of(211, 300).must_be_gone(record_));
}

TEST_F(TopicModelTest, ACommitReplacesTheEarlierOnesThatHaveEnded) {
    EXPECT_TRUE(model_.explains_commit(0, 0));
    model_.requests.push_back({Kind::kCommit, 200, 210, Outcome::kAccepted, 0, 0, 0, 1});
    model_.requests.push_back({.kind = Kind::kCommit, .sent_ms = 300, .offset = 2});
    model_.requests.push_back({Kind::kCommit, 400, 410, Outcome::kAccepted, 0, 0, 0, 3});
    for (const std::int64_t offset : {0, 1, 2, 3, 4})
        EXPECT_EQ(model_.explains_commit(0, offset), offset == 2 || offset == 3) << offset;
}

TEST_F(TopicModelTest, RefusedAndEarlierRequestsExcuseNoLoss) {
    model_.requests.push_back({Kind::kDelete, 1, 5, Outcome::kAccepted});
    model_.requests.push_back({Kind::kDelete, 200, 210, Outcome::kRefused});
    model_.requests.push_back({Kind::kCreate, 10, 20, Outcome::kRefused, 2, 1'000});
    EXPECT_FALSE(model_.may_be_gone(record_, 9'000));
    EXPECT_FALSE(model_.explains_retention(1'000));
    EXPECT_FALSE(model_.explains_partitions(2));
}

TEST_F(TopicModelTest, ARequestWithoutAResponseAllowsALossButDoesNotRequireIt) {
    model_.requests.push_back({Kind::kDelete, 1});
    EXPECT_TRUE(model_.may_be_gone(record_, 9'000));
    EXPECT_FALSE(model_.must_be_gone(record_));
}

TEST_F(TopicModelTest, APurgeCoversOnlyLowerOffsets) {
    model_.requests.push_back({Kind::kPurge, 200, 210, Outcome::kAccepted, 0, 0, 0, 5});
    EXPECT_FALSE(model_.may_be_gone(record_, 9'000));
    ++model_.requests.back().offset;
    EXPECT_TRUE(model_.must_be_gone(record_));
}

TEST_F(TopicModelTest, AShortRetentionExcusesALossUnlessItWasReplacedInTime) {
    model_.requests.push_back({Kind::kAlter, 200, 210, Outcome::kAccepted, 0, 1'000});
    EXPECT_FALSE(model_.may_be_gone(record_, 500));
    EXPECT_TRUE(model_.may_be_gone(record_, 9'000));
    model_.requests.push_back({Kind::kAlter, 300, 310, Outcome::kAccepted, 0, kLongMs + 1});
    EXPECT_FALSE(model_.may_be_gone(record_, 9'000));
}

TEST_F(TopicModelTest, TheFinalStateMustShowEveryAcceptedRequest) {
    model_.requests.push_back({Kind::kAlter, 200, 210, Outcome::kAccepted, 0, 1'000});
    EXPECT_EQ(model_.find_lost_request(4, 1'000), nullptr);
    EXPECT_EQ(model_.find_lost_request(4, kLongMs), &model_.requests[1]);
    EXPECT_EQ(model_.find_lost_request(1, 1'000), &model_.requests[0]);
    EXPECT_EQ(model_.find_lost_request(0, 0), &model_.requests[0]);
}

}  // namespace
}  // namespace walrus::broker_sim
