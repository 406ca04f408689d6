#include "harness/gate/calibration.h"

#include <gtest/gtest.h>

#include <string>

#include "harness/driver/file_descriptor.h"
#include "harness/driver/scratch_directory.h"
#include "harness/gate/calibration_file.h"
#include "walrus/testing/seed.h"

namespace walrus::harness {
namespace {

// Equal builds whose pairs scatter evenly by up to `width` either way.
std::vector<double> even_pairs(double width) {
    std::vector<double> pairs;
    for (int i = -20; i <= 20; ++i) pairs.push_back(width * i / 20);
    return pairs;
}

TEST(CalibrationTest, WithoutScatterWhateverIsBeyondTheBarIsFound) {
    SeededRandom random(testing::test_seed());
    const Calibration calibration =
        calibrate({.equal = {0, 0, 0}}, 0.05, default_session_rules(), random);
    EXPECT_EQ(calibration.false_alarms, 0);
    EXPECT_DOUBLE_EQ(calibration.finds_loss, 0.06);
    EXPECT_EQ(calibration.pairs, 3u);
}

TEST(CalibrationTest, ANoisyMachineFindsLargeLossesOnly) {
    SeededRandom random(testing::test_seed());
    const SessionRules rules = default_session_rules();
    const Calibration calm = calibrate({.equal = even_pairs(0.05)}, 0.05, rules, random);
    const Calibration noisy = calibrate({.equal = even_pairs(0.5)}, 0.05, rules, random);
    EXPECT_LT(calm.finds_loss, 0.12);
    EXPECT_GT(noisy.finds_loss, 0.15);
    EXPECT_LT(noisy.false_alarms, 0.01);
}

// The test guards against noise, not against a difference that is there in every pair.
TEST(CalibrationTest, ALastingDifferenceBetweenEqualBuildsShowsAsFalseAlarms) {
    SeededRandom random(testing::test_seed());
    const Calibration calibration =
        calibrate({.equal = std::vector<double>(40, -0.2)}, 0.05, default_session_rules(), random);
    EXPECT_EQ(calibration.false_alarms, 1);
}

// Ten pairs of a noisy machine that lean to one side prove nothing.
TEST(CalibrationTest, AMiddleByChanceIsNoLastingDifference) {
    SeededRandom random(testing::test_seed());
    const Calibration calibration =
        calibrate({.equal = {-0.6, -0.5, -0.4, -0.3, -0.2, -0.1, 0, 0.1, 0.2, 0.3}}, 0.05,
                  default_session_rules(), random);
    EXPECT_LT(calibration.false_alarms, 0.02);
}

TEST(CalibrationTest, ABuildThatIsReallySlowerIsFoundAsOftenAsItsPairsSay) {
    SeededRandom random(testing::test_seed());
    const SessionRules rules = default_session_rules();
    CalibrationPairs pairs{.equal = even_pairs(0.05), .slowed = {}, .slower_percent = 15};
    EXPECT_EQ(calibrate(pairs, 0.05, rules, random).slower_percent, 0u);
    for (const double pair : pairs.equal) pairs.slowed.push_back(pair - 0.14);
    const Calibration found = calibrate(pairs, 0.05, rules, random);
    EXPECT_EQ(found.slower_percent, 15u);
    EXPECT_GT(found.finds_slower, 0.9);
    EXPECT_NEAR(found.slower_lost, 0.13, 0.02);
    pairs.slowed = pairs.equal;
    EXPECT_LT(calibrate(pairs, 0.05, rules, random).finds_slower, 0.1);
}

class CalibrationFileTest : public ::testing::Test {
protected:
    ScratchDirectory directory_;
    const std::string place_ = directory_.path();
};

TEST_F(CalibrationFileTest, WhatWasWrittenIsReadWithItsPairs) {
    const std::string path = place_ + "/cache/calibration.json";
    ASSERT_TRUE(read_calibrations(path)->empty());
    KnownErrors known;
    known.rates = {.finds_loss = 0.2, .slower_percent = 15, .finds_slower = 0.9, .pairs = 2};
    known.pairs = {.equal = {0.1, -0.1}, .slowed = {-0.2}, .slower_percent = 15};
    ASSERT_TRUE(write_calibrations(path, {{"a", known}}));
    const auto read = read_calibrations(path);
    ASSERT_TRUE(read);
    EXPECT_EQ(read->at("a").rates.finds_loss, 0.2);
    EXPECT_EQ(read->at("a").rates.finds_slower, 0.9);
    EXPECT_EQ(read->at("a").pairs.equal, known.pairs.equal);
    EXPECT_EQ(read->at("a").pairs.slowed, known.pairs.slowed);
}

TEST_F(CalibrationFileTest, TooFewPairsAreKeptForTheNextTime) {
    const std::string path = place_ + "/calibration.json";
    KnownErrors known;
    known.pairs = {.equal = {0.1, -0.1, 0.2}};
    ASSERT_TRUE(write_calibrations(path, {{"a", known}}));
    const auto read = read_calibrations(path);
    ASSERT_TRUE(read);
    EXPECT_EQ(read->at("a").pairs.equal.size(), 3u);
    EXPECT_FALSE(read->at("a").say_something());
}

TEST_F(CalibrationFileTest, AFileWithoutPairsIsStillRead) {
    const std::string path = place_ + "/calibration.json";
    ASSERT_TRUE(write_whole_file(path, R"({"schema": "walrus.gate-calibration/v1", "rows":
        {"a": {"false_alarms": 0.01, "finds_loss": 0.2, "pairs": 40}}})"));
    const auto read = read_calibrations(path);
    ASSERT_TRUE(read);
    EXPECT_EQ(read->at("a").rates.pairs, 40u);
    EXPECT_TRUE(read->at("a").pairs.equal.empty());
}

}  // namespace
}  // namespace walrus::harness
