#include "harness/gate/command/benchmark_output.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <array>
#include <cmath>
#include <map>
#include <nlohmann/json.hpp>
#include <utility>

#include "harness/gate/command/embedded_json.h"
#include "harness/gate/command/tool_results.h"
#include "harness/stats/stats.h"

namespace walrus::harness {
namespace {

using nlohmann::json;
using Figures = std::vector<BenchmarkFigure>;

constexpr std::string_view kGoogleResultsKey = "\"benchmarks\":";

// Adds the user's counters and the rates that Google Benchmark derives from the time.
void add_google_counters(const json& run, const std::string& name, Figures& figures) {
    constexpr auto kOtherKeys = std::to_array<std::string_view>(
        {"allocs_per_iter", "cpu_time", "family_index", "iterations", "per_family_instance_index",
         "real_time", "repetition_index", "repetitions", "threads"});
    for (const auto& item : run.items()) {
        if (!item.value().is_number() || std::ranges::count(kOtherKeys, item.key()) > 0) continue;
        figures.push_back(unjudged_figure(name, item.key(), item.value(), "",
                                          "Google Benchmark's counters have no direction"));
    }
}

void add_google_result(const json& run, const std::string& name, Figures& figures) {
    // A user's counter can have one of these names too.
    const auto is_true = [&](const char* key) { return run.value(key, json()) == true; };
    if (is_true("error_occurred") || is_true("skipped")) {
        const std::string message = run.value("error_message", run.value("skip_message", ""));
        figures.push_back({.name = name, .error = message.empty() ? "it was skipped" : message});
        return;
    }
    // The library itself judges a benchmark by CPU time, unless the benchmark asks otherwise.
    const bool is_real_time =
        name.find("/real_time") != name.npos || name.find("/manual_time") != name.npos;
    figures.push_back(
        time_figure(name, number_or_nan(run.at(is_real_time ? "real_time" : "cpu_time")) *
                              seconds_in(run.at("time_unit"))));
    if (const char* other = is_real_time ? "cpu_time" : "real_time"; run.contains(other)) {
        figures.push_back(unjudged_figure(
            name, other, number_or_nan(run.at(other)), run.at("time_unit"),
            is_real_time ? "the benchmark asks for its real time to be judged"
                         : "the CPU time is judged, unless the benchmark calls UseRealTime()"));
    }
    // max_bytes_used is not judged, because version 1.7 reports random values for repetitions.
    add_google_counters(run, name, figures);
    if (!run.contains("allocs_per_iter")) return;
    figures.push_back(
        allocation_figure(name, "allocations", number_or_nan(run.at("allocs_per_iter"))));
}

Result<Figures> parse_google_benchmark(std::string_view text) {
    // With --benchmark_report_aggregates_only, the aggregates are the only results.
    std::map<std::string, Figures> by_aggregate = {
        {"", {}}, {"median", {}}, {"mean", {}}, {"stddev", {}}};
    std::map<std::string, double> repetitions;
    WALRUS_RETURN_IF_ERROR(
        check_schema_version(text, "Google Benchmark", "json_schema_version", 1));
    UniqueNames names;
    for (std::size_t begin = text.find(kGoogleResultsKey); begin != text.npos;) {
        const std::size_t end = text.find(kGoogleResultsKey, begin + 1);
        const auto runs =
            embedded_results(text.substr(begin, end - begin),
                             {"run_name", "cpu_time", "real_time", "error_occurred", "skipped"});
        if (!runs) return runs.error();
        for (const json& run : *runs) {
            const auto figures = by_aggregate.find(run.value("aggregate_name", ""));
            if (figures == by_aggregate.end() || !run.contains("name")) continue;
            const std::string name = run.value("run_name", run.at("name").get<std::string>());
            const std::string origin = fmt::format("{} {}", begin, run.value("family_index", 0));
            const std::size_t first = figures->second.size();
            add_google_result(run, names.name_for(name, origin), figures->second);
            set_selector(figures->second, first, name);
            repetitions[figures->second[first].name] = run.value("repetitions", 0.0);
        }
        begin = end;
    }
    const Figures& deviations = by_aggregate["stddev"];
    for (BenchmarkFigure& mean : by_aggregate["mean"]) {
        const auto deviation = std::ranges::find(deviations, mean.title(), &BenchmarkFigure::title);
        if (!mean.metric.empty() || !mean.error.empty() || deviation == deviations.end()) continue;
        mean.spread = standard_error(1 / mean.value, 1 / deviation->value, repetitions[mean.name]);
    }
    Figures all = std::move(by_aggregate[""]);
    for (const char* aggregate : {"mean", "median"}) {
        for (BenchmarkFigure& figure : by_aggregate[aggregate]) {
            if (std::ranges::count(all, figure.title(), &BenchmarkFigure::title) > 0) continue;
            all.push_back(std::move(figure));
        }
    }
    return all;
}

// Returns all work over all time for a speed, so that pauses count, and otherwise the median.
double value_of_repetitions(FigureUnit unit, const std::vector<double>& values) {
    if (unit != FigureUnit::kInverseSeconds && unit != FigureUnit::kOperationsPerSecond)
        return median(values);
    double seconds = 0;
    for (const double per_second : values) seconds += 1 / per_second;
    return static_cast<double>(values.size()) / seconds;
}

// Replaces the figures of the same name with one figure, or with an error among them.
Figures merge_repetitions(const Figures& all) {
    Figures merged;
    std::vector<std::vector<double>> values;
    std::map<std::string, std::size_t> places;
    for (const BenchmarkFigure& figure : all) {
        const auto [place, is_new] = places.try_emplace(figure.title(), merged.size());
        if (is_new) merged.push_back(figure);
        values.resize(merged.size());
        values[place->second].push_back(figure.value);
        BenchmarkFigure& kept = merged[place->second];
        if (!figure.error.empty() || (!figure.unjudged.empty() && kept.unjudged.empty())) {
            kept = figure;
            values[place->second] = {figure.value};
        }
        if (!kept.unjudged.empty() && figure.unjudged.empty()) values[place->second].pop_back();
        if (kept.error.empty() && kept.unjudged.empty() && !kept.has_unit_of(figure))
            kept.error = "its repetitions have different units";
    }
    for (std::size_t i = 0; i < merged.size(); ++i) {
        BenchmarkFigure& figure = merged[i];
        if (!figure.error.empty() || values[i].size() < 2) continue;
        // NaN cannot be sorted.
        if (std::ranges::any_of(values[i], [](double value) { return std::isnan(value); }))
            continue;
        figure.value = value_of_repetitions(figure.unit, values[i]);
        if (figure.unit != FigureUnit::kAmount)
            for (double& value : values[i]) value = 1 / value;
        figure.spread = standard_error(values[i]);
    }
    return merged;
}

Result<Figures> parse_repetitions(OutputFormat format, std::string_view text,
                                  const std::string& side) {
    switch (format) {
        case OutputFormat::kGo: return parse_go(text);
        case OutputFormat::kJmh: return parse_jmh(text);
        case OutputFormat::kJson: return parse_generic_json(text, side);
        case OutputFormat::kCriterion: return parse_criterion(text);
        case OutputFormat::kPytestBenchmark: return parse_pytest_benchmark(text);
        case OutputFormat::kHyperfine: return parse_hyperfine(text, side);
        default: return parse_google_benchmark(text);
    }
}

// Completes the sentence "the output has no benchmark results of the kind that ...".
std::string_view source_of_results(OutputFormat format) {
    switch (format) {
        case OutputFormat::kGo: return "go test -bench=. prints";
        case OutputFormat::kJmh: return "JMH writes with -rf json -rff {result}";
        case OutputFormat::kJson:
            return R"(--format json reads: [{"name": "sort", "value": 1.5, "unit": "ms"}])";
        case OutputFormat::kCriterion: return "Criterion prints under cargo bench";
        case OutputFormat::kPytestBenchmark: return "pytest writes with --benchmark-json={result}";
        case OutputFormat::kHyperfine: return "hyperfine writes with --export-json {result}";
        default: return "--benchmark_format=json prints";
    }
}

Status compare_counts(std::size_t programs, std::size_t reports) {
    if (programs <= reports) return {};
    return Error{
        Errc::kInvalidArgument,
        fmt::format("the command ran {} benchmark programs, but left the JSON results of {}; "
                    "give each program its own --run, and let it report in JSON",
                    programs, reports)};
}

}  // namespace

Status check_all_programs_reported(OutputFormat format, std::string_view printed,
                                   std::string_view results) {
    const auto count = [](std::string_view text, std::string_view marker) {
        std::size_t found = 0;
        for (std::size_t at = text.find(marker); at != text.npos; at = text.find(marker, at + 1))
            ++found;
        return found;
    };
    if (format == OutputFormat::kHyperfine || format == OutputFormat::kPytestBenchmark) {
        const bool is_hyperfine = format == OutputFormat::kHyperfine;
        const std::size_t programs =
            count(printed, is_hyperfine ? "Benchmark 1: " : " test session starts ");
        const std::size_t reports =
            count(results, is_hyperfine ? "\"results\":" : "\"machine_info\":");
        return reports == 0 ? Status() : compare_counts(programs, reports);
    }
    const bool is_jmh = format == OutputFormat::kJmh;
    if (!is_jmh && format != OutputFormat::kGoogleBenchmark) return {};
    const std::size_t programs = is_jmh ? count(printed, "# Run complete.")
                                        : count(printed, kGoogleResultsKey) +
                                              count(printed, " CPU   Iterations") +
                                              count(printed, "name,iterations,real_time");
    const std::size_t reports =
        is_jmh ? 1 + count(results, "\n[") : count(results, kGoogleResultsKey);
    return compare_counts(programs, reports);
}

Result<Figures> parse_benchmark_output(OutputFormat format, std::string_view text,
                                       const std::string& side) {
    try {
        const auto figures = parse_repetitions(format, text, side);
        if (!figures) return figures.error();
        if (!figures->empty()) return merge_repetitions(*figures);
    } catch (const json::exception& error) {
        return Error{
            Errc::kInvalidArgument,
            fmt::format("a benchmark result has an unexpected structure: {}", error.what())};
    }
    return Error{Errc::kInvalidArgument,
                 fmt::format("the output has no benchmark results of the kind that {}",
                             source_of_results(format))};
}

}  // namespace walrus::harness
