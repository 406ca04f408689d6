// A client that exceeds a quota is told its throttle time, and its connection is muted as long.
#include <gtest/gtest.h>

#include "walrus/node/kafka/test_kafka.h"

namespace walrus::node::kafka {
namespace {

using namespace wire;

class QuotaThrottleTest : public ::testing::Test, protected KafkaFixture {
protected:
    QuotaThrottleTest() { create("t"); }

    // Uses the connection of an operator, because the client's connection may be muted.
    void set_quota(const std::string& name, double rate) {
        auto client = std::exchange(handler, service->make_handler("10.0.0.8:40312"));
        const AlterClientQuotasRequest request{
            {{.entity = {{"user", "ANONYMOUS"}}, .changes = {{name, rate}}}}};
        EXPECT_EQ(call<AlterClientQuotasResponse>(1, request).results.at(0).error,
                  ErrorCode::kNone);
        handler = std::move(client);
        guard.catch_up();
    }
    bool is_muted() { return !handler->may_take({}, 0); }
    void reconnect() { handler = service->make_handler("10.0.0.7:40313"); }
    std::uint64_t send_produce(std::int16_t version) {
        const std::uint64_t number = ask(version, produce_request("t", 0, batch_));
        run();
        return number;
    }
    static std::size_t record_bytes(const FetchResponse& response) {
        return response.topics.at(0).partitions.at(0).records.value_or(Bytes()).size();
    }

private:
    const std::string batch_ = batch_of({std::string(5'000, 'x')});
};

TEST_F(QuotaThrottleTest, AProducerIsAnsweredImmediatelyAndThenMutedForTheReportedTime) {
    set_quota("producer_byte_rate", 1'000);
    const auto response = reply<ProduceResponse>(6, send_produce(6));
    EXPECT_EQ(response.topics.at(0).partitions.at(0).error, ErrorCode::kNone);
    EXPECT_NEAR(response.throttle_time_ms, 4'100, 100);
    EXPECT_EQ(guard.throttled_responses(), 1U);
    advance_ms(static_cast<std::uint64_t>(response.throttle_time_ms) - 1);
    EXPECT_TRUE(is_muted());
    advance_ms(1);
    EXPECT_FALSE(is_muted());
}

// Otherwise its requests would time out, and it would send their records again.
TEST_F(QuotaThrottleTest, AConnectionNeverWaitsLongerThanItWasTold) {
    set_quota("producer_byte_rate", 1'000);
    const auto first = reply<ProduceResponse>(9, send_produce(9));
    auto other = std::exchange(handler, service->make_handler("10.0.0.7:40313"));
    EXPECT_FALSE(is_muted());
    EXPECT_GT(reply<ProduceResponse>(9, send_produce(9)).throttle_time_ms, 9'000);
    handler.swap(other);
    advance_ms(static_cast<std::uint64_t>(first.throttle_time_ms));
    EXPECT_FALSE(is_muted());
}

TEST_F(QuotaThrottleTest, AnOldVersionGetsItsResponseAfterTheThrottleTime) {
    set_quota("producer_byte_rate", 1'000);
    const std::uint64_t request = send_produce(5);
    advance_ms(4'000);
    EXPECT_FALSE(answered(request));
    advance_ms(300);
    EXPECT_GT(reply<ProduceResponse>(5, request).throttle_time_ms, 4'000);
    const std::uint64_t last = send_produce(5);
    handler->on_input_end();
    EXPECT_TRUE(answered(last));
}

TEST_F(QuotaThrottleTest, RaisingAQuotaEndsTheThrottleTime) {
    set_quota("producer_byte_rate", 10);
    send_produce(9);
    EXPECT_TRUE(is_muted());
    set_quota("producer_byte_rate", 1'000'000);
    EXPECT_FALSE(is_muted());
}

TEST_F(QuotaThrottleTest, EveryResponseReportsTheRequestQuota) {
    set_quota("request_rate", 1);
    EXPECT_EQ(call<MetadataResponse>(9, MetadataRequest{}).throttle_time_ms, 0);
    EXPECT_EQ(call<MetadataResponse>(9, MetadataRequest{}).throttle_time_ms, 1'000);
}

TEST_F(QuotaThrottleTest, AFetchIsLimitedToOneSecondOfTheQuota) {
    for (int i = 0; i < 5; ++i) send_produce(9);
    set_quota("consumer_byte_rate", 11'000);
    call<FetchResponse>(12, fetch_request("t", 0));
    const auto response = call<FetchResponse>(12, fetch_request("t", 0));
    EXPECT_GT(record_bytes(response), 10'000U);
    EXPECT_LE(record_bytes(response), 11'000U);
    EXPECT_NEAR(response.throttle_time_ms, 850, 50);
    EXPECT_TRUE(is_muted());
}

TEST_F(QuotaThrottleTest, ManyConnectionsTakeTurnsWithinOneFetchQuota) {
    send_produce(9);
    set_quota("consumer_byte_rate", 2'500);  // A batch takes two seconds.
    std::vector<std::unique_ptr<net::ConnectionHandler>> connections(12);
    for (auto& connection : connections) connection = service->make_handler("10.0.0.7:40313");
    std::vector<int> batches(connections.size());
    for (int now_ms = 0, total = 0; now_ms < 50'000; now_ms += 20) {
        for (std::size_t i = 0; i < connections.size(); ++i) {
            handler.swap(connections[i]);
            if (!is_muted() && record_bytes(call<FetchResponse>(12, fetch_request("t", 0))) > 0) {
                ++batches[i];
                ASSERT_LE(++total, now_ms / 2'000 + 2);
            }
            handler.swap(connections[i]);
        }
        advance_ms(20);
    }
    for (const int count : batches) EXPECT_GE(count, 2);
}

TEST_F(QuotaThrottleTest, FetchesThatWaitAtTheEndShareTheQuota) {
    set_quota("consumer_byte_rate", 1'000);
    FetchRequest request = fetch_request("t", 0);
    request.max_wait_ms = 500;
    std::vector<std::unique_ptr<net::ConnectionHandler>> connections;
    std::array<std::uint64_t, 3> fetches = {};
    for (std::uint64_t& fetch : fetches) {
        fetch = ask(12, request);
        connections.push_back(std::exchange(handler, service->make_handler("10.0.0.7:40313")));
    }
    send_produce(9);
    advance_ms(10);
    std::size_t total = 0;
    for (const std::uint64_t fetch : fetches)
        total += record_bytes(reply<FetchResponse>(12, fetch));
    EXPECT_EQ(total / 5'000, 1U);
}

TEST_F(QuotaThrottleTest, ReconnectingDoesNotEvadeTheFetchQuota) {
    send_produce(9);
    set_quota("consumer_byte_rate", 1'000);
    call<FetchResponse>(12, fetch_request("t", 0));
    reconnect();
    const auto withheld = call<FetchResponse>(12, fetch_request("t", 0));
    EXPECT_EQ(record_bytes(withheld), 0U);
    EXPECT_GT(withheld.throttle_time_ms, 4'000);
    advance_ms(static_cast<std::uint64_t>(withheld.throttle_time_ms));
    const std::uint64_t old_version = ask(7, fetch_request("t", 0));
    run();
    EXPECT_FALSE(answered(old_version));
    advance_ms(6'000);
    EXPECT_GT(record_bytes(reply<FetchResponse>(7, old_version)), 5'000U);
}

TEST_F(QuotaThrottleTest, TheMutationQuotaAdmitsABurstAndThenRejectsUntilItIsPaid) {
    constexpr ErrorCode kExceeded = ErrorCode::kThrottlingQuotaExceeded;
    set_quota("controller_mutation_rate", 0.5);  // The burst is 5.5 partitions.
    const CreateTopicsRequest both{.topics = {{"a", 8, 1}, {"b", 1, 1}}};
    const CreateTopicsRequest trial{.topics = both.topics, .validate_only = true};
    EXPECT_EQ(call<CreateTopicsResponse>(6, trial).topics.at(1).error, ErrorCode::kNone);
    const auto created = call<CreateTopicsResponse>(6, both);
    EXPECT_EQ(created.topics.at(0).error, ErrorCode::kNone);
    EXPECT_EQ(created.topics.at(1).error, kExceeded);
    EXPECT_NEAR(created.throttle_time_ms, 5'000, 500);
    EXPECT_TRUE(is_muted());
    reconnect();
    const CreatePartitionsRequest growth{.topics = {{"a", 10}}};
    const DeleteTopicsRequest deletion{.topic_names = {"a"}};
    EXPECT_EQ(call<CreatePartitionsResponse>(3, growth).results.at(0).error, kExceeded);
    EXPECT_EQ(call<DeleteTopicsResponse>(5, deletion).topics.at(0).error, kExceeded);
    advance_ms(5'000);
    EXPECT_EQ(call<CreatePartitionsResponse>(3, growth).results.at(0).error, ErrorCode::kNone);
    const auto old_version = call<DeleteTopicsResponse>(4, deletion);
    EXPECT_EQ(old_version.topics.at(0).error, ErrorCode::kNone);
    EXPECT_NEAR(old_version.throttle_time_ms, 24'000, 1'000);
}

TEST_F(QuotaThrottleTest, AFailedCreationDoesNotUseTheMutationQuota) {
    set_quota("controller_mutation_rate", 1);
    const auto error_of = [&](std::int32_t partitions) {
        const CreateTopicsRequest request{.topics = {{"a", partitions, 1}}};
        return call<CreateTopicsResponse>(6, request).topics.at(0).error;
    };
    EXPECT_NE(error_of(INT32_MAX), ErrorCode::kNone);
    EXPECT_EQ(error_of(1), ErrorCode::kNone);
}

// Strimzi's user operator always sends four keys, and removes those that it does not set.
TEST_F(QuotaThrottleTest, OneRequestSetsOneQuotaAndRemovesTheOtherThree) {
    set_quota("request_percentage", 12.5);
    const AlterClientQuotasRequest request{{{{{"user", "ANONYMOUS"}},
                                             {{"producer_byte_rate", 1e6},
                                              {"consumer_byte_rate", 0, true},
                                              {"request_percentage", 0, true},
                                              {"controller_mutation_rate", 0, true}}}}};
    EXPECT_EQ(call<AlterClientQuotasResponse>(1, request).results.at(0).error, ErrorCode::kNone);
    const auto listed = call<DescribeClientQuotasResponse>(1, DescribeClientQuotasRequest());
    const std::vector<QuotaValue>& values = listed.entries.value().at(0).values;
    ASSERT_EQ(values.size(), 1U);
    EXPECT_EQ(values[0].key, "producer_byte_rate");
}

TEST_F(QuotaThrottleTest, EntitiesAreValidatedAndFilteredAsInKafka) {
    const auto is_set = [&](const std::vector<QuotaEntity>& entity, const QuotaChange& change) {
        const AlterClientQuotasRequest request{{{entity, {change}}}};
        return call<AlterClientQuotasResponse>(1, request).results.at(0).error == ErrorCode::kNone;
    };
    const QuotaEntity user{"user", "u"};
    const QuotaEntity client{"client-id", "c"};
    const QuotaChange half{"request_percentage", 0.5};
    ASSERT_TRUE(is_set({user}, half));
    ASSERT_TRUE(is_set({client}, half));
    ASSERT_TRUE(is_set({client, user}, half));
    ASSERT_TRUE(is_set({user, {"client-id"}}, half));
    ASSERT_TRUE(is_set({{"user"}, client}, half));
    EXPECT_FALSE(is_set({}, half));
    EXPECT_FALSE(is_set({user, user}, half));
    EXPECT_FALSE(is_set({{"client-id", ""}}, half));
    EXPECT_FALSE(is_set({client}, {"connections", 1}));
    EXPECT_FALSE(is_set({client}, {half.key, 0}));
    EXPECT_FALSE(is_set({client}, {"producer_byte_rate", 1.5}));
    const auto count = [&](const DescribeClientQuotasRequest& request) {
        const auto response = call<DescribeClientQuotasResponse>(1, request);
        return response.entries ? std::ssize(*response.entries) : -1;
    };
    EXPECT_EQ(count({}), 5);
    EXPECT_EQ(count({{{"user", 0, "u"}}}), 3);
    EXPECT_EQ(count({{{"user", 0, "u"}}, true}), 1);
    EXPECT_EQ(count({{{"client-id", 2}}}), 4);
    EXPECT_EQ(count({{{"user", 1}, {"client-id", 0, "c"}}, true}), 1);
    EXPECT_EQ(count({{{"ip", 2}}}), 0);
    EXPECT_EQ(count({{{"user", 2}, {"user", 2}}}), -1);
}

}  // namespace
}  // namespace walrus::node::kafka
