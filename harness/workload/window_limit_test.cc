#include "harness/workload/window_limit.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <algorithm>

namespace walrus::harness {
namespace {

using ::testing::HasSubstr;

// Models a system with a fixed latency and capacity, behind a window of 10 appends.
class WindowLimitTest : public ::testing::Test {
protected:
    static constexpr std::uint64_t kSecondNs = 1'000'000'000;

    WindowLimitTest() {
        row_.workload.outstanding = 10;
        row_.p99_ns = kSecondNs / 2;
    }

    PhaseReport offer(std::uint64_t rate_per_s, std::uint64_t window) const {
        PhaseReport report;
        WriteFigures& write = report.write;
        write.window_ns = kSecondNs;
        write.offered_rate_per_s = rate_per_s;
        write.records = std::min({rate_per_s, capacity_per_s_, window * kSecondNs / latency_ns_});
        const bool is_full = write.records < rate_per_s;
        write.service_ns.record(is_full ? window * kSecondNs / write.records : latency_ns_);
        write.latency_ns.record(is_full ? kSecondNs : latency_ns_);
        return report;
    }

    PhaseReport search_result(std::uint64_t rate_per_s) {
        row_.measure = Measure::kMaxRate;
        PhaseReport report = offer(rate_per_s, 10);
        report.write.sustained_rate_per_s = rate_per_s;
        return report;
    }

    std::string limit_of(PhaseReport measured) {
        const auto run_probe = [&](const WindowProbe& probe) -> Result<PhaseReport> {
            ++probes_;
            return offer(probe.rate_per_s, probe.outstanding);
        };
        check_window_limit(row_, run_probe, measured);
        return measured.write.counters[kWindowLimit];
    }

    Row row_;
    std::uint64_t latency_ns_ = kSecondNs / 20;
    std::uint64_t capacity_per_s_ = 5'000;
    int probes_ = 0;
};

TEST_F(WindowLimitTest, TheWindowIsTheLimitIfALargerOneGetsMoreAcknowledged) {
    EXPECT_THAT(limit_of(offer(5'000, 10)), HasSubstr("and 800 records/s"));
    EXPECT_THAT(limit_of(offer(220, 10)), HasSubstr("outstanding = 10"));
    EXPECT_THAT(limit_of(search_result(200)), HasSubstr("outstanding = 10"));
}

TEST_F(WindowLimitTest, ASaturatedSystemFillsTheWindowAndIsNotExcused) {
    capacity_per_s_ = 150;
    EXPECT_EQ(limit_of(offer(5'000, 10)), "");
    EXPECT_EQ(limit_of(search_result(150)), "");
    EXPECT_EQ(probes_, 4);
}

TEST_F(WindowLimitTest, AStallThatHasEndedIsNotBlamedOnTheWindow) {
    capacity_per_s_ = 50;
    const PhaseReport stalled = offer(100, 10);
    capacity_per_s_ = 5'000;
    EXPECT_EQ(limit_of(stalled), "");
}

TEST_F(WindowLimitTest, NoProbeRunsIfTheRateWasReachedOrTheWindowStayedEmpty) {
    EXPECT_EQ(limit_of(offer(200, 10)), "");
    latency_ns_ = kSecondNs / 1'000;
    EXPECT_EQ(limit_of(search_result(200)), "");
    EXPECT_EQ(probes_, 0);
}

}  // namespace
}  // namespace walrus::harness
