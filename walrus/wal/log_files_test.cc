// The files of a shard on a simulated disk: made ready, recycled, given up.
#include "walrus/wal/log_files.h"

#include <gtest/gtest.h>

#include "walrus/testing/sim_env.h"
#include "walrus/wal/format.h"

namespace walrus::wal {
namespace {

using testing::SimEnv;
using testing::SimOperation;

constexpr std::uint64_t kFileSize = 64 << 10;
const auto kProceed = [] { return Zeros::kGoOn; };

class LogFilesTest : public ::testing::Test {
protected:
    LogFilesTest() { EXPECT_TRUE(env_.create_dirs("dir")); }

    Result<std::unique_ptr<LogFiles>> try_open(bool offline = false) {
        LogFilesConfig config;
        config.env = &env_;
        config.random = &random_;
        config.directory = "dir";
        config.shard = 2;
        config.file_size = kFileSize;
        config.spare_files = 1;
        config.offline = offline;
        return LogFiles::open(std::move(config));
    }
    std::unique_ptr<LogFiles> open(std::uint64_t files = 0) {
        Result<std::unique_ptr<LogFiles>> opened = try_open();
        EXPECT_TRUE(opened);
        for (std::uint64_t number = 0; number < files; ++number)
            EXPECT_TRUE((*opened)->prepare(number, kProceed));
        return std::move(*opened);
    }
    std::vector<std::string> names() { return *env_.list("dir"); }

