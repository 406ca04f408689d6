#include "walrus/node/memory/memory_limit.h"

#include <gtest/gtest.h>
#include <unistd.h>

#include <filesystem>
#include <fstream>
#include <string>

#include "walrus/node/usable_cores.h"

namespace walrus::node {
namespace {

TEST(MetadataLimit, FollowsTheMemoryThatTheBudgetLeaves) {
    const MemoryLimits limits{.physical_bytes = 64U << 24, .data_bytes = 512U << 20};
    EXPECT_EQ(default_metadata_limit_bytes(limits, 256U << 20), 160U << 20);
    EXPECT_EQ(default_metadata_limit_bytes(limits, 128U << 20), 240U << 20);
    EXPECT_EQ(default_metadata_limit_bytes(limits, 1U << 30), 40U << 20);
}

class CgroupLimitTest : public ::testing::Test {
protected:
    ~CgroupLimitTest() override { std::filesystem::remove_all(root_); }

    void write(const std::string& path, const std::string& text) const {
        std::filesystem::create_directories(std::filesystem::path(root_ + path).parent_path());
        std::ofstream(root_ + path) << text << '\n';
    }

    const std::string root_ = ::testing::TempDir() + "walrus-cgroups-" + std::to_string(::getpid());
};

TEST_F(CgroupLimitTest, InVersion2TheLowestLimitOfAllAncestorsCounts) {
    EXPECT_EQ(read_cgroup_memory_limit(root_), std::nullopt);
    write("/proc/self/cgroup", "0::/pods/pod1/broker");
    write("/proc/self/mountinfo", "30 23 0:26 / /sys/fs/cgroup rw shared:4 - cgroup2 cgroup2 rw");
    write("/sys/fs/cgroup/pods/pod1/broker/memory.max", "max");
    EXPECT_EQ(read_cgroup_memory_limit(root_), std::nullopt);
    write("/sys/fs/cgroup/pods/pod1/memory.max", "3000");
    write("/sys/fs/cgroup/pods/memory.max", "2000");
    write("/sys/fs/cgroup/pods/pod2/memory.max", "10");
    EXPECT_EQ(read_cgroup_memory_limit(root_), 2000U);
    write("/sys/fs/cgroup/pods/pod1/broker/memory.high", "1000");
    EXPECT_EQ(read_cgroup_memory_limit(root_), 1000U);
}

TEST_F(CgroupLimitTest, InACgroupNamespaceTheLimitIsAtTheMountPoint) {
    write("/proc/self/cgroup", "0::/");
    write("/proc/self/mountinfo", "30 23 0:26 / /sys/fs/cgroup ro - cgroup2 cgroup rw");
    write("/sys/fs/cgroup/memory.max", "4000");
    EXPECT_EQ(read_cgroup_memory_limit(root_), 4000U);
}

TEST_F(CgroupLimitTest, InVersion1AContainerMayMountOnlyItsPartOfTheHierarchy) {
    write("/proc/self/cgroup", "5:cpu:/other\n4:blkio,memory:/a\\x2db/c1/inner\n0::/");
    write("/proc/self/mountinfo",
          "31 23 0:27 / /sys/fs/cgroup/cpu rw - cgroup cgroup rw,cpu\n"
          "32 23 0:28 /a\\134x2db/c1 /sys/fs/cgroup/memory rw - cgroup cgroup rw,blkio,memory");
    write("/sys/fs/cgroup/memory/memory.limit_in_bytes", "9223372036854771712");
    EXPECT_EQ(read_cgroup_memory_limit(root_), std::nullopt);
    write("/sys/fs/cgroup/memory/inner/memory.limit_in_bytes", "5000");
    EXPECT_EQ(read_cgroup_memory_limit(root_), 5000U);
}

TEST_F(CgroupLimitTest, TheLowestCpuQuotaOfEitherVersionLimitsTheCores) {
    write("/proc/self/cgroup", "6:cpuset:/other\n5:cpu,cpuacct:/pod\n0::/pods/pod");
    write("/proc/self/mountinfo",
          "30 23 0:26 / /v2 rw - cgroup2 cgroup2 rw\n"
          "31 23 0:27 / /v1 rw - cgroup cgroup rw,cpu,cpuacct");
    write("/v2/pods/pod/cpu.max", "max 100000");
    write("/v1/pod/cpu.cfs_quota_us", "-1");
    write("/v1/pod/cpu.cfs_period_us", "100000");
    EXPECT_EQ(default_loops(cgroup_cores(root_)), 16U);
    write("/v2/pods/cpu.max", "550000 100000");
    EXPECT_EQ(cgroup_cores(root_), 6U);
    write("/v1/pod/cpu.cfs_quota_us", "50000");
    EXPECT_EQ(default_loops(cgroup_cores(root_)), 1U);
}

TEST(DefaultMemoryBudgetTest, ItFollowsTheLowestLimit) {
    constexpr std::uint64_t kGibibyte = 1 << 30;
    MemoryLimits limits{.physical_bytes = 64 * kGibibyte};
    EXPECT_EQ(default_memory_budget(limits).bytes, 32 * kGibibyte);
    limits.cgroup_bytes = 16 * kGibibyte;
    EXPECT_EQ(default_memory_budget(limits).bytes, 8 * kGibibyte);
    limits.address_space_bytes = 16 * kGibibyte;
    EXPECT_EQ(default_memory_budget(limits).bytes, 4 * kGibibyte);
    limits.data_bytes = 2 * kGibibyte;
    EXPECT_EQ(default_memory_budget(limits).bytes, kGibibyte);
    EXPECT_EQ(default_memory_budget(limits).origin, "half of RLIMIT_DATA");
    limits.cgroup_bytes = 1;
    EXPECT_EQ(default_memory_budget(limits).bytes, kMinMemoryBudgetBytes);
}

}  // namespace
}  // namespace walrus::node
