#include "walrus/client/group_listing.h"

#include <gtest/gtest.h>

#include "walrus/base/crc32c.h"

namespace walrus::client {
namespace {

// The rule is that of spec/coordinators.md.
TEST(CoordinatorProbes, EachCoordinatorLogHasOneProbe) {
    const std::vector<std::string> probes = coordinator_probes();
    ASSERT_EQ(probes.size(), 64U);
    for (std::size_t i = 0; i < probes.size(); ++i) {
        EXPECT_FALSE(probes[i].empty());
        EXPECT_EQ(crc32c(as_bytes(probes[i])) % 64, i) << probes[i];
    }
}

}  // namespace
}  // namespace walrus::client
