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

Half half_with(const std::vector<double>& figures) {
    Half half;
    for (const double figure : figures) half.turns.push_back({.figure = figure});
    return half;
}

// The machine does half of its usual work for a while, and stumbles once.
TEST(MeterTest, APairIsJudgedByNeighboursInTime) {
    const TakenPair pair{.base = half_with({100, 100, 50, 50, 100, 100}),
                         .head = half_with({90, 90, 45, 45, 9, 90})};
    EXPECT_DOUBLE_EQ(pair.ratio(), 0.9);
    EXPECT_DOUBLE_EQ(pair.figures().head / pair.figures().base, 0.9);
}

// Both sides have the median 407,000, although the head is ahead in four of five turns.
TEST(MeterTest, ThePrintedChangeFollowsFromThePrintedFigures) {
    const TakenPair taken{.base = half_with({300'000, 395'500, 407'000, 450'000, 500'000}),
                          .head = half_with({308'700, 407'000, 418'803, 463'050, 350'000})};
    const PairedFigures figures = taken.figures();
    const FigureUnit unit = FigureUnit::kRecordsPerSecond;
    MeasuredPair pair;
    pair.ratio = taken.ratio();
    pair.base_shown = gate_figure_text(unit, figures.base);
    pair.head_shown = gate_figure_text(unit, figures.head);
    EXPECT_EQ(pair_text(unit, pair), "base 407,000 records/s, head 418,803 records/s, +2.9 %");
}

TEST(MeterTest, ALongerLatencyIsPrintedAsMoreTimeAndLessSpeed) {
    const TakenPair taken{.base = half_with({1 / 400e-6}), .head = half_with({1 / 440e-6})};
    const FigureUnit unit = FigureUnit::kInverseSeconds;
    MeasuredPair pair;
    pair.ratio = taken.ratio();
    pair.base_shown = gate_figure_text(unit, taken.figures().base);
    pair.head_shown = gate_figure_text(unit, taken.figures().head);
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

// A disk that others keep busy answers nobody for a tenth of a second.
TEST(MeterTest, ATurnInWhichNothingCameIsNoFailure) {
    const Reading empty{.figure = 10, .is_empty = true};
    TakenPair pair{.base = half_with({1000, 1000, 1000}), .head = half_with({1000, 1000, 1000})};
    pair.base.turns.push_back(empty);
    pair.head.turns.push_back(empty);
    EXPECT_FALSE(pair.head.is_empty());
    EXPECT_DOUBLE_EQ(pair.ratio(), 1);
    // A build that stands still by itself is far slower.
    pair.head.turns = {empty, empty, empty, empty};
    EXPECT_TRUE(pair.head.is_empty());
    EXPECT_LT(pair.ratio(), 0.1);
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
