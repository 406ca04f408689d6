#include "harness/gate/command/tool_results.h"

#include <fmt/format.h>

#include <algorithm>
#include <cctype>
#include <optional>
#include <sstream>

#include "harness/gate/command/embedded_json.h"
#include "walrus/base/text.h"

namespace walrus::harness {
namespace {

using nlohmann::json;

constexpr double kLargestValue = 1e100;  // The ratio of two values must be finite.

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
    if (!std::isfinite(number) || number < 0 || number > kLargestValue ||
        (number < 1 / kLargestValue && !may_be_zero)) {
        return BenchmarkFigure{.name = name,
                               .error = fmt::format("its value {} cannot be compared", number)};
    }
    if (is_time) return time_figure(name, number * seconds_in(unit));
    BenchmarkFigure figure{.name = name, .unit_name = unit};
    figure.unit = may_be_zero ? FigureUnit::kInverseAmount : FigureUnit::kAmount;
    figure.value = may_be_zero ? 1 / std::max(number, kZeroAmount) : number;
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
};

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
        return CriterionLine{plain_line(line.substr(0, at)), *estimate * seconds_in(words[3])};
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

// Returns the mean time of a benchmark, because its median would hide periodic pauses.
double mean_seconds(const json& statistics) {
    return number_or_nan(statistics.at(statistics.contains("mean") ? "mean" : "median"));
}

}  // namespace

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
        figures.push_back(time_figure(names.name_for(name, std::to_string(figures.size())),
                                      mean_seconds(result.at("stats"))));
        figures.back().selector = name;
    }
    return figures;
}

Result<std::vector<BenchmarkFigure>> parse_hyperfine(std::string_view text,
                                                     const std::string& side) {
    constexpr int kFirstShellFailure = 126;  // The command was not found, or died of a signal.
    const auto results = embedded_results(text, {"command"});
    if (!results) return results.error();
    std::vector<BenchmarkFigure> figures;
    UniqueNames names;
    for (const json& result : *results) {
        const std::string name = with_side_placeholder(result.at("command"), side);
        figures.push_back(time_figure(names.name_for(name, std::to_string(figures.size())),
                                      mean_seconds(result)));
        // With --ignore-failure, a command that crashes would look fast.
        for (const json& code : result.value("exit_codes", json::array())) {
            if (!code.is_number() || code.get<int>() >= kFirstShellFailure)
                figures.back().error = "the command crashed or could not be started";
        }
    }
    return figures;
}

}  // namespace walrus::harness
