// What a batch expands to and how its records are got out of it a little at a time; that the
// records are the right ones is in record_batch_test.cc and record_scan_test.cc.
#include "walrus/records/record_reader.h"

#include <gtest/gtest.h>

#include <string>
#include <vector>

#include "walrus/records/record_batch_builder.h"
#include "walrus/records/test_packing.h"

namespace walrus::records {
namespace {

constexpr std::size_t kMiB = std::size_t{1} << 20;

// Records of such sizes, all packed together; each begins with its number.
std::string packed(const std::vector<std::size_t>& sizes) {
    RecordBatchBuilder builder;
    std::string value;
    for (std::size_t i = 0; i < sizes.size(); ++i) {
        value.assign(sizes[i], '.');
        value.replace(0, 1, 1, static_cast<char>('0' + i));
        builder.add({.value = as_bytes(value)});
    }
    const std::string batch = std::move(builder).finish();
    return with_records(batch, gzipped(std::string_view(batch).substr(kBatchHeaderBytes)),
                        Compression::kGzip);
}

class RecordReaderTest : public ::testing::Test {
protected:
    void open(const std::vector<std::size_t>& sizes, std::size_t most = kMaxUnpackedRecord) {
        batch_ = packed(sizes);
        auto reader = RecordReader::open(*RecordBatchView::parse_only(as_bytes(batch_)), most);
        ASSERT_TRUE(reader) << reader.error().to_string();
        reader_.emplace(*std::move(reader));
    }
    // "0:1000", the number that the record begins with and its size; "end"; or an error's name.
    std::string next() {
        Record record;
        const Result<bool> more = reader_->next(record);
        if (!more) return std::to_string(record.offset) + " " + more.error().to_string();
        if (!*more) return "end";
        const std::string_view value = as_text(*record.value);
        EXPECT_EQ(value[0] - '0', record.offset);
        return std::to_string(record.offset) + ":" + std::to_string(value.size());
    }

    std::string batch_;
    std::optional<RecordReader> reader_;
};

TEST_F(RecordReaderTest, ABatchMayExpandToAnySize) {
    open({30 * kMiB, 1, 30 * kMiB, 100'000, 30 * kMiB});
    EXPECT_LT(batch_.size(), kMiB);
    EXPECT_EQ(next(), "0:" + std::to_string(30 * kMiB));
    EXPECT_EQ(next(), "1:1");
    EXPECT_EQ(next(), "2:" + std::to_string(30 * kMiB));
    EXPECT_EQ(next(), "3:100000");
    EXPECT_EQ(next(), "4:" + std::to_string(30 * kMiB));
    EXPECT_EQ(next(), "end");
}

TEST_F(RecordReaderTest, ARecordThatIsTooLargeIsNamedAndPassedOver) {
    open({10, 5000, 20, 5000, 5000}, 1000);
    EXPECT_EQ(next(), "0:10");
    EXPECT_TRUE(next().starts_with("1 too")) << "with its offset";
    EXPECT_EQ(next(), "2:20");
    EXPECT_TRUE(next().starts_with("3 too"));
    EXPECT_TRUE(next().starts_with("4 too"));
    EXPECT_EQ(next(), "end");
}

TEST_F(RecordReaderTest, WhatIsNotWantedIsPassedOver) {
    open({5000, 10, 5000, 20}, 1000);
    reader_->begin_at(1);
    EXPECT_EQ(next(), "1:10");
    open({5000, 10, 5000, 20}, 1000);
    reader_->begin_at(3);
    EXPECT_EQ(next(), "3:20");
    EXPECT_EQ(next(), "end");
    open({10});
    reader_->begin_at(7);
    EXPECT_EQ(next(), "end");
}

TEST_F(RecordReaderTest, UnpacksNoMoreAtATimeThanItIsAskedTo) {
    open({10 * kMiB, 10, 10 * kMiB});
    reader_->begin_at(1);
    int steps = 1;
    while (!reader_->prepare(kMiB)) ++steps;
    EXPECT_GE(steps, 10) << "what is passed over counts, too";
    EXPECT_LE(steps, 11);
    EXPECT_TRUE(reader_->prepare(0)) << "it is there";
    EXPECT_EQ(next(), "1:10");
    EXPECT_FALSE(reader_->prepare(0));
    EXPECT_EQ(next(), "2:" + std::to_string(10 * kMiB)) << "who does not prepare waits";
}

// --- error paths ---

TEST_F(RecordReaderTest, DamageIsToldWhereItIsMet) {
    const std::string whole = packed({kMiB, 50 * kMiB});
    const std::string cut =
        with_records(whole, whole.substr(kBatchHeaderBytes, whole.size() / 2), Compression::kGzip);
    auto reader = RecordReader::open(*RecordBatchView::parse_only(as_bytes(cut)));
    ASSERT_TRUE(reader);
    Record record;
    EXPECT_TRUE(reader->next(record).value());
    EXPECT_EQ(reader->next(record).error().code, Errc::kCorruption);
    EXPECT_FALSE(reader->next(record).value());
}

}  // namespace
}  // namespace walrus::records
