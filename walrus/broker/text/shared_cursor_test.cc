// The shared cursor of the text protocol, over a partition and an offset store that fail on demand.
#include "walrus/broker/text/shared_cursor.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <deque>
#include <map>
#include <span>
#include <string>
#include <vector>

#include "walrus/broker/testing/test_offset_store.h"
#include "walrus/records/record_batch_builder.h"
#include "walrus/testing/manual_loop.h"

namespace walrus::broker {
namespace {

// Returns any bytes to the cursor, including the batches that a real partition rejects.
class StubPartition final : public Partition, public PartitionView {
public:
    // Appends a batch without verifying its checksum or its records.
    void add_unchecked(std::string batch) {
        records::place_batch(std::as_writable_bytes(std::span(batch)), client_offset(end_), 0);
        const auto count = records::RecordBatchView::parse(as_bytes(batch))->record_count();
        end_ = end_ + static_cast<std::uint64_t>(count);
        batches_.emplace(end_, std::move(batch));
    }
    // Completes the fetch that was held.
    void release() { std::exchange(held_, {})(); }

    PartitionInfo info() const override {
        return {.log_start_offset = start_, .high_watermark = end_};
    }
    PartitionInfo replica_info() const override { return {}; }
    std::shared_ptr<PartitionView> kept() override { return {shared_from_this(), this}; }
    void stable_offset(OffsetCallback done) override { done(end_); }
    void delete_records(Offset offset, StatusCallback done) override {
        start_ = offset;
        done({});
    }
    void fetch_committed(std::weak_ptr<const void>, Offset from, std::uint64_t,
                         FetchCallback done) override {
        fetched.push_back(from.value);
        held_ = [this, from, done] { done(batches_from(from)); };
        if (!hold_fetches) release();
    }

    bool hold_fetches = false;
    Status fetch_status = {};
    std::size_t piece_bytes = 1 << 30;   // Fetched batches are split into pieces of this size.
    std::vector<std::uint64_t> fetched;  // The first offset of each fetch.

private:
    void run_on_shard(ShardWork work, std::function<void()> done) override { work(*this, done); }
    FetchedBatches batches_from(Offset from) const {
        FetchedBatches found{fetch_status, start_, end_};
        if (!found.status) return found;
        for (auto at = batches_.upper_bound(from); at != batches_.end(); ++at) {
            for (Bytes rest = as_bytes(at->second); !rest.empty();
                 rest = rest.subspan(found.pieces.back().size()))
                found.pieces.push_back(rest.first(std::min(piece_bytes, rest.size())));
            found.size_bytes += at->second.size();
            found.end = at->first;
        }
        return found;
    }

    // The cursor uses none of these.
    ReadableOffsets readable_offsets() const override { return {}; }
    std::int32_t client_epoch() const override { return 0; }
    bool is_led_here() const override { return true; }
    void append_kept(Bytes, const KeepBytes&, AppendOptions, AppendCallback) override {}
    void fetch_for(std::weak_ptr<const void>, Offset, std::uint64_t, FetchCallback) override {}
    bool prepare_fetch(Offset, std::uint64_t) override { return true; }
    ReadRoute route_read(Offset, std::string_view) override { return {}; }
    void fetch_as_follower(std::weak_ptr<const void>, Offset, std::uint64_t, FollowerRead,
                           FetchCallback) override {}
    WatchId watch(Offset, std::function<void()>) override { return 0; }
    WatchId watch_changes(Offset, std::function<void()>) override { return 0; }
    void unwatch(WatchId) override {}
    void offset_at(std::int64_t, TimeCallback) override {}
    void find_expired(ExpiryTimes, OffsetCallback) override {}
    void leader_epoch_at(Offset, EpochCallback) override {}
    void end_offset(OffsetCallback) override {}
    void list_producers(ProducersCallback) override {}
    Assignment assignment() const override { return {}; }
    void expire_records(Offset, std::uint64_t, StatusCallback) override {}

