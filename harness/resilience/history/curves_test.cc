#include "harness/resilience/history/curves.h"

#include <gtest/gtest.h>

#include <algorithm>

#include "harness/driver/scratch_directory.h"
#include "harness/resilience/history/history_writer.h"

namespace walrus::harness {
namespace {

constexpr std::uint64_t kCurveSecond = 1'000'000'000;

// The histories go through a file, so the tests also cover their format.
class CurvesTest : public ::testing::Test {
protected:
    // Writes 120 s, in which the memory of n2, the restart time and the latency grow.
    void write_history(bool busy) {
        const std::string path = directory_.path() + "/history.jsonl";
        const auto writer = HistoryWriter::create(
            path, {.topics = 1, .writers = 2, .begin_ns = kCurveSecond, .churn_writers = 1});
        ASSERT_TRUE(writer);
        for (std::uint64_t s = 1; s <= 120; ++s) write_second(**writer, s, busy);
        (*writer)->end(121 * kCurveSecond);
        const auto history = read_history(path);
        ASSERT_TRUE(history) << history.error().message;
        curves_ = measure_curves(*history, {.size_percent = 5, .time_percent = 25});
    }

    static void write_second(HistoryWriter& writer, std::uint64_t s, bool busy) {
        const std::uint64_t at_ns = s * kCurveSecond;
        ResourceSample sample{.at_ns = at_ns, .busy = busy};
        // Each process lives for 10 s and uses 5 % of a CPU.
        sample.brokers.assign(2, {.node = "n1",
                                  .pid = s / 10,
                                  .memory_bytes = 50 << 20,
                                  .disk_bytes = 9 << 20,
                                  .cpu_ns = s % 10 * 50'000'000,
                                  .segments = 70});
        sample.brokers[1].node = "n2";
        sample.brokers[1].memory_bytes += s << 20;
        writer.sample(sample);
        writer.restart({.node = "n1", .at_ns = at_ns, .wall_ns = s * 10'000'000, .cpu_ns = 7});
        for (const std::uint32_t id : {0U, 1U}) {
            const AppendOp append{.writer = id,
                                  .sequence = s,
                                  .due_ns = at_ns,
                                  .sent_ns = at_ns,
                                  .done_ns = at_ns + (id == 0 ? s * 1'000'000 : kCurveSecond),
                                  .outcome = Outcome::kAcknowledged};
            writer.append_sent(append);
            writer.append_done(append);
        }
    }

    const Curve& curve(std::string_view name) const {
        return curves_.at(static_cast<std::size_t>(std::ranges::find(curves_, name, &Curve::name) -
                                                   curves_.begin()));
    }

    ScratchDirectory directory_;
    std::vector<Curve> curves_;
};

TEST_F(CurvesTest, OneLeakingBrokerIsEnough) {
    write_history(false);
    EXPECT_EQ(curve("memory").series.at(0).verdict, CurveVerdict::kFlat);
    EXPECT_EQ(curve("memory").worst().node, "n2");
    EXPECT_EQ(curve("memory").worst().verdict, CurveVerdict::kGrows);
    EXPECT_EQ(curve("disk").worst().verdict, CurveVerdict::kFlat);
    EXPECT_EQ(curve("restart-time").worst().verdict, CurveVerdict::kGrows);
    EXPECT_EQ(curve("restart-cpu").worst().verdict, CurveVerdict::kFlat);
    EXPECT_EQ(curve("latency-p50").worst().verdict, CurveVerdict::kGrows);
}

TEST_F(CurvesTest, ABusyMachineExcusesTimesButNotSizes) {
    write_history(true);
    EXPECT_EQ(curve("latency-p99").worst().verdict, CurveVerdict::kInconclusive);
    EXPECT_EQ(curve("restart-time").worst().verdict, CurveVerdict::kInconclusive);
    EXPECT_EQ(curve("memory").worst().verdict, CurveVerdict::kGrows);
}

TEST_F(CurvesTest, CpuUseSkipsIntervalsWithARestart) {
    write_history(false);
    const std::vector<CurvePoint>& points = curve("cpu").worst().points;
    EXPECT_EQ(points.size(), 119U - 12U);
    for (const CurvePoint& point : points) EXPECT_EQ(point.value, 100'000'000U);
}

TEST_F(CurvesTest, LatencyLeavesOutShortLivedProducers) {
    write_history(false);
    EXPECT_EQ(curve("latency-p99").worst().points.back().value, 120'000'000U);
}

TEST_F(CurvesTest, ACountThatNoBrokerReportsHasNoCurve) {
    write_history(false);
    EXPECT_EQ(std::ranges::count(curves_, "segment-replicas", &Curve::name), 0);
    EXPECT_EQ(curve("segments").worst().growth.median_after, 70U);
}

}  // namespace
}  // namespace walrus::harness
