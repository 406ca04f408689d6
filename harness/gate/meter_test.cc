#include "harness/gate/meter.h"

#include <gtest/gtest.h>

#include "harness/gate/calibration_file.h"
#include "harness/gate/gate_words.h"

namespace walrus::harness {
namespace {

const Build kBuild{.typed = "new",
                   .commit = "",
                   .place = "/builds/new",
                   .walrusd = "/builds/new/walrusd",
                   .engine_load = ""};

TEST(MeterTest, SideInASettingIsThePlaceOfTheBuild) {
    const auto system = system_on(
        {.name = "mine", .driver = "kafka", .settings = {{"libs", "{side}/a:{side}/b"}}}, kBuild);
    ASSERT_TRUE(system);
    EXPECT_EQ(system->settings.at("libs"), "/builds/new/a:/builds/new/b");
}

TEST(MeterTest, AServerOfOursIsThatOfTheBuildUnlessToldOtherwise) {
    const SystemSpec plain{.name = "server", .driver = "walrusd", .settings = {}};
    EXPECT_EQ(system_on(plain, kBuild)->settings.at("binary"), "/builds/new/walrusd");
    SystemSpec told = plain;
    told.settings["binary"] = "/bin/other";
    EXPECT_EQ(system_on(told, kBuild)->settings.at("binary"), "/bin/other");
}

TEST(MeterTest, ABuildWithoutTheProgramSaysSo) {
    const auto engine = system_on({.name = "engine", .driver = "walrus", .settings = {}}, kBuild);
    ASSERT_FALSE(engine);
    EXPECT_EQ(engine.error().message, "new has no walrus-engine-load");
}

constexpr std::uint64_t kTurnMs = 1'000'000;

// Returns a turn of `records` appends.  The last takes `last_ms`, and the others take 1 ms.
Reading turn_with(std::uint64_t records, std::uint64_t last_ms) {
    Reading turn;
    WriteFigures& write = turn.measured.write;
    write.records = records;
    write.window_ns = (records - 1 + last_ms) * kTurnMs;
    for (std::uint64_t i = 1; i < records; ++i) write.latency_ns.record(kTurnMs);
    write.latency_ns.record(last_ms * kTurnMs);
    return turn;
}

// Returns ten turns of each build.  The head stalls for a second in one of them.
TakenPair pair_with_a_stall(const Row& row, std::uint64_t records_per_turn) {
    TakenPair pair;
    for (int turn = 0; turn < 10; ++turn) {
        pair.base.add(row, turn_with(records_per_turn, 1));
        pair.head.add(row, turn_with(records_per_turn, turn == 3 ? 1001 : 1));
    }
    return pair;
}

TEST(MeterTest, AStallInOneTurnCountsInFull) {
    const Row row;
    const auto figures = pair_with_a_stall(row, 100).figures(row, GateMetric::kMain);
    EXPECT_DOUBLE_EQ(figures->base, 1000);
    EXPECT_DOUBLE_EQ(figures->head, 500);
}

TEST(MeterTest, AStallOfAnOpenLoadShowsInTheP99OrInTheMean) {
    Row row;
    row.workload.load = Load::kOpen;
    EXPECT_NEAR(pair_with_a_stall(row, 5).figures(row, GateMetric::kP99)->head, 1, 0.01);
    const TakenPair rare = pair_with_a_stall(row, 100);
    EXPECT_NEAR(rare.figures(row, GateMetric::kP99)->head, 1000, 5);
    EXPECT_DOUBLE_EQ(rare.figures(row, GateMetric::kMean)->head, 500);
}

TEST(MeterTest, StallsInAFewPairsCountUnlessBothBuildsHaveThem) {
    std::vector<double> log_ratios(40, 0);
    log_ratios[0] = -3;
    EXPECT_DOUBLE_EQ(loss_over_all_pairs(log_ratios), 0);
    log_ratios[1] = log_ratios[2] = -3;
    EXPECT_NEAR(loss_over_all_pairs(log_ratios), 0.5, 0.01);
    log_ratios[3] = log_ratios[4] = 3;
    EXPECT_NEAR(loss_over_all_pairs(log_ratios), 0, 1e-9);
}

TEST(MeterTest, AMissedExpectationFailsAGateWithoutARegression) {
    Row row;
    row.expect = {"max<500ms", "p50<2ms"};
    const TakenPair pair = pair_with_a_stall(row, 100);
    GateResult result;
    GatedRow& gated = result.rows.emplace_back();
    gated.outcome.verdict = GateVerdict::kNoRegression;
    const auto add_pairs_with = [&](const Half& head, int count) {
        for (int i = 0; i < count; ++i)
            check_limits(row, pair.base.total, head.total, gated.limits);
        return result.end();
    };
    EXPECT_EQ(add_pairs_with(pair.base, 9), GateEnd::kPassed);
    EXPECT_EQ(add_pairs_with(pair.head, 1), GateEnd::kPassed);
    EXPECT_EQ(add_pairs_with(pair.head, 3), GateEnd::kInconclusive);
    EXPECT_EQ(add_pairs_with(pair.head, 27), GateEnd::kExpectationMissed);
    EXPECT_EQ(gate_headline(result), "1 missed expectation");
    EXPECT_EQ(
        gated.limits[0].text(),
        "missed: the head missed it in 31 of 40 pairs (last result: 1.00 s), and the base in 0");
}

TEST(MeterTest, ALongerLatencyIsPrintedAsMoreTimeAndLessSpeed) {
    const FigureUnit unit = FigureUnit::kInverseSeconds;
    MeasuredPair pair;
    pair.ratio = 400.0 / 440;
    pair.base_shown = gate_figure_text(unit, 1 / 400e-6);
    pair.head_shown = gate_figure_text(unit, 1 / 440e-6);
    EXPECT_EQ(pair_text(unit, pair), "base 400.00 us, head 440.00 us, time +10.0 % (speed -9.1 %)");
}

TEST(MeterTest, AKafkaWorkloadHasLongerTurns) {
    Row row;
    row.measure = Measure::kTail;
    row.workload.duration_ns = 1'600'000'000;
    EXPECT_EQ(turns_of(row), 16u);
    row.workload.stream.partitions = 16;
    EXPECT_EQ(turns_of(row), 4u);
}

TEST(MeterTest, TheCalibrationKeyDependsOnThePartitionsButNotOnAPassword) {
    GateRow row;
    row.system.settings["client.sasl.password"] = "one";
    const std::string key = workload_key(row);
    row.system.settings["client.sasl.password"] = "two";
    EXPECT_EQ(workload_key(row), key);
    row.row.workload.stream.partitions = 16;
    EXPECT_NE(workload_key(row), key);
}

TEST(MeterTest, NoFigureStandsInForAnEmptyTurn) {
    const Row row;
    TakenPair pair;
    EXPECT_TRUE(pair.base.add(row, turn_with(1, 1)));
    EXPECT_FALSE(pair.head.add(row, {}));
    EXPECT_FALSE(pair.figures(row, GateMetric::kMain));
}

TEST(MeterTest, ALoadIsDividedIntoAnEvenNumberOfTurns) {
    Row row;
    row.workload.duration_ns = 750'000'000;
    EXPECT_EQ(turns_of(row), 6u);
    row.workload.duration_ns = 60'000'000'000;
    EXPECT_EQ(turns_of(row), 16u);
    row.workload.duration_ns = 20'000'000;
    EXPECT_EQ(turns_of(row), 1u);
    row.workload.duration_ns = 1'000'000'000;
    row.measure = Measure::kRestart;
    EXPECT_EQ(turns_of(row), 1u);
}

}  // namespace
}  // namespace walrus::harness
