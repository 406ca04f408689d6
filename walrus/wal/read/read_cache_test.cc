#include "walrus/wal/read_cache.h"

#include <gtest/gtest.h>

#include <filesystem>
#include <fstream>
#include <thread>

#include "walrus/base/random.h"
#include "walrus/testing/seed.h"
#include "walrus/wal/format.h"
#include "walrus/wal/read/cached_chunk.h"
#include "walrus/wal/wal.h"

namespace walrus::wal {
namespace {

constexpr std::uint64_t kMebibyte = 1 << 20;

// Advances by a fixed step whenever it is read, so all work appears to take time.
class SteppingClock final : public Clock {
public:
    void set_step_ns(std::uint64_t step_ns) { step_ns_ = step_ns; }
    std::uint64_t monotonic_ns() override { return now_ns_ += step_ns_; }
    std::uint64_t wall_ms() override { return 0; }

private:
    std::atomic<std::uint64_t> now_ns_ = 0;
    std::atomic<std::uint64_t> step_ns_ = 1;
};

class ReadCacheTest : public ::testing::Test {
protected:
    static constexpr std::uint64_t kTopics = 16;

    ReadCacheTest() {
        options_.data_dir = std::string("read_cache_test_data/") +
                            ::testing::UnitTest::GetInstance()->current_test_info()->name();
        std::filesystem::remove_all(options_.data_dir);
        options_.durability = DurabilityClass::kProcess;
        options_.file_size = 9 * kMebibyte;  // The last chunk of each file is short.
        options_.ring_size = 8 * kMebibyte;
        options_.limits.max_batch_bytes = options_.limits.max_record_bytes = kMebibyte;
        options_.read_cache = &cache_;
        reopen();
    }
    ~ReadCacheTest() override {
        wal_.reset();
        std::filesystem::remove_all(options_.data_dir);
    }

