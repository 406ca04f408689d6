// What holds for the order of a connection's requests.
#include <gtest/gtest.h>

#include "walrus/node/kafka/producing/resends.h"
#include "walrus/node/kafka/test_kafka.h"

namespace walrus::node::kafka {
namespace {

using wire::ProduceRequest;
using wire::ProduceResponse;

class OrderingTest : public ::testing::Test, protected KafkaFixture {
protected:
    struct Source final : net::FrameSource {
        void ask_again() override { ++asked; }
        int asked = 0;
    };

    OrderingTest() {
        create("t", 2);
        handler->attach(source_);
    }

    template <class Request>
    bool may_take(const Request& request, std::size_t unanswered) {
        const std::string frame = protocol::kafka::encode_request({7, 1, "test-client"}, request);
        return handler->may_take(as_bytes(frame).subspan(4), unanswered);
    }
    bool may_produce(std::size_t unanswered) {
        return may_take(produce_request("t", 0, batch_), unanswered);
    }
    bool may_ask(std::size_t unanswered) { return may_take(wire::MetadataRequest{}, unanswered); }

    // Asks for a batch to be appended, which nothing holds up, and returns what that was answered.
    ErrorCode append(const std::string& batch, std::int32_t partition = 0) {
        const auto response = call<ProduceResponse>(7, produce_request("t", partition, batch));
        return response.topics.at(0).partitions.at(0).error;
    }
    void fail_next(Errc code) { broker.probe("t", 0).append_error = Error{code, "for the moment"}; }
    // Appends the sequences from `first` up to `end` without the connection's knowledge.
    void append_sequences(std::int32_t first, std::int32_t end, std::int64_t producer = 7) {
        for (; first < end; ++first) append_to("t", 0, numbered(first, producer));
    }
    static std::string numbered(std::int32_t sequence, std::int64_t producer = 7) {
        records::RecordBatchBuilder builder(
            {.id = producer, .epoch = 0, .base_sequence = sequence});
        builder.add({.timestamp_ms = 1000, .value = as_bytes("x")});
        return std::move(builder).finish();
    }

