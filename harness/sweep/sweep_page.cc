// The page of a sweep: the answer, one chart and one table.
#include <fmt/format.h>

#include <algorithm>
#include <iterator>

#include "harness/driver/settings.h"
#include "harness/report/chart_common.h"
#include "harness/report/page_parts.h"
#include "harness/sweep/sweep_report.h"

namespace walrus::harness {
namespace {

constexpr double kSweepChartWidth = 1'100;
constexpr double kMinPlotWidth = 500;
constexpr double kValueLabelWidth = 150;
constexpr double kSweepChartTop = 30;
constexpr double kLaneHeight = 17;
constexpr double kCombinationGap = 8;
constexpr double kCharacterWidth = 7.5;
constexpr std::size_t kMaxLabelCharacters = 28;
constexpr double kLogarithmicSpread = 30;

constexpr std::string_view kSweepStyle = R"css(
.sweep-answers { margin: 10px 0; padding: 0; list-style: none; font-size: 17px; }
.sweep-answers li { margin: 6px 0; }
.sweep-answers li, footer { overflow-wrap: anywhere; }
.sweep-chart svg { min-width: 760px; }
.sweep-chart svg .stem { stroke-width: 2; opacity: 0.3; }
.sweep-chart svg .range { stroke-width: 9; stroke-linecap: butt; opacity: 0.55; }
.sweep th, .sweep td { padding-left: 9px; padding-right: 9px; }
)css";

// Returns `text` cut to the length of a label, and never inside a UTF-8 sequence.
std::string chart_label(std::string text) {
    if (text.size() <= kMaxLabelCharacters) return text;
    std::size_t end = kMaxLabelCharacters - 1;
    while (end > 0 && (static_cast<unsigned char>(text[end]) & 0xc0) == 0x80) --end;
    text.resize(end);
    return text + "\u2026";
}

// Returns the number of systems.  Every combination has the same systems, in the same order.
std::size_t system_count(const SweepPlan& plan) {
    return static_cast<std::size_t>(
        std::ranges::count(plan.cells, plan.cells.front().values, &SweepCell::values));
}

// Returns the left edge of each parameter's column, of the systems' column, and of the plot.
std::vector<double> column_edges(const SweepPlan& plan) {
    std::vector<double> edges = {4};
    for (std::size_t column = 0; column <= plan.parameters.size(); ++column) {
        const bool is_system = column == plan.parameters.size();
        std::size_t longest = is_system ? 6 : plan.parameters[column].name.size();
        for (const SweepCell& cell : plan.cells)
            longest =
                std::max(longest, (is_system ? cell.system().name : cell.values[column]).size());
        edges.push_back(edges.back() + 16 +
                        kCharacterWidth *
                            static_cast<double>(std::min(longest, kMaxLabelCharacters)));
    }
    return edges;
}

Scale rate_scale(const Sweep& sweep, double from, double to) {
    std::vector<std::uint64_t> rates = {sweep.plan.target_per_s};
    for (const CellResult& result : sweep.results)
        rates.insert(rates.end(), {result.range.held_per_s, result.range.failed_per_s});
    std::erase(rates, 0);
    if (rates.empty()) return {.low = 0, .high = 1, .from = from, .to = to};
    const auto low = static_cast<double>(std::ranges::min(rates));
    const auto high = static_cast<double>(std::ranges::max(rates));
    const bool is_wide = high > kLogarithmicSpread * low;
    return {
        .low = is_wide ? low / 2 : 0, .high = high, .from = from, .to = to, .logarithmic = is_wide};
}

void draw_cell_range(const CellResult& result, std::size_t style, const Scale& x, double y,
                     Svg& svg) {
    if (!result.has_range()) {
        svg.text({x.from + 6, y + 4}, "start", "label",
                 std::string(cell_status_name(result.status)));
        return;
    }
    const RateRange& range = result.range;
    const double held = x.at(static_cast<double>(range.held_per_s));
    const double failed = std::max(held, x.at(static_cast<double>(range.failed_per_s)));
    svg.line({x.from, y}, {held, y}, "stem " + system_class(style));
    svg.line({held, y}, {failed, y}, "range " + system_class(style));
    if (range.held_per_s > 0) svg.symbol({held, y}, style, {.title = describe_cell(result)});
    const std::string rate = format_count(range.held_per_s);
    svg.text({failed + 10, y + 4}, "start", "value",
             range.held_per_s == 0     ? "none"
             : result.is_lower_bound() ? fmt::format("\u2265 {} ({})", rate, result.limited_by)
                                       : rate);
}

std::string sweep_chart(const Sweep& sweep) {
    const SweepPlan& plan = sweep.plan;
    const std::size_t systems = system_count(plan);
    const auto lane = [&](std::size_t index) {
        const std::size_t gaps = index / systems + 1;
        return kSweepChartTop + kLaneHeight * (static_cast<double>(index) + 0.5) +
               kCombinationGap * (static_cast<double>(gaps) - 0.5);
    };
    const double bottom = lane(plan.cells.size() - 1) + (kLaneHeight + kCombinationGap) / 2;
    const std::vector<double> edges = column_edges(plan);
    const double width = std::max(kSweepChartWidth, edges.back() + kMinPlotWidth);
    const Scale x = rate_scale(sweep, edges.back(), width - kValueLabelWidth);
    Svg svg(width, bottom + 40, sweep_title(sweep));
    for (const double tick :
         x.logarithmic ? logarithmic_ticks(x.low, x.high) : linear_ticks(0, x.high, 6)) {
        svg.line({x.at(tick), kSweepChartTop}, {x.at(tick), bottom}, "grid");
        svg.text({x.at(tick), bottom + 15}, "middle", "tick", short_count(tick));
    }
    svg.text({(x.from + x.to) / 2, bottom + 34}, "middle", "axis",
             x.logarithmic ? "records per second (logarithmic)" : "records per second");
    for (std::size_t p = 0; p < plan.parameters.size(); ++p)
        svg.text({edges[p], 20}, "start", "row-name", chart_label(plan.parameters[p].name));
    const double system_edge = edges[plan.parameters.size()];
    svg.text({system_edge, 20}, "start", "row-name", "system");
    for (std::size_t i = 0; i < plan.cells.size(); ++i) {
        if (i % systems == 0) {
            const double top = lane(i) - (kLaneHeight + kCombinationGap) / 2;
            svg.line({0, top}, {width, top}, "grid");
            for (std::size_t p = 0; p < plan.parameters.size(); ++p)
                svg.text({edges[p], lane(i) + 4}, "start", "value",
                         chart_label(plan.cells[i].values[p]));
        }
        svg.text({system_edge, lane(i) + 4}, "start", "label",
                 chart_label(plan.cells[i].system().name));
        draw_cell_range(sweep.results[i], i % systems, x, lane(i), svg);
    }
    if (plan.target_per_s > 0) {
        const double target = x.at(static_cast<double>(plan.target_per_s));
        svg.line({target, kSweepChartTop - 4}, {target, bottom}, "reference");
        svg.text({target, 20}, "middle", "label", "target");
    }
    return chart_figure("Range of each cell",
                        "The mark is the highest rate that held. The bar ends at the lowest rate "
                        "that failed.",
                        svg.finish());
}

std::string sweep_table_html(const Sweep& sweep, const SweepTable& table) {
    std::vector<HtmlRow> rows;
    for (const std::vector<std::string>& texts : table.rows) {
        HtmlRow& row = rows.emplace_back();
        for (std::size_t i = 0; i < texts.size(); ++i) {
            const char* classes = i < table.left_columns    ? "left"
                                  : i == table.left_columns ? "figure"
                                                            : "";
            row.cells.push_back({.text = texts[i], .classes = classes});
        }
    }
    for (std::size_t i = 0; i < sweep.results.size(); ++i) {
        if (sweep.results[i].status == CellStatus::kPending) continue;
        rows[i + 1].cells.front() = {
            .classes = "left",
            .markup = fmt::format("<a href=\"{}/report.html\">{}</a>", cell_path(i), i + 1)};
    }
    return html_table("sweep", {rows.front()}, {std::next(rows.begin()), rows.end()});
}

std::string list_html(std::string_view classes, const std::vector<std::string>& items) {
    std::string html = fmt::format("<ul class=\"{}\">\n", classes);
    for (const std::string& item : items) html += html_element("li", item) + "\n";
    return html + "</ul>\n";
}

}  // namespace

std::string render_sweep_page(const Sweep& sweep) {
    const SweepTable table = sweep_table(sweep);
    const std::string body = fmt::format(
        "<header>\n<div class=\"eyebrow\">walrus-harness sweep</div>\n{}\n{}</header>\n"
        "<div class=\"wide sweep-chart\">\n{}</div>\n<div class=\"card\">{}</div>\n{}"
        "<footer>\n<p>CPUs, CPU/GB and memory are those of all brokers together. A cell's number "
        "opens its report, which lists every step. <a href=\"sweep.csv\">sweep.csv</a> has the "
        "same "
        "results.</p>\n<p>{}</p>\n</footer>\n",
        html_element("h1", sweep_title(sweep)), list_html("sweep-answers", sweep_answers(sweep)),
        sweep_chart(sweep), sweep_table_html(sweep, table), list_html("remarks", table.remarks),
        html_element("code", sweep.plan.command_line));
    return html_page(sweep_title(sweep), body, kSweepStyle);
}

}  // namespace walrus::harness
