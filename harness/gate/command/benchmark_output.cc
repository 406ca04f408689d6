#include "harness/gate/command/benchmark_output.h"

#include <fmt/format.h>

#include <algorithm>
#include <cmath>
#include <map>
#include <nlohmann/json.hpp>
#include <sstream>

#include "harness/stats/stats.h"
#include "walrus/base/text.h"

namespace walrus::harness {
namespace {

using nlohmann::json;
using Figures = std::vector<BenchmarkFigure>;

// Returns 0 for an unknown unit.
double seconds_in(const std::string& unit) {
    static const std::map<std::string, double> kSeconds = {
        {"ns", 1e-9}, {"us", 1e-6}, {"ms", 1e-3}, {"s", 1}, {"min", 60}, {"hr", 3600}};
    const auto found = kSeconds.find(unit);
    return found == kSeconds.end() ? 0 : found->second;
}

BenchmarkFigure checked_figure(std::string name, double value, FigureUnit unit) {
    if (std::isfinite(value) && value > 0) return {std::move(name), value, unit};
    return {.name = std::move(name), .error = "its result is zero or has an unknown unit"};
}

BenchmarkFigure time_figure(std::string name, double seconds) {
    return checked_figure(std::move(name), seconds > 0 ? 1 / seconds : 0,
                          FigureUnit::kInverseSeconds);
}

// Returns the first JSON value that starts a line with `opening`.  Programs print other text too.
json embedded_json(std::string_view text, char opening) {
    for (std::size_t at = text.find(opening); at != text.npos; at = text.find(opening, at + 1)) {
        if (at > 0 && text[at - 1] != '\n') continue;
        std::istringstream rest{std::string(text.substr(at))};
        json document;
        try {
            rest >> document;
        } catch (const json::exception&) {
            continue;
        }
        if (document.is_array() || document.contains("benchmarks")) return document;
    }
    return {};
}

Figures parse_google_benchmark(std::string_view text) {
    Figures iterations;
    Figures medians;  // They are the only results with --benchmark_report_aggregates_only.
    json document = embedded_json(text, '{');
    for (const json& run : document["benchmarks"]) {
        const std::string aggregate = run.value("aggregate_name", "");
        if ((!aggregate.empty() && aggregate != "median") || run.value("skipped", false)) continue;
        const std::string name = run.value("run_name", run.at("name").get<std::string>());
        Figures& figures = aggregate.empty() ? iterations : medians;
        if (run.value("error_occurred", false)) {
            figures.push_back({.name = name, .error = run.value("error_message", "it failed")});
            continue;
        }
        // The library itself judges a benchmark by CPU time, unless the benchmark asks otherwise.
        const bool is_real_time =
            name.find("/real_time") != name.npos || name.find("/manual_time") != name.npos;
        figures.push_back(
            time_figure(name, run.at(is_real_time ? "real_time" : "cpu_time").get<double>() *
                                  seconds_in(run.at("time_unit"))));
    }
    for (BenchmarkFigure& figure : medians) {
        if (std::ranges::count(iterations, figure.name, &BenchmarkFigure::name) > 0) continue;
        iterations.push_back(std::move(figure));
    }
    return iterations;
}

// A result is a line such as "BenchmarkSort/small-8  1000  1234 ns/op  16 B/op".
Figures parse_go(std::string_view text) {
    Figures figures;
    std::istringstream lines{std::string(text)};
    std::string package;
    std::string name;  // If a benchmark prints text, its numbers follow on a later line.
    for (std::string line; std::getline(lines, line);) {
        const std::vector<std::string> words = split_words(line);
        if (words.size() == 2 && words[0] == "pkg:") package = words[1] + ".";
        if (line.starts_with("Benchmark")) name = package + words[0];
        const auto unit = std::ranges::find(words, "ns/op");
        if (name.empty() || unit == words.end() || unit == words.begin()) continue;
        const auto nanoseconds = parse_number<double>(*(unit - 1));
        if (nanoseconds) figures.push_back(time_figure(name, *nanoseconds * 1e-9));
    }
    return figures;
}

Figures parse_jmh(std::string_view text) {
    Figures figures;
    for (const json& run : embedded_json(text, '[')) {
        std::string name = run.at("benchmark");
        const json parameters = run.value("params", json::object());
        for (const auto& parameter : parameters.items()) {
            name += fmt::format(" {}={}", parameter.key(), parameter.value().get<std::string>());
        }
        name += fmt::format(" ({})", run.at("mode").get<std::string>());
        const json& metric = run.at("primaryMetric");
        const double score = metric.at("score").is_number() ? metric.at("score").get<double>() : 0;
        const std::string unit = metric.at("scoreUnit");  // "ops/ms" or "ns/op".
        figures.push_back(
            unit.starts_with("ops/")
                ? checked_figure(name, score / seconds_in(unit.substr(4)),
                                 FigureUnit::kOperationsPerSecond)
                : time_figure(name, score * seconds_in(unit.substr(0, unit.find('/')))));
    }
    return figures;
}

// Replaces the figures of the same name with their median, or with an error among them.
Figures merge_repetitions(const Figures& all) {
    Figures merged;
    std::vector<std::vector<double>> values;
    std::map<std::string, std::size_t> places;
    for (const BenchmarkFigure& figure : all) {
        const auto [place, is_new] = places.try_emplace(figure.name, merged.size());
        if (is_new) merged.push_back(figure);
        values.resize(merged.size());
        values[place->second].push_back(figure.value);
        if (!figure.error.empty()) merged[place->second] = figure;
    }
    for (std::size_t i = 0; i < merged.size(); ++i) {
        if (merged[i].error.empty()) merged[i].value = median(values[i]);
    }
    return merged;
}

}  // namespace

Result<Figures> parse_benchmark_output(OutputFormat format, std::string_view text) {
    Figures figures;
    try {
        figures = format == OutputFormat::kGo    ? parse_go(text)
                  : format == OutputFormat::kJmh ? parse_jmh(text)
                                                 : parse_google_benchmark(text);
    } catch (const json::exception&) {
        figures.clear();  // The JSON has another structure, which the message below covers.
    }
    if (!figures.empty()) return merge_repetitions(figures);
    const char* advice = format == OutputFormat::kGo    ? "go test -bench=. prints"
                         : format == OutputFormat::kJmh ? "JMH writes with -rf json -rff {result}"
                                                        : "--benchmark_format=json prints";
    return Error{Errc::kInvalidArgument,
                 fmt::format("the output has no benchmark results of the kind that {}", advice)};
}

}  // namespace walrus::harness
