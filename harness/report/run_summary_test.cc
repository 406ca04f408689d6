#include "harness/report/run_summary.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <sstream>

#include "harness/report/sample_result.h"

namespace walrus::harness {
namespace {

using ::testing::ContainsRegex;
using ::testing::HasSubstr;

TEST(RunSummary, TenRowsFitOneScreenWithTheirResultsAndReports) {
    std::vector<FinishedRun> runs(3, {"brokers", sample_stream_result(5, true), "b/report.html"});
    runs.push_back({"engines", sample_result(5), "e/report.html"});
    runs[1].result.rows[0].row.name = std::string(200, 'x');
    const std::string text = render_run_summary(runs);
    EXPECT_THAT(text, ContainsRegex("maximum rate +process +9.00 MB/s +3.00 MB/s +3.00x faster\n"));
    EXPECT_THAT(text,
                ContainsRegex("rate 5000 +process +p99 16.0 ms +p99 799 ms +theirs saturated\n"));
    EXPECT_THAT(text, HasSubstr("report: e/report.html\n"));
    EXPECT_LE(std::ranges::count(text, '\n'), 24);
    std::istringstream lines(text);
    for (std::string line; std::getline(lines, line);) EXPECT_LE(line.size(), 100U) << line;
}

TEST(RunSummary, NamesLossesSkippedSystemsAndScenariosThatDidNotStart) {
    std::vector<FinishedRun> runs = {{"brokers", sample_stream_result(5, true), "report.html", 20},
                                     {.name = "large", .exit_code = 22}};
    runs[0].result.rows[0].systems[1].repetitions[2].read_back.verdict.anomalies[0].count = 1;
    runs[0].result.rows[2].systems[1].skipped = "not installed";
    const std::string text = render_run_summary(runs);
    EXPECT_THAT(text, HasSubstr("SAFETY VIOLATION: theirs"));
    EXPECT_THAT(text, ContainsRegex("9.00 MB/s +skipped"));
    EXPECT_THAT(text, HasSubstr("large: no report (exit code 22)"));
}

}  // namespace
}  // namespace walrus::harness
