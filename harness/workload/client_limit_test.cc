#include "harness/workload/client_limit.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>
#include <unistd.h>

#include <thread>

#include "harness/workload/rate_search.h"
#include "walrus/base/thread_name.h"

namespace walrus::harness {
namespace {

using ::testing::HasSubstr;

constexpr std::uint64_t kPercentNs = 10'000'000;

// Returns a client that has one thread, with its shares of one second.
ClientCost client_with(std::uint64_t running, std::uint64_t waiting,
                       const char* thread = "sender") {
    return {.name = "Java client",
            .elapsed_ns = 100 * kPercentNs,
            .cpu_ns = running * kPercentNs,
            .threads = {{thread, running * kPercentNs, waiting * kPercentNs}}};
}

SearchStep step_at(std::uint64_t rate_per_s, bool passed, const char* saturated = "") {
    SearchStep step;
    step.rate_per_s = rate_per_s;
    step.sustained = passed;
    step.saturated_client = saturated;
    return step;
}

TEST(ClientLimit, AThreadThatRunsOrWaitsForACpuAllTheTimeIsSaturated) {
    EXPECT_EQ(
        saturated_client({client_with(10, 5), client_with(45, 50)}, {}),
        "thread sender of the Java client ran for 45 % of the time, and waited for a CPU for 50 %");
    EXPECT_EQ(saturated_client({client_with(50, 20)}, {}), "");
    EXPECT_EQ(saturated_client({client_with(5, 90)}, {}), "");
    EXPECT_EQ(saturated_client({client_with(99, 0, "C2 CompilerThre")}, {}), "");
}

TEST(ClientLimit, AThreadThatPollsForAResponseIsIdle) {
    ClientCost client = client_with(50, 50);
    client.threads[0].polling_ns = 2 * kPercentNs;
    EXPECT_THAT(saturated_client({client}, {}), HasSubstr("ran for 48 %"));
    client.threads[0].polling_ns = 25 * kPercentNs;
    EXPECT_EQ(saturated_client({client}, {}), "");
}

TEST(ClientLimit, WaitingForTheBrokersCpusIsNotTheClientsLimit) {
    const BrokerCost busy{.cpu_ns = 150 * kPercentNs};
    ClientCost client = client_with(45, 50);
    EXPECT_EQ(saturated_client({client}, busy), "");
    EXPECT_NE(saturated_client({client_with(95, 0)}, busy), "");
    client.is_remote = true;
    EXPECT_NE(saturated_client({client}, busy), "");
}

TEST(ClientLimit, AFixedRateThatWasReachedHadNoLimit) {
    WriteFigures write;
    write.clients = {client_with(95, 0)};
    write.window_ns = 100 * kPercentNs;
    write.records = 990;
    EXPECT_NE(client_limit_of(write, {}), "");
    write.offered_rate_per_s = 1'000;
    EXPECT_EQ(client_limit_of(write, {}), "");
    write.offered_rate_per_s = 2'000;
    EXPECT_NE(client_limit_of(write, {}), "");
}

TEST(ClientLimit, OnlyTheStepsJustAboveTheResultOfASearchDecide) {
    WriteFigures write;
    write.sustained_rate_per_s = 1'000;
    write.search = {step_at(1'000, true), step_at(2'000, false, "far"), step_at(1'050, false)};
    EXPECT_EQ(client_limit_of(write, {}), "");
    write.search.push_back(step_at(1'050, false, "near"));
    EXPECT_EQ(client_limit_of(write, {}), "near");
}

TEST(ClientLimit, TheMeterNamesTheThreadThatWorked) {
    const ClientCpuMeter meter({}, 0);
    std::vector<ClientCost> costs;
    std::thread([&] {
        set_thread_name("compressor");
        const std::uint64_t end_ns = process_cpu_ns(::getpid()) + 5 * kPercentNs;
        while (process_cpu_ns(::getpid()) < end_ns) continue;
        costs = meter.read(7);
    }).join();
    ASSERT_EQ(costs.size(), 1U);
    EXPECT_EQ(costs[0].elapsed_ns, 7U);
    EXPECT_EQ(costs[0].threads.at(0).name, "compressor");
}

TEST(UnfinishedSearch, ReportsTheRangeInWhichStepsBothPassedAndFailed) {
    WriteFigures write;
    write.search = {step_at(1'000, false)};
    EXPECT_EQ(unfinished_search_text(write), "");
    write.search = {step_at(1'000, true),  step_at(2'000, true),  step_at(4'000, true),
                    step_at(8'000, false), step_at(4'000, false), step_at(3'000, false)};
    EXPECT_THAT(unfinished_search_text(write), HasSubstr("between 2,000 and 4,000 records/s"));
    write.sustained_rate_per_s = 2'000;
    EXPECT_EQ(unfinished_search_text(write), "");
}

}  // namespace
}  // namespace walrus::harness