    // Empties the ring and the cache.
    void reopen() {
        ASSERT_TRUE(wal_ == nullptr || wal_->close());
        wal_.reset();
        Result<std::unique_ptr<Wal>> wal = Wal::open(options_);
        ASSERT_TRUE(wal) << wal.error().to_string();
        wal_ = std::move(*wal);
    }
    std::string record(std::uint64_t topic, std::uint64_t offset) const {
        return std::to_string(offset) + std::string(record_bytes_, static_cast<char>('a' + topic));
    }
    // Appends to all topics in turn.
    void append(std::uint64_t size_bytes) {
        for (std::uint64_t i = 0; i < size_bytes / record_bytes_ / kTopics; ++i, ++end_)
            for (std::uint64_t topic = 0; topic < kTopics; ++topic)
                ASSERT_TRUE(wal_->append(std::to_string(topic), as_bytes(record(topic, end_))));
        ASSERT_TRUE(wal_->sync());
    }
    Status read(std::uint64_t topic, std::uint64_t from, std::uint64_t end) const {
        while (from < end) {
            const auto batch = wal_->read_at(std::to_string(topic), Offset{from}, 300'000);
            if (!batch) return batch.error();
            for (const Record& found : *batch)
                EXPECT_TRUE(as_text(found.data) == record(topic, from++));
        }
        return {};
    }
    // Returns how many bytes came from the disk.
    std::uint64_t read_topics(std::uint64_t count) const {
        const std::uint64_t before = cache_.stats().disk_read_bytes;
        for (std::uint64_t topic = 0; topic < count; ++topic) EXPECT_TRUE(read(topic, 0, end_));
        return cache_.stats().disk_read_bytes - before;
    }
    std::string first_file() const { return options_.data_dir + "/shard-000/" + log_file_name(0); }
    void flip_stored_bit(std::streamoff position) const {
        std::fstream file(first_file());
        const int byte = file.seekg(position).get();
        ASSERT_TRUE(file.seekp(position).put(static_cast<char>(byte ^ 1)));
    }
    // Fills some files that the next run_retention() rewrites.
    void append_interleaved_files() {
        use_small_records();
        options_.index_cache_bytes = 64 << 10;  // The rewrite then needs no demand.
        options_.threading = Threading::kInline;
        reopen();
        append(30 * kMebibyte);
    }
    ReadCache& cache() { return cache_; }
    SteppingClock& clock() { return clock_; }
    Wal& log() { return *wal_; }
    Options& options() { return options_; }
    std::uint64_t end() const { return end_; }
    void use_small_records(std::uint64_t size_bytes = 1000) { record_bytes_ = size_bytes; }

private:
    SteppingClock clock_;
    ReadCache cache_{100 * kMebibyte, clock_};
    Options options_;
    std::unique_ptr<Wal> wal_;
    std::uint64_t record_bytes_ = 65'000;
    std::atomic<std::uint64_t> end_ = 0;
};

TEST_F(ReadCacheTest, WrittenRecordsAreReadFromMemoryAfterTheyLeftTheRing) {
    options().file_size = 64 * kMebibyte;
    options().key = "large-files";
    reopen();
    for (std::uint64_t written = 1; written <= 30; ++written) {
        append(kMebibyte);
        while (cache().stats().cached_bytes + 3 * kMebibyte < written * kMebibyte)
            std::this_thread::yield();
    }
    EXPECT_EQ(read_topics(kTopics), 0U);
}

TEST_F(ReadCacheTest, NeitherWritesNorReadsFillItAfterTheOwnersTimeIsUp) {
    cache().fill_for(0);
    append(30 * kMebibyte);
    read_topics(kTopics);
    EXPECT_EQ(cache().stats().resident_bytes, 0U);
    cache().fill_for(60'000'000'000);
    read_topics(kTopics);
    EXPECT_GT(cache().stats().cached_bytes, 10 * kMebibyte);
}

TEST_F(ReadCacheTest, SlowCopiesOfWrittenDataAreSkippedUntilAReaderNeedsThem) {
    options().file_size = 64 * kMebibyte;
    options().key = "large-files";
    clock().set_step_ns(10'000'000);
    reopen();
    append(20 * kMebibyte);
    EXPECT_LE(cache().stats().cached_bytes, 2 * kMebibyte);
    ASSERT_TRUE(read(0, 0, 1));
    for (std::uint64_t written = 1; written <= 20; ++written) {
        append(kMebibyte);
        while (cache().stats().cached_bytes + 3 * kMebibyte < written * kMebibyte)
            std::this_thread::yield();
    }
}

TEST_F(ReadCacheTest, OneTopicReadsOnlyItsFramesAndAllTopicsShareWholeChunks) {
    append(40 * kMebibyte);
    reopen();
    EXPECT_LT(read_topics(1), 4 * kMebibyte);
    EXPECT_LT(read_topics(kTopics), 56 * kMebibyte);
    EXPECT_LT(read_topics(kTopics), 3 * kMebibyte);  // The last chunk may be too short to be hot.
}

TEST_F(ReadCacheTest, FramesOfOneTopicInOneChunkShareALookup) {
    use_small_records(8'000);
    options().threading = Threading::kInline;
    reopen();
    append(20 * kMebibyte);
    reopen();
    read_topics(kTopics);
    read_topics(kTopics);
    // Every lookup reads the clock, which advances by one each time.
    const std::uint64_t before = clock().monotonic_ns();
    ASSERT_TRUE(read(3, 0, end()));
    EXPECT_LT(clock().monotonic_ns() - before, end() / 2);
}

TEST_F(ReadCacheTest, TheIncompleteChunkOfAReopenedLogIsCachedAndThenReplaced) {
    options().file_size = 64 * kMebibyte;
    options().key = "large-files";
    reopen();
    use_small_records();
    append(kMebibyte / 2 * 3);
    reopen();
    read_topics(kTopics);
    EXPECT_EQ(read_topics(kTopics), 0U);
    append(kMebibyte / 4);
    EXPECT_EQ(read_topics(kTopics), 0U);
    append(12 * kMebibyte);  // The ring is overwritten.
    read_topics(kTopics);
    read_topics(kTopics);
    EXPECT_EQ(read_topics(kTopics), 0U);
}

TEST_F(ReadCacheTest, OneTopicOfSmallBatchesReadsLessThanTwiceItsSize) {
    use_small_records(7000);
    append(48 * kMebibyte);
    reopen();
    EXPECT_LT(read_topics(1), 2 * (48 * kMebibyte / kTopics));
}

TEST_F(ReadCacheTest, ACacheThatIsTooSmallDoesNotMultiplyTheReads) {
    append(64 * kMebibyte);
    reopen();
    cache().set_limit_bytes(8 * kMebibyte);
    for (std::uint64_t from = 0; from < end(); from += 16)
        for (std::uint64_t topic = 0; topic < kTopics; ++topic)
            ASSERT_TRUE(read(topic, from, std::min(from + 16, end())));
    EXPECT_LT(cache().stats().disk_read_bytes, 110 * kMebibyte);
}

// Each read returns one record.  Only near the end of a file does it load a second one.
TEST_F(ReadCacheTest, AShortReadDoesNotLoadARecordThatTheIndexShowsToBeTooLarge) {
    append(48 * kMebibyte);
    reopen();
    const std::uint64_t before = cache().stats().disk_read_bytes;
    std::uint64_t returned_bytes = 0;
    for (std::uint64_t offset = 0; offset < end(); offset += 4)
        returned_bytes += log().read_at("0", Offset{offset}, 100'000)->data_bytes();
    EXPECT_LT(cache().stats().disk_read_bytes - before, returned_bytes * 3 / 2);
}

TEST_F(ReadCacheTest, TheCacheGrowsWhenItMissesHoweverSlowNewMemoryIs) {
    append(170 * kMebibyte);
    ReadCache large(400 * kMebibyte, clock());
    options().read_cache = &large;
    options().threading = Threading::kInline;
    reopen();
    clock().set_step_ns(1'000);
    read_topics(kTopics);
    EXPECT_GT(large.stats().cached_bytes, 160 * kMebibyte);
    options().read_cache = &cache();
    reopen();
}

TEST_F(ReadCacheTest, LargeBatchesOfManyTopicsAreWrittenOnce) {
    append(40 * kMebibyte);
    reopen();
    ASSERT_TRUE(log().run_retention());
    EXPECT_EQ(log().stats().sorted_bytes, 0U);
}

TEST_F(ReadCacheTest, OnlyReadersOfFewTopicsCauseARewrite) {
    use_small_records();
    options().threading = Threading::kInline;
    reopen();
    append(30 * kMebibyte);
    for (const std::uint64_t topics : {kTopics, std::uint64_t{1}}) {
        reopen();
        read_topics(topics);
        for (int pass = 0; pass < 2; ++pass) ASSERT_TRUE(log().run_retention());
        EXPECT_EQ(log().stats().sorted_bytes > 0, topics == 1);
    }
}

TEST_F(ReadCacheTest, ARewrittenFileReplacesItsSourceInTheCache) {
    append_interleaved_files();
    read_topics(kTopics);
    ASSERT_TRUE(log().run_retention());
    EXPECT_GT(log().stats().sorted_bytes, 16 * kMebibyte);
    EXPECT_EQ(read_topics(kTopics), 0U);
}

// A rewrite that read the flipped bit would fail, and would leave the file in place.
TEST_F(ReadCacheTest, ARewriteReadsOnlyTheUncachedPartOfAFileFromTheDisk) {
    append_interleaved_files();
    for (std::uint64_t topic = 0; topic < kTopics; ++topic) ASSERT_TRUE(read(topic, 0, 1));
    ASSERT_LT(cache().stats().cached_bytes, options().file_size);
    flip_stored_bit(30'000);
    ASSERT_TRUE(log().run_retention());
    EXPECT_FALSE(std::filesystem::exists(first_file()));
    reopen();
    read_topics(kTopics);
}

TEST_F(ReadCacheTest, ARewriteReadsTheDiskIfTheCachedBytesAreCorrupt) {
    append_interleaved_files();
    read_topics(kTopics);
    const Result<RecordBatch> held = log().read_at("3", Offset{0}, 1);
    const std::byte* const cached = held->front().data.data();
    const Bytes addresses = cache().addresses();
    ASSERT_TRUE(cached >= addresses.data() && cached < addresses.data() + addresses.size());
    *const_cast<std::byte*>(cached) ^= std::byte{1};
    ASSERT_TRUE(log().run_retention());
    EXPECT_FALSE(std::filesystem::exists(first_file()));
    reopen();
    read_topics(kTopics);
}

TEST_F(ReadCacheTest, RecordsStayValidWhenTheCacheShrinksToNothing) {
    append(20 * kMebibyte);
    options().threading = Threading::kInline;
    reopen();
    read_topics(kTopics);
    const Result<RecordBatch> held = log().read_at("3", Offset{0}, 1);
    reopen();
    cache().set_limit_bytes(0);
    EXPECT_EQ(cache().stats().resident_bytes, 2 * kMebibyte);
    EXPECT_GT(read_topics(kTopics), 19 * kMebibyte);
    EXPECT_TRUE(as_text(held->front().data) == record(3, 0));
}

TEST_F(ReadCacheTest, ReadersShareTheVerificationOfAFrameUntilItExpires) {
    append(20 * kMebibyte);
    options().threading = Threading::kInline;
    reopen();
    read_topics(kTopics);
    read_topics(kTopics);
    const Result<RecordBatch> held = log().read_at("3", Offset{0}, 1);
    *const_cast<std::byte*>(held->front().data.data()) ^= std::byte{1};
    ASSERT_TRUE(read(3, 1, end()));
    EXPECT_TRUE(log().read_at("3", Offset{0}, 1));

    ASSERT_TRUE(read(3, 1, end()));
    clock().set_step_ns(CachedChunk::kVerifiedForNs);
    const Result<RecordBatch> later = log().read_at("3", Offset{0}, 1);
    ASSERT_FALSE(later);
    EXPECT_EQ(later.error().code, Errc::kCorruption);
}

TEST_F(ReadCacheTest, CorruptionIsReportedAndDoesNotStayInTheCache) {
    append(30 * kMebibyte);
    options().threading = Threading::kInline;
    reopen();
    flip_stored_bit(30'000);
    for (std::uint64_t topic = 1; topic < kTopics; ++topic) ASSERT_TRUE(read(topic, 0, end()));
    const Status corrupt = read(0, 0, end());
    ASSERT_FALSE(corrupt);
    EXPECT_EQ(corrupt.error().code, Errc::kCorruption);
    flip_stored_bit(30'000);
    EXPECT_TRUE(read(0, 0, end()));
}

TEST_F(ReadCacheTest, ReadersAndAWriterShareACacheWhoseLimitChanges) {
    cache().set_limit_bytes(0);
    append(10 * kMebibyte);
    const auto read_randomly = [&](std::uint64_t seed) {
        SeededRandom random(seed);
        for (int i = 0; i < 100; ++i) {
            const std::uint64_t known = end();
            EXPECT_TRUE(read(random.below(kTopics), random.below(known), known));
            if (i % 10 == 0) cache().set_limit_bytes(random.below(24) * kMebibyte);
            EXPECT_LE(cache().stats().resident_bytes, 24 * kMebibyte);
        }
    };
    const std::uint64_t seed = testing::test_seed();
    const std::jthread first(read_randomly, seed);
    const std::jthread second(read_randomly, seed + 1);
    append(50 * kMebibyte);
}

}  // namespace
}  // namespace walrus::wal
