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
        if (!figure.unjudged.empty()) continue;
        lines.push_back(
            figure.title() + ": " +
            (figure.error.empty() ? gate_figure_text(figure.unit, figure.value) : figure.error));
    }
    return lines;
}

TEST(BenchmarkOutput, GoogleBenchmarkGivesTheMeanOfTheTimeThatTheBenchmarkAsksFor) {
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
        (FigureLines{"a/8: 24.333 us", "b/real_time: 5.0000 ms", "c: no disk", "d: 3.0000 ns"}));
}

TEST(BenchmarkOutput, GoNamesIncludeThePackage) {
    const std::string text =
        "goos: linux\npkg: a\nBenchmarkX-2 \t 100\t 1500 ns/op\t 16 B/op\r\nPASS\n"
        "pkg: b\nBenchmarkX-2 \tit prints this\n 100\t 2.5 ns/op\n";
    EXPECT_EQ(parsed_lines(OutputFormat::kGo, text),
              (FigureLines{"a.BenchmarkX-2: 1.5000 us", "a.BenchmarkX-2 allocated bytes: 16.00",
                           "b.BenchmarkX-2: 2.5000 ns"}));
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

TEST(BenchmarkOutput, GoogleBenchmarkIsReadDespiteNanPrintedTextAndSeveralPrograms) {
    const std::string text = R"({"benchmarks": [
loading "data {"name": "printed"}
 {"name": "a", "cpu_time": 1, "time_unit": "us", "misses": -NaN, "rate": Infinity}done
,{"name": "b", "skipped": true, "skip_message": "no GPU"}]}
{"benchmarks": [{"name": "a", "cpu_time": 2, "time_unit": "us", "allocs_per_iter": 0}]})";
    EXPECT_EQ(
        parsed_lines(OutputFormat::kGoogleBenchmark, text),
        (FigureLines{"a: 1.0000 us", "b: no GPU", "a #2: 2.0000 us", "a #2 allocations: 0.00"}));
}

TEST(BenchmarkOutput, AResultThatCannotBeReadIsNeverDropped) {
    const std::string first = R"({"benchmarks": [{"name": "a", "cpu_time": 1, "time_unit": "s"},)";
    for (const char* rest : {R"({"name": "b", text "cpu_time": 1}]})", R"({"name": )"}) {
        EXPECT_FALSE(parse_benchmark_output(OutputFormat::kGoogleBenchmark, first + rest)) << rest;
    }
    for (const std::string rest : {"10 5 ns/op", "FAIL\tb [build failed]"}) {
        EXPECT_FALSE(parse_benchmark_output(OutputFormat::kGo, "BenchmarkA 1 1 ns/op\n" + rest));
    }
    EXPECT_FALSE(check_all_programs_reported(OutputFormat::kGoogleBenchmark, first + first, first));
    EXPECT_TRUE(check_all_programs_reported(OutputFormat::kGoogleBenchmark, first, first));
    EXPECT_FALSE(check_all_programs_reported(OutputFormat::kGoogleBenchmark,
                                             first + "name,iterations,real_time,cpu_time", first));
}

TEST(BenchmarkOutput, ABenchmarksOwnWordsAreNoResults) {
    EXPECT_EQ(parsed_lines(OutputFormat::kGo, "BenchmarkA-2 \tsetup: 77 ns/op\n 10\t 5 ns/op\n"),
              FigureLines{"BenchmarkA-2: 5.0000 ns"});
    const std::string text =
        R"({"benchmarks": [{"name": "a", "cpu_time": 1, "time_unit": "us", "skipped": 3.0}]})";
    EXPECT_EQ(parsed_lines(OutputFormat::kGoogleBenchmark, text), FigureLines{"a: 1.0000 us"});
}

TEST(BenchmarkOutput, GoResultsKeepTheirNamesAmongPrintedText) {
    const std::string text =
        "BenchmarkParent\n"
        "no newlineBenchmarkA-2 \tone\nBenchmarkA has started\n 10\t 5 ns/op\t 3 allocs/op\n"
        "    a_test.go:9: expected 7 ns/op\n"
        "--- SKIP: BenchmarkB\n"
        "BenchmarkC-2 \tgave up after 4 attempts\n";
    EXPECT_EQ(parsed_lines(OutputFormat::kGo, text),
              (FigureLines{"BenchmarkA-2: 5.0000 ns", "BenchmarkA-2 allocations: 3.00",
                           "BenchmarkB: it was skipped", "BenchmarkC-2: it reports no result"}));
}

TEST(BenchmarkOutput, JmhAllocationsOfLessThanOneByteAreZero) {
    const std::string start = R"([{"benchmark": "a", "mode": "avgt",
 "primaryMetric": {"score": 4, "scoreUnit": "us/op"}, "secondaryMetrics": )";
    const std::string text = start + R"({"gc.alloc.rate.norm": {"score": 0.2}}}])" + start +
                             R"({"\u00b7gc.alloc.rate.norm": {"score": 24}}}])";
    EXPECT_EQ(parsed_lines(OutputFormat::kJmh, text),
              (FigureLines{"a (avgt): 4.0000 us", "a (avgt) allocated bytes: 0.00",
                           "a (avgt) #2: 4.0000 us", "a (avgt) #2 allocated bytes: 24.00"}));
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
