#include "harness/resilience/explore/delta_debugging.h"

#include <gmock/gmock.h>

#include <algorithm>

#include "walrus/base/random.h"
#include "walrus/testing/seed.h"

namespace walrus::harness {
namespace {

TEST(DeltaDebugging, ExactlyThePartsThatTheFailureNeedsRemain) {
    SeededRandom random(testing::test_seed());
    for (int round = 0; round < 200; ++round) {
        std::vector<std::string> groups(random.below(12));
        PartPositions needed;
        for (std::size_t i = 0; i < groups.size(); ++i) {
            groups[i] = std::to_string(random.below(3));
            if (random.chance(1, 3)) needed.push_back(i);
        }
        const auto fails = [&](const PartPositions& kept, const PartPositions&) {
            return std::ranges::includes(kept, needed);
        };
        ASSERT_EQ(minimize_parts(groups, fails), needed);
    }
}

TEST(DeltaDebugging, APartGoesAfterThePartThatRefersToIt) {
    // Each part refers to the one before it, and the failure needs only the first.
    const auto fails = [](const PartPositions& kept, const PartPositions&) {
        return !kept.empty() && kept.back() == kept.size() - 1;
    };
    EXPECT_EQ(minimize_parts({"a", "a", "a"}, fails), PartPositions{0});
}

}  // namespace
}  // namespace walrus::harness