    SimEnv env_;
    SeededRandom random_{1};
};

TEST_F(LogFilesTest, APreparedFileIsDurableAndHasAHeaderOfItsOwn) {
    {
        const auto files = open(2);
        EXPECT_EQ(files->first(), 0U);
        EXPECT_EQ(files->last(), 1U);
        EXPECT_NE((*files->open_file(0))->epoch, (*files->open_file(1))->epoch);
    }
    const auto crashed =
        env_.after_crash({testing::CrashKind::kPower, testing::Unsynced::kDrop, 1});
    const auto bytes = crashed->read_file("dir/" + log_file_name(1));
    ASSERT_TRUE(bytes);
    EXPECT_EQ(bytes->size(), kFileSize);
    const auto header = decode_file_header(*bytes);
    ASSERT_TRUE(header) << header.error().message;
    EXPECT_EQ(header->number, 1U);
    EXPECT_EQ(header->shard, 2U);
    EXPECT_EQ(header->file_size, kFileSize);
}

TEST_F(LogFilesTest, FilesAreFoundAgain) {
    open(3);
    const auto files = open();
    EXPECT_EQ(files->numbers(), (std::vector<std::uint64_t>{0, 1, 2}));
    EXPECT_EQ((*files->open_file(2))->number, 2U);
    EXPECT_EQ(files->open_file(3).error().code, Errc::kNotFound);
}

TEST_F(LogFilesTest, ARecycledFileIsUsedAgainUnderANewNumberAndEpoch) {
    const auto files = open(3);
    const std::uint32_t epoch = (*files->open_file(0))->epoch;
    ASSERT_TRUE(files->recycle_first());
    EXPECT_EQ(files->first(), 1U);
    EXPECT_EQ(names().back(), log_file_name(2));
    EXPECT_EQ(names().front(), spare_file_name(0));
    ASSERT_TRUE(files->prepare(3, kProceed));
    EXPECT_NE((*files->open_file(3))->epoch, epoch);
    EXPECT_EQ(names().size(), 3U);  // No new file was made.
}

TEST_F(LogFilesTest, SurplusFilesAreRemovedPieceByPiece) {
    const auto files = open(4);
    ASSERT_TRUE(files->recycle_first());
    EXPECT_FALSE(files->has_surplus());
    ASSERT_TRUE(files->recycle_first());
    EXPECT_TRUE(files->has_surplus());
    const std::vector<std::byte> large(5 << 20);
    env_.write_file("dir/" + spare_file_name(1), large);
    ASSERT_TRUE(files->shrink_surplus());
    EXPECT_EQ(env_.read_file("dir/" + spare_file_name(1))->size(), 1U << 20);
    EXPECT_TRUE(files->has_surplus());
    ASSERT_TRUE(files->shrink_surplus());
    EXPECT_FALSE(files->has_surplus());
    EXPECT_EQ(names(),
              (std::vector<std::string>{spare_file_name(0), log_file_name(2), log_file_name(3)}));
}

TEST_F(LogFilesTest, AShrunkSpareIsWholeAgainWhenItIsUsed) {
    const auto files = open(2);
    ASSERT_TRUE(files->recycle_first());
    env_.write_file("dir/" + spare_file_name(0), as_bytes("what is left"));
    ASSERT_TRUE(files->prepare(2, kProceed));
    EXPECT_EQ(env_.read_file("dir/" + log_file_name(2))->size(), kFileSize);
    EXPECT_TRUE(files->open_file(2));
}

TEST_F(LogFilesTest, AFileThatAReaderHoldsIsRemovedNotRecycled) {
    const auto files = open(2);
    const std::shared_ptr<LogFile> held = *files->open_file(0);
    ASSERT_TRUE(files->recycle_first());
    EXPECT_EQ(names(), std::vector<std::string>{log_file_name(1)});
    std::byte byte[1];
    EXPECT_TRUE(held->file->read_at(byte, 0));  // The reader goes on undisturbed.
}

TEST_F(LogFilesTest, DiscardGivesUpTheFilesBehindTheEnd) {
    const auto files = open(4);
    env_.write_file("dir/" + index_file_name(2), as_bytes("index"));
    ASSERT_TRUE(files->discard_from(2));
    EXPECT_EQ(files->numbers(), (std::vector<std::uint64_t>{0, 1}));
    EXPECT_FALSE(env_.exists("dir/" + index_file_name(2)));
    ASSERT_TRUE(files->prepare(2, kProceed));
    EXPECT_EQ(files->last(), 2U);
}

TEST_F(LogFilesTest, WhatACrashLeftHalfMadeIsClearedAway) {
    open(1);
    env_.write_file("dir/next.tmp", as_bytes("half"));
    ASSERT_TRUE(try_open(true));
    EXPECT_TRUE(env_.exists("dir/next.tmp"));  // Looking changes nothing.
    open();
    EXPECT_FALSE(env_.exists("dir/next.tmp"));
}

TEST_F(LogFilesTest, PreparingStopsWhenToldTo) {
    LogFilesConfig config;
    config.env = &env_;
    config.random = &random_;
    config.directory = "dir";
    config.file_size = kFileSize;
    config.zero_fill = true;
    const auto files = *LogFiles::open(std::move(config));
    EXPECT_EQ(files->prepare(0, [] { return Zeros::kGiveUp; }).error().code, Errc::kClosed);
    EXPECT_TRUE(names().empty());
    EXPECT_TRUE(files->empty());
}

TEST_F(LogFilesTest, ZerosMayBeLeftToWhoWritesTheFile) {
    LogFilesConfig config;
    config.env = &env_;
    config.random = &random_;
    config.directory = "dir";
    config.file_size = 1 << 20;
    config.zero_fill = true;
    const auto files = *LogFiles::open(std::move(config));
    std::uint64_t asked = 0;
    ASSERT_TRUE(files->prepare(0, [&] { return ++asked < 3 ? Zeros::kGoOn : Zeros::kLeaveRest; }));
    EXPECT_EQ(asked, 3U);
    EXPECT_EQ(env_.read_file("dir/" + log_file_name(0))->size(), files->config().file_size);
    EXPECT_TRUE(files->open_file(0));
}

TEST_F(LogFilesTest, TheBeginningIsEnoughToUseAFileAndTheRestIsFilledInChunks) {
    LogFilesConfig config;
    config.env = &env_;
    config.random = &random_;
    config.directory = "dir";
    config.file_size = 5 << 20;
    config.spare_files = 1;
    config.zero_fill = true;
    const auto files = *LogFiles::open(std::move(config));
    const std::uint64_t size = files->config().file_size;
    const Result<std::uint64_t> beginning = files->prepare_beginning(0);
    ASSERT_TRUE(beginning);
    EXPECT_GT(*beginning, kFileHeaderSize);
    EXPECT_LT(*beginning, size);
    const std::shared_ptr<LogFile> file = *files->open_file(0);
    const std::vector<std::byte> block(4096, std::byte{7});
    ASSERT_TRUE(file->file->write_at(block, *beginning - 4096, env::Durability::kNone));
    for (std::uint64_t at = *beginning; at < size;) {
        const Result<std::uint64_t> next = files->fill_chunk(0, at);
        ASSERT_TRUE(next);
        ASSERT_GT(*next, at);
        at = *next;
    }
    const auto bytes = *env_.read_file("dir/" + log_file_name(0));
    EXPECT_EQ(bytes.size(), size);
    EXPECT_EQ(bytes[*beginning - 1], std::byte{7});  // What was there before is not touched.
    // A file that was used has been written once already.
    ASSERT_TRUE(files->prepare(1, kProceed));
    ASSERT_TRUE(files->prepare(2, kProceed));
    ASSERT_TRUE(files->recycle_first());
    ASSERT_TRUE(files->recycle_first());
    EXPECT_EQ(*files->prepare_beginning(3), size);
}

// --- error paths ---

TEST_F(LogFilesTest, AMissingFileInTheMiddleIsCorruption) {
    open(3);
    env_.remove_file("dir/" + log_file_name(1));
    const auto opened = try_open();
    ASSERT_FALSE(opened);
    EXPECT_EQ(opened.error().code, Errc::kCorruption);
    EXPECT_NE(opened.error().message.find(log_file_name(1)), std::string::npos);
    const auto offline = try_open(true);
    ASSERT_TRUE(offline);
    EXPECT_EQ((*offline)->numbers(), (std::vector<std::uint64_t>{0, 2}));
}

TEST_F(LogFilesTest, ADamagedOrForeignHeaderIsCorruption) {
    open(2);
    env_.flip_bit("dir/" + log_file_name(0), 8 * 20);
    const auto moved = env_.read_file("dir/" + log_file_name(1));
    const auto files = open();
    EXPECT_EQ(files->open_file(0).error().code, Errc::kCorruption);
    env_.write_file("dir/" + log_file_name(0), *moved);  // Right, but of file 1.
    EXPECT_EQ(open()->open_file(0).error().code, Errc::kCorruption);
    env_.write_file("dir/" + log_file_name(0), as_bytes("short"));
    EXPECT_EQ(open()->open_file(0).error().code, Errc::kCorruption);
}

TEST_F(LogFilesTest, AFullDiskLeavesNothingOfTheAttempt) {
    const auto files = open(1);
    env_.set_capacity(env_.used_bytes() + kFileSize / 2);
    EXPECT_EQ(files->prepare(1, kProceed).error().code, Errc::kNoSpace);
    EXPECT_EQ(names(), std::vector<std::string>{log_file_name(0)});
    EXPECT_EQ(files->last(), 0U);
    env_.set_capacity(env_.used_bytes() + kFileSize);
    EXPECT_TRUE(files->prepare(1, kProceed));
}

TEST_F(LogFilesTest, AFileThatCouldNotBeGivenUpLeavesNoGap) {
    for (const auto kind : {SimOperation::Kind::kRename, SimOperation::Kind::kRemove}) {
        const auto files = open(4);
        const std::shared_ptr<LogFile> held = *files->open_file(1);
        env_.fail_when(testing::fault_on(kind, ".log"), Errc::kNoSpace);
        while (files->recycle_first()) {  // The second one is removed: a reader has it.
        }
        const std::uint64_t first = files->first();
        env_.clear_faults();
        ASSERT_TRUE(files->recycle_first());
        EXPECT_EQ(files->first(), first + 1);
        EXPECT_EQ(open()->numbers(), files->numbers());
        for (const std::string& name : names()) ASSERT_TRUE(env_.remove("dir/" + name));
    }
}

// Rewrites the first two of five WAL files while one kind of disk operation fails.
class FailedReplaceTest : public LogFilesTest {
protected:
    void expect_no_gap_after_retention(const testing::FaultPredicate& fault) {
        const auto files = open(5);
        const Volumes sources = {files->volumes()->at(0), files->volumes()->at(1)};
        const auto rewritten = files->create_sorted();
        ASSERT_TRUE(rewritten);
        env_.fail_when(fault, Errc::kIo);
        EXPECT_TRUE(files->replace(sources, rewritten->number));
        env_.clear_faults();
        // The fault has left both the rewritten file and its sources on the disk.
        ASSERT_TRUE(env_.exists("dir/" + sorted_file_name({rewritten->number, 0, 1})));
        ASSERT_TRUE(env_.exists("dir/" + log_file_name(0)));

        while (files->volumes()->front().first < 3) ASSERT_TRUE(files->recycle_first());
        const auto reopened = try_open();
        ASSERT_TRUE(reopened) << reopened.error().to_string();
        EXPECT_EQ(*(*reopened)->volumes(), *files->volumes());
    }
};

TEST_F(FailedReplaceTest, AFailedDirectorySyncLeavesNoGap) {
    expect_no_gap_after_retention(testing::fault_on(SimOperation::Kind::kSyncDir));
}

TEST_F(FailedReplaceTest, ASourceThatCannotBeRecycledLeavesNoGap) {
    expect_no_gap_after_retention(testing::fault_on(SimOperation::Kind::kRename, ".log"));
}

TEST_F(LogFilesTest, AFileIsLiveOnlyWhenItsHeaderIsDurable) {
    const auto files = open(1);
    env_.fail_when(testing::fault_on(SimOperation::Kind::kSync), Errc::kIo);
    EXPECT_EQ(files->prepare(1, kProceed).error().code, Errc::kIo);
    env_.clear_faults();
    EXPECT_EQ(names(), std::vector<std::string>{log_file_name(0)});
    EXPECT_EQ(files->last(), 0U);
}

}  // namespace
}  // namespace walrus::wal
