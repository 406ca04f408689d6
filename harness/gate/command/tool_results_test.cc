#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "harness/gate/command/benchmark_output.h"
#include "harness/gate/gate_words.h"

namespace walrus::harness {
namespace {

using ::testing::ElementsAre;
using ::testing::HasSubstr;

// Returns "title: figure" for each result, or the error.
std::vector<std::string> shown_results(OutputFormat format, std::string_view text) {
    const auto figures = parse_benchmark_output(format, text, "/builds/old");
    if (!figures) return {figures.error().message};
    std::vector<std::string> lines;
    for (const BenchmarkFigure& figure : *figures) {
        lines.push_back(figure.title() + ": " +
                        (figure.error.empty()
                             ? gate_figure_text(figure.unit, figure.value, figure.unit_name)
                             : figure.error));
    }
    return lines;
}

TEST(ToolResultsTest, GenericResultsHaveUnitsAndDirections) {
    EXPECT_THAT(shown_results(OutputFormat::kJson, R"(starting [1/2]
        {"benchmarks": [
          {"name": "a", "value": 1500, "unit": "us"}, {"name": "a", "value": 1.5, "unit": "ms"},
          {"name": "a", "metric": "rate", "value": 840, "unit": "MB/s", "better": "higher"},
          {"name": "errors", "value": 0, "better": "lower", "error": null},
          {"name": "share", "value": 0.00012, "unit": "%", "better": "lower"},
          {"name": "uptime", "value": 2, "unit": "min", "better": "higher"},
          {"name": "b", "error": "no server"}, {"name": "c", "value": NaN, "unit": "s"},
          {"name": "d", "value": -1, "better": "lower"}]})"),
                ElementsAre("a: 1.5000 ms", "a rate: 840 MB/s", "errors: 0", "share: 0.00012 %",
                            "uptime: 120 s", "b: no server", "c: its value nan cannot be compared",
                            "d: its value -1 cannot be compared"));
}

TEST(ToolResultsTest, AMetricIsNoRepetitionOfABenchmarkWithTheSameTitle) {
    EXPECT_THAT(shown_results(OutputFormat::kJson, R"([{"name": "a b", "value": 2, "unit": "s"},
                                      {"name": "a", "metric": "b", "value": 3, "unit": "s"}])"),
                ElementsAre("a b: 2.0000 s", "a #2 b: 3.0000 s"));
}

TEST(ToolResultsTest, AGenericResultIsNeverGuessed) {
    for (const auto& [text, message] :
         {std::pair{R"([{"name": "a", "value": 1, "unit": "MB/s"}])", "needs \"better\""},
          {R"([{"name": "a", "value": 1, "unit": "s", "better": "more"}])", "needs \"better\""},
          {R"([{"name": "a", "value": "1", "unit": "s"}])", "needs a number"},
          {R"([{"value": 1, "unit": "s"}])", "has no \"name\""},
          {R"([{"name": "a", "value": 1, "unit": "s"}, {"name": "a", "value": 1,
                "better": "higher"}])",
           "different units"},
          {"[]", "no benchmark results"}}) {
        EXPECT_THAT(shown_results(OutputFormat::kJson, text), ElementsAre(HasSubstr(message)));
    }
}

TEST(ToolResultsTest, CriterionIsReadWithColoursLongNamesAndItsOwnComparison) {
    EXPECT_THAT(shown_results(
                    OutputFormat::kCriterion,
                    "\x1b[38;5;2mfib 20\x1b[0m      time:   [\x1b[2m1.1 ms\x1b[0m 1.2 ms 1.3 ms]\n"
                    "                        change: [+0.6% +12.9% +26.4%] (p = 0.12 > 0.05)\n"
                    "a name of more than 23 characters\n"
                    "                        time:   [999.0 ns 2.5 \u00b5s 3.0 \u00b5s]\n"
                    "                        thrpt:  [38.1 MiB/s 41.8 MiB/s 45.1 MiB/s]\n"
                    "                 change:\n"
                    "                        time:   [-1.0% +0.1% +1.2%] (p = 0.12 > 0.05)\n"
                    "fib 20                  time:   [400 ps 500 ps 600 ps]\n"
                    "test sort/8 ... bench:     100,091 ns/iter (+/- 16,718)\n"
                    "test talks ... hello\nbench:     7 ns/iter (+/- 1)\n"),
                ElementsAre("fib 20: 1.2000 ms", "a name of more than 23 characters: 2.5000 us",
                            "fib 20 #2: 0.5000 ns", "sort/8: 100.09 us", "talks: 7.0000 ns"));
}

TEST(ToolResultsTest, HyperfineNamesDoNotDependOnTheBuildAndACrashIsNoResult) {
    EXPECT_THAT(shown_results(OutputFormat::kHyperfine, R"({"results": [
        {"command": "/builds/old/tool /builds/old/in", "median": 0.1, "mean": 0.25,
         "exit_codes": [0, 1]},
        {"command": "x", "median": 0.001, "exit_codes": [0, 139]}]})"),
                ElementsAre("{side}/tool {side}/in: 250.00 ms",
                            "x: the command crashed or could not be started"));
}

TEST(ToolResultsTest, AnOverwrittenResultFileIsNoticed) {
    EXPECT_FALSE(check_all_programs_reported(
        OutputFormat::kHyperfine, "Benchmark 1: a\nBenchmark 1: b\n", R"({"results": []})"));
    EXPECT_TRUE(check_all_programs_reported(
        OutputFormat::kHyperfine, "Benchmark 1: a\nBenchmark 2: b\n", R"({"results": []})"));
}

}  // namespace
}  // namespace walrus::harness
