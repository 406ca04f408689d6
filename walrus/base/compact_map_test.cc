#include "walrus/base/compact_map.h"

#include <gtest/gtest.h>

#include <cstdint>
#include <map>

#include "walrus/base/random.h"

namespace walrus {
namespace {

TEST(CompactMap, BehavesLikeAnOrderedMapWhileItGrowsAndShrinks) {
    SeededRandom random(1);
    CompactMap<std::uint64_t, int> map;
    std::map<std::uint64_t, int> expected;
    for (int step = 0; step < 20'000; ++step) {
        const std::uint64_t key = random.below(1'000);
        if (step < 10'000 && random.chance(3, 4)) {
            map.assign(key, step);
            expected[key] = step;
        } else {
            map.erase(key);
            expected.erase(key);
        }
        ASSERT_EQ(map.size(), expected.size());
        ASSERT_EQ(map.find(key) != nullptr, expected.contains(key));
        if (step % 200 != 0) continue;
        std::map<std::uint64_t, int> visited;
        map.visit_from(key, [&](std::uint64_t each, int value) {
            EXPECT_TRUE(visited.empty() || visited.rbegin()->first < each);
            return visited.emplace(each, value).second;
        });
        ASSERT_EQ(visited, std::map(expected.lower_bound(key), expected.end()));
    }
}

}  // namespace
}  // namespace walrus
