// What RecordReader makes of the same bytes is the measure; golden batches are in
// record_batch_test.cc.
#include "walrus/records/record_scan.h"

#include <gtest/gtest.h>

#include <algorithm>

#include "walrus/base/big_endian.h"
#include "walrus/base/random.h"
#include "walrus/base/varint.h"
#include "walrus/records/batch_layout.h"
#include "walrus/records/record_batch_builder.h"
#include "walrus/records/record_reader.h"
#include "walrus/records/test_packing.h"
#include "walrus/testing/seed.h"

namespace walrus::records {
namespace {

constexpr std::int64_t kStart = 1'700'000'000'000;

RecordBatchView view(const std::string& batch) {
    return *RecordBatchView::parse_only(as_bytes(batch));
}

// The latest timestamp, or nothing where a record is malformed.
std::optional<std::int64_t> latest_read(const std::string& batch) {
    auto reader = RecordReader::open(view(batch));
    std::int64_t latest = kNoTimestamp;
    Record record;
    while (reader) {
        const Result<bool> more = reader->next(record);
        if (!more) break;
        if (!*more) return latest;
        latest = std::max(latest, record.timestamp_ms);
    }
    return std::nullopt;
}

std::optional<std::int64_t> latest_scanned(const std::string& batch) {
    const Result<std::int64_t> latest = scan_records(view(batch));
    return latest ? std::optional(*latest) : std::nullopt;
}

std::string random_batch(SeededRandom& random) {
    RecordBatchBuilder builder;
    const std::string text(100'000, 'x');
    for (std::size_t i = 1 + random.below(30); i > 0; --i) {
        Record record;
        record.timestamp_ms = kStart + static_cast<std::int64_t>(random.below(100'000));
        const auto some = [&](std::size_t most) {
            return as_bytes(text).first(random.below(most));
        };
        if (random.chance(1, 2)) record.key = some(100);
        if (random.chance(9, 10)) record.value = some(random.chance(1, 20) ? text.size() : 200);
        if (random.chance(1, 10)) record.headers.push_back({"h", some(10)});
        builder.add(record);
    }
    return std::move(builder).finish();
}

TEST(RecordScan, SaysOfAnyBytesWhatAReaderSays) {
    SeededRandom random(testing::test_seed());
    int sound = 0;
    for (int round = 0; round < 3000; ++round) {
        std::string batch = random_batch(random);
        if (round % 4 != 0) {
            const std::size_t behind = batch.size() - kBatchHeaderBytes;
            const std::size_t at =
                kBatchHeaderBytes + random.below(std::min<std::size_t>(behind, 60));
            batch[at] = static_cast<char>(random.next());
        }
        const std::string packed = with_records(
            batch, gzipped(std::string_view(batch).substr(kBatchHeaderBytes)), Compression::kGzip);
        const auto expected = latest_read(batch);
        sound += expected.has_value();
        ASSERT_EQ(latest_scanned(batch), expected) << "round " << round;
        ASSERT_EQ(latest_scanned(packed), expected) << "packed, round " << round;
    }
    EXPECT_GT(sound, 700);
    EXPECT_LT(sound, 2900);
}

// Records of one size; their time moves on now and then.
std::string batch_of_alike(std::size_t count, std::optional<std::size_t> key, std::size_t value) {
    RecordBatchBuilder builder;
    const std::string text(1000, '\0');
    for (std::size_t i = 0; i < count; ++i) {
        Record record;
        record.timestamp_ms = kStart + static_cast<std::int64_t>(i / 25 * 30);
        if (key) record.key = as_bytes(text).first(*key);
        record.value = as_bytes(text).first(value);
        builder.add(record);
    }
    return std::move(builder).finish();
}

TEST(RecordScan, SaysOfEachFlippedBitAmongRecordsThatAreAlikeWhatAReaderSays) {
    using Key = std::optional<std::size_t>;
    for (const auto& [key, value] :
         {std::pair<Key, std::size_t>{{}, 0}, {{}, 1}, {3, 2}, {0, 70}}) {
        std::string batch = batch_of_alike(value > 2 ? 30 : 140, key, value);
        ASSERT_TRUE(latest_scanned(batch));
        for (std::size_t bit = 8 * kBatchHeaderBytes; bit < 8 * batch.size(); ++bit) {
            const auto flip = static_cast<char>(1 << bit % 8);
            batch[bit / 8] ^= flip;
            ASSERT_EQ(latest_scanned(batch), latest_read(batch)) << value << ", bit " << bit;
            batch[bit / 8] ^= flip;
        }
    }
}

TEST(RecordScan, RecordsThatAreAlikeAreCountedAgainstTheHead) {
    const std::string batch = batch_of_alike(20, {}, 5);
    const std::string_view records = std::string_view(batch).substr(kBatchHeaderBytes);
    for (const std::size_t said : {19, 21}) {
        const std::string wrong =
            with_records(batch_of_alike(said, {}, 5), std::string(records), Compression::kNone);
        EXPECT_EQ(latest_scanned(wrong), std::nullopt) << said;
    }
}

TEST(RecordScan, ARecordIsFoundAmongThoseThatAreAlike) {
    const std::string batch = batch_of_alike(200, 100, 800);
    for (std::int64_t from = 0; from < 200; ++from) {
        const std::int64_t offset = std::max<std::int64_t>(from, 50);
        EXPECT_EQ(find_record(view(batch), from, kStart + 31).value(),
                  (RecordTime{offset, kStart + offset / 25 * 30}));
    }
    EXPECT_EQ(find_record(view(batch), 200, kStart).value(), std::nullopt);
}

// Nothing outside of the batch is looked at, however far back a length points.
TEST(RecordScan, ANegativeLengthIsRefused) {
    for (const std::int64_t length : {std::int64_t{-2}, std::int64_t{-1} << 31, INT64_MIN}) {
        for (const bool is_key : {true, false}) {
            std::string record(1, '\0');
            put_varint(record, std::int64_t{0});
            put_varint(record, std::int32_t{0});
            if (!is_key) put_varint(record, std::int32_t{-1});
            put_varint(record, length);
            record.resize(100);
            std::string records;
            put_varint(records, static_cast<std::int32_t>(record.size()));
            records += record + std::string(100, '\0');
            const std::string batch =
                with_records(one_record_batch({}, 0), records, Compression::kNone);
            EXPECT_EQ(scan_records(view(batch)).error().code, Errc::kCorruption) << length;
        }
    }
}

TEST(RecordScan, WhatExpandsWithoutEndIsRefused) {
    std::string record(1, '\0');
    put_varint(record, std::int64_t{0});
    put_varint(record, std::int32_t{0});
    put_varint(record, std::int32_t{-1});
    put_varint(record, std::int32_t{100 << 20});
    std::string records;
    put_varint(records, static_cast<std::int32_t>(record.size() + (100 << 20) + 1));
    records += record;
    records.resize(records.size() + (80 << 20));
    const std::string packed = gzipped(records);
    ASSERT_LT(packed.size(), 1U << 20);
    const std::string batch = with_records(one_record_batch({}, 0), packed, Compression::kGzip);
    EXPECT_EQ(scan_records(view(batch)).error().code, Errc::kTooLarge);
}

TEST(RecordScan, TheFirstRecordFromATimeOnIsFound) {
    RecordBatchBuilder builder;
    for (const int after : {10, 5, 10, 30, 20}) builder.add({.timestamp_ms = kStart + after});
    std::string batch = std::move(builder).finish();
    const MutableBytes bytes{reinterpret_cast<std::byte*>(batch.data()), batch.size()};
    place_batch(bytes, 100, 0);
    const auto find = [&](std::int64_t from, std::int64_t after) {
        return find_record(view(batch), from, kStart + after).value();
    };
    EXPECT_EQ(find(0, 7), (RecordTime{100, kStart + 10}));
    EXPECT_EQ(find(101, 7), (RecordTime{102, kStart + 10})) << "what is before was deleted";
    EXPECT_EQ(find(0, 11), (RecordTime{103, kStart + 30}));
    EXPECT_EQ(find(104, 30), std::nullopt);
    set_append_time(bytes, kStart + 99);
    EXPECT_EQ(find(102, 50), (RecordTime{102, kStart + 99}));
}

// As compaction leaves them.
TEST(RecordScan, OffsetsMayHaveGapsInAStoredBatch) {
    RecordBatchBuilder builder;
    for (const int after : {0, 1, 2}) builder.add({.timestamp_ms = kStart + after});
    const std::string whole = std::move(builder).finish();
    // Each takes seven bytes: without the second, two are left.
    const std::string records = whole.substr(kBatchHeaderBytes);
    ASSERT_EQ(records.size(), 21U);
    std::string batch =
        with_records(whole, records.substr(0, 7) + records.substr(14), Compression::kNone);
    store_be(reinterpret_cast<std::byte*>(batch.data()) + batch_layout::kRecordCount,
             std::int32_t{2});
    EXPECT_EQ(find_record(view(batch), 0, kStart + 1).value(), (RecordTime{2, kStart + 2}));
    EXPECT_EQ(scan_records(view(batch)).value(), kStart + 2);
    store_be(reinterpret_cast<std::byte*>(batch.data()) + batch_layout::kLastOffsetDelta,
             std::int32_t{1});
    EXPECT_EQ(scan_records(view(batch)).error().code, Errc::kCorruption) << "its head has no gap";
}

}  // namespace
}  // namespace walrus::records
