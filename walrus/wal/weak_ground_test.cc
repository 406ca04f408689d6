// Ground that promises less than the engine would like: copy-on-write and full disks, caches that
// forget failures, file systems without locks or durable writes, calendars that jump.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <atomic>
#include <string>
#include <thread>
#include <utility>
#include <vector>

#include "walrus/base/log.h"
#include "walrus/base/plausible_time.h"
#include "walrus/wal/format.h"
#include "walrus/wal/space.h"
#include "walrus/wal/testing/test_log.h"

namespace walrus::wal {
namespace {

using ::testing::Contains;
using testing::CrashKind;
using ::testing::HasSubstr;
using testing::SimEnv;
using testing::SimOperation;

constexpr DurabilityClass kEachClass[] = {DurabilityClass::kDisk, DurabilityClass::kProcess,
                                          DurabilityClass::kOsInterval};

Status append_until_refused(TestLog& log) {
    Status refused;
    for (int i = 0; i < 1000 && refused; ++i) refused = log.append();
    return refused;
}

Errc code_of(const Status& status) {
    return status ? Errc::kBusy : status.error().code;  // kBusy: nothing here says that.
}

// Every block is shared with a copy, and there is no other.
void fill_after_a_copy(SimEnv& env) {
    env.share_blocks();
    env.set_capacity(env.used_bytes());
}

void expect_whole_after(TestLog& log, CrashKind kind) {
    const auto after = log.copy(kind);
    after->options().backend = log.options().backend;
    const Status opened = after->open();
    ASSERT_TRUE(opened) << opened.error().to_string();
    const Status read = after->read_all();
    EXPECT_TRUE(read) << read.error().to_string();
}

// --- a full disk that copies on write ---

TEST(WeakGround, AWriteInPlaceThatFindsNoSpaceIsMadeWhenThereIsSome) {
    for (const DurabilityClass durability : kEachClass) {
        SCOPED_TRACE(durability_class_name(durability));
        TestLog log;
        log.options().durability = durability;
        ASSERT_TRUE(log.open());
        log.append_many(20);
        ASSERT_TRUE(log.wal().sync());
        fill_after_a_copy(log.env());
        EXPECT_EQ(code_of(append_until_refused(log)), Errc::kNoSpace);
        EXPECT_EQ(code_of(log.append()), Errc::kNoSpace);
        EXPECT_EQ(code_of(log.wal().sync()), Errc::kNoSpace);
        EXPECT_EQ(code_of(space_of(log.wal())), Errc::kNoSpace);
        EXPECT_TRUE(log.read_all());
        expect_whole_after(log, CrashKind::kKill);
        log.env().set_capacity(~std::uint64_t{0});
        log.append_many(200);
        EXPECT_TRUE(space_of(log.wal()));
        EXPECT_TRUE(log.wal().commit("t", "reader", Offset{5}));
        EXPECT_TRUE(log.read_all());
        ASSERT_TRUE(log.close());
        expect_whole_after(log, CrashKind::kPower);
    }
}

TEST(WeakGround, ALogOpensAndIsReadWhereNothingAtAllCanBeWritten) {
    for (const DurabilityClass durability : kEachClass) {
        SCOPED_TRACE(durability_class_name(durability));
        TestLog log;
        log.options().durability = durability;
        ASSERT_TRUE(log.open());
        log.append_many(300);
        for (int round = 0; round < 2; ++round) {
            // Of the classes that answer from the ring the end of the log is there alone.
            const auto killed = log.copy(CrashKind::kKill);
            fill_after_a_copy(killed->env());
            killed->env().fail_when(testing::fault_on(SimOperation::Kind::kCreate), Errc::kNoSpace);
            killed->options().backend = round == 0 ? Backend::kDirect : Backend::kAuto;
            const Status opened = killed->open();
            ASSERT_TRUE(opened) << opened.error().to_string();
            EXPECT_TRUE(killed->read_all());
            EXPECT_EQ(code_of(append_until_refused(*killed)), Errc::kNoSpace);
            expect_whole_after(*killed, CrashKind::kKill);
            killed->env().set_capacity(~std::uint64_t{0});
            killed->env().clear_faults();
            killed->append_many(200);
            EXPECT_TRUE(killed->read_all());
            ASSERT_TRUE(killed->close());
            expect_whole_after(*killed, CrashKind::kPower);
        }
    }
}

// With threads: whoever waits is told, whoever is to be called back is called back when it is done.
TEST(WeakGround, AsynchronousAppendsOutlastAFullDisk) {
    for (const Backend backend : {Backend::kUring, Backend::kDirect}) {
        TestLog log;
        log.options().threading = Threading::kBackground;
        log.options().clock = nullptr;
        log.options().backend = backend;
        ASSERT_TRUE(log.open());
        log.append_many(3);
        std::atomic<int> kept{0};
        std::atomic<int> lost{0};
        std::pair<std::atomic<int>*, std::atomic<int>*> counts{&kept, &lost};
        const AckCallback callback{[](void* context, Offset, const Status& status) {
                                       auto* both = static_cast<decltype(counts)*>(context);
                                       ++*(status ? both->first : both->second);
                                   },
                                   &counts};
        log.env().fail_when(testing::fault_on(SimOperation::Kind::kDurableWrite), Errc::kNoSpace);
        const Bytes record = as_bytes("0 waits");
        int taken = 0;
        Result<Ticket> ticket = log.wal().append_async("other", {&record, 1}, callback);
        for (; ticket; ++taken) ticket = log.wal().append_async("other", {&record, 1}, callback);
        EXPECT_EQ(ticket.error().code, Errc::kNoSpace) << ticket.error().to_string();
        EXPECT_EQ(code_of(log.append()), Errc::kNoSpace);
        EXPECT_EQ(code_of(log.wal().sync()), Errc::kNoSpace);
        EXPECT_EQ(kept + lost, 0);
        log.env().clear_faults();
        Status synced;
        while (!(synced = log.wal().sync())) ASSERT_EQ(code_of(synced), Errc::kNoSpace);
        log.append_many(20);
        EXPECT_EQ(kept, taken);
        EXPECT_EQ(lost, 0);
        EXPECT_EQ(log.wal().topic("other")->high_watermark.value, static_cast<unsigned>(taken));
        EXPECT_TRUE(log.read_all());
        ASSERT_TRUE(log.close());
    }
}

// A member of a group that sleeps while another writes is told as well.
TEST(WeakGround, EveryoneWhoWaitsForAFullDiskIsTold) {
    TestLog log;
    log.options().threading = Threading::kBackground;
    log.options().clock = nullptr;
    ASSERT_TRUE(log.open());
    log.append_many(3);
    log.env().fail_when(testing::fault_on(SimOperation::Kind::kDurableWrite), Errc::kNoSpace);
    std::vector<std::thread> writers;
    std::atomic<int> told{0};
    for (int i = 0; i < 8; ++i)
        writers.emplace_back([&] {
            const auto offset = log.wal().append("other", as_bytes("x"));
            if (!offset && offset.error().code == Errc::kNoSpace) ++told;
        });
    for (std::thread& writer : writers) writer.join();
    EXPECT_EQ(told, 8);
    log.env().clear_faults();
    Status synced;
    while (!(synced = log.wal().sync())) ASSERT_EQ(code_of(synced), Errc::kNoSpace);
    for (int i = 0; i < 8; ++i) ASSERT_TRUE(log.append());
    ASSERT_TRUE(log.close());
}

// --- where stores go ---

// What is acknowledged from a file needs no ring that outlives the process, and so no store that
// may wait for a file system while the shard is locked.
TEST(WeakGround, OnlyClassesThatAnswerFromTheRingKeepItInAFile) {
    const std::string ring = std::string(TestLog::kShard) + "ring";
    for (const DurabilityClass durability : kEachClass) {
        TestLog log;
        log.options().durability = durability;
        ASSERT_TRUE(log.open());
        log.append_many(20);
        EXPECT_EQ(log.env().exists(ring), durability != DurabilityClass::kDisk);
        log.drop();
        log.options().durability = DurabilityClass::kDisk;
        ASSERT_TRUE(log.open());
        EXPECT_FALSE(log.env().exists(ring));
        EXPECT_TRUE(log.read_all());
    }
}

// --- caches that forget ---

TEST(WeakGround, WhatAFailedWriteBackLeftInTheCacheIsWrittenAgain) {
    for (const Backend backend : {Backend::kBuffered, Backend::kMmap}) {
        TestLog log;
        log.options().durability = DurabilityClass::kProcess;
        log.options().backend = backend;
        ASSERT_TRUE(log.open());
        log.append_many(100);
        ASSERT_TRUE(log.wal().sync());
        log.append_many(100);
        log.env().fail_when(testing::fault_on(SimOperation::Kind::kSync, ".log"), Errc::kIo);
        EXPECT_EQ(code_of(log.wal().sync()), Errc::kPoisoned);
        const auto killed = log.copy(CrashKind::kKill);
        killed->options().backend = backend;
        ASSERT_TRUE(killed->open());
        killed->append_many(100);
        ASSERT_TRUE(killed->wal().sync());
        expect_whole_after(*killed, CrashKind::kPower);
    }
}

// 70 files, of which the log keeps 64 open, and only who has a file open hears of the failure.
TEST(WeakGround, AFailedWriteBackIsHeardOfHoweverManyFilesAreWritten) {
    TestLog log;
    log.options().durability = DurabilityClass::kProcess;
    log.options().backend = Backend::kBuffered;
    ASSERT_TRUE(log.open());
    const std::string last = TestLog::kShard + log_file_name(70);
    while (!log.env().exists(last)) ASSERT_TRUE(log.append());
    log.env().fail_write_back(TestLog::kShard + log_file_name(1));
    EXPECT_EQ(code_of(log.wal().sync()), Errc::kPoisoned);
}

// --- what the file system is ---

class Logged : public ::testing::Test {
protected:
    Logged() {
        set_log_sink([this](LogLevel, std::string_view line) { lines_.emplace_back(line); });
        log_.options().backend = Backend::kAuto;
    }
    ~Logged() override {
        log_.drop();
        set_log_sink({});
    }

