#include "walrus/wal/read/speculation_budget.h"

#include <gtest/gtest.h>

namespace walrus::wal {
namespace {

TEST(SpeculationBudget, CopiesEndAtAHighWriteRateAndResumeWithinASecondAfterIt) {
    SpeculationBudget budget;
    std::uint64_t now_ns = 0;
    // Writes 1,000 chunks, and returns how many were copied.  A copy takes 1 ms.
    const auto write_every_ms = [&](std::uint64_t interval_ms) {
        int copied = 0;
        for (int i = 0; i < 1000; ++i, now_ns += interval_ms * 1'000'000) {
            const bool copies = budget.allows_copy(now_ns);
            copies ? budget.note_copy(now_ns, 1'000'000) : budget.note_skip(now_ns);
            copied += copies ? 1 : 0;
        }
        return copied;
    };
    EXPECT_EQ(write_every_ms(50), 1000);
    EXPECT_NEAR(write_every_ms(35), 500, 5);
    EXPECT_LE(write_every_ms(5), 1);
    now_ns += 1'000'000'000;
    EXPECT_EQ(write_every_ms(50), 1000);
}

}  // namespace
}  // namespace walrus::wal
