#include "walrus/records/batch_copy.h"

#include <gtest/gtest.h>

#include <vector>

#include "walrus/records/record_reader.h"
#include "walrus/records/record_scan.h"

namespace walrus::records {
namespace {

MutableBytes writable(std::string& batch) {
    return {reinterpret_cast<std::byte*>(batch.data()), batch.size()};
}

std::string batch_of(const std::vector<std::int64_t>& times) {
    RecordBatchBuilder builder({.id = 7, .epoch = 2, .base_sequence = 40});
    for (const std::int64_t time : times)
        builder.add({.timestamp_ms = time,
                     .key = as_bytes("k"),
                     .value = as_bytes("v" + std::to_string(time)),
                     .headers = {{.key = "h", .value = std::nullopt}}});
    return std::move(builder).finish();
}

std::vector<std::int64_t> times_of(const RecordBatchView& batch) {
    auto reader = RecordReader::open(batch).value();
    std::vector<std::int64_t> times;
    Record record;
    while (reader.next(record).value()) {
        times.push_back(record.timestamp_ms);
        EXPECT_EQ(record.headers.size(), 1U);
    }
    return times;
}

TEST(BatchCopy, AnotherProducerTakesABatchAndItStaysIntact) {
    std::string batch = batch_of({5, 6});
    set_producer(writable(batch), {.id = 9, .epoch = 0, .base_sequence = 100});
    const auto view = RecordBatchView::parse_only(as_bytes(batch)).value();
    EXPECT_TRUE(view.verify());
    EXPECT_EQ(view.producer_id(), 9);
    EXPECT_EQ(view.producer_epoch(), 0);
    EXPECT_EQ(view.base_sequence(), 100);
    EXPECT_EQ(times_of(view), (std::vector<std::int64_t>{5, 6}));
}

TEST(BatchCopy, ABatchThatIsNotAllThereTellsItsSize) {
    const std::string batch = batch_of({5, 6});
    EXPECT_EQ(batch_size_bytes(as_bytes(batch)), batch.size());
    EXPECT_EQ(batch_size_bytes(as_bytes(batch).first(12)), batch.size());
    EXPECT_EQ(batch_size_bytes(as_bytes(batch).first(11)), 0U);
}

TEST(BatchCopy, TheTimeOfTheAppendBecomesTheRecordsOwn) {
    std::string batch = batch_of({5, 9, 6});
    set_append_time(writable(batch), 1000);
    place_batch(writable(batch), 77, 3);
    const auto copy = with_own_times(RecordBatchView::parse_only(as_bytes(batch)).value());
    ASSERT_TRUE(copy);
    const auto view = RecordBatchView::parse_only(as_bytes(*copy)).value();
    EXPECT_TRUE(view.verify());
    EXPECT_FALSE(view.has_append_time());
    EXPECT_EQ(view.base_offset(), 77);
    EXPECT_EQ(times_of(view), (std::vector<std::int64_t>{1000, 1000, 1000}));
}

TEST(BatchCopy, RecordsWithTimesOfTheirOwnAreLeftAsTheyAre) {
    const std::string batch = batch_of({5, 9, 6});
    EXPECT_EQ(with_own_times(RecordBatchView::parse_only(as_bytes(batch)).value()).value(), batch);
}

TEST(Recompression, ChangesNothingButTheCodec) {
    using enum Compression;
    // The larger batch is compressed in several chunks.
    for (const std::size_t count : {1U, 70'000U}) {
        const std::string plain = batch_of(std::vector<std::int64_t>(count, 1'000));
        std::string batch = plain;
        for (const CompressionTarget target : std::vector<CompressionTarget>{{kGzip, -1},
                                                                             {kSnappy, 0},
                                                                             {kLz4, 9},
                                                                             {kZstd, -5},
                                                                             {kLz4, 1},
                                                                             {kZstd, 10},
                                                                             {kNone, 0}}) {
            batch = recompressed(*RecordBatchView::parse_only(as_bytes(batch)), target,
                                 plain.size() + 100)
                        .value();
            const auto view = RecordBatchView::parse_only(as_bytes(batch));
            ASSERT_TRUE(view && view->verify());
            EXPECT_EQ(view->compression(), target.codec);
        }
        EXPECT_TRUE(batch == plain);
        const auto limited =
            recompressed(*RecordBatchView::parse_only(as_bytes(plain)), {}, plain.size() - 1);
        EXPECT_EQ(limited.error().code, Errc::kTooLarge);
    }
}

}  // namespace
}  // namespace walrus::records
