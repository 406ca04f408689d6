#include "harness/gate/accept.h"

#include <gtest/gtest.h>

namespace walrus::harness {
namespace {

TEST(AcceptTest, ALineNamesRowCeilingAndReason) {
    const AcceptedLosses losses = read_accepted(
        "wal: checksum every frame\n\n"
        "Perf-Accept: engine-disk-1-writer 12% checksums cost that much\n"
        "wal: another\n\n"
        "Perf-Accept: engine-disk-1-writer 7.5 less\n");
    EXPECT_TRUE(losses.problems.empty());
    const Accepted* accepted = losses.find("engine-disk-1-writer");
    ASSERT_NE(accepted, nullptr);
    EXPECT_DOUBLE_EQ(accepted->share, 0.12);
    EXPECT_EQ(accepted->reason, "checksums cost that much");
    EXPECT_EQ(losses.find("engine"), nullptr);
}

TEST(AcceptTest, ALineThatSaysTooLittleIsNamed) {
    for (const char* line : {"Perf-Accept: row", "Perf-Accept: row 12%", "Perf-Accept: row x why",
                             "Perf-Accept: row 0% why", "Perf-Accept: row removed"}) {
        const AcceptedLosses losses = read_accepted(line);
        EXPECT_TRUE(losses.rows.empty()) << line;
        ASSERT_EQ(losses.problems.size(), 1u) << line;
    }
    EXPECT_TRUE(read_accepted("It speaks of Perf-Accept: nothing more").problems.empty());
}

TEST(AcceptTest, AgainstTheAnchorAllLinesAndTheThresholdAddUp) {
    const AcceptedLosses lines = read_accepted(
        "Perf-Accept: row 20% checksums\nPerf-Accept: other 9% x\nPerf-Accept: row 50% tls\n");
    Accepted largest = *lines.find("row");
    EXPECT_DOUBLE_EQ(raise_threshold(0.05, largest, false), 0.5);
    Accepted sum = *accumulated(lines).find("row");
    EXPECT_EQ(sum.reason, "checksums; tls");
    EXPECT_NEAR(raise_threshold(0.05, sum, false), 1 - 0.95 * 0.8 * 0.5, 1e-12);
    EXPECT_NEAR(sum.share, 0.6, 1e-12);
    EXPECT_NEAR(raise_threshold(0.02, sum, true), 1.02 * 1.2 * 1.5 - 1, 1e-12);
}

}  // namespace
}  // namespace walrus::harness
