// The real thing: a FUSE mount.  Where that is not allowed, every test says so and is skipped.
#include "harness/resilience/faultfs/fault_disk.h"

#include <fcntl.h>
#include <gtest/gtest.h>
#include <sys/file.h>
#include <sys/mman.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/uio.h>
#include <sys/un.h>
#include <unistd.h>

#include <cerrno>
#include <cstring>
#include <filesystem>
#include <future>
#include <set>
#include <string>
#include <thread>

#include "harness/driver/scratch_directory.h"

namespace walrus::harness {
namespace {

namespace fs = std::filesystem;

class FaultDiskTest : public ::testing::Test {
protected:
    void SetUp() override {
        auto disk = FaultDisk::mount(scratch_.path());
        if (!disk && disk.error().code == Errc::kUnsupported)
            GTEST_SKIP() << "NO FAULT DISK HERE: " << disk.error().message;
        ASSERT_TRUE(disk) << disk.error().message;
        disk_ = std::move(*disk);
        ASSERT_TRUE(fs::create_directory(data()));
    }

    std::string data() const { return scratch_.path() + "/data"; }
    std::string path(const std::string& name) const { return data() + "/" + name; }

    // A file with a durable name and durable content.
    void make_durable(const std::string& name, const std::string& content) {
        const FileDescriptor file = open(name, O_RDWR | O_CREAT);
        write(file, content, 0);
        ASSERT_EQ(::fsync(file.get()), 0);
        sync_names();
    }
    void sync_names() {
        const FileDescriptor directory(::open(data().c_str(), O_RDONLY | O_DIRECTORY));
        ASSERT_EQ(::fsync(directory.get()), 0);
    }
    FileDescriptor open(const std::string& name, int flags) {
        FileDescriptor file(::open(path(name).c_str(), flags, 0644));
        EXPECT_TRUE(file.valid()) << std::strerror(errno);
        return file;
    }
    static void write(const FileDescriptor& file, const std::string& text, off_t at) {
        ASSERT_EQ(::pwrite(file.get(), text.data(), text.size(), at),
                  static_cast<ssize_t>(text.size()));
    }
    std::string content(const std::string& name) {
        return read_whole_file(path(name)).value_or("(not there)");
    }
    void lose_power(std::uint64_t torn_bytes = 0) {
        const auto lost =
            disk_->cut_power({.directory = data(), .torn_bytes = torn_bytes, .seed = 7});
        ASSERT_TRUE(lost) << lost.error().message;
    }

