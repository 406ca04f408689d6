// The page of trends, made of the parts of report.html.
#include <fmt/format.h>

#include <algorithm>

#include "harness/driver/settings.h"
#include "harness/report/chart_common.h"
#include "harness/report/page_parts.h"
#include "harness/report/svg.h"
#include "harness/trend/gate_trend_text.h"
#include "harness/trend/trend_text.h"

namespace walrus::harness {
namespace {

constexpr double kHeadroom = 1.15;  // Above the largest value, for the names of changes.
constexpr std::size_t kTicks = 5;

constexpr const char* kMethod =
    "A change is marked where a rank test (Mann-Whitney) tells the runs before it from those after "
    "it, with at least three on either side and 5 % between their medians. Among forty runs "
    "without "
    "a change one is found at most once in twenty times. The test cannot know who changed: where "
    "another system of the row changed at the same place, it was perhaps the machine. Runs are "
    "joined only when row, workload, class and machine are the same.";

struct Axes {
    std::size_t first = 0;  // Runs.
    std::size_t last = 0;
    Scale x;
    Scale y;
};

Axes axes_of(const TrendRow& row) {
    std::size_t first = row.lines.front().points.front().run;
    std::size_t last = first;
    double highest = 0;
    for (const TrendLine& line : row.lines) {
        first = std::min(first, line.points.front().run);
        last = std::max(last, line.points.back().run);
        for (const TrendPoint& point : line.points) highest = std::max(highest, point.highest);
    }
    // A single run stands in the middle.
    const double room = first == last ? 1 : 0.3;
    return {.first = first,
            .last = last,
            .x = {.low = static_cast<double>(first) - room,
                  .high = static_cast<double>(last) + room,
                  .from = kPanelLeft,
                  .to = kPanelRight},
            .y = {.low = 0, .high = highest * kHeadroom, .from = kPanelBottom, .to = kPanelTop}};
}

void draw_axes(const Trends& trends, const TrendRow& row, const Axes& axes, Svg& svg) {
    svg.line({kPanelLeft, kPanelBottom}, {kPanelRight, kPanelBottom}, "frame");
    for (const double tick : linear_ticks(0, axes.y.high, kTicks)) {
        svg.line({kPanelLeft, axes.y.at(tick)}, {kPanelRight, axes.y.at(tick)}, "grid");
        const std::string text = row.by_latency                  ? with_signs(row.text_of(tick))
                                 : row.measure == Measure::kScan ? fmt::format("{:g}", tick / 1e9)
                                                                 : short_count(tick);
        svg.text({kPanelLeft - 6, axes.y.at(tick) + 4}, "end", "tick", tick == 0 ? "0" : text);
    }
    const auto run_text = [&](std::size_t place) {
        const TrendRun& run = trends.runs[place];
        return fmt::format("{}, {}", run.revision.substr(0, 12), run.started_at.substr(0, 10));
    };
    svg.text({kPanelLeft, kPanelBottom + 16}, "start", "tick", run_text(axes.first));
    if (axes.last > axes.first) {
        svg.text({kPanelRight, kPanelBottom + 16}, "end", "tick", run_text(axes.last));
    }
    svg.text({(kPanelLeft + kPanelRight) / 2, kPanelHeight - 4}, "middle", "axis",
             "runs, oldest first");
}

void draw_line(const Trends& trends, const TrendRow& row, std::size_t style, const Axes& axes,
               Svg& svg) {
    const TrendLine& line = row.lines[style];
    const auto x_of = [&](const TrendPoint& point) {
        return axes.x.at(static_cast<double>(point.run));
    };
    for (const ChangePoint& change : line.changes) {
        const double x =
            (x_of(line.points[change.first - 1]) + x_of(line.points[change.first])) / 2;
        svg.line({x, kPanelTop}, {x, kPanelBottom}, "reference");
        const double y = kPanelTop + 10 + 12 * static_cast<double>(style % 3);
        svg.text({x + 4, y}, "start", "label", fmt::format("{:+.0f} %", change.share() * 100),
                 {.title = fmt::format("{}: from {} to {}", line.system, row.text_of(change.before),
                                       row.text_of(change.after))});
    }
    std::vector<Point> middle;
    for (const TrendPoint& point : line.points) {
        const double x = x_of(point);
        svg.line({x, axes.y.at(point.lowest)}, {x, axes.y.at(point.highest)},
                 "thin " + system_class(style));
        middle.push_back({x, axes.y.at(point.value)});
    }
    svg.path(middle, "curve " + system_class(style));
    for (std::size_t i = 0; i < middle.size(); ++i) {
        const TrendPoint& point = line.points[i];
        const TrendRun& run = trends.runs[point.run];
        svg.symbol(middle[i], style,
                   {.title = fmt::format("{}: {} [{}-{}]\nrevision {}, {}\n{}", line.system,
                                         row.text_of(point.value), row.text_of(point.lowest),
                                         row.text_of(point.highest), run.revision, run.started_at,
                                         run.bundle)});
    }
}

std::string chart(const Trends& trends, const TrendRow& row) {
    Svg svg(kPanelWidth, kPanelHeight, row.name);
    const Axes axes = axes_of(row);
    draw_axes(trends, row, axes, svg);
    for (std::size_t i = 0; i < row.lines.size(); ++i) draw_line(trends, row, i, axes, svg);
    const char* what = row.by_latency                  ? "median latency"
                       : is_time(row.measure)          ? "seconds"
                       : row.measure == Measure::kScan ? "GB/s"
                                                       : "records per second";
    return chart_figure(class_title(row.name, row.durability),
                        fmt::format("{}; {}; {}", what, row.workload, row.machine), svg.finish());
}

std::string table(const Trends& trends, const std::vector<const TrendRow*>& rows) {
    const HtmlRow head{
        .cells = {
            {"system", "left"}, {"runs"}, {"latest"}, {"at", "left"}, {"last change", "left"}}};
    std::vector<HtmlRow> body;
    for (const TrendRow* row : rows) {
        body.push_back({{{.text = row->name, .columns = head.cells.size()}}, "row-head"});
        for (std::size_t i = 0; i < row->lines.size(); ++i) {
            const TrendLine& line = row->lines[i];
            const TrendPoint& latest = line.points.back();
            const TrendRun& run = trends.runs[latest.run];
            body.emplace_back().cells = {
                {.text = line.system, .classes = "left", .markup = system_swatch(i)},
                {std::to_string(line.points.size())},
                {with_signs(row->text_of(latest.value)), "figure"},
                {.classes = "left",
                 .markup = html_element("code", run.revision),
                 .attributes = fmt::format(" title=\"{}\"", escape_xml(run.bundle))},
                line.changes.empty()
                    ? HtmlCell{"none", "left quiet"}
                    : HtmlCell{last_change_text(trends, *row, line),
                               lost_lately(*row, line) ? "left slower" : "left faster"}};
        }
    }
    return fmt::format("<div class=\"card\">{}</div>\n", html_table("", {head}, body));
}

std::string section(const Trends& trends, const std::vector<const TrendRow*>& rows) {
    const Durability durability = rows.front()->durability;
    std::string text = fmt::format(
        "<section class=\"class\" data-class=\"{0}\">\n<div class=\"banner\"><h2>Durability class "
        "{0}</h2><span>{1}</span></div>\n",
        durability_name(durability), escape_xml(durability_meaning(durability)));
    text += table(trends, rows) + "<div class=\"panels\">\n";
    for (const TrendRow* row : rows) text += chart(trends, *row);
    return text + "</div>\n</section>\n";
}

std::string head(const Trends& trends) {
    std::size_t lines = trends.gate.rows.size(), changes = 0;
    for (const GateTrendRow& row : trends.gate.rows) changes += row.chain.changes.size();
    for (const TrendRow& row : trends.rows) {
        for (const TrendLine& line : row.lines) {
            ++lines;
            changes += line.changes.size();
        }
    }
    std::string text =
        "<header>\n<div class=\"eyebrow\">walrus-harness history</div>\n<h1>Benchmark results over "
        "time</h1>\n";
    if (!trends.runs.empty()) {
        text += fmt::format("<p class=\"muted\">{} to {}</p>\n",
                            escape_xml(trends.runs.front().started_at),
                            escape_xml(trends.runs.back().started_at));
    }
    text += "<ul class=\"facts\">\n";
    text += fact_tile(format_count(trends.runs.size() + trends.gate.results), "runs");
    text += fact_tile(format_count(lines), "rows and systems");
    text += fact_tile(format_count(changes), "changes");
    text += "</ul>\n";
    if (lines == 0) text += notice("There are no results to chart.", true);
    return text + "</header>\n";
}

std::string foot(const Trends& trends) {
    std::string text;
    if (!trends.left_out.empty()) {
        std::vector<HtmlRow> rows;
        for (const std::string& what : trends.left_out)
            rows.emplace_back().cells.push_back({what, "left"});
        text = fmt::format("<details><summary>Left out: {}</summary>{}</details>\n", rows.size(),
                           html_table("", {}, rows));
    }
    if (trends.rows.empty()) return text;
    return text + fmt::format("<footer>\n<p>{}</p>\n</footer>\n", kMethod);
}

}  // namespace

std::string render_trends_page(const Trends& trends) {
    std::string text = head(trends) + gate_trends_section(trends.gate);
    std::vector<const TrendRow*> rows;
    for (const TrendRow& row : trends.rows) {
        if (!rows.empty() && rows.front()->durability != row.durability) {
            text += section(trends, rows);
            rows.clear();
        }
        rows.push_back(&row);
    }
    if (!rows.empty()) text += section(trends, rows);
    return html_page("History of runs", text + foot(trends));
}

}  // namespace walrus::harness
