#include "harness/trend/trend.h"

#include <fmt/format.h>
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <nlohmann/json.hpp>

#include "harness/trend/trend_text.h"
#include "walrus/base/random.h"
#include "walrus/testing/seed.h"

namespace walrus::harness {
namespace {

using ::testing::ElementsAre;
using ::testing::HasSubstr;
using ::testing::Not;

Repetition second_with(double records) {
    Repetition repetition;
    repetition.write.window_ns = 1'000'000'000;
    repetition.write.records = static_cast<std::uint64_t>(records);
    repetition.write.appends = repetition.write.records;
    for (int i = 0; i < 10; ++i) repetition.write.latency_ns.record(200'000);
    return repetition;
}

// The run of one night, whose system "fast" does `share` of its usual work.  Nothing is exactly as
// it was the night before.
RunResult night(int day, double share, Random& random) {
    RunResult result;
    result.started_at = fmt::format("2026-01-{:02}T03:00:00Z", day);
    result.revision = fmt::format("revision{:02}", day);
    result.complete = true;
    result.host = {{"cpu_model", "Sample CPU"}, {"cpu_count", "2"}};
    result.scenario.systems = {{.name = "fast", .driver = "file", .settings = {}},
                               {.name = "slow", .driver = "file", .settings = {}}};
    Row row;
    row.name = "appends";
    row.durability = Durability::kProcess;
    row.systems = {"fast", "slow"};
    RowResult& measured = result.rows.emplace_back(RowResult{.row = row, .systems = {}});
    for (const char* system : {"fast", "slow"}) {
        const double noise = 0.97 + static_cast<double>(random.below(61)) / 1000;
        const double usual = measured.systems.empty() ? 20'000 * share : 10'000;
        SystemResult& added = measured.systems.emplace_back();
        added.system = system;
        for (int i = 0; i < 3; ++i) added.repetitions.push_back(second_with(usual * noise));
    }
    return result;
}

TEST(TrendTest, KafkaWorkloadsShareALineOnlyWithEqualPartitionsAndReplication) {
    SeededRandom random(testing::test_seed());
    TrendCollector collector;
    int day = 0;
    for (const auto& [partitions, replication] :
         {std::pair{16U, "3"}, {16U, "3"}, {16U, "1"}, {100U, "3"}}) {
        RunResult result = night(++day, 1, random);
        result.rows[0].row.workload.stream.partitions = partitions;
        result.rows[0].systems.resize(1);
        for (Repetition& repetition : result.rows[0].systems[0].repetitions) {
            repetition.write.effective_config["replication"] = replication;
        }
        collector.add(fmt::format("bundles/{}", day), result);
    }
    const Trends trends = collector.finish();
    ASSERT_EQ(trends.rows.size(), 2U);
    ASSERT_EQ(trends.rows[0].lines.size(), 2U);
    EXPECT_EQ(trends.rows[0].lines[0].points.size(), 1U);
    EXPECT_EQ(trends.rows[0].lines[1].points.size(), 2U);
}

// Nights from the first on, with a loss of a quarter from `first_slow` on.  The noise is
// fixed, because the tests expect exact changes and any noise shows a false one at a small rate.
Trends nights(int count, int first_slow) {
    SeededRandom random(1);
    TrendCollector collector;
    for (int day = 1; day <= count; ++day) {
        collector.add(fmt::format("bundles/{}", day),
                      night(day, day >= first_slow ? 0.75 : 1, random));
    }
    return collector.finish();
}

TEST(Trend, AStepIsMarkedWhereItHappened) {
    const Trends trends = nights(24, 15);
    ASSERT_EQ(trends.rows.size(), 1u);
    const TrendRow& row = trends.rows[0];
    ASSERT_EQ(row.lines.size(), 2u);
    const TrendLine& fast = row.lines[0];
    EXPECT_EQ(fast.system, "fast");
    ASSERT_EQ(fast.changes.size(), 1u);
    EXPECT_EQ(trends.runs[fast.points[fast.changes[0].first].run].revision, "revision15");
    EXPECT_NEAR(fast.changes[0].share(), -0.25, 0.05);
    EXPECT_TRUE(lost_lately(row, fast));
    EXPECT_TRUE(row.lines[1].changes.empty());
    EXPECT_THAT(last_change_text(trends, row, fast), HasSubstr("% at revision15, 2026-01-15"));
    EXPECT_THAT(render_trends(trends), HasSubstr("revision15"));
}

TEST(Trend, NoiseIsNotMarked) {
    const Trends trends = nights(24, 100);
    for (const TrendLine& line : trends.rows[0].lines) {
        EXPECT_EQ(line.points.size(), 24u);
        EXPECT_TRUE(line.changes.empty());
    }
}

TEST(Trend, RunsComeInTheOrderOfTheirTime) {
    SeededRandom random(testing::test_seed());
    TrendCollector collector;
    collector.add("a", night(9, 1, random));
    collector.add("b", night(3, 1, random));
    collector.add("c", night(20, 1, random));
    const Trends trends = collector.finish();
    EXPECT_THAT((std::vector{trends.runs[0].bundle, trends.runs[1].bundle, trends.runs[2].bundle}),
                ElementsAre("b", "a", "c"));
    const std::vector<TrendPoint>& points = trends.rows[0].lines[0].points;
    EXPECT_THAT((std::vector{points[0].run, points[1].run, points[2].run}), ElementsAre(0, 1, 2));
}

TEST(Trend, OnlyLikeIsJoinedWithLike) {
    SeededRandom random(testing::test_seed());
    TrendCollector collector;
    collector.add("same", night(1, 1, random));
    collector.add("same too", night(2, 1, random));
    RunResult other = night(3, 1, random);
    other.host["cpu_model"] = "Another CPU";
    collector.add("machine", other);
    other = night(4, 1, random);
    other.rows[0].row.durability = Durability::kNone;
    collector.add("class", other);
    other = night(5, 1, random);
    other.rows[0].row.workload.payload_bytes = 100;
    collector.add("workload", other);
    const Trends trends = collector.finish();
    ASSERT_EQ(trends.rows.size(), 4u);
    std::vector<std::size_t> points;
    for (const TrendRow& row : trends.rows) points.push_back(row.lines[0].points.size());
    EXPECT_THAT(points, ::testing::UnorderedElementsAre(2, 1, 1, 1));
}

TEST(Trend, WhatSaysNothingIsNamedAndNotDrawn) {
    SeededRandom random(testing::test_seed());
    TrendCollector collector;
    RunResult result = night(1, 1, random);
    result.complete = false;
    collector.add("half", result);
    result = night(2, 1, random);
    result.started_at = "yesterday";
    collector.add("timeless", result);
    result = night(3, 1, random);
    result.rows[0].systems[0].skipped = "not in this build";
    collector.add("part", result);
    const Trends trends = collector.finish();
    EXPECT_EQ(trends.runs.size(), 1u);
    EXPECT_THAT(trends.left_out, ElementsAre("half: the run did not finish",
                                             "timeless: the bundle has no start time",
                                             "part: appends / fast: not in this build"));
    EXPECT_EQ(trends.rows[0].lines.size(), 1u);
}

TEST(Trend, ARowAtAFixedRateIsDrawnByItsLatency) {
    SeededRandom random(testing::test_seed());
    TrendCollector collector;
    RunResult result = night(1, 1, random);
    result.rows[0].row.workload.load = Load::kOpen;
    collector.add("open", result);
    const Trends trends = collector.finish();
    EXPECT_FALSE(trends.rows[0].more_is_better());
    EXPECT_GT(trends.rows[0].lines[0].points[0].value, 100'000);  // Nanoseconds.
}

TEST(Trend, NamesOfUsersStayText) {
    SeededRandom random(testing::test_seed());
    const std::string hostile = "</title><script>alert(1)</script>&\"'";
    RunResult result = night(1, 1, random);
    result.revision = hostile;
    result.host["cpu_model"] = hostile;
    result.rows[0].row.name = hostile;
    result.rows[0].systems[0].system = hostile;
    TrendCollector collector;
    collector.add(hostile, result);
    collector.leave_out(hostile, hostile);
    const std::string page = render_trends_page(collector.finish());
    EXPECT_THAT(page, Not(HasSubstr("<script")));
    EXPECT_THAT(page, HasSubstr("&lt;script&gt;"));
    EXPECT_THAT(page, Not(HasSubstr("http:")));
}

TEST(Trend, EveryPointAndEveryChangeIsInTheJson) {
    const nlohmann::json json = trends_json(nights(24, 15));
    EXPECT_EQ(json["schema"], kTrendsSchema);
    EXPECT_EQ(json["runs"].size(), 24u);
    const nlohmann::json& fast = json["rows"][0]["lines"][0];
    EXPECT_EQ(fast["points"].size(), 24u);
    EXPECT_EQ(fast["changes"][0]["run"], 14);
}

}  // namespace
}  // namespace walrus::harness
