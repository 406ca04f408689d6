#include <gtest/gtest.h>

#include <algorithm>
#include <array>
#include <functional>

#include "walrus/base/random.h"
#include "walrus/node/kafka/fetching/fetch_reply.h"
#include "walrus/node/kafka/test_kafka.h"
#include "walrus/records/record_reader.h"
#include "walrus/testing/seed.h"

namespace walrus::node::kafka {
namespace {

using wire::FetchPartitionResponse;
using wire::FetchRequest;
using wire::FetchResponse;

class FetchTest : public ::testing::Test, protected KafkaFixture {
protected:
    FetchTest() { create("t", 3); }

    FetchResponse fetch(const FetchRequest& request, std::int16_t version = 11) {
        return call<FetchResponse>(version, request);
    }
    FetchResponse fetch_without_waiting(const FetchRequest& request) {
        const std::uint64_t number = ask(11, request);
        run();
        return reply<FetchResponse>(11, number);
    }
    static const FetchPartitionResponse& part(const FetchResponse& response, std::size_t i = 0) {
        return response.topics.at(0).partitions.at(i);
    }
    static std::vector<std::string> values(const FetchPartitionResponse& part) {
        std::vector<std::string> all;
        for (Bytes left = part.records.value_or(Bytes{}); !left.empty();) {
            const auto batch = records::RecordBatchView::parse(left);
            if (!batch || !batch->verify()) {
                ADD_FAILURE() << "no batch";
                break;
            }
            left = left.subspan(batch->size_bytes());
            auto reader = records::RecordReader::open(*batch);
            records::Record record;
            while (reader->next(record).value_or(false)) all.emplace_back(as_text(*record.value));
        }
        return all;
    }
    using Values = std::vector<std::string>;
};

TEST_F(FetchTest, RecordsAreThoseThatWereProduced) {
    produce("t", {"a", "b"});
    produce("t", {"c"});
    for (std::int16_t version = 4; version <= 18; ++version) {
        const FetchResponse response = fetch(fetch_request("t", 0), version);
        EXPECT_EQ(values(part(response)), (Values{"a", "b", "c"})) << version;
        EXPECT_EQ(part(response).high_watermark, 3) << "the next offset";
        EXPECT_EQ(part(response).last_stable_offset, 3);
        EXPECT_EQ(part(response).log_start_offset, version >= 5 ? 0 : -1);
        EXPECT_EQ(response.session_id, 0);
    }
    EXPECT_GT(replies->pieces, 0u) << "records are not copied into the reply";
}

TEST_F(FetchTest, AnOffsetInsideABatchGivesTheWholeBatch) {
    produce("t", {"a", "b", "c"});
    const FetchResponse response = fetch(fetch_request("t", 2));
    EXPECT_EQ(values(part(response)), (Values{"a", "b", "c"}));
}

TEST_F(FetchTest, TheBytesOfAllPartitionsAreLimitedTogetherAndTheFirstBatchIsGivenAlways) {
    const std::string long_text(1000, 'x');
    for (std::int32_t i = 0; i < 3; ++i) {
        const std::string batch = batch_of({long_text});
        call<wire::ProduceResponse>(7, produce_request("t", i, batch));
        call<wire::ProduceResponse>(7, produce_request("t", i, batch));
    }
    FetchRequest request{.max_wait_ms = 0, .min_bytes = 1, .max_bytes = 2500};
    request.topics = {{"t",
                       {{.index = 2, .max_bytes = 10},
                        {.index = 0, .max_bytes = 1 << 20},
                        {.index = 1, .max_bytes = 1 << 20}}}};
    FetchResponse response = fetch(request);
    EXPECT_EQ(values(part(response, 0)).size(), 1u) << "more than its own limit, but a batch";
    EXPECT_EQ(values(part(response, 1)).size(), 1u);
    EXPECT_TRUE(values(part(response, 2)).empty()) << "a third batch would exceed max_bytes";
    request.max_bytes = 0;
    response = fetch(request);
    EXPECT_EQ(values(part(response, 0)).size(), 1u);
    EXPECT_TRUE(values(part(response, 1)).empty());
    EXPECT_EQ(part(response, 1).high_watermark, 2) << "who gets nothing still learns the end";
}

// Two followers acknowledge each record while the leader's disk is still writing it.
class SlowLeaderFetchTest : public FetchTest {
protected:
    SlowLeaderFetchTest() {
        add_broker();
        add_broker();
        await([&](const broker::StatusCallback& done) {
            broker.create_topic({"r", 1, 3, {{"walrus.durability", "disk"}}, {{1, 2, 3}}}, false,
                                done);
        });
        produce("r", {"first"});
        advance_ms(1'000);
    }
    void produce_ahead_of_the_leader(std::uint64_t disk_latency_ms) {
        host.platform().disk_delay().set(disk_latency_ms);
        produce("r", {"second"});
        ASSERT_EQ(broker.find("r", 0)->info().high_watermark, Offset{1});
    }
};

TEST_F(SlowLeaderFetchTest, AFetchWaitsForAnAcknowledgedRecord) {
    produce_ahead_of_the_leader(100);
    const FetchResponse older = fetch_without_waiting(fetch_request("r", 0));
    EXPECT_EQ(values(part(older)), Values{"first"});
    EXPECT_EQ(part(older).high_watermark, 2);
    EXPECT_EQ(part(older).last_stable_offset, 2);
    FetchRequest request = fetch_request("r", 1);
    request.min_bytes = 0;
    request.isolation_level = 1;
    EXPECT_EQ(values(part(fetch(request))), Values{"second"});
}

TEST_F(SlowLeaderFetchTest, AnIdleSessionLearnsOfAnAcknowledgedRecord) {
    FetchRequest request = fetch_request("r", 1);
    request.session_epoch = 0;
    request.session_id = fetch(request).session_id;
    ASSERT_NE(request.session_id, 0);
    produce_ahead_of_the_leader(100);
    request.session_epoch = 1;
    request.topics.clear();
    EXPECT_EQ(values(part(fetch(request))), Values{"second"});
}

TEST_F(SlowLeaderFetchTest, AFetchThatOutwaitsTheLeadersDiskStillReportsTheRecord) {
    produce_ahead_of_the_leader(800);
    const FetchResponse response = fetch(fetch_request("r", 1));
    EXPECT_EQ(values(part(response)), Values{});
    EXPECT_EQ(part(response).high_watermark, 2);
}

// --- waiting ---

TEST_F(FetchTest, AtTheEndARequestWaitsForTheNextRecord) {
    FetchRequest request = fetch_request("t", 0);
    request.max_wait_ms = 500;
    const std::uint64_t number = ask(11, request);
    run();
    EXPECT_FALSE(answered(number));
    EXPECT_EQ(service->counters().waiting_fetches, 1u);
    produce("t", {"late"});
    EXPECT_EQ(values(part(reply<FetchResponse>(11, number))), Values{"late"});
    EXPECT_EQ(service->counters().waiting_fetches, 0u);
}

TEST_F(FetchTest, AnyOfThePartitionsEndsTheWait) {
    FetchRequest request{.max_wait_ms = 500, .min_bytes = 1};
    request.topics = {{"t",
                       {{.index = 0, .max_bytes = 1000},
                        {.index = 1, .max_bytes = 1000},
                        {.index = 2, .max_bytes = 1000}}}};
    const std::uint64_t number = ask(11, request);
    const std::string batch = batch_of({"x"});
    call<wire::ProduceResponse>(7, produce_request("t", 1, batch));
    const auto response = reply<FetchResponse>(11, number);
    EXPECT_TRUE(values(part(response, 0)).empty());
    EXPECT_EQ(values(part(response, 1)), Values{"x"});
    handler.reset();
    for (std::int32_t i = 0; i < 3; ++i) EXPECT_EQ(broker.probe("t", i).watches, 0u);
}

TEST_F(FetchTest, WhenTheTimeIsOverTheAnswerIsEmpty) {
    FetchRequest request = fetch_request("t", 0);
    request.max_wait_ms = 500;
    const std::uint64_t number = ask(11, request);
    advance_ms(499);
    EXPECT_FALSE(answered(number));
    advance_ms(1);
    const auto response = reply<FetchResponse>(11, number);
    EXPECT_EQ(part(response).error, ErrorCode::kNone);
    EXPECT_TRUE(values(part(response)).empty());
    EXPECT_EQ(loop.timers(), idle_timers);
}

TEST_F(FetchTest, AFetchWithoutASessionDoesNotReadItsIdlePartitionsAgain) {
    FetchRequest request{.max_wait_ms = 500, .min_bytes = 1};
    request.topics = {{"t", {{.index = 0, .max_bytes = 1000}, {.index = 1, .max_bytes = 1000}}}};
    for (std::int64_t offset = 0; offset < 5; ++offset) {
        request.topics[0].partitions[0].fetch_offset = offset;
        const std::uint64_t number = ask(11, request);
        produce("t", {"x"});
        const auto response = reply<FetchResponse>(11, number);
        EXPECT_EQ(values(part(response, 0)), Values{"x"});
        EXPECT_EQ(part(response, 1).high_watermark, 0);
    }
    EXPECT_EQ(broker.probe("t", 0).fetched, (std::vector<std::uint64_t>{0, 0, 1, 2, 3, 4}));
    EXPECT_EQ(broker.probe("t", 1).fetched.size(), 1U);
    request.topics[0].partitions[0].fetch_offset = 3;
    EXPECT_EQ(values(part(fetch(request))).size(), 2U) << "a consumer can always seek back";
}

TEST_F(FetchTest, APartitionThatIsNamedTwiceIsServedOnceAsInKafka) {
    produce("t", {"a"});
    FetchRequest request = fetch_request("t", 1);
    request.topics.push_back(fetch_request("t", 0).topics[0]);
    const FetchResponse response = fetch(request);
    ASSERT_EQ(response.topics.size(), 1U);
    EXPECT_EQ(response.topics[0].partitions.size(), 1U);
    EXPECT_EQ(values(part(response)), Values{"a"});
}

TEST_F(FetchTest, MinBytesAreWaitedForAndWhatIsThereComesWhenTheTimeIsOver) {
    produce("t", {"a"});
    FetchRequest request = fetch_request("t", 0);
    request.max_wait_ms = 500;
    request.min_bytes = 180;
    const std::uint64_t first = ask(11, request);
    run();
    EXPECT_FALSE(answered(first));
    produce("t", {"b"});
    EXPECT_FALSE(answered(first));
    produce("t", {"c"});
    EXPECT_EQ(values(part(reply<FetchResponse>(11, first))), (Values{"a", "b", "c"}));
    request.min_bytes = 1 << 20;
    const std::uint64_t second = ask(11, request);
    advance_ms(500);
    EXPECT_EQ(values(part(reply<FetchResponse>(11, second))), (Values{"a", "b", "c"}));
}

// Three batches of 70 bytes and more lie there, and two go into an answer.
TEST_F(FetchTest, NobodyWaitsForMoreThanAnAnswerMayHold) {
    produce("t", {"a"});
    produce("t", {"b"});
    produce("t", {"c"});
    FetchRequest request = fetch_request("t", 0);
    request.max_wait_ms = 500;
    request.min_bytes = 1 << 20;
    request.topics[0].partitions[0].max_bytes = 180;
    EXPECT_EQ(values(part(fetch_without_waiting(request))), (Values{"a", "b"}));
    request.topics[0].partitions[0].max_bytes = 1000;
    request.max_bytes = 180;
    EXPECT_EQ(values(part(fetch_without_waiting(request))), (Values{"a", "b"}));
}

TEST_F(FetchTest, WhatWasFoundEarlierIsNotReadAgain) {
    produce("t", {"a"});
    FetchRequest request = fetch_request("t", 0);
    request.max_wait_ms = 500;
    request.min_bytes = 1000;
    const std::uint64_t number = ask(11, request);
    for (const char* value : {"b", "c"}) produce("t", {value});
    EXPECT_EQ(broker.probe("t", 0).fetched, (std::vector<std::uint64_t>{0, 1, 2}));
    advance_ms(500);
    EXPECT_EQ(values(part(reply<FetchResponse>(11, number))), (Values{"a", "b", "c"}));
}

TEST_F(FetchTest, AnErrorDoesNotWait) {
    FetchRequest request = fetch_request("t", 0);
    request.max_wait_ms = 500;
    request.topics.push_back({"nothing", {{.max_bytes = 1000}}});
    const std::uint64_t number = ask(11, request);
    const auto response = reply<FetchResponse>(11, number);
    EXPECT_EQ(part(response).error, ErrorCode::kNone);
    EXPECT_EQ(response.topics[1].partitions[0].error, ErrorCode::kUnknownTopicOrPartition);
}

TEST_F(FetchTest, ADeletedTopicEndsTheWait) {
    FetchRequest request = fetch_request("t", 0);
    request.max_wait_ms = 500;
    const std::uint64_t number = ask(11, request);
    delete_topic("t");
    EXPECT_EQ(part(reply<FetchResponse>(11, number)).error, ErrorCode::kUnknownTopicOrPartition);
}

TEST_F(FetchTest, AClientThatEndsItsSideIsAnsweredNow) {
    FetchRequest request = fetch_request("t", 0);
    request.max_wait_ms = 500;
    const std::uint64_t number = ask(11, request);
    handler->on_input_end();
    EXPECT_TRUE(answered(number));
    EXPECT_EQ(loop.timers(), idle_timers);
}

TEST_F(FetchTest, AConnectionThatIsGoneLeavesNothingBehind) {
    FetchRequest request = fetch_request("t", 0);
    request.max_wait_ms = 500;
    broker.probe("t", 1).hold_fetches = true;
    request.topics[0].partitions.push_back({.index = 1, .max_bytes = 1000});
    ask(11, request);
    handler.reset();
    run();
    broker.probe("t", 1).release();
    EXPECT_EQ(service->counters().waiting_fetches, 0u);
    EXPECT_EQ(broker.probe("t", 0).watches + broker.probe("t", 1).watches, 0u);
    advance_ms(1000);
    EXPECT_EQ(loop.timers(), idle_timers);
}

TEST_F(FetchTest, AReadThatComesLaterIsAnsweredThen) {
    produce("t", {"a"});
    broker.probe("t", 0).hold_fetches = true;
    FetchRequest request = fetch_request("t", 0);
    request.topics[0].partitions.push_back({.index = 1, .max_bytes = 1000});
    const std::uint64_t number = ask(11, request);
    run();
    EXPECT_FALSE(answered(number));
    broker.probe("t", 0).release();
    EXPECT_EQ(values(part(reply<FetchResponse>(11, number))), Values{"a"});
}

TEST_F(FetchTest, ALongPollReservesWhatItMayGet) {
    FetchRequest request = fetch_request("t", 0);
    request.max_wait_ms = 500;
    request.max_bytes = 1'000'000;
    ask(11, request);
    EXPECT_EQ(replies->reserved, 1'000'000u);
}

// --- error paths ---

TEST_F(FetchTest, OffsetsOutsideOfTheLogAreNamed) {
    produce("t", {"a", "b"});
    EXPECT_EQ(part(fetch(fetch_request("t", 3))).error, ErrorCode::kOffsetOutOfRange);
    EXPECT_EQ(part(fetch(fetch_request("t", -5))).error, ErrorCode::kOffsetOutOfRange);
    EXPECT_EQ(part(fetch(fetch_request("t", 2))).error, ErrorCode::kNone) << "the end is none";
}

TEST_F(FetchTest, LeaderEpochsAreCompared) {
    const std::int32_t current = raise_leader_epoch("t");
    FetchRequest request = fetch_request("t", 0);
    for (const auto& [epoch, error] :
         {std::pair{current - 1, ErrorCode::kNone}, std::pair{current, ErrorCode::kNone},
          std::pair{current + 1, ErrorCode::kUnknownLeaderEpoch},
          std::pair{-1, ErrorCode::kNone}}) {
        request.topics[0].partitions[0].current_leader_epoch = epoch;
        EXPECT_EQ(part(fetch(request)).error, error) << epoch;
    }
}

TEST_F(FetchTest, TheLeaderEpochIsCheckedBeforeANegativeOffset) {
    FetchRequest request = fetch_request("t", -5);
    request.topics[0].partitions[0].current_leader_epoch = leader_epoch("t") + 1;
    EXPECT_EQ(part(fetch(request)).error, ErrorCode::kUnknownLeaderEpoch);
}

TEST_F(FetchTest, SessionsAndOldVersionsAreRefused) {
    FetchRequest request = fetch_request("t", 0);
    request.session_id = 5;
    request.session_epoch = 1;
    EXPECT_EQ(fetch(request).error, ErrorCode::kFetchSessionIdNotFound);
    for (std::int16_t old = 0; old <= 3; ++old)
        EXPECT_EQ(part(fetch(fetch_request("t", 0), old)).error, ErrorCode::kUnsupportedVersion);
}

// --- very many partitions ---

class FetchManyTest : public FetchTest {
protected:
    static constexpr std::int32_t kEach = 1000;
    static constexpr std::int32_t kAll = 3 * kEach;

