#include "harness/gate/command/benchmark_output.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <cctype>
#include <cmath>
#include <map>
#include <nlohmann/json.hpp>
#include <sstream>
#include <utility>

#include "harness/gate/command/embedded_json.h"
#include "harness/gate/command/tool_results.h"
#include "harness/stats/stats.h"
#include "walrus/base/text.h"

namespace walrus::harness {
namespace {

using nlohmann::json;
using Figures = std::vector<BenchmarkFigure>;

constexpr std::string_view kGoogleResultsKey = "\"benchmarks\":";

BenchmarkFigure allocation_figure(std::string name, std::string metric, double amount) {
    BenchmarkFigure figure{.name = std::move(name),
                           .unit = FigureUnit::kInverseAllocations,
                           .metric = std::move(metric)};
    if (std::isfinite(amount) && amount >= 0) {
        figure.value = 1 / std::max(amount, kZeroAllocations);
    } else {
        figure.error = "its result is not a number";
    }
    return figure;
}

// Sets the selector of the figures from index `first` on.
void set_selector(Figures& figures, std::size_t first, const std::string& selector) {
    for (std::size_t i = first; i < figures.size(); ++i) figures[i].selector = selector;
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
    // max_bytes_used is not judged, because version 1.7 reports random values for repetitions.
    if (!run.contains("allocs_per_iter")) return;
    figures.push_back(
        allocation_figure(name, "allocations", number_or_nan(run.at("allocs_per_iter"))));
}

Result<Figures> parse_google_benchmark(std::string_view text) {
    // With --benchmark_report_aggregates_only, the aggregates are the only results.
    std::map<std::string, Figures> by_aggregate = {{"", {}}, {"median", {}}, {"mean", {}}};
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
        }
        begin = end;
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

// Reads lines such as "BenchmarkSort/small-8  1000  1234 ns/op  16 B/op".  Go prints the name and a
// tab, runs the benchmark, and prints the numbers.  The benchmark's own output can therefore stand
// before the name, and between the name and the numbers.
class GoOutputParser {
public:
    Result<Figures> parse(std::string_view text) {
        std::istringstream lines{std::string(text)};
        for (std::string line; std::getline(lines, line);) WALRUS_RETURN_IF_ERROR(read_line(line));
        end_benchmark();
        return std::move(figures_);
    }

private:
    using Words = std::vector<std::string>;

    // Returns the number that stands before `unit`.
    static std::optional<double> value_in(const Words& words, std::string_view unit) {
        const auto found = std::ranges::find(words, unit);
        if (found == words.end() || found - words.begin() < 2) return std::nullopt;
        return parse_number<double>(*(found - 1));
    }

    // Returns the name of the benchmark that the line starts, or "".
    std::string started_by(const std::string& line, const Words& words) const {
        constexpr std::string_view kPrefix = "Benchmark";
        const std::size_t tab = line.find('\t');
        const bool has_count = words.size() > 3 && parse_number<std::uint64_t>(words[1]) &&
                               parse_number<double>(words[2]);
        if (tab == line.npos && !has_count && !name_.empty()) return "";
        const Words field = split_words(line.substr(0, tab));
        if (field.empty()) return "";
        const std::string& word = tab == line.npos || has_count ? field.front() : field.back();
        const std::size_t at = word.find(kPrefix);
        if (at == word.npos ||
            std::islower(static_cast<unsigned char>(word[at + kPrefix.size()])) != 0)
            return "";
        return word.substr(at);
    }

    // Returns the name with its package.
    std::string qualified(const std::string& name) {
        return names_.name_for(package_ + name, std::to_string(programs_));
    }

    // Records an error if the current benchmark has started and has reported no time.
    void end_benchmark() {
        if (has_started_)
            figures_.push_back({.name = qualified(name_), .error = "it reports no ns/op"});
        has_started_ = false;
        name_.clear();
    }

