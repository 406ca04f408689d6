// Runs the same commands on a traced disk and on a real ext4 image.  A copy of the mounted image
// has only what ext4 has sent to its device, which is what a power cut leaves.
#include <fcntl.h>
#include <gtest/gtest.h>
#include <sys/stat.h>
#include <unistd.h>

#include <filesystem>

#include "harness/driver/scratch_directory.h"
#include "harness/resilience/crash_points/model_disk.h"
#include "harness/resilience/faultfs/fault_disk.h"

namespace walrus::harness {
namespace {

// Each command leaves some changes unsynced, or syncs one thing and thereby maybe others.
constexpr const char* kExt4Commands[] = {
    "seq 3000 > log; sync log",
    "echo a > unsynced; mkdir sub; echo b > sub/new; sync -d sub/new",
    "sync unsynced; rm unsynced",
    "printf XX | dd of=log conv=notrunc,fdatasync",
    "echo more >> log; sync -d log",
    "seq 2000 >> log",
    "sync log; mv log moved; sync sub/new",
    "ln moved link; truncate -s 100 sub/new; sync .",
    "echo c > tmp; mv tmp fresh; sync .",
    "sync fresh; echo d > tmp; mv tmp fresh; sync .",
    "truncate -s 10 moved",
    "echo e | dd of=direct oflag=dsync",
};

Status run_shell(const std::string& directory, const std::string& command) {
    const auto output =
        run_to_end({.arguments = {"sh", "-ec", "PATH=$PATH:/usr/sbin:/sbin; " + command},
                    .directory = directory},
                   120'000);
    return output ? Status() : output.error();
}

TEST(RealExt4, KeepsAtLeastWhatTheModelKeepsAndLosesWhatItLoses) {
    const ScratchDirectory scratch;
    const std::string& top = scratch.path();
    ASSERT_TRUE(run_shell(top, "mkdir traced real copy"));
    const auto traced = FaultDisk::mount(top + "/traced");
    if (!traced) GTEST_SKIP() << traced.error().message;
    // With dioread_nolock, auto_da_alloc starts the write before a rename but does not wait for it.
    const Status mounted =
        run_shell(top,
                  "mkfs.ext4 -q -b 4096 -O ^fast_commit image 16M; mount -o "
                  "loop,commit=600,dioread_lock image real; rmdir real/lost+found; sync real");
    if (!mounted) GTEST_SKIP() << "cannot mount an ext4 image: " << mounted.error().message;
    const auto trace = make_memory_file();
    const auto root = write_image({}, top + "/traced");
    ASSERT_TRUE(trace && root);
    FileIds ids = *root;
    std::uint64_t next_id = kRootFileId + 1;
    ModelDisk model(DiskModel::kExt4, {});
    int exact_losses = 0;
    for (const char* command : kExt4Commands) {
        SCOPED_TRACE(command);
        ASSERT_TRUE((*traced)->start_trace(*trace, std::nullopt));
        ASSERT_TRUE(run_shell(top + "/traced", command));
        std::vector<DiskCall> calls = decode_calls(read_descriptor(*trace));
        identify_files(calls, ids, next_id);
        for (const DiskCall& call : calls) model.apply(call);
        ASSERT_TRUE(run_shell(top + "/real", command));
        ASSERT_TRUE(run_shell(top, "rm -f cut; cp image cut; mount -o loop cut copy"));
        const auto survived = read_image(top + "/copy");
        ASSERT_TRUE(run_shell(top, "umount copy") && survived);
        const std::uint64_t cached = image_digest(model.image({}));
        EXPECT_EQ(image_digest(*read_image(top + "/real")), cached);
        // Another program's sync() may write back more, so any state of the model is right.
        std::set<std::uint64_t> allowed;
        for (const Crash& crash : model.power_cuts(calls.back()))
            allowed.insert(image_digest(model.image(crash)));
        const std::uint64_t real = image_digest(*survived);
        EXPECT_TRUE(allowed.contains(real));
        if (real != cached && real == image_digest(model.image({Crash::Kind::kLoseAll})))
            ++exact_losses;
    }
    RecordProperty("exact_losses", exact_losses);
    EXPECT_GT(exact_losses, 0);
    EXPECT_TRUE(run_shell(top, "umount real"));
}

}  // namespace

}  // namespace walrus::harness
