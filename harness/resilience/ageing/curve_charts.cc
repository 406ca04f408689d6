#include "harness/resilience/curve_charts.h"

#include <fmt/format.h>

#include <algorithm>

#include "harness/resilience/ageing_findings.h"
#include "harness/resilience/ageing_report.h"
#include "harness/resilience/page_frame.h"
#include "harness/resilience/time_plot.h"

namespace walrus::harness {
namespace {

constexpr double kCurveHeight = 120;

// The unit in which an axis is labelled.
struct AxisUnit {
    double size = 1;
    std::string_view suffix = {};
};

AxisUnit axis_unit(CurveUnit unit, double highest) {
    switch (unit) {
        case CurveUnit::kBytes:
            return highest >= 1000.0 * (1 << 20) ? AxisUnit{1 << 30, " GiB"}
                                                 : AxisUnit{1 << 20, " MiB"};
        case CurveUnit::kCount: return highest >= 10'000 ? AxisUnit{1e3, "k"} : AxisUnit{};
        case CurveUnit::kNanoseconds:
            return highest >= 1e9 ? AxisUnit{1e9, " s"} : AxisUnit{1e6, " ms"};
        case CurveUnit::kCpuNsPerSecond: return {1e7, " %"};
    }
    return {};
}

// Draws the series on an axis that starts at 0, and the two medians of the worst one as dashes.
void draw_curve(const Curve& curve, RunSpan span, TimePlot& plot) {
    double highest = 1;
    for (const CurveSeries& series : curve.series) {
        for (const CurvePoint& point : series.points) {
            highest = std::max(highest, static_cast<double>(point.value));
        }
    }
    const Scale y{.high = 1.08 * highest, .from = plot.bottom, .to = plot.top};
    const AxisUnit unit = axis_unit(curve.unit, highest);
    plot.box(span.at(1, 2), span.end_ns, plot.top, plot.bottom, "r-failed r-shade");
    for (const double tick : linear_ticks(0, y.high / unit.size, 4)) {
        plot.y_tick(y.at(tick * unit.size), fmt::format("{:g}{}", tick, unit.suffix));
    }
    for (std::size_t i = 0; i < curve.series.size(); ++i) {
        std::vector<Point> line;
        for (const CurvePoint& point : curve.series[i].points) {
            line.push_back({plot.x(point.at_ns), y.at(static_cast<double>(point.value))});
        }
        plot.svg.path(line, system_class(i));
    }
    const Growth& growth = curve.worst().growth;
    for (std::uint64_t quarter = 2; growth.is_measured && quarter < 4; ++quarter) {
        const double level =
            y.at(static_cast<double>(quarter == 2 ? growth.median_before : growth.median_after));
        plot.svg.line({plot.x(span.at(quarter, 4)), level},
                      {plot.x(span.at(quarter + 1, 4)), level}, "r-start median");
    }
}

// Returns a legend with the numbers of each series.
std::string curve_legend(const Curve& curve) {
    std::string html = "<ul class=\"r-key\">";
    for (std::size_t i = 0; i < curve.series.size(); ++i) {
        const CurveSeries& series = curve.series[i];
        html += fmt::format("<li style=\"--paint: var(--{})\"><i></i><b>{}</b> {}</li>",
                            system_class(i), escape_xml(series.node),
                            escape_xml(growth_text(series.growth, curve.unit)));
    }
    return html + "</ul>\n";
}

Severity curve_severity(const Curve& curve, const ProofJudgement& judgement) {
    const CurveVerdict verdict = curve.worst().verdict;
    if (verdict == CurveVerdict::kFlat) return Severity::kPassed;
    const bool fails =
        verdict == CurveVerdict::kGrows && std::ranges::count(judgement.flat, curve.name) > 0;
    return fails ? Severity::kViolation : Severity::kUnproven;
}

}  // namespace

std::string curve_figures(const ProofRun& run) {
    if (run.judgement.curves.empty()) return "";
    std::string html = fmt::format(
        "<h2 class=\"r-heading\">{} over time</h2>\n"
        "<p>A curve is flat if it rises by no more than the allowed amount from the third quarter "
        "of the run to the fourth. These quarters are shaded, and the dashed lines are their "
        "medians. The small grey marks above a chart are restarts and other faults.</p>\n",
        escape_xml(run.system));
    const RunSpan span = load_span(run.history);
    for (const Curve& curve : run.judgement.curves) {
        const std::string title(curve.title);
        html += fmt::format(
            "<figure class=\"r-box\"><figcaption><b>{}</b>"
            "<span class=\"{}\" style=\"color: var(--tone); font-weight: 600\">{}</span>"
            "</figcaption>\n{}{}</figure>\n",
            escape_xml(title), severity_class(curve_severity(curve, run.judgement)),
            curve_verdict_label(curve, run.judgement),
            time_chart(run.history, title, kCurveHeight,
                       [&](TimePlot& plot) { draw_curve(curve, span, plot); }),
            curve_legend(curve));
    }
    return html;
}

}  // namespace walrus::harness