    Offset start_;
    Offset end_;
    std::map<Offset, std::string> batches_;  // By the offset after the last record.
    std::function<void()> held_;
};

class SharedCursorTest : public ::testing::Test {
protected:
    // Starts a read.  The result is "(pending)", "(empty)", a value or the text of an error.
    const std::string& start_get() {
        std::string& result = results_.emplace_back("(pending)");
        cursors_.of("t", *partition_).get([&](const Result<std::optional<std::string>>& record) {
            result = record ? record->value_or("(empty)") : record.error().to_string();
        });
        return result;
    }
    std::string get() {
        const std::string& result = start_get();
        loop_.run();
        return result;
    }
    void produce(const std::vector<std::string>& values) {
        records::RecordBatchBuilder builder;
        for (const std::string& value : values) builder.add({.value = as_bytes(value)});
        partition_->add_unchecked(std::move(builder).finish());
    }

    testing::ManualLoop loop_;
    const std::shared_ptr<StubPartition> partition_ = std::make_shared<StubPartition>();
    TestOffsetStore offsets_{loop_};
    SharedCursors cursors_{offsets_, loop_};
    std::deque<std::string> results_;
};

TEST_F(SharedCursorTest, ReadingAnEmptyPartitionCommitsNothing) {
    EXPECT_EQ(get(), "(empty)");
    EXPECT_EQ(offsets_.commit_calls, 0);
}

TEST_F(SharedCursorTest, ABatchIsFetchedOnceForAllItsRecords) {
    produce({"a", "b", "c"});
    for (const char* value : {"a", "b", "c"}) EXPECT_EQ(get(), value);
    EXPECT_EQ(partition_->fetched.size(), 1U);
    produce({"d"});
    EXPECT_EQ(get(), "d");
    EXPECT_EQ(get(), "(empty)");
    EXPECT_EQ(partition_->fetched.size(), 2U);
}

TEST_F(SharedCursorTest, ABatchMayArriveInPiecesOfAnySize) {
    for (const std::size_t bytes : {1, 7, 12, 61, 100}) {
        partition_->piece_bytes = bytes;
        produce({std::string(300, 'a'), "b"});
        EXPECT_EQ(get(), std::string(300, 'a')) << bytes;
        EXPECT_EQ(get(), "b") << bytes;
        EXPECT_EQ(get(), "(empty)") << bytes;
    }
}

TEST_F(SharedCursorTest, ARecordIsReturnedOnlyAfterTheCursorIsCommitted) {
    produce({"a"});
    const std::string& result = start_get();
    EXPECT_EQ(offsets_.commit_calls, 1);
    EXPECT_EQ(result, "(pending)");
    loop_.run();
    EXPECT_EQ(result, "a");
    EXPECT_EQ(offsets_.committed("", "t", 0)->offset, Offset{1});
}

TEST_F(SharedCursorTest, ConcurrentReadsShareCommitsButNeverARecord) {
    produce({"a", "b", "c", "d"});
    for (int i = 0; i < 5; ++i) start_get();
    EXPECT_EQ(offsets_.commit_calls, 1);
    loop_.run();
    EXPECT_EQ(results_, (std::deque<std::string>{"a", "b", "c", "d", "(empty)"}));
    EXPECT_EQ(offsets_.commit_calls, 2);
}

TEST_F(SharedCursorTest, ARecordWhoseCommitFailedIsReadAgain) {
    produce({"a", "b"});
    offsets_.commit_status = Error{Errc::kNoSpace, "offsets: full"};
    EXPECT_EQ(get(), "no_space: offsets: full");
    offsets_.commit_status = {};
    EXPECT_EQ(get(), "a");
    EXPECT_EQ(get(), "b");
}

TEST_F(SharedCursorTest, TheCursorSkipsToTheLogStartOffset) {
    produce({"a", "b", "c"});
    EXPECT_EQ(get(), "a");
    partition_->delete_records(Offset{2}, [](const Status&) {});
    EXPECT_EQ(get(), "c");
}

TEST_F(SharedCursorTest, ATombstoneIsAnEmptyValue) {
    records::RecordBatchBuilder builder;
    builder.add({});
    partition_->add_unchecked(std::move(builder).finish());
    EXPECT_EQ(get(), "");
}

TEST_F(SharedCursorTest, AFailedFetchFailsEveryWaitingRead) {
    produce({"a"});
    partition_->fetch_status = Error{Errc::kCorruption, "lsn 4096"};
    partition_->hold_fetches = true;
    start_get();
    start_get();
    partition_->hold_fetches = false;
    partition_->release();
    EXPECT_EQ(results_, std::deque<std::string>(2, "corruption: lsn 4096"));
    partition_->fetch_status = {};
    EXPECT_EQ(get(), "a");
}

// The records of a batch as a zstd frame that stores runs of one byte as such and the rest as it
// is.
std::string with_zstd(const std::string& batch) {
    constexpr std::size_t kBlock = 128 << 10;
    constexpr char kZstd = 4;
    const std::string_view plain = std::string_view(batch).substr(records::kBatchHeaderBytes);
    std::string frame("\x28\xb5\x2f\xfd\x00\x38", 6);  // Magic, no options, a window of 128 KiB.
    for (std::size_t at = 0; at < plain.size(); at += kBlock) {
        const std::string_view block = plain.substr(at, kBlock);
        const bool is_run = block.find_first_not_of(block[0]) == std::string_view::npos;
        const std::size_t is_last = at + kBlock >= plain.size() ? 1 : 0;
        const std::size_t head = is_last | (is_run ? 2U : 0U) | block.size() << 3;
        for (int shift = 0; shift < 24; shift += 8) frame += static_cast<char>(head >> shift);
        frame += is_run ? block.substr(0, 1) : block;
    }
    std::string made = batch.substr(0, records::kBatchHeaderBytes) + frame;
    const std::size_t length = made.size() - 12;  // See record_batch.h.
    for (std::size_t i = 0; i < 4; ++i) made[8 + i] = static_cast<char>(length >> (24 - 8 * i));
    made[22] = kZstd;
    return made;
}

std::string with_valid_crc(std::string batch) {
    records::set_create_time(std::as_writable_bytes(std::span(batch)), 0);
    return batch;
}

TEST_F(SharedCursorTest, ARecordThatExpandsTooFarIsReportedAndSkipped) {
    records::RecordBatchBuilder builder;
    const std::string large(70 << 20, '.');
    builder.add({.value = as_bytes("before")});
    builder.add({.value = as_bytes(large)});
    builder.add({.value = as_bytes("after")});
    partition_->add_unchecked(with_valid_crc(with_zstd(std::move(builder).finish())));
    EXPECT_EQ(get(), "before");
    EXPECT_TRUE(get().starts_with("too_large: the record at offset 1 "));
    const std::string& last = start_get();
    EXPECT_GT(loop_.run(), 50U) << "decompression must yield to the event loop";
    EXPECT_EQ(last, "after");
    EXPECT_EQ(get(), "(empty)");
}

// Returns a batch whose record announces a header that is missing.  Its CRC does not match.
std::string malformed_batch() {
    std::string batch = records::one_record_batch(as_bytes("a"), 0);
    batch.back() = '\x7f';
    return batch;
}

// The producer sent it that way, so no other replica is any better.
TEST_F(SharedCursorTest, AMalformedBatchWithAValidCrcIsReportedAndSkipped) {
    partition_->add_unchecked(with_valid_crc(malformed_batch()));
    produce({"b"});
    EXPECT_TRUE(get().starts_with("corruption: the records at offsets 0 to 0 cannot be read"));
    EXPECT_EQ(get(), "b");
}

TEST_F(SharedCursorTest, ABatchWithAWrongCrcIsNeverSkipped) {
    partition_->add_unchecked(malformed_batch());
    EXPECT_TRUE(get().starts_with("corruption: "));
    EXPECT_EQ(offsets_.commit_calls, 0);
}

}  // namespace
}  // namespace walrus::broker
