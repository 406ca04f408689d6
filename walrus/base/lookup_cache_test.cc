#include "walrus/base/lookup_cache.h"

#include <gtest/gtest.h>

#include <map>

namespace walrus {
namespace {

struct Owner {
    std::map<std::uint64_t, int> map;
    LookupCache<std::uint64_t, int> cache;

    int* find(std::uint64_t key) { return cache.find(map, key, key / 2); }
};

TEST(LookupCacheTest, AgreesWithAGrowingMapWhoseKeysShareSlots) {
    Owner owner;
    for (std::uint64_t key = 0; key < 100; ++key) {
        EXPECT_EQ(owner.find(key), nullptr);
        owner.map[key] = 1;
        for (auto& [known, value] : owner.map) ASSERT_EQ(owner.find(known), &value);
    }
    const auto erased = owner.map.extract(99);
    owner.cache.forget(erased.key() / 2);
    EXPECT_EQ(owner.find(99), nullptr);
}

TEST(LookupCacheTest, FollowsItsOwnMapThroughCopiesAndMoves) {
    Owner original;
    original.map[1] = 1;
    const int* const address = original.find(1);
    Owner other = original;
    EXPECT_EQ(other.find(1), &other.map.at(1));
    other = original;
    EXPECT_EQ(other.find(1), &other.map.at(1));
    other = std::move(original);
    EXPECT_EQ(other.find(1), address);
}

}  // namespace
}  // namespace walrus