    ScratchDirectory scratch_;
    std::unique_ptr<FaultDisk> disk_;
};

// Only this mask makes the kernel send FUSE_STATX.  The build of libfuse decides who replies.
TEST_F(FaultDiskTest, ARequestForTheCreationTimeGetsAReply) {
    make_durable("log", "abc");
    struct statx attributes {};
    ASSERT_EQ(::statx(AT_FDCWD, path("log").c_str(), 0, STATX_SIZE | STATX_BTIME, &attributes), 0);
    EXPECT_EQ(attributes.stx_size, 3U);
}

TEST_F(FaultDiskTest, ACutReportsEachChangeUnderItsPresentName) {
    ASSERT_TRUE(fs::create_directory(path("old")));
    make_durable("old/log", std::string(8192, 'a'));
    write(open("old/log", O_RDWR), "b", 5000);
    fs::rename(path("old"), path("new"));
    const auto cut = disk_->cut_power({.directory = data()});
    ASSERT_TRUE(cut);
    ASSERT_EQ(cut->files.size(), 1U);
    EXPECT_EQ(cut->files[0].path, "new/log");
    EXPECT_EQ(cut->files[0].discarded.at(0).begin, 4096U);
    EXPECT_EQ(cut->files[0].discarded_bytes(), 4096U);
    EXPECT_TRUE(cut->files[0].sync.ago_ns);
    ASSERT_EQ(cut->changes.size(), 2U);
    EXPECT_EQ(cut->changes[0].path, "new/log");
    EXPECT_FALSE(cut->changes[0].directory_sync.ago_ns);
    EXPECT_EQ(cut->changes[1].new_path, "new");
    EXPECT_EQ(cut->changes[1].directory, ".");
    EXPECT_TRUE(cut->changes[1].directory_sync.ago_ns);
}

TEST_F(FaultDiskTest, OnExt4TheSyncOfANewFileCommitsTheEarlierNamesOfItsNodeOnly) {
    ASSERT_TRUE(disk_->set_model(DiskModel::kExt4));
    open("earlier", O_RDWR | O_CREAT);
    ASSERT_EQ(::fsync(open("log", O_RDWR | O_CREAT).get()), 0);
    open("later", O_RDWR | O_CREAT);
    ASSERT_EQ(::fsync(open("../other-node", O_RDWR | O_CREAT).get()), 0);
    lose_power();
    EXPECT_TRUE(fs::exists(path("earlier")));
    EXPECT_TRUE(fs::exists(path("log")));
    EXPECT_FALSE(fs::exists(path("later")));
}

TEST_F(FaultDiskTest, OnExt4AnUnsyncedFileThatReplacesAnotherKeepsOnlyItsSize) {
    ASSERT_TRUE(disk_->set_model(DiskModel::kExt4));
    make_durable("log", "old");
    write(open("next", O_RDWR | O_CREAT), std::string(5000, 'n'), 0);
    fs::rename(path("next"), path("log"));
    sync_names();
    lose_power();
    EXPECT_TRUE(content("log") == std::string(5000, 0));
}

TEST_F(FaultDiskTest, OnExt4ATornAppendHasWholeBlocksOfZeros) {
    ASSERT_TRUE(disk_->set_model(DiskModel::kExt4));
    make_durable("log", "");
    write(open("log", O_RDWR), std::string(4 << 20, 'n'), 0);
    lose_power(512);
    const std::string log = content("log");
    std::set<std::string> blocks;
    for (std::size_t at = 0; at < log.size(); at += 4096) blocks.insert(log.substr(at, 4096));
    EXPECT_TRUE(blocks == std::set({std::string(4096, 0), std::string(4096, 'n')}));
}

TEST_F(FaultDiskTest, APosixCutSaysWhichNamesExt4WouldHaveKept) {
    ASSERT_EQ(::fsync(open("log", O_RDWR | O_CREAT).get()), 0);
    open("later", O_RDWR | O_CREAT);
    const auto cut = disk_->cut_power({.directory = data()});
    ASSERT_TRUE(cut);
    ASSERT_EQ(cut->changes.size(), 2U);
    EXPECT_TRUE(cut->changes[0].is_kept_by_ext4);
    EXPECT_FALSE(cut->changes[1].is_kept_by_ext4);
}

TEST_F(FaultDiskTest, PreallocatedAndZeroFilledFilesTakeNoSpace) {
    make_durable("log", "old");
    ASSERT_EQ(::fallocate(open("log", O_RDWR).get(), 0, 0, 8 << 20), 0);
    write(open("log", O_RDWR), std::string(4 << 20, 0), 0);
    struct stat attributes {};
    ASSERT_EQ(::stat(path("log").c_str(), &attributes), 0);
    EXPECT_LT(attributes.st_blocks, 64);
    EXPECT_TRUE(content("log") == std::string(8 << 20, 0));
    lose_power();
    EXPECT_EQ(content("log"), "old");
}

TEST_F(FaultDiskTest, AnAppendIsTornAtSectorBoundariesAndItsSyncedStartIsNotReported) {
    make_durable("log", std::string(416, 'a'));
    write(open("log", O_RDWR), std::string(100'000, 'b'), 416);
    const auto cut = disk_->cut_power({.directory = data(), .torn_bytes = 512, .seed = 7});
    ASSERT_TRUE(cut);
    const std::string left = content("log");
    ASSERT_GT(left.size(), 2048U);
    for (std::size_t at = 417; at < left.size(); ++at)
        ASSERT_TRUE(at % 512 == 0 || left[at] == left[at - 1]) << at;
    EXPECT_GE(cut->files.at(0).discarded.at(0).begin, 416U);
}

TEST_F(FaultDiskTest, AHoleIsNotDiscardedDataAndAReplacedFileIsMarked) {
    make_durable("index", "");
    fs::resize_file(path("index"), 10 << 20);
    write(open("new", O_RDWR | O_CREAT), "x", 0);
    fs::rename(path("new"), path("index"));
    const auto cut = disk_->cut_power({.directory = data()});
    ASSERT_TRUE(cut);
    ASSERT_EQ(cut->files.size(), 2U);
    for (const UnsyncedFile& file : cut->files)
        EXPECT_EQ(file.discarded_bytes(), file.was_removed ? 0U : 1U);
}

TEST_F(FaultDiskTest, WhatIsWrittenIsReadWhetherSyncedOrNot) {
    make_durable("a", "durable");
    write(open("a", O_RDWR), "changed", 0);
    EXPECT_EQ(content("a"), "changed");
}

TEST_F(FaultDiskTest, DirectoriesListWhatIsInThem) {
    make_durable("a", "1");
    make_durable("b", "2");
    ASSERT_TRUE(fs::create_directory(path("sub")));
    ASSERT_EQ(::unlink(path("a").c_str()), 0);
    std::set<std::string> names;
    for (const auto& entry : fs::directory_iterator(data())) names.insert(entry.path().filename());
    EXPECT_EQ(names, (std::set<std::string>{"b", "sub"}));
    names.clear();
    for (const auto& entry : fs::directory_iterator(scratch_.path()))
        names.insert(entry.path().filename());
    EXPECT_EQ(names, std::set<std::string>{"data"}) << "removed files wait where nobody sees them";
}

TEST_F(FaultDiskTest, AWriteWithoutASyncIsLostAndOneWithItIsNot) {
    make_durable("synced", "old");
    make_durable("unsynced", "old");
    {
        const FileDescriptor synced = open("synced", O_RDWR);
        write(synced, "newer", 0);
        ASSERT_EQ(::fdatasync(synced.get()), 0);
        write(open("unsynced", O_RDWR), "newer", 0);
    }
    lose_power();
    EXPECT_EQ(content("synced"), "newer");
    EXPECT_EQ(content("unsynced"), "old");
}

TEST_F(FaultDiskTest, AWriteThatAsksForDurabilityIsDurable) {
    make_durable("dsync", "----");
    make_durable("rwf", "----");
    write(open("dsync", O_RDWR | O_DSYNC), "sync", 0);
    {
        const FileDescriptor file = open("rwf", O_RDWR);
        iovec piece{.iov_base = const_cast<char*>("sync"), .iov_len = 4};
        ASSERT_EQ(::pwritev2(file.get(), &piece, 1, 0, RWF_DSYNC), 4);
    }
    lose_power();
    EXPECT_EQ(content("dsync"), "sync");
    EXPECT_EQ(content("rwf"), "sync");
}

// How the engine writes.
TEST_F(FaultDiskTest, ADirectWriteIsDurableOnlyIfItAsksForIt) {
    constexpr std::size_t kBlock = 4096;
    make_durable("direct", std::string(2 * kBlock, '-'));
    void* memory = nullptr;
    ASSERT_EQ(::posix_memalign(&memory, kBlock, kBlock), 0);
    std::memset(memory, 'x', kBlock);
    {
        const FileDescriptor file = open("direct", O_RDWR | O_DIRECT);
        iovec piece{.iov_base = memory, .iov_len = kBlock};
        EXPECT_EQ(::pwritev2(file.get(), &piece, 1, 0, RWF_DSYNC), ssize_t{kBlock});
        EXPECT_EQ(::pwritev2(file.get(), &piece, 1, kBlock, 0), ssize_t{kBlock});
    }
    std::free(memory);
    // The second one is part of the first one's file, and not of its sync.
    lose_power();
    EXPECT_EQ(content("direct"), std::string(kBlock, 'x') + std::string(kBlock, '-'));
}

TEST_F(FaultDiskTest, AMappingIsAFileLikeAnyOther) {
    make_durable("ring", std::string(4096, '-'));
    {
        const FileDescriptor file = open("ring", O_RDWR);
        void* at = ::mmap(nullptr, 4096, PROT_READ | PROT_WRITE, MAP_SHARED, file.get(), 0);
        ASSERT_NE(at, MAP_FAILED) << std::strerror(errno);
        std::memset(at, 'x', 4096);
        ::munmap(at, 4096);
    }
    EXPECT_EQ(content("ring"), std::string(4096, 'x'));
    lose_power();
    EXPECT_EQ(content("ring"), std::string(4096, '-'));
}

TEST_F(FaultDiskTest, ASizeThatWasNotSyncedComesBack) {
    make_durable("longer", "abc");
    make_durable("shorter", "abcdef");
    write(open("longer", O_RDWR), "defghi", 3);
    ASSERT_EQ(::truncate(path("shorter").c_str(), 2), 0);
    write(open("shorter", O_RDWR), "xyz", 1);
    EXPECT_EQ(content("shorter"), "axyz");
    lose_power();
    EXPECT_EQ(content("longer"), "abc");
    EXPECT_EQ(content("shorter"), "abcdef");
}

TEST_F(FaultDiskTest, NamesAreDurableWhenTheirDirectoryWasSynced) {
    make_durable("kept", "1");
    make_durable("renamed", "2");
    make_durable("replaced", "3");
    make_durable("removed", "4");
    {
        const FileDescriptor fresh = open("fresh", O_RDWR | O_CREAT);
        write(fresh, "5", 0);
        ASSERT_EQ(::fsync(fresh.get()), 0);
    }
    fs::rename(path("renamed"), path("replaced"));
    fs::remove(path("removed"));
    lose_power();
    EXPECT_EQ(content("kept"), "1");
    EXPECT_EQ(content("renamed"), "2");
    EXPECT_EQ(content("replaced"), "3");
    EXPECT_EQ(content("removed"), "4");
    EXPECT_FALSE(fs::exists(path("fresh"))) << "its content was synced, its name was not";

    fs::rename(path("renamed"), path("replaced"));
    fs::remove(path("removed"));
    sync_names();
    lose_power();
    EXPECT_EQ(content("replaced"), "2");
    EXPECT_FALSE(fs::exists(path("renamed")));
    EXPECT_FALSE(fs::exists(path("removed")));
}

// Redis writes its append-only file in this way.
TEST_F(FaultDiskTest, AFileThatIsMovedIntoASyncedDirectorySurvivesWithThatDirectory) {
    ASSERT_TRUE(fs::create_directory(path("inner")));
    const FileDescriptor file = open("first", O_RDWR | O_CREAT);
    write(file, "durable", 0);
    ASSERT_EQ(::fsync(file.get()), 0);
    fs::rename(path("first"), path("second"));
    fs::rename(path("second"), path("inner/last"));
    ASSERT_EQ(::fsync(open("inner", O_RDONLY | O_DIRECTORY).get()), 0);
    lose_power();
    EXPECT_EQ(content("inner/last"), "durable");
    EXPECT_EQ(content("first"), "(not there)");
}

TEST_F(FaultDiskTest, AnUnsyncedNameIsLostAlsoAfterItsDirectoryWasRenamed) {
    ASSERT_TRUE(fs::create_directory(path("before")));
    write(open("before/a", O_RDWR | O_CREAT), "lost", 0);
    fs::rename(path("before"), path("after"));
    sync_names();
    lose_power();
    EXPECT_TRUE(fs::is_empty(path("after")));
}

TEST_F(FaultDiskTest, ATornWriteSurvivesInSectors) {
    constexpr std::size_t kSize = 64 << 10;
    constexpr std::size_t kSector = 512;
    make_durable("torn", std::string(kSize, '-'));
    write(open("torn", O_RDWR), std::string(kSize, 'x'), 0);
    lose_power(kSector);
    const std::string left = content("torn");
    ASSERT_EQ(left.size(), kSize);
    std::size_t survived = 0;
    for (std::size_t at = 0; at < kSize; at += kSector) {
        const std::string sector = left.substr(at, kSector);
        EXPECT_EQ(sector, std::string(kSector, sector.front())) << "a sector is there or not";
        survived += sector.front() == 'x' ? 1 : 0;
    }
    EXPECT_GT(survived, kSize / kSector / 4);
    EXPECT_LT(survived, kSize / kSector * 3 / 4);
}

TEST_F(FaultDiskTest, OnlyTheDirectoryThatLosesPowerLosesAnything) {
    make_durable("a", "old");
    const std::string other = scratch_.path() + "/other";
    ASSERT_TRUE(write_whole_file(other, "unsynced"));
    write(open("a", O_RDWR), "new", 0);
    lose_power();
    EXPECT_EQ(content("a"), "old");
    EXPECT_EQ(read_whole_file(other).value_or(""), "unsynced");
}

TEST_F(FaultDiskTest, LinksSurviveOnlyIfTheirDirectoryWasSynced) {
    make_durable("a", "old");
    fs::create_hard_link(path("a"), path("hard"));
    fs::create_symlink("hard", path("soft"));
    write(open("a", O_RDWR), "new", 0);
    fs::remove(path("a"));
    EXPECT_EQ(fs::hard_link_count(path("hard")), 1U);
    ASSERT_EQ(::fsync(open("soft", O_RDONLY).get()), 0);
    sync_names();
    fs::create_hard_link(path("hard"), path("late-hard"));
    fs::create_symlink("hard", path("late-soft"));
    lose_power();
    EXPECT_EQ(content("soft"), "new");
    EXPECT_FALSE(fs::exists(path("late-hard")));
    EXPECT_FALSE(fs::is_symlink(path("late-soft")));
}

TEST_F(FaultDiskTest, SyncAndSyncfsCoverTheCallersNodeAndNoOther) {
    const std::string other = scratch_.path() + "/other";
    ASSERT_TRUE(fs::create_directory(other));
    ASSERT_TRUE(write_whole_file(other + "/a", "unsynced"));
    disk_->set_node_process(0, ::getpid());
    ASSERT_TRUE(disk_->set_node_directory(0, data()));
    ASSERT_TRUE(write_whole_file(path("a"), "syncfs"));
    ASSERT_EQ(::syncfs(open("a", O_RDONLY).get()), 0);
    lose_power();
    ASSERT_TRUE(write_whole_file(path("b"), "sync"));
    ::sync();
    ASSERT_TRUE(write_whole_file(path("c"), "another file system was synced"));
    ASSERT_EQ(::syncfs(FileDescriptor(::open("/proc", O_RDONLY)).get()), 0);
    lose_power();
    ASSERT_TRUE(disk_->cut_power({.directory = other}));
    EXPECT_EQ(content("a"), "syncfs");
    EXPECT_EQ(content("b"), "sync");
    EXPECT_FALSE(fs::exists(path("c")));
    EXPECT_TRUE(fs::is_empty(other));
}

TEST_F(FaultDiskTest, MsyncAndSyncfsMakeAMappingDurable) {
    for (const std::string call : {"msync", "syncfs"}) {
        make_durable(call, "--");
        FileDescriptor file = open(call, O_RDWR);
        void* mapping = ::mmap(nullptr, 2, PROT_READ | PROT_WRITE, MAP_SHARED, file.get(), 0);
        ASSERT_NE(mapping, MAP_FAILED);
        std::memset(mapping, 'x', 1);
        EXPECT_EQ(call == "msync" ? ::msync(mapping, 2, MS_SYNC) : ::syncfs(file.get()), 0);
        std::memset(mapping, 'y', 2);
        ::munmap(mapping, 2);
        file.reset();
        lose_power();
        EXPECT_EQ(content(call), "x-") << call;
    }
}

TEST_F(FaultDiskTest, AnExchangeOfTwoNamesIsRevertedUnlessItWasSynced) {
    make_durable("a", "1");
    make_durable("b", "2");
    for (const bool is_synced : {false, true}) {
        ASSERT_EQ(
            ::renameat2(AT_FDCWD, path("a").c_str(), AT_FDCWD, path("b").c_str(), RENAME_EXCHANGE),
            0);
        if (is_synced) sync_names();
        lose_power();
        EXPECT_EQ(content("a") + content("b"), is_synced ? "21" : "12");
    }
}

TEST_F(FaultDiskTest, ADescriptorStaysUsableAfterARenameOrAnUnlink) {
    ASSERT_TRUE(fs::create_directory(path("before")));
    const FileDescriptor directory = open("before", O_RDONLY);
    fs::rename(path("before"), path("after"));
    make_durable("after/a", "kept");
    ASSERT_EQ(::fsync(directory.get()), 0);
    const FileDescriptor file = open("temporary", O_RDWR | O_CREAT);
    fs::remove(path("temporary"));
    struct stat attributes {};
    EXPECT_EQ(::fstat(file.get(), &attributes), 0);
    lose_power();
    EXPECT_EQ(content("after/a"), "kept");
}

TEST_F(FaultDiskTest, ARemovedTreeReturnsUnlessItsParentWasSynced) {
    ASSERT_TRUE(fs::create_directory(path("tree")));
    make_durable("tree/a", "leaf");
    ASSERT_EQ(::fsync(open("tree", O_RDONLY).get()), 0);
    EXPECT_EQ(::rmdir(path("tree").c_str()), -1);
    for (const bool is_synced : {false, true}) {
        fs::remove_all(path("tree"));
        if (is_synced) sync_names();
        lose_power();
        EXPECT_EQ(content("tree/a"), is_synced ? "(not there)" : "leaf");
    }
}

TEST_F(FaultDiskTest, SocketsFifosLocksTimesAndPreallocationWork) {
    const FileDescriptor directory = open(".", O_RDONLY);
    const FileDescriptor socket(::socket(AF_UNIX, SOCK_STREAM, 0));
    sockaddr_un address{.sun_family = AF_UNIX, .sun_path = {}};
    std::snprintf(address.sun_path, sizeof address.sun_path, "/proc/self/fd/%d/socket",
                  directory.get());
    EXPECT_EQ(::bind(socket.get(), reinterpret_cast<sockaddr*>(&address), sizeof address), 0);
    EXPECT_EQ(::mkfifo(path("fifo").c_str(), 0600), 0);
    const FileDescriptor file = open("a", O_RDWR | O_CREAT);
    EXPECT_EQ(::lockf(file.get(), F_TLOCK, 0), 0);
    EXPECT_EQ(::flock(file.get(), LOCK_EX), 0);
    EXPECT_EQ(::flock(open("a", O_RDWR).get(), LOCK_EX | LOCK_NB), -1);
    EXPECT_EQ(::fallocate(file.get(), 0, 0, 8192), 0);
    EXPECT_EQ(fs::file_size(path("a")), 8192U);
    const auto earlier = fs::last_write_time(path("a")) - std::chrono::hours(1);
    fs::last_write_time(path("a"), earlier);
    EXPECT_TRUE(fs::last_write_time(path("a")) == earlier);
    lose_power();
    EXPECT_TRUE(fs::is_empty(data()));
}

TEST_F(FaultDiskTest, AnotherUserOwnsItsFilesAndCannotWriteThoseOfOthers) {
    constexpr uid_t kUser = 4321;
    if (::geteuid() != 0) GTEST_SKIP() << "only root can switch users";
    make_durable("roots", "1");
    ASSERT_EQ(::chown(data().c_str(), kUser, kUser), 0);
    const FileDescriptor directory = open(".", O_RDONLY);
    ASSERT_EQ(::seteuid(kUser), 0);
    const FileDescriptor own(::openat(directory.get(), "own", O_RDWR | O_CREAT, 0600));
    const FileDescriptor foreign(::openat(directory.get(), "roots", O_RDWR));
    ASSERT_EQ(::seteuid(0), 0);
    struct stat attributes {};
    ASSERT_EQ(::fstat(own.get(), &attributes), 0);
    EXPECT_EQ(attributes.st_uid, kUser);
    EXPECT_FALSE(foreign.valid());
}

TEST_F(FaultDiskTest, NothingBecomesDurableOnceSyncsAreStalled) {
    make_durable("a", "old");
    ASSERT_TRUE(disk_->stall_syncs(data()));
    write(open("a", O_RDWR), "new", 0);
    // A rule without a delay counts the sync, which then stalls before it releases the lock.
    ASSERT_TRUE(disk_->slow_down(data(), 0));
    auto synced = std::async(std::launch::async, [&] { return ::fsync(open("a", O_RDWR).get()); });
    while (disk_->facts()->hits == 0) std::this_thread::yield();
    ASSERT_TRUE(disk_->power_off(data()));
    EXPECT_EQ(synced.get(), -1);
    lose_power();
    EXPECT_EQ(content("a"), "old");
    make_durable("a", "the power is back");
}

TEST_F(FaultDiskTest, AnAppendThatIsRewrittenAfterAFailedSyncBecomesDurable) {
    make_durable("a", "");
    ASSERT_TRUE(disk_->fail_syncs(data(), 1));
    for (const int expected : {-1, 0}) {
        const FileDescriptor file = open("a", O_RDWR);
        write(file, "new", 0);
        EXPECT_EQ(::fsync(file.get()), expected);
    }
    lose_power();
    EXPECT_EQ(content("a"), "new");
}

// --- error paths ---

// As disks do it: the pages are clean afterwards, and gone.
TEST_F(FaultDiskTest, AFailedSyncLosesWhatItWasForAndALaterOneDoesNotBringItBack) {
    make_durable("a", "old");
    ASSERT_TRUE(disk_->fail_syncs(data(), 1));
    {
        const FileDescriptor file = open("a", O_RDWR);
        write(file, "new", 0);
        EXPECT_EQ(::fdatasync(file.get()), -1);
        EXPECT_EQ(errno, EIO);
        EXPECT_EQ(::fdatasync(file.get()), 0) << "the next one knows nothing of it";
    }
    const auto facts = disk_->facts();
    ASSERT_TRUE(facts);
    EXPECT_EQ(facts->hits, 1U);
    EXPECT_EQ(facts->last_hit, "sync of data/a");
    lose_power();
    EXPECT_EQ(content("a"), "old");
}

TEST_F(FaultDiskTest, ASlowDiskIsSlowUntilItIsHealed) {
    make_durable("a", "old");
    ASSERT_TRUE(disk_->slow_down(data(), 1));
    const FileDescriptor file = open("a", O_RDWR);
    write(file, "new", 0);
    ASSERT_EQ(::fdatasync(file.get()), 0);
    const auto slow = disk_->facts();
    ASSERT_TRUE(slow);
    EXPECT_EQ(slow->hits, 2U);
    ASSERT_TRUE(disk_->heal(data()));
    ASSERT_EQ(::fdatasync(file.get()), 0);
    EXPECT_EQ(disk_->facts().value_or(DiskFacts{}).hits, 2U);
}

TEST_F(FaultDiskTest, TheMountEndsWithItsOwner) {
    make_durable("a", "old");
    disk_.reset();
    EXPECT_EQ(content("a"), "old") << "the backing is what was there all the time";
    const auto mounts = read_whole_file("/proc/self/mounts");
    ASSERT_TRUE(mounts);
    EXPECT_EQ(mounts->find(scratch_.path()), std::string::npos);
}

TEST(FaultDisk, ADirectoryThatIsNotThereIsRefused) {
    const auto disk = FaultDisk::mount("/nowhere/at/all");
    ASSERT_FALSE(disk);
    EXPECT_EQ(disk.error().code, Errc::kNotFound);
}

}  // namespace
}  // namespace walrus::harness
