// The readers on the outputs of the real tools, which testdata/README.md describes.
#include <build_paths.h>
#include <fmt/format.h>
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <algorithm>
#include <nlohmann/json.hpp>

#include "harness/driver/file_descriptor.h"
#include "harness/gate/command/stored_results.h"
#include "harness/gate/gate_words.h"

namespace walrus::harness {
namespace {

using ::testing::ElementsAre;
using ::testing::HasSubstr;
using ::testing::IsSupersetOf;

std::string real_output(const std::string& name) {
    return read_whole_file(std::string(WALRUS_TOOL_OUTPUTS) + "/" + name).value_or("");
}

// Returns a line for each figure that says how the gate treats the figure.
std::vector<std::string> treatments(OutputFormat format, const std::string& text) {
    const auto figures = parse_benchmark_output(format, text);
    if (!figures) return {figures.error().message};
    std::vector<std::string> lines;
    for (const BenchmarkFigure& figure : *figures) {
        const bool is_higher =
            figure.unit == FigureUnit::kAmount || figure.unit == FigureUnit::kOperationsPerSecond;
        std::string how = fmt::format("{}{}, {} samples", is_higher ? "higher" : "lower",
                                      figure.is_tail ? " tail" : "", figure.spread.samples);
        if (!figure.unjudged.empty()) how = "listed";
        lines.push_back(figure.title() + ": " + (figure.error.empty() ? how : figure.error));
    }
    return lines;
}

BenchmarkFigure real_figure(OutputFormat format, const std::string& text,
                            const std::string& title) {
    const auto figures =
        parse_benchmark_output(format, text).value_or(std::vector<BenchmarkFigure>());
    const auto found = std::ranges::find(figures, title, &BenchmarkFigure::title);
    EXPECT_NE(found, figures.end()) << title;
    return found == figures.end() ? BenchmarkFigure{} : *found;
}

TEST(RealOutputs, EveryGoMetricIsJudgedOrListed) {
    std::string text = real_output("go-1.26.txt");
    text.erase(text.find("pkg: "), 1);
    EXPECT_THAT(
        treatments(OutputFormat::kGo, text),
        ElementsAre("BenchmarkServe-2: lower, 6 samples",
                    "BenchmarkServe-2 MB/s: higher, 6 samples",
                    "BenchmarkServe-2 hit-ratio: higher, 6 samples",
                    "BenchmarkServe-2 misses/op: lower, 6 samples",
                    "BenchmarkServe-2 p99-ns: lower tail, 6 samples",
                    "BenchmarkServe-2 req/s: higher, 6 samples", "BenchmarkServe-2 shards: listed",
                    "BenchmarkServe-2 allocated bytes: lower, 6 samples",
                    "BenchmarkServe-2 allocations: lower, 6 samples",
                    "BenchmarkPause-2 gc-ms/op: lower, 6 samples",
                    "BenchmarkPause-2 allocated bytes: lower, 6 samples",
                    "BenchmarkPause-2 allocations: lower, 6 samples"));
    EXPECT_DOUBLE_EQ(1 / real_figure(OutputFormat::kGo, text, "BenchmarkServe-2 p99-ns").value,
                     2500e-9);
    EXPECT_TRUE(real_figure(OutputFormat::kGo, text, "BenchmarkServe-2 misses/op").is_exact);
}

TEST(RealOutputs, AGoRateOfFailuresHasNoAssumedDirection) {
    EXPECT_THAT(
        treatments(OutputFormat::kGo,
                   "BenchmarkA 5 1 ns/op 3 errors/s 0 req/s 4 idle-ms\nUnit idle-ms better=higher"),
        ElementsAre("BenchmarkA: lower, 0 samples", "BenchmarkA errors/s: listed",
                    "BenchmarkA req/s: listed", "BenchmarkA idle-ms: higher, 0 samples"));
}

TEST(RealOutputs, JmhHasFourModesAndPercentiles) {
    const std::vector<std::string> expected = {
        "example.Parse.small size=8 (thrpt): higher, 3 samples",
        "example.Parse.small size=8 (avgt): lower, 3 samples",
        "example.Parse.small size=8 (ss): lower, 3 samples",
        "example.Parse.small size=8 (sample): lower, 3 samples",
        "example.Parse.small size=8 (sample) p0.50: lower, 3 samples",
        "example.Parse.small size=8 (sample) p0.99: lower tail, 3 samples",
        "example.Parse.small size=8 (sample) p0.999: listed"};
    auto runs = nlohmann::json::parse(real_output("jmh-1.37-modes.json"));
    EXPECT_THAT(treatments(OutputFormat::kJmh, runs.dump()), IsSupersetOf(expected));
    runs[2].erase("secondaryMetrics");
    EXPECT_THAT(treatments(OutputFormat::kJmh, runs.dump()),
                IsSupersetOf({"example.Parse.small size=8 (sample) p0.99: lower tail, 0 samples"}));
}

TEST(RealOutputs, JmhSecondaryMetricsAreJudgedOrListed) {
    EXPECT_THAT(treatments(OutputFormat::kJmh, real_output("jmh-1.37-secondary.json")),
                IsSupersetOf({"example.Parse.counted size=8 (avgt) retries: listed",
                              "example.Parse.pipe size=8 (avgt) gc.time: listed",
                              "example.Parse.pipe size=8 (avgt) allocated bytes: lower, 6 samples",
                              "example.Parse.pipe size=8 (avgt) take: lower, 6 samples"}));
}

TEST(RealOutputs, BothSchemasOfHyperfineGiveTheSameNamesAndExitCodes) {
    for (const char* version : {"1.15.0", "1.20.0", "2.0.0"}) {
        SCOPED_TRACE(version);
        const std::string text = real_output(fmt::format("hyperfine-{}.json", version));
        EXPECT_THAT(treatments(OutputFormat::kHyperfine, text),
                    IsSupersetOf({"list files: lower, 3 samples", "false: lower, 3 samples"}));
        EXPECT_EQ(real_figure(OutputFormat::kHyperfine, text, "list files").exit_codes, "0");
        EXPECT_EQ(real_figure(OutputFormat::kHyperfine, text, "false").exit_codes, "1");
    }
    EXPECT_THAT(treatments(OutputFormat::kHyperfine, real_output("hyperfine-2.0.0-crash.json")),
                IsSupersetOf({"seq 1 time_cpu: lower, 3 samples", "seq 1 time_user: listed",
                              "seq 1 memory_peak_resident: lower, 3 samples",
                              "sh -c 'kill -9 $$': the command crashed or could not be started"}));
}

TEST(RealOutputs, AnUnknownSchemaVersionIsRejectedByName) {
    auto document = nlohmann::json::parse(real_output("hyperfine-2.0.0.json"));
    document["schema_version"] = 21;
    EXPECT_THAT(treatments(OutputFormat::kHyperfine, document.dump(1)),
                ElementsAre(HasSubstr("their schema_version is 21")));
    document = nlohmann::json::parse(real_output("gbench-1.9.5.json"));
    document["context"]["json_schema_version"] = 2;
    EXPECT_THAT(treatments(OutputFormat::kGoogleBenchmark, document.dump()),
                ElementsAre(HasSubstr("their json_schema_version is 2")));
}

TEST(RealOutputs, GoogleBenchmarksAggregatesGiveTheSpreadOfItsRepetitions) {
    for (const auto& [file, name] :
         {std::pair<std::string, std::string>{"gbench-1.7.1.json", "Copy/iterations:100000"},
          {"gbench-1.9.5.json", "Copy/iterations:1000"}}) {
        auto document = nlohmann::json::parse(real_output(file));
        const auto spread = [&, title = name] {
            return real_figure(OutputFormat::kGoogleBenchmark, document.dump(), title).spread;
        };
        EXPECT_THAT(treatments(OutputFormat::kGoogleBenchmark, document.dump()),
                    ElementsAre(name + ": lower, 5 samples", name + " real_time: listed",
                                name + " bytes_per_second: listed", name + " p99_us: listed"));
        const StandardError of_repetitions = spread();
        auto& runs = document["benchmarks"];
        runs.erase(runs.begin(), runs.begin() + 5);
        EXPECT_EQ(spread().samples, 5U);
        EXPECT_NEAR(spread().relative, of_repetitions.relative, 1e-9);
    }
}

TEST(RealOutputs, PytestBenchmarkAndCriterionHaveSpreads) {
    for (const char* file : {"pytest-benchmark-3.2.2.json", "pytest-benchmark-5.3.1.json"}) {
        EXPECT_THAT(treatments(OutputFormat::kPytestBenchmark, real_output(file)),
                    ElementsAre("test_sort.py::test_sort: lower, 6 samples",
                                "test_sort.py::test_sort rows: listed"));
    }
    EXPECT_THAT(treatments(OutputFormat::kCriterion, real_output("criterion-0.8.2.txt")),
                ElementsAre("sum/a hundred numbers in a row: lower, 100 samples"));
}

// Returns the change and the verdict for two stored outputs with these times.
std::string stored_verdict(const std::vector<int>& base, const std::vector<int>& head) {
    const auto figure = [](const std::vector<int>& times) {
        std::string text;
        for (const int ns : times) text += fmt::format("BenchmarkA 9 {} ns/op\n", ns);
        return real_figure(OutputFormat::kGo, text, "BenchmarkA");
    };
    GatedRow row;
    row.bar = 0.05;
    row.unit = FigureUnit::kInverseSeconds;
    judge_stored_figures(figure(base), figure(head), {}, row);
    return fmt::format("{} {}", change_text(row), verdict_name(row.outcome.verdict));
}

TEST(StoredResults, TheSamplesWithinTheFilesDecide) {
    EXPECT_EQ(stored_verdict({170, 200, 230}, {190, 220, 250}),
              "speed -9.1 % [-37, +32] inconclusive");
    EXPECT_THAT(stored_verdict({199, 200, 201}, {239, 240, 241}), HasSubstr("] regressed"));
    EXPECT_THAT(stored_verdict({239, 240, 241}, {199, 200, 201}), HasSubstr("] improved"));
    EXPECT_THAT(stored_verdict({199, 200, 201}, {200, 201, 202}), HasSubstr("] no regression"));
    EXPECT_EQ(stored_verdict({200}, {399, 400, 401}), "speed -50.0 % inconclusive");
}

}  // namespace
}  // namespace walrus::harness
