#include "harness/resilience/clients/recovery_wait.h"

#include <gtest/gtest.h>

namespace walrus::harness {
namespace {

class RecoveryWaitTest : public ::testing::Test {
protected:
    void append(std::uint32_t partition, std::uint64_t done_ns, Outcome outcome) {
        const AppendOp append{.topic = partition, .done_ns = done_ns, .outcome = outcome};
        progress_.sent(append);
        progress_.finished(append, outcome == Outcome::kAcknowledged);
    }
    // Returns a wait in which partition 0 works, partition 1 has failed, and partition 2 is idle.
    RecoveryWait begin() {
        append(1, 15, Outcome::kUnknown);
        RecoveryWait wait(progress_, header_, {.healed_ns = 10, .begin_ns = 20, .timeout_ns = 100});
        append(0, 21, Outcome::kAcknowledged);
        return wait;
    }

    HistoryHeader header_{.topics = 3, .partitions = 3};
    WriteProgress progress_{3};
};

TEST_F(RecoveryWaitTest, EndsWhenTheLastWaitingPartitionAcknowledges) {
    RecoveryWait wait = begin();
    EXPECT_FALSE(wait.poll());
    append(1, 90, Outcome::kAcknowledged);
    EXPECT_TRUE(wait.poll());
}

TEST_F(RecoveryWaitTest, OnePartitionThatKeepsFailingIsAnOutage) {
    const RecoveryWait wait = begin();
    append(1, 100, Outcome::kUnknown);
    EXPECT_TRUE(wait.outage().value().what.starts_with("topic 0 partition 1 "));
    EXPECT_FALSE(wait.outage().value().is_rejecting);
    append(1, 105, Outcome::kFailed);
    EXPECT_TRUE(wait.outage().value().is_rejecting);
}

TEST_F(RecoveryWaitTest, OneAcknowledgementAmongRejectionsIsNoRecovery) {
    RecoveryWait wait = begin();
    for (std::uint64_t at = 90; at < 100; ++at) append(1, at, Outcome::kFailed);
    append(1, 100, Outcome::kAcknowledged);
    EXPECT_FALSE(wait.poll());
    EXPECT_NE(wait.outage().value().what.find("rejected most appends"), std::string::npos);
    for (std::uint64_t at = 101; at < 104; ++at) append(1, at, Outcome::kAcknowledged);
    EXPECT_TRUE(wait.poll());
}

TEST_F(RecoveryWaitTest, APartitionThatGotNoFurtherAppendIsNotBlamed) {
    EXPECT_FALSE(begin().outage());
}

}  // namespace
}  // namespace walrus::harness
