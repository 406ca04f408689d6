#include "walrus/records/batch_check.h"

#include <gtest/gtest.h>

#include "walrus/base/crc32c.h"
#include "walrus/records/test_make_batch.h"

namespace walrus::records {
namespace {

// Where these fields lie: record_batch.h.
constexpr std::size_t kCrc = 17;
constexpr std::size_t kAttributes = 21;  // The CRC covers what is from here on.
constexpr std::size_t kMaxTimestamp = 35;
constexpr std::int16_t kAppendTimeBit = 0x08;
constexpr std::uint64_t kLimit = 1 << 20;

MutableBytes bytes_of(std::string& batch) {
    return {reinterpret_cast<std::byte*>(batch.data()), batch.size()};
}

template <class T>
void put_big_endian(std::string& batch, std::size_t at, T value) {
    for (std::size_t i = 0; i < sizeof value; ++i)
        batch[at + i] = static_cast<char>(value >> (8 * (sizeof value - 1 - i)));
}

// With another value at that place, and the CRC of who means it.
template <class T>
std::string changed(std::string batch, std::size_t at, T value) {
    put_big_endian(batch, at, value);
    put_big_endian(batch, kCrc, crc32c(as_bytes(batch).subspan(kAttributes)));
    return batch;
}

TEST(BatchCheck, SaysWhatTheRecordsSay) {
    const std::string batch = make_batch("x", 3, {7, 1, 5}, 1234);
    const Result<CheckedBatch> checked = check_batch(as_bytes(batch), kLimit);
    ASSERT_TRUE(checked);
    EXPECT_EQ(checked->records, 3U);
    EXPECT_EQ(checked->producer, (ProducerStamp{7, 1, 5}));
    EXPECT_EQ(checked->latest_ms, 1234);
    EXPECT_TRUE(checked->is_head_right);
}

// Sarama up to 1.43 sends such a maximum; a search by time that believes it finds nothing.
TEST(BatchCheck, AWrongMaximumIsMendedInACopy) {
    for (const std::int64_t claimed : {std::int64_t{-1}, std::int64_t{0}, std::int64_t{1} << 60}) {
        std::string batch = changed(make_batch("x", 3, {}, 1234), kMaxTimestamp, claimed);
        const Result<CheckedBatch> checked = check_batch(as_bytes(batch), kLimit);
        ASSERT_TRUE(checked);
        EXPECT_FALSE(checked->is_head_right);
        const CheckedBatch found = *checked;
        EXPECT_EQ(restamp(bytes_of(batch), found, {}), 1234);
        EXPECT_EQ(batch, make_batch("x", 3, {}, 1234));
        EXPECT_EQ(restamp(bytes_of(batch), found, 99), 99);
        const auto view = RecordBatchView::parse(as_bytes(batch));
        EXPECT_TRUE(view->verify());
        EXPECT_TRUE(view->has_append_time());
        EXPECT_EQ(view->max_timestamp(), 99);
    }
}

TEST(BatchCheck, TheAppendTimeIsNotForClientsToSay) {
    const std::string batch = changed(make_batch("x", 1, {}, 5), kAttributes, kAppendTimeBit);
    const Result<CheckedBatch> checked = check_batch(as_bytes(batch), kLimit);
    ASSERT_TRUE(checked);
    EXPECT_FALSE(checked->is_head_right);
}

// --- error paths ---

// No reader would get past it.
TEST(BatchCheck, RubbishBehindARightCrcIsNoBatchOfAClient) {
    const std::string batch = make_batch("x", 2);
    for (std::size_t at = kBatchHeaderBytes; at < batch.size() - 3; ++at) {
        const Result<CheckedBatch> checked =
            check_batch(as_bytes(changed(batch, at, std::int32_t{-1})), kLimit);
        ASSERT_FALSE(checked) << at;
        EXPECT_EQ(checked.error().code, Errc::kInvalidArgument) << at;
    }
    for (std::int16_t codec = 1; codec <= 4; ++codec)
        EXPECT_EQ(check_batch(as_bytes(changed(batch, kAttributes, codec)), kLimit).error().code,
                  Errc::kInvalidArgument);
}

}  // namespace
}  // namespace walrus::records
