#include "harness/resilience/faultfs/node_disks.h"

#include <fcntl.h>
#include <gtest/gtest.h>
#include <unistd.h>

#include "harness/driver/scratch_directory.h"

namespace walrus::harness {
namespace {

// Leaves the file "log" with a synced start and an unsynced end.
void write_half_synced_log(const std::string& directory) {
    const auto log = open_file(directory + "/log", O_WRONLY | O_CREAT);
    ASSERT_TRUE(log && write_all(log->get(), std::string(4096, 's')));
    ASSERT_EQ(::fsync(log->get()), 0);
    ASSERT_TRUE(write_all(log->get(), "unsynced"));
}

TEST(NodeDisks, APowerCutLeavesOnlyTheSyncedDataOnTheVolumeOfOneNode) {
    if (const Status present = Volume::check_present(); !present)
        GTEST_SKIP() << present.error().message;
    const ScratchDirectory scratch;
    std::vector<NodePlace> places(2);
    const auto disks = NodeDisks::create(scratch.path(), 1, places);
    ASSERT_TRUE(disks && (*disks)->mount_volumes(32 << 20));
    for (const NodePlace& place : places) write_half_synced_log(place.data);
    const Status cut = (*disks)->cut_power(0);
    ASSERT_TRUE(cut) << cut.error().message;
    EXPECT_EQ(read_whole_file(places[0].data + "/log").value_or("").size(), 4096U);
    EXPECT_EQ(read_whole_file(places[1].data + "/log").value_or("").size(), 4104U);
}

}  // namespace

}  // namespace walrus::harness