    const std::string batch_ = batch_of({"one"});
    Source source_;
};

TEST_F(OrderingTest, ARequestWaitsForTheAnswersToThoseBeforeIt) {
    EXPECT_TRUE(may_ask(0));
    EXPECT_FALSE(may_ask(1));
    EXPECT_FALSE(may_produce(1));
    EXPECT_TRUE(may_produce(0));
    EXPECT_FALSE(may_ask(1));
}

TEST_F(OrderingTest, AProduceWaitsForNoOtherProduce) {
    EXPECT_TRUE(may_produce(0));
    EXPECT_TRUE(may_produce(1));
    EXPECT_TRUE(may_produce(900));
}

TEST_F(OrderingTest, AProduceWithoutAnswerIsOverWhenItsRecordsCanBeFound) {
    broker.probe("t", 0).hold_appends = true;
    ProduceRequest request = produce_request("t", 0, batch_);
    request.acks = 0;
    const std::uint64_t number = ask(7, request);
    advance_ms(60'000);
    EXPECT_FALSE(answered(number));
    broker.probe("t", 0).release();
    EXPECT_TRUE(answered(number));
    EXPECT_TRUE(replies->sent[number]->bytes.empty());
}

TEST_F(OrderingTest, WithoutRoomNoProduceBeginsUntilThereIsSome) {
    broker.room().add(broker::ClusterBrokerOptions().max_waiting_bytes);
    EXPECT_FALSE(may_produce(0));
    EXPECT_TRUE(may_ask(0));
    EXPECT_EQ(source_.asked, 0);
    broker.room().remove(1);
    EXPECT_EQ(source_.asked, 1);
    EXPECT_TRUE(may_produce(0));
}

TEST_F(OrderingTest, AConnectionThatEndsWaitsForNoRoom) {
    broker.room().add(broker::ClusterBrokerOptions().max_waiting_bytes);
    EXPECT_FALSE(may_produce(0));
    handler.reset();
    broker.room().remove(broker::ClusterBrokerOptions().max_waiting_bytes);
    EXPECT_EQ(source_.asked, 0);
}

// --- what was refused for the moment ---

TEST_F(OrderingTest, WhatWasSentBehindARefusedBatchIsRefusedWithIt) {
    fail_next(Errc::kNoSpace);
    EXPECT_EQ(append(batch_), ErrorCode::kKafkaStorageError);
    broker.probe("t", 0).append_error = {};
    EXPECT_EQ(append(batch_), ErrorCode::kKafkaStorageError) << "its sender did not know";
    EXPECT_EQ(append(batch_, 1), ErrorCode::kNone) << "another partition";
    advance_ms(100);
    EXPECT_EQ(append(batch_), ErrorCode::kNone);
    EXPECT_EQ(append(batch_), ErrorCode::kNone);
}

TEST_F(OrderingTest, AClientThatMakesNoPauseGetsOn) {
    fail_next(Errc::kBusy);
    EXPECT_EQ(append(batch_), ErrorCode::kNotEnoughReplicas);
    broker.probe("t", 0).append_error = {};
    int refused = 0;
    for (; refused < 1000 && append(batch_) != ErrorCode::kNone; ++refused) advance_ms(5);
    EXPECT_GT(refused, 10);
    EXPECT_LE(refused, 200);
}

TEST_F(OrderingTest, AnIdempotentProducerGetsOnWithTheBatchThatWasRefused) {
    append_sequences(0, 4);
    fail_next(Errc::kNoSpace);
    EXPECT_EQ(append(numbered(4)), ErrorCode::kKafkaStorageError);
    broker.probe("t", 0).append_error = {};
    EXPECT_EQ(append(numbered(5)), ErrorCode::kKafkaStorageError);
    advance_ms(5'000);
    EXPECT_EQ(append(numbered(6)), ErrorCode::kKafkaStorageError);
    EXPECT_EQ(append(numbered(4)), ErrorCode::kNone);
    EXPECT_EQ(append(numbered(5)), ErrorCode::kNone);
}

TEST_F(OrderingTest, AGapThatARejectionCausedIsRetriableEvenOnASlowLink) {
    append_sequences(0, 4);
    fail_next(Errc::kBusy);
    EXPECT_EQ(append(numbered(4)), ErrorCode::kNotEnoughReplicas);
    broker.probe("t", 0).append_error = {};
    for (const std::int32_t sequence : {5, 6}) {
        advance_ms(31'000);
        EXPECT_EQ(append(numbered(sequence)), ErrorCode::kNotEnoughReplicas);
    }
    EXPECT_EQ(append(numbered(6)), ErrorCode::kOutOfOrderSequenceNumber) << "4 was given up";
    EXPECT_EQ(append(numbered(4)), ErrorCode::kNone);
}

// A leader reports a gap only after its followers have confirmed it, which is slow on a full link.
TEST_F(OrderingTest, AGapStaysRetriableIfALaterBatchIsRejectedBeforeItsResult) {
    append_sequences(0, 4);
    fail_next(Errc::kBusy);
    EXPECT_EQ(append(numbered(4)), ErrorCode::kNotEnoughReplicas);
    PartitionProbe& probe = broker.probe("t", 0);
    probe.append_error = {};
    probe.hold_appends = true;
    advance_ms(31'000);
    const std::uint64_t first = ask(7, produce_request("t", 0, numbered(5)));
    const std::uint64_t second = ask(7, produce_request("t", 0, numbered(6)));
    advance_ms(100);
    ASSERT_EQ(probe.held.size(), 2U);

    probe.held.front()();
    EXPECT_EQ(append(numbered(7)), ErrorCode::kNotEnoughReplicas);
    probe.held.back()();
    probe.held.clear();
    for (const std::uint64_t request : {first, second})
        EXPECT_EQ(reply<ProduceResponse>(7, request).topics.at(0).partitions.at(0).error,
                  ErrorCode::kNotEnoughReplicas);
}

TEST_F(OrderingTest, ARejectionDoesNotExcuseAGapOnceItsSuccessorIsStored) {
    append_sequences(0, 4);
    fail_next(Errc::kNotLeader);
    EXPECT_EQ(append(numbered(4)), ErrorCode::kNotLeaderOrFollower);
    broker.probe("t", 0).append_error = {};
    append_sequences(4, 5);
    advance_ms(31'000);
    EXPECT_EQ(append(numbered(5)), ErrorCode::kNone);
    EXPECT_EQ(append(numbered(9)), ErrorCode::kOutOfOrderSequenceNumber);
}

TEST_F(OrderingTest, AnIdempotentProducerThatGivesABatchUpBeginsAnew) {
    fail_next(Errc::kNoSpace);
    EXPECT_EQ(append(numbered(4)), ErrorCode::kKafkaStorageError);
    broker.probe("t", 0).append_error = {};
    EXPECT_EQ(append(numbered(5)), ErrorCode::kKafkaStorageError);
    EXPECT_EQ(append(numbered(0, 8)), ErrorCode::kNone);
}

// Another leader took 4 and 5; then this node led again.
TEST_F(OrderingTest, ABatchThatComesASecondTimeIsNotEarly) {
    std::int64_t producer = 0;
    for (const Errc why : {Errc::kNoSpace, Errc::kBusy, Errc::kTimeout}) {
        append_sequences(0, 4, ++producer);
        fail_next(why);
        const ErrorCode error = append(numbered(4, producer));
        ASSERT_NE(error, ErrorCode::kNone);
        broker.probe("t", 0).append_error = {};
        append_sequences(4, 6, producer);
        advance_ms(2'000);
        EXPECT_EQ(append(numbered(6, producer)), error);
        EXPECT_EQ(append(numbered(7, producer)), error);
        EXPECT_EQ(append(numbered(6, producer)), ErrorCode::kNone);
        EXPECT_EQ(append(numbered(7, producer)), ErrorCode::kNone);
    }
}

TEST_F(OrderingTest, ABatchThatIsRefusedForGoodHoldsNothingUp) {
    std::string wrong = batch_;
    wrong.back() ^= 1;
    EXPECT_EQ(append(wrong), ErrorCode::kCorruptMessage);
    EXPECT_EQ(append(batch_), ErrorCode::kNone);
}

// Sequences are 31 bits wide and begin again at 0.
TEST(Resends, SequencesWrapAround) {
    Resends resends;
    const Resends::Place place{"t", 0};
    resends.refused(place, {7, 0, 0x7fff'fffe}, ErrorCode::kNotLeaderOrFollower, 10);
    EXPECT_EQ(resends.check(place, {7, 0, 3}, 20), ErrorCode::kNotLeaderOrFollower);
    EXPECT_EQ(resends.check(place, {7, 0, 0x7fff'fffe}, 20), ErrorCode::kNone);
    EXPECT_TRUE(resends.empty());
}

TEST(Resends, WhoWasSentToAnotherLeaderMayComeBackWithWhatFollows) {
    Resends resends;
    const Resends::Place place{"t", 0};
    resends.refused(place, {7, 0, 10}, ErrorCode::kNotLeaderOrFollower, 0);
    EXPECT_EQ(resends.check(place, {7, 0, 11}, 900), ErrorCode::kNotLeaderOrFollower);
    EXPECT_EQ(resends.check(place, {7, 0, 50}, 1'000), ErrorCode::kNone);
    resends.refused(place, {7, 0, 60}, ErrorCode::kNotEnoughReplicas, 2'000);
    EXPECT_EQ(resends.check(place, {7, 0, 61}, 20'000), ErrorCode::kNotEnoughReplicas);
}

}  // namespace
}  // namespace walrus::node::kafka
