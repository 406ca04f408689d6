// Files that are damaged, absent or not what they should be.
#include <gtest/gtest.h>

#include "walrus/testing/seed.h"
#include "walrus/wal/read/log_reader.h"
#include "walrus/wal/testing/test_log.h"

namespace walrus::wal {
namespace {

using testing::SimEnv;

// --- flipped bits ---

struct Range {
    std::uint64_t begin = 0;  // In the file.
    std::uint64_t end = 0;
    FrameType type = FrameType::kBatch;
    ControlKind control = ControlKind::kNone;
};

// The bytes of one file that a checksum covers, frame by frame.
std::vector<Range> covered_ranges(SimEnv& env, std::uint64_t number) {
    SeededRandom random(1);
    LogFilesConfig config;
    config.env = &env;
    config.random = &random;
    config.directory = "log/shard-000";
    config.file_size = TestLog::kFileSize;
    Result<std::unique_ptr<LogFiles>> files = LogFiles::open(config);
    EXPECT_TRUE(files);
    LogReader reader(**files, nullptr);
    reader.seek_file(number);
    std::vector<Range> ranges;
    for (;;) {
        Frame frame;
        const Result<LogReader::Next> next = reader.next(frame);
        if (!next || *next == LogReader::Next::kEnd) break;
        if ((*files)->number_of(frame.header.lsn) != number) break;
        const std::uint64_t at = frame.header.lsn.value % TestLog::kFileSize;
        const std::uint64_t header = frame.is_short ? kShortHeaderSize : kFullHeaderSize;
        ranges.push_back(
            {at, at + header + frame.body.size(), frame.header.type, frame.header.control});
    }
    return ranges;
}

std::string log_path(std::uint64_t number) {
    return TestLog::kShard + log_file_name(number);
}

// A closed log of three files, without its ring, which would heal the damage.
std::unique_ptr<TestLog> closed_log() {
    auto log = std::make_unique<TestLog>();
    EXPECT_TRUE(log->open());
    for (int i = 0; i < 40; ++i) log->append_group(1 + i % 12);
    EXPECT_TRUE(log->wal().commit("t", "reader", Offset{9}));
    EXPECT_TRUE(log->wal().mark_clean("t"));
    EXPECT_TRUE(log->close());
    log->env().remove_file(std::string(TestLog::kShard) + "ring");
    return log;
}

TEST(Damage, AFlippedBitInTheScannedPartIsReportedByOpen) {
    const std::unique_ptr<TestLog> whole = closed_log();
    std::uint64_t last = 0;
    while (whole->env().exists(log_path(last + 1))) ++last;
    const std::vector<Range> ranges = covered_ranges(whole->env(), last);
    ASSERT_GT(ranges.size(), 10U);
    int reported = 0;
    for (const Range& range : ranges) {
        const bool is_end = range.control == ControlKind::kClose || &range == &ranges.back();
        const std::uint64_t stride = range.end - range.begin > 200 ? 37 : 1;
        for (std::uint64_t at = range.begin; at < range.end; at += stride) {
            SCOPED_TRACE("byte " + std::to_string(at) + " of file " + std::to_string(last));
            const std::unique_ptr<TestLog> log = whole->copy();
            log->env().flip_bit(log_path(last), at * 8 + (at + testing::test_seed()) % 8);
            const Status opened = log->open();
            if (is_end) {
                // Nothing behind it can prove that it was there; nothing acknowledged is lost.
                ASSERT_TRUE(opened) << opened.error().to_string();
                EXPECT_TRUE(log->read_all());
                continue;
            }
            ASSERT_FALSE(opened) << "damage was passed over";
            EXPECT_EQ(opened.error().code, Errc::kCorruption) << opened.error().to_string();
            EXPECT_NE(opened.error().message.find(log_file_name(last)), std::string::npos)
                << opened.error().message;
            EXPECT_NE(opened.error().message.find("lsn"), std::string::npos);
            ++reported;
            if (HasFailure()) return;
        }
    }
    EXPECT_GT(reported, 100);
}

TEST(Damage, AFlippedBitInASealedFileIsReportedByTheReadAndNeverServed) {
    const std::unique_ptr<TestLog> whole = closed_log();
    for (const Range& range : covered_ranges(whole->env(), 0)) {
        const std::uint64_t stride = range.end - range.begin > 200 ? 97 : 5;
        for (std::uint64_t at = range.begin; at < range.end; at += stride) {
            SCOPED_TRACE("byte " + std::to_string(at));
            const std::unique_ptr<TestLog> log = whole->copy();
            log->env().flip_bit(log_path(0), at * 8 + (at + testing::test_seed()) % 8);
            const Status opened = log->open();
            ASSERT_TRUE(opened) << opened.error().to_string();
            const Status read = log->read_all();
            if (range.type == FrameType::kBatch) {
                ASSERT_FALSE(read) << "a damaged record was served or passed over";
            }
            if (!read) {
                EXPECT_EQ(read.error().code, Errc::kCorruption) << read.error().to_string();
                EXPECT_NE(read.error().message.find("lsn"), std::string::npos)
                    << read.error().message;
            }
            if (HasFailure()) return;
        }
    }
}

TEST(Damage, AFlippedBitInAFileHeaderIsReported) {
    const std::unique_ptr<TestLog> whole = closed_log();
    for (const std::uint64_t number : {0, 1, 2})
        for (std::uint64_t at = 0; at < 44; ++at) {
            SCOPED_TRACE("byte " + std::to_string(at) + " of file " + std::to_string(number));
            const std::unique_ptr<TestLog> log = whole->copy();
            log->env().flip_bit(log_path(number), at * 8 + at % 8);
            Status status = log->open();
            if (status) status = log->read_all();
            ASSERT_FALSE(status);
            EXPECT_EQ(status.error().code, Errc::kCorruption) << status.error().to_string();
        }
}

TEST(Damage, AFlippedBitInTheFormatFileIsReportedAndChangesNothing) {
    const std::unique_ptr<TestLog> whole = closed_log();
    const std::size_t size = whole->env().read_file("log/FORMAT")->size();
    for (std::uint64_t bit = 0; bit < size * 8; ++bit) {
        const std::unique_ptr<TestLog> log = whole->copy();
        log->env().flip_bit("log/FORMAT", bit);
        const auto before = log->env().list("log/shard-000").value();
        const std::uint64_t operations = log->env().operation_count();
        const Status opened = log->open();
        ASSERT_FALSE(opened) << "bit " << bit;
        EXPECT_TRUE(opened.error().code == Errc::kCorruption ||
                    opened.error().code == Errc::kUnsupported)
            << opened.error().to_string();
        EXPECT_EQ(log->env().list("log/shard-000").value(), before);
        EXPECT_EQ(log->env().operation_count(), operations);
    }
}

TEST(Damage, TheRingHealsWhatItStillHolds) {
    TestLog whole;
    whole.options().durability = DurabilityClass::kProcess;
    ASSERT_TRUE(whole.open());
    whole.append_many(40);  // Less than the ring holds.
    ASSERT_TRUE(whole.wal().sync());
    whole.drop();
    for (const Range& range : covered_ranges(whole.env(), 0)) {
        const std::unique_ptr<TestLog> log = whole.copy();
        log->env().flip_bit(log_path(0), range.begin * 8 + 3);
        ASSERT_TRUE(log->open());
        const Status read = log->read_all();
        ASSERT_TRUE(read) << "byte " << range.begin << ": " << read.error().to_string();
        ASSERT_TRUE(log->close());
        log->env().remove_file(std::string(TestLog::kShard) + "ring");
        ASSERT_TRUE(log->open());
        EXPECT_TRUE(log->read_all()) << "byte " << range.begin << ": healed for one run only";
    }
}

// A torn group at the end: nothing says that it was ever acknowledged.
TEST(Damage, DamageBehindTheLastProofIsCutAndTheLogGoesOn) {
    TestLog whole;
    ASSERT_TRUE(whole.open());
    whole.append_many(12);
    whole.drop();
    whole.env().remove_file(std::string(TestLog::kShard) + "ring");
    const std::vector<Range> ranges = covered_ranges(whole.env(), 0);
    // The last record, and the pad that ends its group.
    ASSERT_EQ(ranges.back().type, FrameType::kPad);
    const Range record = ranges[ranges.size() - 2];
    ASSERT_EQ(record.type, FrameType::kBatch);
    for (std::uint64_t at = record.begin; at < record.end; at += 11) {
        const std::unique_ptr<TestLog> log = whole.copy();
        log->env().flip_bit(log_path(0), at * 8);
        const Status opened = log->open();
        ASSERT_TRUE(opened) << opened.error().to_string();
        EXPECT_EQ(log->wal().topic("t")->log_end_offset, Offset{11});
        EXPECT_TRUE(log->wal().append("t", as_bytes(TestLog::record(11))));
        EXPECT_TRUE(log->read_all());
    }
}

// --- files that are not what they should be ---

void expect_whole(TestLog& log, const std::string& what) {
    SCOPED_TRACE(what);
    const Status opened = log.open();
    ASSERT_TRUE(opened) << opened.error().to_string();
    const Status read = log.read_all();
    EXPECT_TRUE(read) << read.error().to_string();
    EXPECT_TRUE(log.append());
    ASSERT_TRUE(log.close());
    ASSERT_TRUE(log.open());
    EXPECT_TRUE(log.read_all());
}

std::vector<std::byte> garbage(std::size_t size) {
    SeededRandom random(testing::test_seed());
    std::vector<std::byte> bytes(size);
    for (std::byte& byte : bytes) byte = static_cast<std::byte>(random.next());
    return bytes;
}

TEST(Damage, AnIndexFileIsNeverBelievedOverTheLog) {
    const std::unique_ptr<TestLog> whole = closed_log();
    const std::string index = TestLog::kShard + index_file_name(0);
    ASSERT_TRUE(whole->env().exists(index));
    const std::vector<std::byte> good = whole->env().read_file(index).value();
    const std::vector<std::byte> other =
        whole->env().read_file(TestLog::kShard + index_file_name(1)).value();

    const auto with_index = [&](const std::string& what, Bytes contents) {
        const std::unique_ptr<TestLog> log = whole->copy();
        log->env().write_file(index, contents);
        expect_whole(*log, what);
    };
    with_index("empty", {});
    with_index("garbage", garbage(good.size()));
    with_index("large garbage", garbage(1 << 20));
    with_index("of another file", other);
    for (std::size_t length = 1; length < good.size(); length += 13)
        with_index("cut to " + std::to_string(length), Bytes(good).first(length));
    for (std::uint64_t bit = 0; bit < good.size() * 8; bit += 11) {
        const std::unique_ptr<TestLog> log = whole->copy();
        log->env().flip_bit(index, bit);
        expect_whole(*log, "bit " + std::to_string(bit));
    }
    const std::unique_ptr<TestLog> log = whole->copy();
    for (int i = 0; i < 4; ++i) log->env().remove_file(TestLog::kShard + index_file_name(i));
    expect_whole(*log, "absent");
}

TEST(Damage, TheRingFileMayBeAnything) {
    const std::string ring = std::string(TestLog::kShard) + "ring";
    TestLog dropped;
    ASSERT_TRUE(dropped.open());
    dropped.append_many(200);
    dropped.drop();
    const std::unique_ptr<TestLog> closed = closed_log();
    for (TestLog* whole : {&dropped, closed.get()}) {
        for (const std::size_t size : {std::size_t{0}, std::size_t{1}, std::size_t{4096},
                                       std::size_t{5000}, std::size_t{TestLog::kFileSize},
                                       std::size_t{4 * TestLog::kFileSize}, std::size_t{99'999}}) {
            const std::unique_ptr<TestLog> log = whole->copy();
            log->env().write_file(ring, garbage(size));
            expect_whole(*log, std::to_string(size) + " bytes of garbage");
        }
        const std::unique_ptr<TestLog> absent = whole->copy();
        absent->env().remove_file(ring);
        expect_whole(*absent, "absent");
        for (const std::uint64_t size : {TestLog::kFileSize * 2, TestLog::kFileSize * 4}) {
            const std::unique_ptr<TestLog> log = whole->copy();
            log->options().ring_size = size;
            expect_whole(*log, "another ring size");
        }
    }
}

TEST(Damage, ARingOfAnotherSizeGivesUpNothingThatOnlyItHeld) {
    TestLog log;
    log.options().durability = DurabilityClass::kProcess;
    ASSERT_TRUE(log.open());
    log.append_many(20);
    log.drop();
    log.options().ring_size = 4 * TestLog::kFileSize;
    expect_whole(log, "larger");
    log.append_many(20);
    log.drop();
    log.options().ring_size = TestLog::kFileSize;
    expect_whole(log, "smaller");
}

TEST(Damage, LeftoverTemporaryFilesAreClearedAway) {
    const std::unique_ptr<TestLog> log = closed_log();
    for (const char* name : {"next.tmp", "index.tmp"})
        log->env().write_file(std::string(TestLog::kShard) + name, garbage(5000));
    for (const char* name : {"log/FORMAT.tmp", "log/probe.tmp"})
        log->env().write_file(name, garbage(5000));
    expect_whole(*log, "leftovers");
    EXPECT_FALSE(log->env().exists(std::string(TestLog::kShard) + "next.tmp"));
    EXPECT_FALSE(log->env().exists(std::string(TestLog::kShard) + "index.tmp"));
}

TEST(Damage, AMissingFileBetweenOthersIsReported) {
    const std::unique_ptr<TestLog> log = closed_log();
    log->env().remove_file(log_path(1));
    const Status opened = log->open();
    ASSERT_FALSE(opened);
    EXPECT_EQ(opened.error().code, Errc::kCorruption);
    EXPECT_NE(opened.error().message.find(log_file_name(1)), std::string::npos);
}

}  // namespace
}  // namespace walrus::wal
