// Latency against load, for rows that differ only in their rate.
#include <fmt/format.h>

#include <algorithm>
#include <cmath>
#include <limits>
#include <set>

#include "harness/driver/settings.h"
#include "harness/report/chart_common.h"

namespace walrus::harness {
namespace {

using RateSweep = std::vector<const Line*>;

struct LoadQuantile {
    std::uint64_t Line::*ns;
    const char* name;
    const char* figure;
};

struct LoadLatency {
    const char* title;
    LoadQuantile median;
    LoadQuantile tail;
};
constexpr LoadLatency kProduceUnderLoad = {"Produce latency against load",
                                           {&Line::p50_ns, "p50", "p50_ns"},
                                           {&Line::p99_ns, "p99", "p99_ns"}};
constexpr LoadLatency kEndToEndUnderLoad = {"End-to-end latency against load",
                                            {&Line::read_p50_ns, "p50", "read_p50_ns"},
                                            {&Line::read_p99_ns, "p99", "read_p99_ns"}};

struct LoadAxes {
    Scale x;
    Scale y;
};

// Returns the lines of each set of two or more rows that differ only in their rate.
std::vector<RateSweep> rate_sweeps(const RunResult& result, const std::vector<Line>& lines) {
    const auto row_of = [&](const Line* line) -> const Row& {
        return result.rows[line->row_index].row;
    };
    std::vector<RateSweep> sweeps;
    for (const Line& line : lines) {
        if (!has_results(line) || !has_append_latency(line.measure) || line.figure <= 0) continue;
        const auto sweep = std::ranges::find_if(sweeps, [&](const RateSweep& known) {
            return differ_only_in_rate(row_of(known.front()), row_of(&line));
        });
        (sweep == sweeps.end() ? sweeps.emplace_back() : *sweep).push_back(&line);
    }
    std::erase_if(sweeps, [&](const RateSweep& sweep) {
        std::set<std::uint64_t> rates;
        for (const Line* line : sweep) rates.insert(row_of(line).workload.rate_per_s);
        return rates.size() < 2;
    });
    return sweeps;
}

// Returns true if the line's rate was not given, but was as high as the system could go.
bool is_at_maximum(const Line& line) {
    return line.offered_per_s == 0 || line.measure == Measure::kMaxRate;
}

// Draws one quantile of one system.  `points` are in the order of the offered rate.
void draw_load_curve(const RunResult& result, const RateSweep& points, const LoadQuantile& quantile,
                     const LoadAxes& axes, std::string_view classes, Svg& svg) {
    const std::size_t style = style_of(result, points.front()->system);
    std::vector<Point> curve;
    for (const Line* line : points) {
        curve.push_back(
            {axes.x.at(line->figure), axes.y.at(static_cast<double>(line->*quantile.ns))});
    }
    svg.path(curve, fmt::format("{} {}", classes, system_class(style)));
    for (std::size_t i = 0; i < points.size(); ++i) {
        const Line& line = *points[i];
        const std::string title = fmt::format("{} at {} records/s ({} MB/s): {} {}{}", line.system,
                                              figure_text(line.measure, line.figure),
                                              short_number(line.bytes_per_s / 1e6), quantile.name,
                                              with_signs(format_duration(line.*quantile.ns)),
                                              line.missed_rate ? ", offered rate not reached" : "");
        svg.symbol(curve[i], style, mark_of(result, line, quantile.figure, title));
    }
}

// Labels the p99 points that have no fixed rate or missed it.  With `shows_values`, every point
// gets its latency.  A label that would cover the previous one is left out.
void label_load_points(const RateSweep& points, const LoadQuantile& quantile, const LoadAxes& axes,
                       bool shows_values, Svg& svg) {
    Point previous = {-kPanelWidth, 0};
    for (const Line* line : points) {
        std::string text = is_at_maximum(*line) ? "max rate"
                           : line->missed_rate  ? "overloaded"
                                                : "";
        if (shows_values) {
            text += (text.empty() ? "" : ": ") + with_signs(format_duration(line->*quantile.ns));
        }
        const Point at = {axes.x.at(line->figure),
                          axes.y.at(static_cast<double>(line->*quantile.ns)) - 9};
        const bool overlaps = std::abs(at.x - previous.x) < 60 && std::abs(at.y - previous.y) < 12;
        if (text.empty() || overlaps) continue;
        const bool is_right = at.x > kPanelRight - 70;
        const bool is_left = at.x < kPanelLeft + 30;
        svg.text({at.x + (is_right  ? 4
                          : is_left ? -4
                                    : 0),
                  at.y},
                 is_right  ? "end"
                 : is_left ? "start"
                           : "middle",
                 "point", text);
        previous = at;
    }
}

LoadAxes load_axes(const RateSweep& sweep, const LoadLatency& latency) {
    const auto [slowest, fastest] = std::ranges::minmax(sweep, {}, &Line::figure);
    double lowest = std::numeric_limits<double>::max();
    double highest = 1;
    for (const Line* line : sweep) {
        lowest = std::min(lowest, static_cast<double>(line->*latency.median.ns));
        highest = std::max(highest, static_cast<double>(line->*latency.tail.ns));
    }
    // Rates that span more than this factor would crowd at the left of a linear axis.
    constexpr double kLinearSpan = 20;
    const bool is_logarithmic = fastest->figure > kLinearSpan * slowest->figure;
    const double headroom = std::max(1.8, std::pow(highest / lowest, 0.12));
    return {.x = {.low = is_logarithmic ? slowest->figure / 1.3 : 0,
                  .high = fastest->figure * (is_logarithmic ? 1.3 : 1.1),
                  .from = kPanelLeft,
                  .to = kPanelRight,
                  .logarithmic = is_logarithmic},
            .y = {.low = lowest / 1.6,
                  .high = highest * headroom,
                  .from = kPanelBottom,
                  .to = kPanelTop,
                  .logarithmic = true}};
}

// Labels the horizontal axis twice, in records/s and in MB/s.
void draw_load_axis(const Scale& x, double record_bytes, Svg& svg) {
    for (const double tick :
         x.logarithmic ? logarithmic_ticks(x.low, x.high) : linear_ticks(0, x.high, 5)) {
        if (x.at(tick) < kPanelLeft + 28 || x.at(tick) > kPanelRight - 8) continue;
        svg.line({x.at(tick), kPanelTop}, {x.at(tick), kPanelBottom}, "grid");
        svg.text({x.at(tick), kPanelBottom + 16}, "middle", "tick", short_count(tick));
        svg.text({x.at(tick), kPanelBottom + 32}, "middle", "tick",
                 short_number(tick * record_bytes / 1e6));
    }
    svg.text({0, kPanelBottom + 16}, "start", "axis", "records/s");
    svg.text({0, kPanelBottom + 32}, "start", "axis", "MB/s");
    svg.line({kPanelLeft, kPanelBottom}, {kPanelRight, kPanelBottom}, "frame");
}

std::string load_chart(const RunResult& result, RateSweep sweep, const LoadLatency& latency) {
    std::erase_if(sweep, [&](const Line* line) { return line->*latency.median.ns == 0; });
    if (sweep.size() < 2) return "";
    std::ranges::stable_sort(sweep, {}, [](const Line* line) {
        return std::pair(is_at_maximum(*line), line->offered_per_s);
    });
    const Line& first = *sweep.front();
    const LoadAxes axes = load_axes(sweep, latency);
    Svg svg(kPanelWidth, kPanelHeight, latency.title);
    draw_duration_axis(axes.y, svg);
    draw_load_axis(axes.x, first.bytes_per_s / first.figure, svg);
    for (const SystemSpec& system : result.scenario.systems) {
        RateSweep points = sweep;
        std::erase_if(points, [&](const Line* line) { return line->system != system.name; });
        if (points.empty()) continue;
        draw_load_curve(result, points, latency.median, axes, "curve median", svg);
        draw_load_curve(result, points, latency.tail, axes, "curve", svg);
        label_load_points(points, latency.tail, axes, points.size() == sweep.size(), svg);
    }
    Workload shape = result.rows[first.row_index].row.workload;
    shape.rate_per_s = 0;
    shape.load = Load::kWindow;
    return chart_figure(
        line_title(latency.title, first),
        fmt::format("Solid: p99. Dashed: p50. {} window; {}.", window_text(sweep), describe(shape)),
        svg.finish());
}

}  // namespace

std::string load_charts(const RunResult& result, const std::vector<Line>& lines) {
    std::string charts;
    for (const RateSweep& sweep : rate_sweeps(result, lines)) {
        if (sweep.front()->measure == Measure::kTail) {
            charts += load_chart(result, sweep, kEndToEndUnderLoad);
        }
        charts += load_chart(result, sweep, kProduceUnderLoad);
    }
    return charts;
}

}  // namespace walrus::harness
