#include "compare/kafka/request_steps.h"

#include <gtest/gtest.h>

namespace walrus::compare {
namespace {

TEST(RequestSteps, SharesAreOfTheTimeOfAllBatchesAndEndWithTheQuorum) {
    const char* const trace = R"({"node_id": 2, "batches": [
        {"staged_us": 10, "durable_us": {"1": 90, "2": 50}, "committed_us": 90, "answered_us": 100},
        {"staged_us": 30, "durable_us": {"2": 900}, "committed_us": 270, "answered_us": 300},
        {"staged_us": null, "durable_us": {}, "committed_us": 1, "answered_us": 2}]})";
    EXPECT_EQ(step_shares({trace}),
              "the last 2 batches spent a mean of 200 us in the broker: 10 % until staged, 70 % "
              "until stored by the leader, 10 % until on a quorum, 10 % until the response");
    EXPECT_EQ(step_shares({"<html>", R"({"node_id": 1, "batches": []})"}), "");
}

}  // namespace
}  // namespace walrus::compare
