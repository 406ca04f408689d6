#include <gtest/gtest.h>

#include "walrus/node/kafka/test_kafka.h"
#include "walrus/records/batch_copy.h"

namespace walrus::node::kafka {
namespace {

using wire::ProduceRequest;
using wire::ProduceResponse;

class ProduceTest : public ::testing::Test, protected KafkaFixture {
protected:
    ProduceTest() { create("t", 3); }

    ProduceRequest request(std::int32_t partition = 0) {
        return produce_request("t", partition, batch_);
    }
    static ErrorCode error_of(const ProduceResponse& response) {
        return response.topics.at(0).partitions.at(0).error;
    }

    std::string batch_ = batch_of({"one", "two"});
};

TEST_F(ProduceTest, EveryPartitionOfARequestIsAnswered) {
    const std::string other = batch_of({"three"});
    ProduceRequest asked = request();
    asked.topics = {{"t", {{0, as_bytes(batch_)}, {2, as_bytes(other)}}},
                    {"nothing", {{0, as_bytes(other)}}},
                    {"t", {{0, as_bytes(other)}, {9, as_bytes(other)}}}};
    for (std::int16_t version = 3; version <= 7; ++version) {
        const auto response = call<ProduceResponse>(version, asked);
        ASSERT_EQ(response.topics.size(), 3u);
        EXPECT_EQ(response.topics[0].name, "t");
        const std::int64_t before = (version - 3) * 3;
        EXPECT_EQ(response.topics[0].partitions[0].error, ErrorCode::kNone);
        EXPECT_EQ(response.topics[0].partitions[0].base_offset, before);
        EXPECT_EQ(response.topics[0].partitions[1].index, 2);
        EXPECT_EQ(response.topics[0].partitions[1].base_offset, version - 3);
        EXPECT_EQ(response.topics[1].partitions[0].error, ErrorCode::kUnknownTopicOrPartition);
        EXPECT_EQ(response.topics[2].partitions[0].base_offset, before + 2);
        EXPECT_EQ(response.topics[2].partitions[0].log_start_offset, version >= 5 ? 0 : -1);
        EXPECT_EQ(response.topics[2].partitions[1].error, ErrorCode::kUnknownTopicOrPartition);
    }
}

TEST_F(ProduceTest, ZstdRequiresVersionSeven) {
    batch_ = records::compressed(batch_, records::Compression::kZstd);
    EXPECT_EQ(error_of(call<ProduceResponse>(6, request())),
              ErrorCode::kUnsupportedCompressionType);
    const auto accepted = call<ProduceResponse>(7, request());
    EXPECT_EQ(error_of(accepted), ErrorCode::kNone);
    EXPECT_EQ(accepted.topics[0].partitions[0].base_offset, 0);
}

TEST_F(ProduceTest, AVeryLargeRequestIsAppendedInStepsAndNotOvertaken) {
    ProduceRequest large = request();
    large.topics[0].partitions.resize(2500, large.topics[0].partitions[0]);
    const std::uint64_t first = ask(7, large);
    const std::uint64_t second = ask(7, request());
    EXPECT_FALSE(answered(first));
    advance_ms(1);
    const auto response = reply<ProduceResponse>(7, first);
    EXPECT_EQ(response.topics[0].partitions.back().base_offset, 4998);
    EXPECT_EQ(reply<ProduceResponse>(7, second).topics[0].partitions[0].base_offset, 5000);
}

TEST_F(ProduceTest, AVeryLargeRequestIsAppendedAfterItsConnectionHasClosed) {
    ProduceRequest large = request();
    large.acks = 0;
    large.topics[0].partitions.resize(2500, large.topics[0].partitions[0]);
    ask(7, large);
    handler.reset();
    advance_ms(1);
    EXPECT_EQ(broker.find("t", 0)->info().log_end_offset, Offset{5000});
}

TEST_F(ProduceTest, AnAnswerWaitsForTheLastPartition) {
    broker.probe("t", 0).hold_appends = true;
    ProduceRequest asked = request();
    asked.topics[0].partitions.push_back({1, as_bytes(batch_)});
    const std::uint64_t number = ask(7, asked);
    run();
    EXPECT_FALSE(answered(number));
    broker.probe("t", 0).release();
    EXPECT_EQ(reply<ProduceResponse>(7, number).topics[0].partitions.size(), 2u);
}

TEST_F(ProduceTest, RequestsInHandDoNotDisturbEachOther) {
    for (std::int32_t i = 0; i < 3; ++i) broker.probe("t", i).hold_appends = true;
    std::vector<std::uint64_t> numbers;
    for (int round = 0; round < 4; ++round)
        for (std::int32_t i = 0; i < 3; ++i) numbers.push_back(ask(7, request(i)));
    run();
    for (const std::int32_t i : {2, 0, 1}) broker.probe("t", i).release();
    for (std::size_t i = 0; i < numbers.size(); ++i) {
        const auto response = reply<ProduceResponse>(7, numbers[i]);
        EXPECT_EQ(response.topics[0].partitions[0].index, static_cast<std::int32_t>(i % 3));
        EXPECT_EQ(response.topics[0].partitions[0].base_offset,
                  static_cast<std::int64_t>(i / 3) * 2);
    }
}

TEST_F(ProduceTest, AcksAreWhatTheClientAskedFor) {
    ProduceRequest asked = request();
    asked.acks = 1;
    call<ProduceResponse>(7, asked);
    EXPECT_EQ(broker.probe("t", 0).last_acks, broker::Acks::kLeader);
    asked.acks = -1;
    call<ProduceResponse>(7, asked);
    EXPECT_EQ(broker.probe("t", 0).last_acks, broker::Acks::kAll);
}

TEST_F(ProduceTest, AcksZeroHasNoReplyAndAnErrorClosesTheConnection) {
    ProduceRequest asked = request();
    asked.acks = 0;
    const std::uint64_t good = ask(7, asked);
    run();
    ASSERT_TRUE(answered(good));
    EXPECT_TRUE(replies->sent[good]->bytes.empty());
    EXPECT_FALSE(closed(good));
    EXPECT_EQ(broker.find("t", 0)->info().log_end_offset, Offset{2});
    asked.topics[0].name = "nothing";
    EXPECT_TRUE(closed(ask(7, asked)));
}

TEST_F(ProduceTest, ADuplicateIsASuccessThatSaysWhereItIs) {
    const auto send_sequence = [&](std::int32_t sequence) {
        records::RecordBatchBuilder builder({.id = 7, .epoch = 0, .base_sequence = sequence});
        builder.add({.timestamp_ms = 1000});
        batch_ = std::move(builder).finish();
        return call<ProduceResponse>(7, request());
    };
    for (const std::int32_t sequence : {0, 1, 2}) send_sequence(sequence);
    const ProduceResponse duplicate = send_sequence(1);
    EXPECT_EQ(error_of(duplicate), ErrorCode::kNone);
    EXPECT_EQ(duplicate.topics[0].partitions[0].base_offset, 1);
    EXPECT_EQ(error_of(send_sequence(9)), ErrorCode::kOutOfOrderSequenceNumber);
}

// --- error paths ---

TEST_F(ProduceTest, WhatIsNoBatchIsRefused) {
    std::string wrong_crc = batch_;
    wrong_crc.back() ^= 1;
    EXPECT_EQ(error_of(call<ProduceResponse>(7, produce_request("t", 0, wrong_crc))),
              ErrorCode::kCorruptMessage);
    EXPECT_EQ(error_of(call<ProduceResponse>(7, produce_request("t", 0, batch_ + batch_))),
              ErrorCode::kInvalidRecord);
    EXPECT_EQ(error_of(call<ProduceResponse>(7, produce_request("t", 0, ""))),
              ErrorCode::kInvalidRecord);
    std::string old_magic = batch_;
    old_magic[16] = 1;
    EXPECT_EQ(error_of(call<ProduceResponse>(7, produce_request("t", 0, old_magic))),
              ErrorCode::kUnsupportedForMessageFormat);
    ProduceRequest null_records = request();
    null_records.topics[0].partitions[0].records.reset();
    EXPECT_EQ(error_of(call<ProduceResponse>(7, null_records)), ErrorCode::kInvalidRecord);
    EXPECT_EQ(broker.find("t", 0)->info().log_end_offset, Offset{0});
}

TEST_F(ProduceTest, WhatWeDoNotHaveIsRefused) {
    ProduceRequest asked = request();
    asked.acks = 2;
    EXPECT_EQ(error_of(call<ProduceResponse>(7, asked)), ErrorCode::kInvalidRequiredAcks);
    asked = request();
    records::RecordBatchBuilder of_no_transaction({1, 0, 0, true});
    of_no_transaction.add({});
    const std::string nameless = std::move(of_no_transaction).finish();
    asked.topics[0].partitions[0].records = as_bytes(nameless);
    EXPECT_EQ(error_of(call<ProduceResponse>(7, asked)),
              ErrorCode::kTransactionalIdAuthorizationFailed);
    for (std::int16_t old = 0; old <= 2; ++old)
        EXPECT_EQ(error_of(call<ProduceResponse>(old, request())), ErrorCode::kUnsupportedVersion);
}

TEST_F(ProduceTest, AFullDiskIsNamed) {
    broker.probe("t", 0).append_error = Error{Errc::kNoSpace, "full"};
    EXPECT_EQ(error_of(call<ProduceResponse>(7, request())), ErrorCode::kKafkaStorageError);
}

TEST_F(ProduceTest, AnAppendThatTakesTooLongIsAnsweredAndItsEndIsIgnored) {
    broker.probe("t", 0).hold_appends = true;
    ProduceRequest asked = request();
    asked.timeout_ms = 2000;
    asked.topics[0].partitions.push_back({1, as_bytes(batch_)});
    const std::uint64_t number = ask(7, asked);
    advance_ms(1900);
    EXPECT_FALSE(answered(number));
    advance_ms(700);
    const auto response = reply<ProduceResponse>(7, number);
    EXPECT_EQ(response.topics[0].partitions[0].error, ErrorCode::kRequestTimedOut);
    EXPECT_EQ(response.topics[0].partitions[1].error, ErrorCode::kNone);
    broker.probe("t", 0).release();
    broker.probe("t", 0).hold_appends = false;
    EXPECT_EQ(error_of(call<ProduceResponse>(7, request())), ErrorCode::kNone);
    advance_ms(2000);
    EXPECT_EQ(loop.timers(), idle_timers) << "no clock runs while nobody waits";
}

TEST_F(ProduceTest, AConnectionThatEndsLeavesItsAppendsAlone) {
    const std::uint64_t number = ask(7, request());
    ASSERT_FALSE(answered(number));
    handler.reset();
    run();
    EXPECT_TRUE(answered(number)) << "what is sent then is the connection's to drop";
}

}  // namespace
}  // namespace walrus::node::kafka
