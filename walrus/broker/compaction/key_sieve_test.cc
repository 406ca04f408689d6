#include <gtest/gtest.h>

#include <algorithm>
#include <array>

#include "walrus/broker/compaction/test_sieve.h"
#include "walrus/records/batch_check.h"
#include "walrus/records/batch_copy.h"

namespace walrus::broker {
namespace {

constexpr std::uint64_t kSieveSeed = 7;

std::string batch_of_key(const std::string& key, records::Compression codec = {}) {
    records::RecordBatchBuilder builder;
    builder.add({.timestamp_ms = 5, .key = as_bytes(key), .value = as_bytes(key)});
    return records::compressed(std::move(builder).finish(), codec);
}

// A log whose records have numbers as keys, in batches of ten.
class NumberedLog {
public:
    // Appends one record for each of the keys from `first` to `end`.
    void append(std::uint64_t first, std::uint64_t end) {
        for (std::uint64_t key = first; key < end;) {
            const Offset base{keys_.size()};
            records::RecordBatchBuilder builder;
            for (; builder.record_count() < 10 && key < end; ++key) {
                const std::string text = std::to_string(key);
                builder.add({.key = as_bytes(text), .value = as_bytes(text)});
                keys_.push_back(key);
            }
            batches_.emplace(base, std::move(builder).finish());
        }
    }

