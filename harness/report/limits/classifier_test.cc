#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <nlohmann/json.hpp>

#include "harness/driver/in_short.h"
#include "harness/report/figures.h"
#include "harness/report/html.h"
#include "harness/report/limit_classifier.h"
#include "harness/report/result_json.h"
#include "harness/report/sample_result.h"
#include "harness/report/tables.h"

namespace walrus::harness {
namespace {

using ::testing::HasSubstr;

constexpr std::uint64_t kOnePercentNs = 10'000'000;

// Returns one second on two CPUs, in which the broker's only thread has the given percentages.
ResourceUse use_with_thread(std::uint64_t running, std::uint64_t waiting,
                            const char* name = "loop") {
    return {.elapsed_ns = 100 * kOnePercentNs,
            .host_busy_ns = (running + 10) * kOnePercentNs,
            .system_cpu_ns = running * kOnePercentNs,
            .client_cpu_ns = 10 * kOnePercentNs,
            .threads = {{name, running * kOnePercentNs, waiting * kOnePercentNs}}};
}

// Returns one second in which the disk was 95 % busy with the broker's writes.
ResourceUse use_with_disk(std::uint64_t bytes, std::uint64_t writes, std::uint64_t flushes) {
    ResourceUse use = use_with_thread(10, 0);
    use.disk = {"vdz",
                {.writes = writes,
                 .written_bytes = bytes,
                 .flushes = flushes,
                 .active_ms = 950,
                 .request_ms = 950},
                bytes};
    return use;
}

constexpr LimitContext kUnsyncedContext = {.host_cpus = 2};
constexpr LimitContext kSyncedContext = {
    .host_cpus = 2, .waits_for_syncs = true, .sync_ns = 1'000'000};

LimitKind kind_for(const ResourceUse& use, const LimitContext& context = kUnsyncedContext) {
    return saturated_resource(use, context).kind;
}

TEST(SaturatedResource, AThreadThatIsNeverIdleIsNamedWithItsNumbers) {
    EXPECT_EQ(limit_text(saturated_resource(use_with_thread(70, 25), kUnsyncedContext)),
              "limited by a broker thread: broker thread loop ran for 70 % of the time, and "
              "waited for a CPU for 25 %");
    EXPECT_EQ(kind_for(use_with_thread(95, 0), {.is_engine = true}), LimitKind::kEngineThread);
}

TEST(SaturatedResource, ThreadsOfAPoolAddUpOnlyIfTheyTakeTurns) {
    ResourceUse use = use_with_thread(46, 0, "io-1");
    use.threads.push_back({"io-2", 45 * kOnePercentNs});
    use.threads.push_back({"other", 5 * kOnePercentNs});
    EXPECT_EQ(kind_for(use), LimitKind::kUnknown);
    EXPECT_THAT(limit_text(saturated_resource(use, {.is_serial = true})),
                HasSubstr("a broker thread: 2 broker threads io in turn ran for 91 %"));
}

TEST(SaturatedResource, NothingIsNamedWithoutEvidence) {
    EXPECT_EQ(kind_for({}), LimitKind::kUnknown);
    EXPECT_EQ(kind_for(use_with_thread(60, 10)), LimitKind::kUnknown);
    EXPECT_EQ(kind_for(use_with_thread(99, 0, "C2 CompilerThre")), LimitKind::kUnknown);
    EXPECT_EQ(kind_for(use_with_thread(99, 0, "writer"), {.has_spinning_load = true}),
              LimitKind::kUnknown);
    ResourceUse brief = use_with_thread(10, 0);
    brief.elapsed_ns = 10 * kOnePercentNs;
    EXPECT_THAT(saturated_resource(brief, kUnsyncedContext).evidence, HasSubstr("shorter than"));
}

TEST(SaturatedResource, ABusyHostIsTheLimitOnlyIfTheRunFillsItOrWaitsForIt) {
    ResourceUse use = use_with_thread(10, 5);
    use.host_busy_ns = 196 * kOnePercentNs;
    EXPECT_EQ(kind_for(use), LimitKind::kUnknown);
    use.threads[0].wait_ns = 75 * kOnePercentNs;
    EXPECT_EQ(kind_for(use), LimitKind::kHostCpus);
    use.threads[0] = {"loop", 50 * kOnePercentNs, 40 * kOnePercentNs};
    use.system_cpu_ns = 150 * kOnePercentNs;
    EXPECT_EQ(saturated_resource(use, kUnsyncedContext).evidence,
              "the 2 CPUs were 98 % busy, the brokers used 1.50, and the clients used 0.10");
}

TEST(SaturatedResource, TheSizeOfItsWritesShowsWhatKeptADiskBusy) {
    EXPECT_EQ(kind_for(use_with_disk(4'000'000, 800, 800), kSyncedContext), LimitKind::kSyncs);
    EXPECT_EQ(kind_for(use_with_disk(4'000'000, 800, 0), kSyncedContext), LimitKind::kSyncs);
    const ResourceUse bulk = use_with_disk(120'000'000, 500, 50);
    EXPECT_EQ(kind_for(bulk, kSyncedContext), LimitKind::kDiskBandwidth);
    EXPECT_EQ(kind_for(bulk, {.waits_for_syncs = true, .sync_ns = 15'000'000}), LimitKind::kSyncs);
    EXPECT_EQ(kind_for(use_with_disk(12'000'000, 3000, 0)), LimitKind::kDiskRequests);
}

TEST(SaturatedResource, ADiskThatTakesTurnsWithAThreadMustTakeMostOfTheTime) {
    ResourceUse use = use_with_disk(4'000'000, 800, 800);
    use.disk->device.active_ms = 720;
    EXPECT_EQ(kind_for(use, kSyncedContext), LimitKind::kSyncs);
    EXPECT_EQ(kind_for(use), LimitKind::kUnknown);
    use.disk->device.active_ms = 500;
    use.threads = use_with_thread(45, 0).threads;
    EXPECT_EQ(kind_for(use, kSyncedContext), LimitKind::kUnknown);
}

TEST(SaturatedResource, ADiskWhoseTrafficIsNotTheSystemsIsNotBlamed) {
    ResourceUse use = use_with_disk(120'000'000, 500, 0);
    for (const std::uint64_t own : {1'000'000U, 900'000'000U}) {
        use.disk->system_bytes = own;
        EXPECT_THAT(limit_text(saturated_resource(use, kUnsyncedContext)),
                    HasSubstr("limit unknown: disk vdz was busy for 95 %"));
    }
}

TEST(SaturatedResource, ASaturatedThreadOutweighsADiskThatGroupCommitKeepsBusy) {
    ResourceUse use = use_with_disk(4'000'000, 800, 800);
    use.threads = use_with_thread(97, 0).threads;
    EXPECT_EQ(kind_for(use, kSyncedContext), LimitKind::kBrokerThread);
}

TEST(SaturatedResource, WithoutAVisibleDiskTheLatencyOfAClosedLoopShowsSyncs) {
    LimitContext context = kSyncedContext;
    context.latency_ns = 1'200'000;
    EXPECT_EQ(kind_for(use_with_thread(5, 0), context), LimitKind::kSyncs);
    context.latency_ns = 5'000'000;
    EXPECT_EQ(kind_for(use_with_thread(5, 0), context), LimitKind::kUnknown);
}

TEST(SaturatedResource, ALinkNeedsAQueueThatItsReceiverDidNotCause) {
    ResourceUse use = use_with_thread(10, 0);
    use.connection = {"a:1 to b:2", 5'000'000, 98 * kOnePercentNs, 0, 500'000};
    EXPECT_THAT(limit_text(saturated_resource(use, kUnsyncedContext)),
                HasSubstr("network link: the connection from a:1 to b:2 carried 5.00 MB/s"));
    use.connection->receiver_limited_ns = 15 * kOnePercentNs;
    EXPECT_EQ(kind_for(use), LimitKind::kUnknown);
    use.connection = {"a:1 to b:2", 5'000'000, 98 * kOnePercentNs, 0, 100};
    EXPECT_EQ(kind_for(use), LimitKind::kUnknown);
}

// Three repetitions at the maximum rate, which a broker thread limits.
class LimitOfLine : public ::testing::Test {
protected:
    LimitOfLine() {
        result.rows.erase(result.rows.begin(), result.rows.end() - 1);
        for (Repetition& each : repetitions()) each.write.resources = use_with_thread(95, 0);
    }
    std::vector<Repetition>& repetitions() { return result.rows[0].systems[0].repetitions; }
    // The limit must follow from result.json alone.
    Limit limit() const { return summarise(*parse_result(nlohmann::json(result).dump()))[0].limit; }

    RunResult result = sample_stream_result(3, false);
};

TEST_F(LimitOfLine, IsInEveryReport) {
    const std::vector<Line> lines = summarise(result);
    for (const std::string& report :
         {render_tables(result, lines), render_markdown(result, lines), render_html(result, lines),
          figures_json(result, lines).dump(), result_with_limits(result, lines).dump()}) {
        EXPECT_THAT(report, HasSubstr("broker thread loop ran for 95 %"));
    }
}

TEST_F(LimitOfLine, NeedsAMajorityOfTheRepetitions) {
    repetitions()[2].write.resources = use_with_disk(120'000'000, 500, 0);
    EXPECT_EQ(limit().kind, LimitKind::kBrokerThread);
    EXPECT_THAT(limit().evidence, HasSubstr("(2 of 3 repetitions)"));
    repetitions()[0].rejected = "disturbed";
    EXPECT_THAT(limit_text(limit()),
                HasSubstr("limit unknown: the repetitions had different limits: a broker thread in "
                          "1, disk bandwidth in 1"));
}

TEST_F(LimitOfLine, IsTheClientWheneverTheRateIsMarkedAsALowerBound) {
    for (Repetition& each : repetitions()) {
        each.write.clients = {{"harness",
                               false,
                               100 * kOnePercentNs,
                               99 * kOnePercentNs,
                               {{"producer", 99 * kOnePercentNs}}}};
    }
    EXPECT_EQ(limit().kind, LimitKind::kClient);
    EXPECT_EQ(limit().utilization.at(0).resource, "client thread producer");
}

TEST_F(LimitOfLine, IsTheOfferedRateOnlyIfThatWasReached) {
    result.rows[0].row.workload.load = Load::kOpen;
    for (Repetition& each : repetitions()) each.write.offered_rate_per_s = 9'000;
    EXPECT_EQ(limit().kind, LimitKind::kOfferedRate);
    for (Repetition& each : repetitions()) each.write.offered_rate_per_s = 20'000;
    EXPECT_EQ(limit().kind, LimitKind::kBrokerThread);
}

TEST_F(LimitOfLine, OfASearchComesFromTheFailedStepAboveItsResult) {
    result.rows[0].row.measure = Measure::kMaxRate;
    for (Repetition& each : repetitions()) {
        each.write.sustained_rate_per_s = 9'000;
        each.write.search.resize(2);
        each.write.search[0].rate_per_s = 9'400;
        each.write.search[0].resources = use_with_disk(120'000'000, 500, 0);
        each.write.search[1].rate_per_s = 16'000;
        each.write.search[1].resources = use_with_thread(99, 0);
    }
    EXPECT_THAT(limit_text(limit()),
                HasSubstr("disk bandwidth: in the failed step at 9,400 records/s"));
}

TEST_F(LimitOfLine, OfStepsComesFromTheLongestMeasuredStep) {
    result.rows[0].row.measure = Measure::kSteps;
    result.rows[0].row.steps.resize(2);
    for (Step& step : result.rows[0].row.steps) step.measured = true;
    for (Repetition& each : repetitions()) {
        each.write.steps = {{"short", {}, use_with_thread(5, 0)},
                            {"long", {}, use_with_thread(95, 0)}};
        each.write.steps[1].resources.elapsed_ns += kOnePercentNs;
    }
    EXPECT_THAT(limit_text(summarise(result)[0].limit),
                HasSubstr("a broker thread: in the step \"long\""));
}

TEST_F(LimitOfLine, SaysThatARemoteBrokerCannotBeObserved) {
    for (Repetition& each : repetitions()) {
        each.write.effective_config[kExternalCluster] = "broker:9092";
        each.write.resources = {.elapsed_ns = 100 * kOnePercentNs, .client_cpu_ns = kOnePercentNs};
    }
    EXPECT_EQ(limit().kind, LimitKind::kUnknown);
    EXPECT_THAT(limit().evidence, HasSubstr("not visible from this host"));
}

TEST_F(LimitOfLine, NeverTakesTheHarnessForABroker) {
    for (Repetition& each : repetitions()) each.write.resources.client_cpu_ns = 0;
    EXPECT_EQ(limit().kind, LimitKind::kUnknown);
}

}  // namespace
}  // namespace walrus::harness
