// Does the same on a traced disk and on a real ext4 image that is mounted without options.  A copy
// of the mounted image has only what ext4 has sent to its device, which is what a power cut leaves.
#include <fcntl.h>
#include <fmt/format.h>
#include <gtest/gtest.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <cstdio>
#include <functional>

#include "harness/driver/scratch_directory.h"
#include "harness/resilience/crash_points/model_disk.h"
#include "harness/resilience/faultfs/fault_disk.h"

namespace walrus::harness {
namespace {

constexpr std::uint64_t kBlockBytes = FileContent::kPageBytes;
constexpr std::size_t kLargeBytes = 6'000'000;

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
    "sync fresh; echo within the last block >> moved; touch other; sync other",
    "sync moved; truncate -s 10 moved",
    "echo e | dd of=direct oflag=dsync",
    "seq 700000 > large; sync large",
    "seq 800000 > tmp; sync tmp; mv tmp large; sync .",
};

Status run_shell(const std::string& directory, const std::string& command) {
    const auto output =
        run_to_end({.arguments = {"sh", "-ec", "PATH=$PATH:/usr/sbin:/sbin; " + command},
                    .directory = directory},
                   120'000);
    return output ? Status() : output.error();
}

// Returns true if a state of the model has this block of the file.
bool model_has_block(const std::vector<DiskImage>& states, const std::string& path,
                     const FileContent& real, std::uint64_t block) {
    return std::ranges::any_of(states, [&](const DiskImage& state) {
        const auto file = state.find(path);
        return file != state.end() &&
               file->second.content.size() >= std::min(real.size(), (block + 1) * kBlockBytes) &&
               file->second.content.page(block) == real.page(block);
    });
}

// Expects that the model allows the real disk.  The model tries only some combinations of written
// and unwritten blocks, so the names and each block may come from different states.
void expect_allowed(const std::vector<DiskImage>& states, const DiskImage& real) {
    EXPECT_TRUE(std::ranges::any_of(states, [&](const DiskImage& state) {
        return std::ranges::equal(state, real,
                                  [](const auto& a, const auto& b) { return a.first == b.first; });
    })) << "no state has the real names";
    for (const auto& entry : real) {
        const std::string& path = entry.first;
        const FileContent& content = entry.second.content;
        EXPECT_TRUE(std::ranges::any_of(states, [&](const DiskImage& state) {
            return state.contains(path) && state.at(path).content.size() <= content.size();
        })) << fmt::format("every state has more than {} bytes of {}", content.size(), path);
        for (std::uint64_t block = 0; block * kBlockBytes < content.size(); ++block)
            ASSERT_TRUE(model_has_block(states, path, content, block))
                << fmt::format("no state has block {} of {}", block, path);
    }
}

class RealExt4 : public ::testing::Test {
protected:
    using Action = std::function<void(const std::string& directory)>;

    void SetUp() override {
        ASSERT_TRUE(run_shell(top_, "mkdir traced real copy"));
        auto traced = FaultDisk::mount(top_ + "/traced");
        if (!traced) GTEST_SKIP() << traced.error().message;
        traced_ = std::move(*traced);
        const Status mounted = run_shell(top_,
                                         "mkfs.ext4 -q -b 4096 image 64M; mount -o loop image "
                                         "real; rmdir real/lost+found; sync real");
        if (!mounted) GTEST_SKIP() << "cannot mount an ext4 image: " << mounted.error().message;
        is_mounted_ = true;
        const auto root = write_image({}, top_ + "/traced");
        ASSERT_TRUE(root);
        ids_ = *root;
    }
    void TearDown() override { EXPECT_TRUE(!is_mounted_ || run_shell(top_, "umount real")); }

    // Does the action on both disks.  Stores the result of a real power cut in `survived_`, and
    // expects that the model allows it.
    void act_and_cut(const Action& action) {
        const auto trace = make_memory_file();
        ASSERT_TRUE(trace && traced_->start_trace(*trace, std::nullopt));
        action(top_ + "/traced");
        std::vector<DiskCall> calls = decode_calls(read_descriptor(*trace));
        identify_files(calls, ids_, next_id_);
        for (const DiskCall& call : calls) model_.apply(call);
        std::vector<DiskImage> states;
        for (const Crash& crash : model_.power_cuts(calls.back()))
            states.push_back(model_.image(crash));
        action(top_ + "/real");
        // A frozen file system would be synced, so the copy is repeated until the device is quiet.
        ASSERT_TRUE(run_shell(top_,
                              "until rm -f cut; cp image cut; cmp -s image cut; do :; done; "
                              "mount -o loop cut copy"));
        auto survived = read_image(top_ + "/copy");
        ASSERT_TRUE(run_shell(top_, "umount copy") && survived);
        survived_ = std::move(*survived);
        EXPECT_EQ(image_digest(*read_image(top_ + "/real")), image_digest(model_.image({})));
        expect_allowed(states, survived_);
    }

    // Repeats an action that leaves "log" unsynced until real ext4 has zeros in that file.  They
    // need a commit of the journal that overtakes the write-back.  Returns false if none did.
    bool finds_zeros(const Action& action) {
        constexpr int kAttempts = 6;
        for (int attempt = 0; attempt < kAttempts && !HasFailure(); ++attempt) {
            act_and_cut([&](const std::string& directory) {
                ASSERT_TRUE(run_shell(directory, "rm -f log other; echo old > log; sync log ."));
                action(directory);
            });
            const FileContent& log = survived_["log"].content;
            if (log.pages(0, log.size()).size() * kBlockBytes < log.size()) return true;
        }
        return false;
    }

    const ScratchDirectory scratch_;
    const std::string top_ = scratch_.path();
    std::unique_ptr<FaultDisk> traced_;
    bool is_mounted_ = false;
    FileIds ids_;
    std::uint64_t next_id_ = kRootFileId + 1;
    ModelDisk model_{DiskModel::kExt4, {}};
    DiskImage survived_;
};

TEST_F(RealExt4, KeepsAtLeastWhatTheModelKeepsAndLosesWhatItLoses) {
    int exact_losses = 0;
    for (const char* command : kExt4Commands) {
        SCOPED_TRACE(command);
        ASSERT_NO_FATAL_FAILURE(act_and_cut(
            [&](const std::string& directory) { ASSERT_TRUE(run_shell(directory, command)); }));
        // The journal's timer or another program's sync() may write more in some commands.
        const std::uint64_t real = image_digest(survived_);
        if (real != image_digest(model_.image({})) &&
            real == image_digest(model_.image({Crash::Kind::kLoseAll})))
            ++exact_losses;
    }
    RecordProperty("exact_losses", exact_losses);
    EXPECT_GT(exact_losses, 0);
}

TEST_F(RealExt4, ALargeFileThatReplacesAnotherWithoutASyncCanReadAsZeros) {
    const bool found = finds_zeros([](const std::string& directory) {
        const auto parent = open_file(directory, O_RDONLY);
        const auto next = open_file(directory + "/next", O_WRONLY | O_CREAT);
        ASSERT_TRUE(parent && next && write_all(next->get(), std::string(kLargeBytes, 'n')));
        ASSERT_EQ(::renameat(parent->get(), "next", parent->get(), "log"), 0);
        ASSERT_EQ(::fsync(parent->get()), 0);
    });
    if (!found && !HasFailure()) GTEST_SKIP() << "the write-back always preceded the commit";
}

TEST_F(RealExt4, ALargeAppendCanReadAsZerosDuringItsWriteBack) {
    const bool found = finds_zeros([](const std::string& directory) {
        const auto log = open_file(directory + "/log", O_WRONLY | O_APPEND);
        const auto other = open_file(directory + "/other", O_WRONLY | O_CREAT);
        ASSERT_TRUE(log && other && write_all(log->get(), std::string(kLargeBytes, 'n')));
        // This starts the write-back as the kernel's timer would.  The other file's sync commits
        // the journal.
        ASSERT_EQ(::sync_file_range(log->get(), 0, 0, SYNC_FILE_RANGE_WRITE), 0);
        ASSERT_EQ(::fsync(other->get()), 0);
    });
    if (!found && !HasFailure()) GTEST_SKIP() << "the write-back always preceded the commit";
}

}  // namespace

}  // namespace walrus::harness
