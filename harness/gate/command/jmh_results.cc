#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "harness/gate/command/embedded_json.h"
#include "harness/gate/command/tool_results.h"
#include "walrus/base/text.h"

namespace walrus::harness {
namespace {

using nlohmann::json;

// Returns the score of one iteration.  The mode `sample` stores it as pairs of a time and a count.
double iteration_score(const json& iteration) {
    if (!iteration.is_array()) return number_or_nan(iteration);
    double sum = 0;
    double count = 0;
    for (const json& bucket : iteration) {
        sum += number_or_nan(bucket.at(0)) * number_or_nan(bucket.at(1));
        count += number_or_nan(bucket.at(1));
    }
    return sum / count;
}

// Returns the standard error over all iterations, or over the forks if that is larger.  Iterations
// of one fork share their compiled code, so they can agree while the forks differ.
StandardError jmh_spread(const json& metric) {
    std::vector<double> iterations;
    std::vector<double> forks;
    for (const json& fork : metric.value("rawData", metric.value("rawDataHistogram", json()))) {
        double sum = 0;
        for (const json& iteration : fork)
            sum += iterations.emplace_back(iteration_score(iteration));
        if (!fork.empty()) forks.push_back(sum / static_cast<double>(fork.size()));
    }
    const StandardError pooled = standard_error(iterations);
    return {.relative = std::max(pooled.relative, standard_error(forks).relative),
            .samples = pooled.samples};
}

// Returns the figure for a score in a unit such as "ops/ms" or "ns/op".
BenchmarkFigure jmh_speed(const std::string& name, double score, const std::string& unit) {
    if (unit.starts_with("ops/")) {
        return checked_figure(name, score / seconds_in(unit.substr(4)),
                              FigureUnit::kOperationsPerSecond);
    }
    return time_figure(
        name, unit.ends_with("/op") ? score * seconds_in(unit.substr(0, unit.find('/'))) : 0);
}

// Returns 0.99 for "p0.99" or "put:p0.99", and -1 if the key names no percentile.
double quantile_in_key(const std::string& key) {
    const std::string last = key.substr(key.rfind(':') + 1);
    if (!last.starts_with("p0.") && last != "p1.00") return -1;
    return parse_number<double>(last.substr(1)).value_or(-1);
}

BenchmarkFigure jmh_secondary(const std::string& name, std::string key, const json& metric) {
    // Versions before 1.37 put a middle dot before the name, and the method before a percentile.
    constexpr std::string_view kDot = "\u00b7";
    if (const std::size_t dot = key.rfind(kDot); dot != key.npos) {
        const std::size_t colon = key.rfind(':', dot);
        const std::size_t begin = colon == key.npos ? 0 : colon + 1;
        key.erase(begin, dot + kDot.size() - begin);
    }
    const double score = number_or_nan(metric.at("score"));
    if (key.ends_with("gc.alloc.rate.norm")) {
        // JMH's own allocations add a varying fraction of a byte to each operation.
        BenchmarkFigure figure = allocation_figure(name, "allocated bytes", score < 1 ? 0 : score);
        if (score >= 1) figure.spread = jmh_spread(metric);
        return figure;
    }
    const std::string unit = metric.value("scoreUnit", "");
    const double quantile = quantile_in_key(key);
    if (quantile == 0 || quantile > 0.99)
        return unjudged_figure(name, key, score, unit,
                               "a few samples decide an extreme percentile");
    BenchmarkFigure figure = jmh_speed(name, score, unit);
    if (!figure.error.empty() || names_unwanted_events(key))
        return unjudged_figure(name, key, score, unit, "it is not the speed of an operation");
    figure.metric = std::move(key);
    figure.spread = jmh_spread(metric);
    figure.is_tail = quantile >= 0.9;
    return figure;
}

// Returns the secondary metrics.  In the mode `sample`, they include the primary percentiles even
// if the file has those only in `scorePercentiles`.
json secondary_metrics(const json& run) {
    json metrics = run.value("secondaryMetrics", json::object());
    if (run.at("mode") != "sample") return metrics;
    for (const auto& item : metrics.items())
        if (item.key().find("p0.") != std::string::npos) return metrics;
    const json& primary = run.at("primaryMetric");
    const json percentiles = primary.value("scorePercentiles", json::object());
    for (const auto& item : percentiles.items()) {
        std::string key =
            fmt::format("p{:.6f}", parse_number<double>(item.key()).value_or(0) / 100);
        key.erase(std::max<std::size_t>(key.find_last_not_of('0') + 1, sizeof("p0.50") - 1));
        metrics[key] = {{"score", item.value()}, {"scoreUnit", primary.at("scoreUnit")}};
    }
    return metrics;
}

}  // namespace

Result<std::vector<BenchmarkFigure>> parse_jmh(std::string_view text) {
    std::vector<BenchmarkFigure> figures;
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
        const json& primary = run.at("primaryMetric");
        figures.push_back(
            jmh_speed(name, number_or_nan(primary.at("score")), primary.at("scoreUnit")));
        figures.back().spread = jmh_spread(primary);
        const json secondary = secondary_metrics(run);
        for (const auto& item : secondary.items())
            figures.push_back(jmh_secondary(name, item.key(), item.value()));
        set_selector(figures, first, run.at("benchmark"));
    }
    return figures;
}

}  // namespace walrus::harness