    StoredBatches& batches() { return batches_; }
    CompactionPlan plan(std::uint64_t dirty = 0) const {
        return {.start = Offset{0}, .dirty = Offset{dirty}, .end = Offset{keys_.size()}};
    }
    // Returns the offsets of the latest records of all keys before `end`.
    std::vector<std::int64_t> latest_before(Offset end) const {
        std::map<std::uint64_t, std::int64_t> latest;
        for (std::size_t at = 0; at < end.value; ++at)
            latest[keys_[at]] = static_cast<std::int64_t>(at);
        std::vector<std::int64_t> offsets;
        offsets.reserve(latest.size());
        for (const auto& [key, offset] : latest) offsets.push_back(offset);
        std::ranges::sort(offsets);
        return offsets;
    }

private:
    StoredBatches batches_;
    std::vector<std::uint64_t> keys_;
};

std::vector<std::int64_t> output_offsets(KeySieve& sieve) {
    std::vector<std::int64_t> offsets;
    auto base = static_cast<std::int64_t>(sieve.plan().start.value);
    for (const records::Batch& batch : sieve.take()) {
        const auto view = records::RecordBatchView::parse_only(as_bytes(batch.data.text())).value();
        EXPECT_TRUE(records::for_each_record(view, 0, [&](const records::Record& record) {
            offsets.push_back(base + record.offset);
        }));
        base += batch.records;
    }
    return offsets;
}

TEST(KeySieve, KeysThatFitTheMemoryTakeTwoPasses) {
    NumberedLog log;
    log.append(0, 20'000);
    log.append(5'000, 15'005);
    KeySieve sieve(log.plan(), KeyMemory(520'000), 0, kSieveSeed);
    EXPECT_EQ(run_passes(sieve, log.batches()).value(), 2U);
    EXPECT_EQ(output_offsets(sieve), log.latest_before(log.plan().end));
}

TEST(KeySieve, FiveTimesTheKeysThatFitTheMemoryGiveOneOutput) {
    for (const std::uint64_t clean : std::array<std::uint64_t, 3>{0, 19'995, 20'000}) {
        NumberedLog log;
        log.append(0, 20'000);
        log.append(5'000, 25'000);
        log.append(10'003, 12'000);
        KeySieve sieve(log.plan(clean), KeyMemory(100'000), 0, kSieveSeed);
        const std::size_t passes = run_passes(sieve, log.batches()).value();
        EXPECT_GE(passes, 5U);
        EXPECT_LE(passes, clean == 0 ? 8U : 12U);
        EXPECT_FALSE(sieve.is_shortened());
        EXPECT_EQ(output_offsets(sieve), log.latest_before(log.plan().end));
    }
}

TEST(KeySieve, ThePlanEndsEarlyInsteadOfNeedingVeryManyPasses) {
    NumberedLog log;
    log.append(0, 1'000);
    log.append(500, 30'000);
    KeySieve sieve(log.plan(), KeyMemory(16'000), 0, kSieveSeed);
    EXPECT_LE(run_passes(sieve, log.batches()).value(), 20U);
    EXPECT_TRUE(sieve.is_shortened());
    EXPECT_GT(sieve.plan().end, Offset{8'000});
    EXPECT_EQ(output_offsets(sieve), log.latest_before(sieve.plan().end));
}

TEST(KeySieve, ThePlanEndsWhereItsMarksFillTheirMemory) {
    NumberedLog log;
    for (int version = 0; version < 1'000; ++version) log.append(0, 10);
    KeySieve sieve(log.plan(), KeyMemory(4'000), 0, kSieveSeed);
    ASSERT_TRUE(run_passes(sieve, log.batches()));
    EXPECT_EQ(sieve.plan().end, Offset{8'000});
    EXPECT_EQ(output_offsets(sieve), log.latest_before(sieve.plan().end));
}

TEST(KeySieve, CleanRecordsThatAreTooManyToMarkShortenThePlan) {
    NumberedLog log;
    log.append(0, 80'000);
    log.append(75'000, 80'000);
    KeySieve sieve(log.plan(80'000), KeyMemory(32'000), 0, kSieveSeed);
    ASSERT_TRUE(run_passes(sieve, log.batches()));
    EXPECT_TRUE(sieve.is_shortened());
    EXPECT_EQ(output_offsets(sieve), log.latest_before(sieve.plan().end));
}

TEST(KeySieve, SievesShareTheirMemoryAndReturnIt) {
    NumberedLog log;
    log.append(0, 1);
    log.append(0, 20'000);
    const auto all = std::make_shared<std::atomic<std::uint64_t>>();
    KeySieve first(log.plan(1), KeyMemory(600'000, all), 0, kSieveSeed);
    ASSERT_TRUE(run_pass(first, log.batches()));
    EXPECT_GT(all->load(), 20'000U * 16);
    KeySieve second(log.plan(), KeyMemory(600'000, all), 0, kSieveSeed);
    EXPECT_GT(run_passes(second, log.batches()).value(), 2U);
    EXPECT_EQ(run_passes(first, log.batches()).value(), 1U);
    EXPECT_EQ(all->load(), 0U);
}

// The marks would otherwise remove the wrong records.
TEST(KeySieve, ARecordThatDisappearsBetweenPassesStopsIt) {
    NumberedLog log;
    log.append(0, 100);
    log.append(40, 60);
    KeySieve sieve(log.plan(), KeyMemory(100'000), 0, kSieveSeed);
    ASSERT_TRUE(run_pass(sieve, log.batches()));
    log.batches().erase(Offset{10});
    EXPECT_EQ(run_pass(sieve, log.batches()).error().code, Errc::kBusy);
}

TEST(KeySieve, BatchesKeepTheirCodecAndCoverLongGaps) {
    using enum records::Compression;
    for (const records::Compression codec : {kNone, kGzip, kSnappy, kLz4, kZstd}) {
        KeySieve sieve({Offset{0}, Offset{0}, Offset{300'000}}, KeyMemory(1000), 0, kSieveSeed);
        ASSERT_TRUE(run_passes(sieve, {{Offset{150'000}, batch_of_key("a", codec)}}));
        std::uint64_t end = 0;
        std::vector<std::uint64_t> found;
        for (const records::Batch& batch : sieve.take()) {
            const Bytes bytes = as_bytes(batch.data.text());
            EXPECT_FALSE(records::check_batch(bytes, 1000));
            EXPECT_EQ(records::check_batch(bytes, 1000, records::Gaps::kTaken)->records,
                      batch.records);
            const auto view = records::RecordBatchView::parse_only(bytes).value();
            if (view.record_count() == 1 && view.compression() == codec) found.push_back(end);
            end += batch.records;
        }
        EXPECT_EQ(found, std::vector<std::uint64_t>{150'000});
        EXPECT_EQ(end, 300'000U);
    }
}

TEST(KeySieve, TheOldestBatchesGoWhereTheyAreMoreThanIsKept) {
    const std::string batch = batch_of_key("a");
    KeySieve sieve({Offset{0}, Offset{3}, Offset{3}, {}, batch.size() + 1}, KeyMemory(1000), 0,
                   kSieveSeed);
    ASSERT_TRUE(run_passes(sieve, {{Offset{0}, batch}, {Offset{1}, batch}, {Offset{2}, batch}}));
    EXPECT_EQ(sieve.plan().start, Offset{1});
    EXPECT_EQ(sieve.take().at(0).records, 2U);
}

TEST(KeySieve, ACorruptBatchStopsIt) {
    std::string batch = batch_of_key("a");
    batch[batch.size() - 2] ^= 1;
    for (const Offset dirty : {Offset{0}, Offset{1}}) {
        KeySieve sieve({Offset{0}, dirty, Offset{1}}, KeyMemory(1000), 0, kSieveSeed);
        EXPECT_EQ(run_pass(sieve, {{Offset{0}, batch}}).error().code, Errc::kCorruption);
    }
}

}  // namespace
}  // namespace walrus::broker
