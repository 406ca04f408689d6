#include "walrus/cluster/segments/rollover.h"

#include <gtest/gtest.h>

namespace walrus::cluster {
namespace {

TEST(Rollover, EachLimitHasItsReason) {
    const SegmentLimits limits{.max_records = 10, .max_bytes = 100, .max_age_ms = 50};
    const SegmentUsage idle{.records = 1, .bytes = 1, .opened_ms = 1000};
    const auto why = [&](SegmentUsage usage, std::uint64_t now = 1049) {
        return why_roll_over(limits, usage, now);
    };
    EXPECT_EQ(why(idle), std::nullopt);
    EXPECT_EQ(why(idle, 1050), RolloverReason::kAge);
    EXPECT_EQ(why(idle, 3), std::nullopt) << "the clock went back";
    EXPECT_EQ(why({.opened_ms = 1000}, 9999), std::nullopt) << "an empty segment does not age";
    EXPECT_EQ(why({.records = 10, .opened_ms = 1000}), RolloverReason::kRecords);
    EXPECT_EQ(why({.records = 1, .bytes = 100, .opened_ms = 1000}), RolloverReason::kBytes);
    EXPECT_EQ(why({.draining = true}), RolloverReason::kDrain);
    EXPECT_EQ(why({.replica_trouble = true}), RolloverReason::kReplicaTrouble);
}

TEST(Rollover, ABatchBeyondTheStrictLimitDoesNotFit) {
    EXPECT_TRUE(fits(10, 7, 3));
    EXPECT_FALSE(fits(10, 8, 3));
    EXPECT_FALSE(fits(10, 8, ~std::uint64_t{0}));
}

}  // namespace
}  // namespace walrus::cluster