    FetchManyTest() {
        for (const char* topic : kTopics) create(topic, kEach);
        for (std::int32_t i = 0; i < kAll; ++i)
            probes_.at(i) = &broker.probe(kTopics[i / kEach], i % kEach);
    }
    PartitionProbe& partition(std::int32_t i) { return *probes_.at(i); }
    void fill(std::size_t record_bytes) {
        const std::string batch = batch_of({std::string(record_bytes, 'x')});
        for (std::int32_t i = 0; i < kAll; ++i) append_to(kTopics[i / kEach], i % kEach, batch);
    }
    static FetchRequest request_all(std::int32_t max_wait_ms, std::int32_t min_bytes) {
        FetchRequest request{.max_wait_ms = max_wait_ms, .min_bytes = min_bytes};
        for (const char* topic : kTopics) {
            request.topics.push_back({topic, {}});
            for (std::int32_t i = 0; i < kEach; ++i)
                request.topics.back().partitions.push_back({.index = i, .max_bytes = 1 << 20});
        }
        return request;
    }
    std::size_t reads() {
        std::size_t all = 0;
        for (std::int32_t i = 0; i < kAll; ++i) all += partition(i).fetched.size();
        return all;
    }

    static constexpr std::array kTopics = {"a", "b", "c"};
    std::array<PartitionProbe*, kAll> probes_ = {};
};

TEST_F(FetchManyTest, OthersHaveTheirTurnWhileTheyAreRead) {
    fill(50);
    const std::uint64_t number = ask(11, request_all(0, 1));
    std::size_t most = reads();
    std::size_t before = most;
    const std::function<void()> other = [&] {  // Somebody else on the loop.
        most = std::max(most, reads() - before);
        before = reads();
        if (!answered(number)) loop.post(other);
    };
    loop.post(other);
    run();
    EXPECT_LE(most, 40u) << "partitions that were read in one turn";
    const auto response = reply<FetchResponse>(11, number);
    ASSERT_EQ(response.topics.size(), 3u);
    for (const auto& topic : response.topics) {
        ASSERT_EQ(topic.partitions.size(), static_cast<std::size_t>(kEach));
        for (std::int32_t i = 0; i < kEach; ++i) {
            EXPECT_EQ(topic.partitions[i].index, i);
            EXPECT_EQ(values(topic.partitions[i]).size(), 1u);
        }
    }
    EXPECT_LE(replies->pieces, 50u) << "small records are put side by side";
}

TEST_F(FetchManyTest, AWakeUpLooksAtNoneButWhatHasWoken) {
    const std::uint64_t number = ask(11, request_all(500, 1000));
    run();
    EXPECT_EQ(reads(), static_cast<std::size_t>(kAll));
    const std::string batch = batch_of({"x"});
    for (int i = 0; i < 5; ++i) append_to("b", 234, batch);
    run();
    EXPECT_EQ(reads(), static_cast<std::size_t>(kAll) + 5);
    advance_ms(500);
    const auto response = reply<FetchResponse>(11, number);
    EXPECT_EQ(values(response.topics[1].partitions[234]).size(), 5u);
    handler.reset();
    for (std::int32_t i = 0; i < kAll; ++i) ASSERT_EQ(partition(i).watches, 0u);
}

// What a log reads for a small batch is far larger than that.
TEST_F(FetchManyTest, NoMoreThanAFewOfTheBuffersThatWereReadIntoAreKept) {
    fill(10'000);
    const std::uint64_t number = ask(11, request_all(500, 1 << 30));
    std::size_t most = 0;
    const std::function<void()> other = [&] {
        std::size_t kept = 0;
        for (std::int32_t i = 0; i < kAll; ++i) kept += partition(i).last_read.expired() ? 0 : 1;
        most = std::max(most, kept);
        if (service->counters().waiting_fetches == 0 && !answered(number)) loop.post(other);
    };
    loop.post(other);
    run();
    EXPECT_GT(most, 0u);
    EXPECT_LE(most, 21u);
}

TEST_F(FetchManyTest, AConnectionThatGoesBetweenTwoTurnsLeavesNothingBehind) {
    fill(50);
    ask(11, request_all(0, 1));
    const std::size_t begun = reads();
    handler.reset();
    run();
    EXPECT_EQ(reads(), begun);
}

// --- clients that are gone ---

TEST_F(FetchTest, NothingIsReadForAClientThatIsGoneAndWhatLastsIsDone) {
    produce("t", {"a"});
    const std::size_t read = broker.probe("t", 0).fetched.size();
    handler->on_client_gone();
    const std::uint64_t fetch = ask(11, fetch_request("t", 0));
    const std::string batch = batch_of({"b"});
    ask(7, produce_request("t", 0, batch));
    run();
    EXPECT_TRUE(answered(fetch));
    EXPECT_FALSE(closed(fetch)) << "what comes behind it is still taken";
    EXPECT_EQ(broker.probe("t", 0).fetched.size(), read);
    EXPECT_EQ(broker.find("t", 0)->info().high_watermark, Offset{2});
}

// --- the reply's bytes ---

TEST(FetchReply, ItsBytesAreThoseOfTheWholeResponse) {
    const std::string first = "first batch";
    const std::string second = "second batch";
    for (std::int16_t version = 4; version <= 18; ++version) {
        for (const bool with_records : {true, false}) {
            FetchResponse response;
            response.topics = {{"a", {{.index = 1}, {.index = 2}}, {std::byte{1}}},
                               {"b", {{.index = 3}}, {std::byte{2}}}};
            std::vector<FetchPart> parts(3);
            for (std::size_t i = 0; i < 3; ++i) {
                parts[i].index = static_cast<std::int32_t>(i + 1);
                parts[i].high_watermark = 7;
                parts[i].log_start_offset = 1;
            }
            const std::string joined = first + second;
            if (with_records) {
                parts[0].pieces = {as_bytes(first), as_bytes(second)};
                parts[0].size_bytes = joined.size();
                parts[2].pieces = {as_bytes(second)};
                parts[2].size_bytes = second.size();
            }
            FetchResponse whole = response;
            for (std::size_t i = 0; i < 3; ++i) {
                FetchPartitionResponse& part = whole.topics[i / 2].partitions[i % 2];
                part = {.index = parts[i].index,
                        .high_watermark = 7,
                        .last_stable_offset = 7,
                        .log_start_offset = 1,
                        .records = Bytes{}};
            }
            if (with_records) {
                whole.topics[0].partitions[0].records = as_bytes(joined);
                whole.topics[1].partitions[0].records = as_bytes(second);
            }
            const std::array asked = {
                wire::FetchTopic{.name = "a", .partitions = {{}, {}}, .id = whole.topics[0].id},
                wire::FetchTopic{.name = "b", .partitions = {{}}, .id = whole.topics[1].id}};
            FetchReply made;
            made.begin(version, 42, ErrorCode::kNone, 2);
            for (std::size_t i = 0; i < 3; ++i) {
                if (i != 1) made.add_topic(asked[i / 2], asked[i / 2].partitions.size());
                made.add(parts[i]);
            }
            const net::Reply reply = made.finish();
            std::string bytes = reply.head;
            for (const Bytes piece : reply.pieces) bytes += as_text(piece);
            EXPECT_EQ(bytes, wire::encode_response(version, 42, whole)) << version;
        }
    }
}

TEST(FetchSessions, RequestsAndAnswersNameOnlyWhatHasMoved) {
    KafkaFixture kafka;
    kafka.create("a");
    kafka.create("b");
    FetchRequest all = kafka.fetch_request("a", 0);
    all.topics.push_back(kafka.fetch_request("b", 0).topics[0]);
    all.session_epoch = 0;
    const auto first = kafka.call<FetchResponse>(12, all);
    EXPECT_EQ(first.topics.size(), 2U);
    FetchRequest next{.max_bytes = 1, .session_id = first.session_id, .session_epoch = 0};
    const auto served = [&] {
        ++next.session_epoch;
        std::string names;
        for (const auto& topic : kafka.call<FetchResponse>(12, next).topics)
            names += topic.partitions.at(0).records->empty() ? "-" : topic.name;
        return names;
    };
    EXPECT_EQ(served(), "");
    kafka.produce("a", {"1"});
    kafka.produce("b", {"1"});
    EXPECT_EQ(served(), "a-");
    EXPECT_EQ(served(), "b") << "it is its turn";
    next.topics = kafka.fetch_request("a", 1).topics;
    next.forgotten_topics = {{"b", {0}}};
    EXPECT_EQ(served(), "");
    EXPECT_EQ(kafka.call<FetchResponse>(12, next).error, ErrorCode::kInvalidFetchSessionEpoch);
    next.forgotten_topics = {{"a", {0}}};
    ++next.session_epoch;
    const auto last = kafka.call<FetchResponse>(12, next);
    EXPECT_EQ(last.error, ErrorCode::kNone) << "a wrong epoch does not end the session";
    EXPECT_EQ(last.session_id, 0) << "a session ends with its last partition";
    EXPECT_EQ(kafka.call<FetchResponse>(12, next).error, ErrorCode::kFetchSessionIdNotFound);
}

TEST(FetchSessions, ExactlyTheSubscribedPartitionsWithNewRecordsAreServed) {
    struct Model {
        std::int64_t end = 0;
        std::optional<std::int64_t> position;  // It is set while the session has the partition.
    };
    KafkaFixture kafka;
    std::array<Model, 12> topics;
    for (std::size_t i = 0; i < topics.size(); ++i) kafka.create(std::to_string(i));
    SeededRandom random(testing::test_seed());
    const std::int32_t id =
        kafka.call<FetchResponse>(12, FetchRequest{.session_epoch = 0}).session_id;
    for (std::int32_t epoch = 1; epoch < 500; ++epoch) {
        FetchRequest request{.session_id = id, .session_epoch = epoch};
        std::vector<std::string> expected;
        for (std::size_t i = 0; i < topics.size(); ++i) {
            const std::string name = std::to_string(i);
            Model& topic = topics[i];
            if (random.chance(1, 3)) {
                topic.position = topic.end;
                request.topics.push_back(kafka.fetch_request(name, topic.end).topics[0]);
            }
            if (random.chance(1, 8)) {
                topic.position.reset();
                request.forgotten_topics.push_back({name, {0, 0}});
            }
            for (; random.chance(1, 5); ++topic.end) kafka.produce(name, {"x"});
            if (topic.position && *topic.position < topic.end) expected.push_back(name);
        }
        kafka.advance_ms(random.below(400));
        std::vector<std::string> served;
        for (const auto& topic : kafka.call<FetchResponse>(12, request).topics)
            if (!topic.partitions.at(0).records->empty()) served.push_back(topic.name);
        ASSERT_TRUE(std::ranges::is_permutation(served, expected)) << "epoch " << epoch;
    }
}

}  // namespace
}  // namespace walrus::node::kafka
