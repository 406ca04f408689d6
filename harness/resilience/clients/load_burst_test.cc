#include "harness/resilience/clients/load_burst.h"

#include <gtest/gtest.h>

namespace walrus::harness {
namespace {

TEST(LoadPace, ABurstBringsRecordsForwardAndTheUsualRateResumesAfterIt) {
    LoadPace pace;
    EXPECT_EQ(pace.due_ns(1'400), 1'400U);
    pace.set_factor(1'000, 4);
    pace.set_factor(1'200, 1);
    EXPECT_EQ(pace.due_ns(900), 900U);
    EXPECT_EQ(pace.due_ns(1'400), 1'100U);  // A late writer still owes the burst's records.
    EXPECT_EQ(pace.due_ns(1'800), 1'200U);
    EXPECT_EQ(pace.due_ns(1'900), 1'300U);
    pace.set_factor(2'000, 2);
    EXPECT_EQ(pace.due_ns(2'800), 2'100U);
}

}  // namespace
}  // namespace walrus::harness
