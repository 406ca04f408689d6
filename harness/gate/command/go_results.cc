#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <cctype>
#include <cmath>
#include <map>
#include <optional>
#include <set>
#include <sstream>
#include <utility>

#include "harness/gate/command/tool_results.h"
#include "walrus/base/text.h"

namespace walrus::harness {
namespace {

// Returns the parts of a unit before its first slash: "p99" and "ns" for "p99-ns/op".
std::vector<std::string> numerator_parts(const std::string& unit) {
    std::string numerator = unit.substr(0, unit.find('/'));
    std::ranges::replace_if(
        numerator, [](char c) { return c == '-' || c == '_' || c == '(' || c == ')'; }, ' ');
    return split_words(numerator);
}

// Returns the seconds in a unit such as "p99-ms" or "ns/key", or 0 if the unit is not a time.
double seconds_in_go_unit(const std::string& unit) {
    double seconds = 0;
    for (const std::string& part : numerator_parts(unit)) {
        if (part == "sec" || part == "seconds") seconds = 1;
        // "min" is more often a minimum than a minute.
        if (part != "min" && seconds_in(part) > 0) seconds = seconds_in(part);
    }
    return seconds;
}

// Returns true if the unit names a maximum, or a percentile from p90 on.
bool is_tail_unit(std::string unit) {
    std::ranges::replace(unit, '/', '-');
    return std::ranges::any_of(numerator_parts(unit), [](const std::string& part) {
        return part == "max" || part == "p100" || part.starts_with("p9") || part.starts_with("P9");
    });
}

// Reads lines such as "BenchmarkSort/small-8  1000  1234 ns/op  16 B/op".  Go prints the name and a
// tab, runs the benchmark, and prints the numbers.  The benchmark's own output can therefore stand
// before the name, and between the name and the numbers.
class GoOutputParser {
public:
    Result<std::vector<BenchmarkFigure>> parse(std::string_view text) {
        std::istringstream lines{std::string(text)};
        for (std::string line; std::getline(lines, line);) read_unit_metadata(split_words(line));
        lines = std::istringstream{std::string(text)};
        for (std::string line; std::getline(lines, line);) WALRUS_RETURN_IF_ERROR(read_line(line));
        end_benchmark();
        return std::move(figures_);
    }

private:
    using Words = std::vector<std::string>;
    using Metrics = std::vector<std::pair<double, std::string>>;

    // Records a line such as "Unit hits/op better=higher", which applies to the whole output.
    void read_unit_metadata(const Words& words) {
        if (words.size() < 3 || words[0] != "Unit") return;
        unit_metadata_[words[1]].insert(words.begin() + 2, words.end());
    }

    // Returns the values and units that follow the iteration count, or nothing if the line has no
    // result.  Text before the count is the benchmark's name or its own output.
    static Metrics metrics_in(const std::string& line, const Words& words) {
        const auto is_metric = [&](std::size_t at) {
            return at + 1 < words.size() && parse_number<double>(words[at]) &&
                   !parse_number<double>(words[at + 1]);
        };
        const bool has_time = std::ranges::count(words, "ns/op") > 0;
        for (std::size_t count = 0; count < words.size(); ++count) {
            const bool is_count =
                has_time ? count + 2 < words.size() && words[count + 2] == "ns/op" &&
                               std::isdigit(static_cast<unsigned char>(words[count].back())) != 0
                         : parse_number<std::uint64_t>(words[count]).has_value();
            if (!is_count) continue;
            Metrics metrics;
            std::size_t at = count + 1;
            for (; is_metric(at); at += 2)
                metrics.emplace_back(*parse_number<double>(words[at]), words[at + 1]);
            // ReportMetric(0, "ns/op") removes the time, so only the line's shape marks a result.
            const bool has_shape =
                at == words.size() && (line.find(words[count] + '\t') != line.npos ||
                                       (count == 1 && words[0].starts_with("Benchmark")));
            if (!metrics.empty() && (has_time || has_shape)) return metrics;
        }
        return {};
    }

    // Returns the figure for a unit other than ns/op, B/op and allocs/op.
    BenchmarkFigure custom_figure(const std::string& name, double value, const std::string& unit) {
        constexpr double kZeroSeconds = 1e-15;  // A rise from zero needs a finite ratio.
        const std::set<std::string>& metadata = unit_metadata_[unit];
        const double seconds = seconds_in_go_unit(unit);
        const bool is_rate = unit.ends_with("/s") || unit.ends_with("/sec");
        bool is_higher = metadata.contains("better=higher");
        bool is_lower = metadata.contains("better=lower");
        if (!is_higher && !is_lower) {
            is_lower = seconds > 0;
            is_higher = is_rate && !is_lower && !names_unwanted_events(unit);
        }
        if (is_lower == is_higher) {
            return unjudged_figure(
                name, unit, value, "",
                fmt::format("its direction is unknown; print the line \"Unit {} better=lower\", or "
                            "better=higher",
                            unit));
        }
        BenchmarkFigure figure = amount_figure(name, unit, value, unit, is_lower);
        if (is_lower && seconds > 0 && figure.unjudged.empty()) {
            figure = time_figure(name, std::max(value * seconds, kZeroSeconds));
            figure.metric = unit;
        }
        figure.is_exact = metadata.contains("assume=exact");
        figure.is_tail = !figure.is_exact && is_tail_unit(unit);
        return figure;
    }

    BenchmarkFigure metric_figure(const std::string& name, double value, const std::string& unit) {
        if (unit == "ns/op") return time_figure(name, value * 1e-9);
        if (unit == "B/op") return allocation_figure(name, "allocated bytes", value);
        if (unit == "allocs/op") return allocation_figure(name, "allocations", value);
        return custom_figure(name, value, unit);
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

    // Records an error if the current benchmark has started and has reported nothing.
    void end_benchmark() {
        if (has_started_)
            figures_.push_back({.name = qualified(name_), .error = "it reports no result"});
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
        const Metrics metrics = metrics_in(line, words);
        const bool starts_with_count = parse_number<std::uint64_t>(words[0]).has_value();
        const bool is_result =
            starts_with_count || !started.empty() || line.find('\t') != line.npos;
        if (metrics.empty() || !is_result) return {};
        if (name_.empty() && (!starts_with_count || metrics.front().second != "ns/op")) return {};
        if (name_.empty()) {
            return Error{
                Errc::kInvalidArgument,
                fmt::format("the result \"{}\" follows no benchmark name", fmt::join(words, " "))};
        }
        const std::string own_name = std::exchange(name_, "");
        const std::string name = qualified(own_name);
        has_started_ = false;
        const std::size_t first = figures_.size();
        for (const auto& [value, unit] : metrics)
            figures_.push_back(metric_figure(name, value, unit));
        set_selector(figures_, first, own_name);
        return {};
    }

    std::vector<BenchmarkFigure> figures_;
    std::map<std::string, std::set<std::string>> unit_metadata_;  // Such as "better=lower".
    UniqueNames names_;
    std::size_t programs_ = 0;
    std::string package_;
    std::string name_;          // The benchmark to which the next numbers belong.
    bool has_started_ = false;  // True if numbers must follow.
};

}  // namespace

Result<std::vector<BenchmarkFigure>> parse_go(std::string_view text) {
    return GoOutputParser().parse(text);
}

}  // namespace walrus::harness