    TestLog log_;
    std::vector<std::string> lines_;
};

TEST_F(Logged, WhoMayIgnoreDurableWritesGetsNoQueueAndTheLogSaysSo) {
    log_.env().set_file_system({.name = "fuse", .loses_locks = false, .syncs_apart = true});
    ASSERT_TRUE(log_.open());
    EXPECT_EQ(log_.wal().stats().backend, "direct");
    EXPECT_THAT(lines_, Contains(HasSubstr("fuse may ignore RWF_DSYNC")));
}

TEST_F(Logged, ALockThatCanGetLostIsWarnedOf) {
    log_.env().set_file_system({.name = "nfs", .loses_locks = true, .syncs_apart = false});
    ASSERT_TRUE(log_.open());
    EXPECT_THAT(lines_, Contains(HasSubstr("is on nfs, where file locks do not reliably")));
}

TEST_F(Logged, AFileSystemThatOpensDirectFilesAndWritesNoneIsUsedThroughTheCache) {
    log_.env().fail_when(
        [](const SimOperation& operation) {
            return operation.direct && (operation.kind == SimOperation::Kind::kWrite ||
                                        operation.kind == SimOperation::Kind::kDurableWrite);
        },
        Errc::kUnsupported);
    const Status opened = log_.open();
    ASSERT_TRUE(opened) << opened.error().to_string();
    EXPECT_EQ(log_.wal().stats().backend, "buffered");
    log_.append_many(20);
    EXPECT_TRUE(log_.read_all());
}

// Before Linux 5.12 queues count against the memory that may be locked.
TEST_F(Logged, AShardThatGetsNoQueueWritesWithoutOne) {
    log_.options().threading = Threading::kBackground;
    log_.options().clock = nullptr;
    log_.options().shards = 3;
    std::atomic<int> opened{0};
    log_.env().fail_when(
        [&](const SimOperation& operation) {
            return operation.kind == SimOperation::Kind::kOpenQueue && ++opened > 2;
        },
        Errc::kUnsupported);
    const Status status = log_.open();
    ASSERT_TRUE(status) << status.error().to_string();
    EXPECT_THAT(lines_, Contains(HasSubstr("cannot use io_uring")));
    for (const char* topic : {"a", "b", "c", "d", "e"})
        EXPECT_TRUE(log_.wal().append(topic, as_bytes("x")));
    ASSERT_TRUE(log_.close());
}

// --- the calendar ---

constexpr std::int64_t kDayMs = 86'400'000;
constexpr std::int64_t kTenYearsMs = 3650 * kDayMs;

TEST(WeakGround, ACalendarThatIsYearsAheadForOnePassGivesNothingUp) {
    TestLog log;
    log.options().retention.max_age_ms = 7 * kDayMs;
    ASSERT_TRUE(log.open());
    log.append_many(60);
    log.clock().shift_wall_ms(kTenYearsMs);
    EXPECT_EQ(log.wal().run_retention().value(), 0U);
    log.append_many(60);  // Their files are left meanwhile.
    log.clock().shift_wall_ms(-kTenYearsMs);
    EXPECT_EQ(log.wal().run_retention().value(), 0U);
    EXPECT_EQ(log.wal().topic("t")->log_start_offset, Offset{0});
    EXPECT_TRUE(log.read_all());
    // Nor does it keep anything for years.
    log.clock().advance_ms(8 * kDayMs);
    EXPECT_GE(log.wal().run_retention().value(), 6U);
}

TEST(WeakGround, ACalendarThatIsYearsAheadWhenALogOpensGivesNothingUp) {
    TestLog log;
    log.options().retention.max_age_ms = 7 * kDayMs;
    ASSERT_TRUE(log.open());
    log.append_many(60);
    ASSERT_TRUE(log.close());
    log.clock().shift_wall_ms(kTenYearsMs);
    ASSERT_TRUE(log.open());
    EXPECT_EQ(log.wal().run_retention().value(), 0U);
    log.clock().advance_ms(PlausibleTime::kConfirmMs);  // It is true, then.
    EXPECT_GE(log.wal().run_retention().value(), 1U);
}

}  // namespace
}  // namespace walrus::wal
