#include "harness/gate/command/tool_results.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <cctype>
#include <optional>
#include <set>
#include <sstream>

#include "harness/gate/command/embedded_json.h"
#include "walrus/base/text.h"

namespace walrus::harness {
namespace {

using nlohmann::json;

std::string with_side_placeholder(std::string name, const std::string& side) {
    constexpr std::string_view kPlaceholder = "{side}";
    for (std::size_t at = side.empty() ? name.npos : name.find(side); at != name.npos;
         at = name.find(side, at + kPlaceholder.size())) {
        name.replace(at, side.size(), kPlaceholder);
    }
    return name;
}

// Returns a text member of a result, or "" if it is absent or null.
std::string optional_text(const json& result, const char* key) {
    const json member = result.value(key, json());
    return member.is_null() ? "" : member.get<std::string>();
}

Result<BenchmarkFigure> generic_figure(const json& result, const std::string& name) {
    const auto invalid = [&](std::string_view problem) {
        return Error{Errc::kInvalidArgument, fmt::format("the result \"{}\" {}", name, problem)};
    };
    if (const std::string error = optional_text(result, "error"); !error.empty())
        return BenchmarkFigure{.name = name, .error = error};
    const json value = result.value("value", json("absent"));
    if (!value.is_number() && !value.is_null()) return invalid("needs a number as its \"value\"");
    const std::string unit = optional_text(result, "unit");
    std::string better = optional_text(result, "better");
    if (better.empty() && seconds_in(unit) > 0) better = "lower";
    if (better != "lower" && better != "higher")
        return invalid(R"(needs "better": "lower" or "better": "higher")");
    const double number = number_or_nan(value);
    const bool is_time = better == "lower" && seconds_in(unit) > 0;
    const bool may_be_zero = better == "lower" && !is_time;
    if (!std::isfinite(number) || number < 0 || number > kLargestAmount ||
        (number < 1 / kLargestAmount && !may_be_zero)) {
        return BenchmarkFigure{.name = name,
                               .error = fmt::format("its value {} cannot be compared", number)};
    }
    if (is_time) return time_figure(name, number * seconds_in(unit));
    BenchmarkFigure figure = amount_figure(name, "", number, unit, may_be_zero);
    if (seconds_in(unit) > 0) {
        figure.value *= seconds_in(unit);
        figure.unit_name = "s";
    }
    return figure;
}

// Removes the escape sequences of colours, and the spaces at both ends.
std::string plain_line(std::string_view line) {
    std::string plain;
    for (std::size_t i = 0; i < line.size(); ++i) {
        if (line.substr(i, 2) != "\x1b[") {
            plain += line[i];
            continue;
        }
        while (i < line.size() && std::isalpha(static_cast<unsigned char>(line[i])) == 0) ++i;
    }
    plain.erase(plain.find_last_not_of(" \t\r") + 1);
    return plain.erase(0, plain.find_first_not_of(" \t\r"));
}

struct CriterionLine {
    std::string name;  // It is empty if a long name stands on the line before.
    double seconds = 0;
    StandardError spread = {};
};

// Returns the standard error that Criterion's 95 % interval implies.  Criterion does not print its
// number of samples beside the interval, so the default stands in for that number.
StandardError criterion_spread(const std::vector<std::string>& words, double seconds) {
    constexpr double kDefaultSamples = 100;
    constexpr double kErrorsInInterval = 2 * 1.96;
    const double low = parse_number<double>(words[0]).value_or(NAN) * seconds_in(words[1]);
    const double high = parse_number<double>(words[4]).value_or(NAN) *
                        seconds_in(words[5].substr(0, words[5].find(']')));
    return standard_error(seconds, (high - low) / kErrorsInInterval * std::sqrt(kDefaultSamples),
                          kDefaultSamples);
}

// Reads "sort   time:   [1.1 ms 1.2 ms 1.3 ms]" or "test sort ... bench:  1,200 ns/iter (+/- 5)".
std::optional<CriterionLine> read_criterion_line(const std::string& line) {
    constexpr std::string_view kTime = "time:   [";
    constexpr std::string_view kTest = "test ";
    constexpr std::string_view kBench = "bench:";
    if (const std::size_t at = line.rfind(kTime); at != line.npos) {
        const auto words = split_words(line.substr(at + kTime.size()));
        // The comparison with Criterion's own baseline has percentages instead.
        const auto estimate = words.size() == 6 ? parse_number<double>(words[2]) : std::nullopt;
        if (!estimate) return std::nullopt;
        const double seconds = *estimate * seconds_in(words[3]);
        return CriterionLine{plain_line(line.substr(0, at)), seconds,
                             criterion_spread(words, seconds)};
    }
    const std::size_t at = line.rfind(kBench);
    if (at == line.npos) return std::nullopt;
    std::string numbers = line.substr(at + kBench.size());
    std::erase(numbers, ',');
    const auto words = split_words(numbers);
    if (words.size() < 2 || words[1] != "ns/iter") return std::nullopt;
    const std::size_t dots = line.rfind(" ... ", at);
    const bool has_name = line.starts_with(kTest) && dots != line.npos;
    return CriterionLine{has_name ? plain_line(line.substr(kTest.size(), dots - kTest.size())) : "",
                         parse_number<double>(words[0]).value_or(0) * 1e-9};
}

// Returns the mean in a tool's statistics, because the median would hide periodic pauses.
double mean_of(const json& statistics) {
    return number_or_nan(statistics.at(statistics.contains("mean") ? "mean" : "median"));
}

StandardError spread_of(const json& statistics, const json& samples) {
    return standard_error(mean_of(statistics), number_or_nan(statistics.value("stddev", json())),
                          number_or_nan(samples));
}

constexpr const char* kHyperfineWallTime = "time_wall_clock";

// Returns the figure for one entry of `summary` in hyperfine's schema 2.
BenchmarkFigure hyperfine_metric(const std::string& name, const std::string& metric,
                                 const json& statistics, bool is_primary) {
    const double mean = mean_of(statistics);
    const std::string unit = optional_text(statistics, "unit");
    const bool is_time = unit == "second";
    if (metric != kHyperfineWallTime && metric != "memory_peak_resident" && !is_primary) {
        return unjudged_figure(name, metric, mean, is_time ? "s" : unit,
                               "it is not the first of hyperfine's --metrics");
    }
    BenchmarkFigure figure =
        is_time || metric == kHyperfineWallTime ? time_figure(name, is_time ? mean : 0)
        : unit == "byte" ? checked_figure(name, 1 / mean, FigureUnit::kInverseBytes)
                         : amount_figure(name, metric, mean, unit, true);
    if (metric != kHyperfineWallTime) figure.metric = metric;
    figure.spread = spread_of(statistics, statistics.value("count", json()));
    return figure;
}

// Returns the figures of one command.  The wall time comes first.
std::vector<BenchmarkFigure> hyperfine_figures(const json& result, const std::string& name,
                                               const std::string& primary) {
    std::vector<BenchmarkFigure> figures;
    if (result.contains("summary")) {
        const json& summary = result.at("summary");
        figures.push_back(
            hyperfine_metric(name, kHyperfineWallTime, summary.at(kHyperfineWallTime), true));
        for (const auto& item : summary.items()) {
            if (item.key() == kHyperfineWallTime) continue;
            figures.push_back(
                hyperfine_metric(name, item.key(), item.value(), item.key() == primary));
        }
        return figures;
    }
    figures.push_back(time_figure(name, mean_of(result)));
    figures.back().spread = spread_of(result, result.value("times", json::array()).size());
    constexpr const char* kReason = "only the wall time of hyperfine 1 is judged";
    for (const char* metric : {"user", "system"}) {
        if (!result.contains(metric)) continue;
        figures.push_back(
            unjudged_figure(name, metric, number_or_nan(result.at(metric)), "s", kReason));
    }
    const auto memory = result.value("memory_usage_byte", std::vector<double>());
    if (!memory.empty())
        figures.push_back(
            unjudged_figure(name, "memory_usage_byte", median(memory), "byte", kReason));
    return figures;
}

// Returns the exit codes of a command's runs in either schema.  Death by a signal can be null.
std::set<json> hyperfine_exit_codes(const json& result) {
    auto codes = result.value("exit_codes", std::set<json>());
    for (const json& run : result.value("measurements", json::array()))
        codes.insert(run.at("exit_code"));
    return codes;
}

// Returns the text after each occurrence of a JSON key, up to the end of its scalar value.
std::vector<std::string> values_of_key(std::string_view text, std::string_view key) {
    const std::string quoted = fmt::format("\"{}\"", key);
    std::vector<std::string> values;
    for (std::size_t at = text.find(quoted); at != text.npos; at = text.find(quoted, at + 1)) {
        const std::size_t colon = text.find_first_not_of(" \t\r\n", at + quoted.size());
        if (colon == text.npos || text[colon] != ':') continue;
        const auto words = split_words(
            std::string(text.substr(colon + 1, text.find_first_of(",}", colon) - colon - 1)));
        values.push_back(words.empty() ? "" : words.front());
    }
    return values;
}

}  // namespace

Status check_schema_version(std::string_view text, std::string_view tool, std::string_view key,
                            int supported) {
    for (const std::string& version : values_of_key(text, key)) {
        if (version == std::to_string(supported)) continue;
        return Error{
            Errc::kInvalidArgument,
            fmt::format("cannot read the results of {0}: their {1} is {2}, and the gate knows "
                        "only {1} {3}; use an older {0}, or convert the results for --format json",
                        tool, key, version, supported)};
    }
    return {};
}

Result<std::vector<BenchmarkFigure>> parse_generic_json(std::string_view text,
                                                        const std::string& side) {
    const auto results = embedded_results(text, {"value", "error"});
    if (!results) return results.error();
    std::vector<BenchmarkFigure> figures;
    UniqueNames titles;
    for (const json& result : *results) {
        const std::string name = optional_text(result, "name");
        if (name.empty()) return Error{Errc::kInvalidArgument, "a result has no \"name\""};
        auto figure = generic_figure(result, with_side_placeholder(name, side));
        if (!figure) return std::move(figure).error();
        figure->metric = optional_text(result, "metric");
        // The name "a b" and the metric "b" of "a" have the same title.
        const std::string title = figure->title();
        figure->name += titles.name_for(title, figure->name).substr(title.size());
        figure->selector = name;
        figure->is_exact = result.value("exact", json()) == true;
        figures.push_back(std::move(*figure));
    }
    return figures;
}

std::vector<BenchmarkFigure> parse_criterion(std::string_view text) {
    std::vector<BenchmarkFigure> figures;
    UniqueNames names;
    std::istringstream lines{std::string(text)};
    std::string previous;
    std::string started;  // In the bencher format, a benchmark's own output follows its name.
    for (std::string line; std::getline(lines, line); previous = line) {
        line = plain_line(line);
        if (const std::size_t dots = line.find(" ...");
            line.starts_with("test ") && dots != line.npos)
            started = plain_line(line.substr(4, dots - 4));
        const auto result = read_criterion_line(line);
        if (!result) continue;
        const bool is_bencher = line.find("ns/iter") != line.npos;
        const std::string name = !result->name.empty() ? result->name
                                 : is_bencher          ? started
                                                       : previous;
        figures.push_back(
            time_figure(names.name_for(name, std::to_string(figures.size())), result->seconds));
        figures.back().spread = result->spread;
        figures.back().selector = name;
    }
    return figures;
}

Result<std::vector<BenchmarkFigure>> parse_pytest_benchmark(std::string_view text) {
    const auto results = embedded_results(text, {"fullname"});
    if (!results) return results.error();
    std::vector<BenchmarkFigure> figures;
    UniqueNames names;
    for (const json& result : *results) {
        const std::string name = result.at("fullname");
        const std::size_t first = figures.size();
        const std::string unique = names.name_for(name, std::to_string(first));
        const json& statistics = result.at("stats");
        figures.push_back(time_figure(unique, mean_of(statistics)));
        figures.back().spread = spread_of(statistics, statistics.value("rounds", json()));
        const json extra = result.value("extra_info", json::object());
        for (const auto& item : extra.items()) {
            if (!item.value().is_number()) continue;
            figures.push_back(unjudged_figure(unique, item.key(), item.value(), "",
                                              "the values in extra_info have no direction"));
        }
        set_selector(figures, first, name);
    }
    return figures;
}

Result<std::vector<BenchmarkFigure>> parse_hyperfine(std::string_view text,
                                                     const std::string& side) {
    constexpr int kFirstShellFailure = 126;  // The command was not found, or died of a signal.
    WALRUS_RETURN_IF_ERROR(check_schema_version(text, "hyperfine", "schema_version", 2));
    const auto results = embedded_results(text, {"command"});
    if (!results) return results.error();
    const auto primaries = values_of_key(text, "primary_metric");
    std::string primary = primaries.empty() ? "" : primaries.front();
    std::erase(primary, '"');
    std::vector<BenchmarkFigure> figures;
    UniqueNames names;
    for (const json& result : *results) {
        std::string name = optional_text(result, "name");
        if (name.empty()) name = result.at("command").get<std::string>();
        name = names.name_for(with_side_placeholder(name, side), std::to_string(figures.size()));
        std::set<int> codes;
        for (const json& code : hyperfine_exit_codes(result))
            codes.insert(code.is_number() ? code.get<int>() : kFirstShellFailure);
        for (BenchmarkFigure& figure : hyperfine_figures(result, name, primary)) {
            // With --ignore-failure, a command that crashes or fails would look fast.
            figure.exit_codes = fmt::format("{}", fmt::join(codes, " and "));
            if (!codes.empty() && *codes.rbegin() >= kFirstShellFailure)
                figure.error = "the command crashed or could not be started";
            figures.push_back(std::move(figure));
        }
    }
    return figures;
}

}  // namespace walrus::harness
