#include "walrus/broker/compaction/compaction_plan.h"

#include <gtest/gtest.h>

namespace walrus::broker {
namespace {

TEST(CompactionPlanTest, ASegmentWithoutASealTimeWaitsForTheMinimumLag) {
    cluster::Topic topic;
    cluster::Segment& sealed = topic.segments[1];
    sealed.number = 1;
    sealed.state = cluster::SegmentState::kSealed;
    sealed.length = sealed.bytes = 10;
    cluster::Segment& open = topic.segments[2];
    open.number = 2;
    open.base = Offset{10};
    open.opened_ms = 9'000;

    EXPECT_FALSE(plan_compaction({}, topic, {.min_lag_ms = 500}, open.base, 9'400));
    EXPECT_TRUE(plan_compaction({}, topic, {.min_lag_ms = 500}, open.base, 9'600));
}

}  // namespace
}  // namespace walrus::broker
