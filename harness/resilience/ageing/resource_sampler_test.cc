#include "harness/resilience/resource_sampler.h"

#include <gtest/gtest.h>
#include <sys/mman.h>
#include <unistd.h>

#include <filesystem>

#include "harness/driver/scratch_directory.h"

namespace walrus::harness {
namespace {

TEST(ResourceSampler, AnonymousMemoryCountsPagesInUse) {
    constexpr std::size_t kMappedBytes = 32 << 20;
    const std::uint64_t before = anonymous_memory_bytes(::getpid()).value();
    void* memory = ::mmap(nullptr, kMappedBytes, PROT_READ | PROT_WRITE,
                          MAP_PRIVATE | MAP_ANONYMOUS | MAP_POPULATE, -1, 0);
    ASSERT_NE(memory, MAP_FAILED);
    EXPECT_GT(anonymous_memory_bytes(::getpid()).value(), before + kMappedBytes / 2);
    ::munmap(memory, kMappedBytes);
    EXPECT_FALSE(anonymous_memory_bytes(0));
}

TEST(ResourceSampler, DiskUseIncludesSubdirectoriesButNotHoles) {
    const ScratchDirectory directory;
    const std::string file = directory.path() + "/a/b/file";
    std::filesystem::create_directories(directory.path() + "/a/b");
    ASSERT_TRUE(write_whole_file(file, std::string(1 << 20, 'x')));
    std::filesystem::resize_file(file, 64 << 20);
    EXPECT_GE(allocated_bytes(directory.path()), 1U << 20);
    EXPECT_LT(allocated_bytes(directory.path()), 8U << 20);
    EXPECT_EQ(allocated_bytes(directory.path() + "/missing"), 0U);
}

}  // namespace
}  // namespace walrus::harness