    // Adds the line's results.  Fails if the line shows that results are missing.
    Status read_line(const std::string& line) {
        const Words words = split_words(line);
        if (words.empty()) return {};
        if (line.starts_with("FAIL\t")) {
            return Error{Errc::kInvalidArgument,
                         fmt::format("go test reports \"{}\"", fmt::join(words, " "))};
        }
        const bool names_package = words.size() == 2 && words[0] == "pkg:";
        if (names_package || (words == Words{"PASS"} && !has_started_)) {
            end_benchmark();
            ++programs_;
            if (names_package) package_ = words[1] + ".";
        }
        if (words.size() > 2 && words[0] == "---" && words[2].starts_with("Benchmark") &&
            (words[1] == "FAIL:" || words[1] == "SKIP:")) {
            figures_.push_back({.name = qualified(words[2]),
                                .error = words[1] == "FAIL:" ? "it failed" : "it was skipped"});
        }
        const std::string started = started_by(line, words);
        if (!started.empty()) {
            end_benchmark();
            name_ = started;
            // With -v, Go also prints the bare names of parents, which have no result.
            has_started_ = line.find('\t') != line.npos ||
                           (words.size() > 3 && parse_number<double>(words[2]) &&
                            parse_number<double>(words[1]));
        }
        // Go prints the time directly after the iteration count.  Other text is the benchmark's
        // own.
        const auto unit = std::ranges::find(words, "ns/op");
        const bool follows_count =
            unit != words.end() && unit - words.begin() >= 2 &&
            std::isdigit(static_cast<unsigned char>((unit - 2)->back())) != 0;
        const auto nanoseconds = follows_count ? value_in(words, "ns/op") : std::nullopt;
        const bool starts_with_count = parse_number<std::uint64_t>(words[0]).has_value();
        const bool is_result =
            starts_with_count || !started.empty() || line.find('\t') != line.npos;
        if (!nanoseconds || !is_result || (name_.empty() && !starts_with_count)) return {};
        if (name_.empty()) {
            return Error{
                Errc::kInvalidArgument,
                fmt::format("the result \"{}\" follows no benchmark name", fmt::join(words, " "))};
        }
        const std::string own_name = std::exchange(name_, "");
        const std::string name = qualified(own_name);
        has_started_ = false;
        const std::size_t first = figures_.size();
        figures_.push_back(time_figure(name, *nanoseconds * 1e-9));
        for (const auto& [suffix, metric] :
             {std::pair{"B/op", "allocated bytes"}, {"allocs/op", "allocations"}}) {
            if (const auto amount = value_in(words, suffix))
                figures_.push_back(allocation_figure(name, metric, *amount));
        }
        set_selector(figures_, first, own_name);
        return {};
    }

    Figures figures_;
    UniqueNames names_;
    std::size_t programs_ = 0;
    std::string package_;
    std::string name_;          // The benchmark to which the next numbers belong.
    bool has_started_ = false;  // True if numbers must follow.
};

Result<Figures> parse_jmh(std::string_view text) {
    Figures figures;
    if (text.find("\"benchmark\"") == text.npos) return figures;
    const auto runs = embedded_results(text, {"benchmark", "primaryMetric"});
    if (!runs) return runs.error();
    UniqueNames names;
    for (const json& run : *runs) {
        std::string name = run.at("benchmark");
        const json parameters = run.value("params", json::object());
        for (const auto& parameter : parameters.items()) {
            name += fmt::format(" {}={}", parameter.key(), parameter.value().get<std::string>());
        }
        name += fmt::format(" ({})", run.at("mode").get<std::string>());
        const std::size_t first = figures.size();
        name = names.name_for(name, std::to_string(first));
        const json& metric = run.at("primaryMetric");
        const double score = number_or_nan(metric.at("score"));
        const std::string unit = metric.at("scoreUnit");  // "ops/ms" or "ns/op".
        figures.push_back(
            unit.starts_with("ops/")
                ? checked_figure(name, score / seconds_in(unit.substr(4)),
                                 FigureUnit::kOperationsPerSecond)
                : time_figure(name, score * seconds_in(unit.substr(0, unit.find('/')))));
        const json secondary = run.value("secondaryMetrics", json::object());
        for (const auto& other : secondary.items()) {
            // Older versions put a middle dot before the name.
            if (!other.key().ends_with("gc.alloc.rate.norm")) continue;
            // JMH's own allocations add a varying fraction of a byte to each operation.
            const double bytes = number_or_nan(other.value().at("score"));
            figures.push_back(allocation_figure(name, "allocated bytes", bytes < 1 ? 0 : bytes));
        }
        set_selector(figures, first, run.at("benchmark"));
    }
    return figures;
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
        if (!figure.error.empty()) kept = figure;
        if (kept.error.empty() && !kept.has_unit_of(figure))
            kept.error = "its repetitions have different units";
    }
    for (std::size_t i = 0; i < merged.size(); ++i) {
        if (merged[i].error.empty())
            merged[i].value = value_of_repetitions(merged[i].unit, values[i]);
    }
    return merged;
}

Result<Figures> parse_repetitions(OutputFormat format, std::string_view text,
                                  const std::string& side) {
    switch (format) {
        case OutputFormat::kGo: return GoOutputParser().parse(text);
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
