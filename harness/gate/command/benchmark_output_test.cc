#include "harness/gate/command/benchmark_output.h"

#include <gtest/gtest.h>

#include "harness/gate/gate_words.h"

namespace walrus::harness {
namespace {

using FigureLines = std::vector<std::string>;

FigureLines parsed_lines(OutputFormat format, std::string_view text) {
    const auto figures = parse_benchmark_output(format, text);
    if (!figures) return {"error"};
    FigureLines lines;
    for (const BenchmarkFigure& figure : *figures) {
        lines.push_back(
            figure.name + ": " +
            (figure.error.empty() ? gate_figure_text(figure.unit, figure.value) : figure.error));
    }
    return lines;
}

TEST(BenchmarkOutput, GoogleBenchmarkGivesTheMedianOfTheTimeThatTheBenchmarkAsksFor) {
    const std::string text = R"(starting {
{ not JSON }
{"benchmarks": [
 {"name": "a/8", "real_time": 9, "cpu_time": 1, "time_unit": "us"},
 {"name": "a/8", "real_time": 9, "cpu_time": 2, "time_unit": "us"},
 {"name": "a/8", "real_time": 9, "cpu_time": 70, "time_unit": "us"},
 {"name": "a/8_mean", "run_name": "a/8", "aggregate_name": "mean",
  "cpu_time": 24, "time_unit": "us"},
 {"name": "b/real_time", "real_time": 5, "cpu_time": 1, "time_unit": "ms"},
 {"name": "c", "error_occurred": true, "error_message": "no disk"},
 {"name": "d_median", "run_name": "d", "aggregate_name": "median", "cpu_time": 3, "time_unit": "ns"}
]}
done)";
    EXPECT_EQ(
        parsed_lines(OutputFormat::kGoogleBenchmark, text),
        (FigureLines{"a/8: 2.0000 us", "b/real_time: 5.0000 ms", "c: no disk", "d: 3.0000 ns"}));
}

TEST(BenchmarkOutput, GoNamesIncludeThePackage) {
    const std::string text =
        "goos: linux\npkg: a\nBenchmarkX-2 \t 100\t 1500 ns/op\t 16 B/op\r\nPASS\n"
        "pkg: b\nBenchmarkX-2 \tit prints this\n 100\t 2.5 ns/op\n";
    EXPECT_EQ(parsed_lines(OutputFormat::kGo, text),
              (FigureLines{"a.BenchmarkX-2: 1.5000 us", "b.BenchmarkX-2: 2.5000 ns"}));
}

TEST(BenchmarkOutput, JmhThroughputAndTimeBothCountMoreAsBetter) {
    const std::string text = R"([
 {"benchmark": "a.B.c", "mode": "thrpt", "params": {"n": "8"},
  "primaryMetric": {"score": 2.5, "scoreUnit": "ops/ms"}},
 {"benchmark": "a.B.c", "mode": "avgt", "primaryMetric": {"score": 4, "scoreUnit": "us/op"}},
 {"benchmark": "a.B.d", "mode": "ss", "primaryMetric": {"score": "NaN", "scoreUnit": "s/op"}}])";
    EXPECT_EQ(parsed_lines(OutputFormat::kJmh, text),
              (FigureLines{"a.B.c n=8 (thrpt): 2,500 ops/s", "a.B.c (avgt): 4.0000 us",
                           "a.B.d (ss): its result is zero or has an unknown unit"}));
}

TEST(BenchmarkOutput, OutputWithoutResultsIsAnError) {
    for (const auto format :
         {OutputFormat::kGoogleBenchmark, OutputFormat::kGo, OutputFormat::kJmh}) {
        for (const char* text : {"", "hello", "{}", "[1]", "{\"benchmarks\": [1]}", "ns/op"}) {
            EXPECT_EQ(parsed_lines(format, text), FigureLines{"error"}) << text;
        }
    }
}

}  // namespace
}  // namespace walrus::harness
