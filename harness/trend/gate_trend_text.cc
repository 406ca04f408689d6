#include "harness/trend/gate_trend_text.h"

#include <fmt/format.h>

#include <algorithm>
#include <cmath>
#include <nlohmann/json.hpp>

#include "harness/report/chart_common.h"
#include "harness/report/page_parts.h"
#include "harness/report/svg.h"
#include "harness/report/tables.h"

namespace walrus::harness {
namespace {

using TextTable = std::vector<std::vector<std::string>>;

constexpr double kErrorsToBound = 1.96;
// A longer chart has a symbol only at the ends of its changes.
constexpr std::size_t kMaxSymbols = 120;
// More labels would overlap.  The table lists every change.
constexpr std::size_t kMaxLabels = 4;
// The axis covers at least this share on both sides of zero, so that noise looks small.
constexpr double kMinAxisShare = 0.1;

constexpr const char* kGateMethod =
    "Each gate run measures two commits on one host, and the charts join these ratios. A step or a "
    "drift is marked if it exceeds the row's threshold and its noise. Without an anchor, the "
    "errors "
    "of the ratios add up, so an unmarked line can wander. A line is broken where no result "
    "connects two commits.";

std::string share_text(double log_ratio) {
    const double rounded = std::round(std::expm1(log_ratio) * 1000) / 10;
    return fmt::format("{:+.1f} %", rounded == 0 ? 0.0 : rounded);
}

double bound_of(const ChainChange& change, double side) {
    return std::expm1(change.log_ratio + side * kErrorsToBound * change.error);
}

const char* kind_of(const ChainChange& change) {
    return change.to == change.from + 1 ? "step" : "drift";
}

std::string commit_text(const TrendCommit& commit) {
    return commit.subject.empty() ? commit.id : fmt::format("{} {}", commit.id, commit.subject);
}

// Returns the commit of a step, or the range of commits in which the change lies.
std::string place_of(const GateTrends& trends, const GateTrendRow& row, const ChainChange& change) {
    const std::size_t count =
        row.chain.points[change.to].position - row.chain.points[change.from].position;
    const TrendCommit& last = trends.commit_at(row, change.to);
    if (count == 1 && trends.has_all_commits) return commit_text(last);
    return fmt::format("{}..{}{}", trends.commit_at(row, change.from).id, last.id,
                       trends.has_all_commits ? fmt::format(" ({} commits)", count) : "");
}

TextTable changes_table(const GateTrends& trends) {
    TextTable table = {{"changed row", "verdict", "change [95 %]", "kind", "commits"}};
    for (const GateTrendRow& row : trends.rows) {
        for (const ChainChange& change : row.chain.changes) {
            table.push_back({row.name, row.is_loss(change) ? "regressed" : "improved",
                             fmt::format("{} [{:+.0f}, {:+.0f}]", share_text(change.log_ratio),
                                         bound_of(change, -1) * 100, bound_of(change, 1) * 100),
                             kind_of(change), place_of(trends, row, change)});
        }
    }
    return table;
}

TextTable rows_table(const GateTrends& trends) {
    TextTable table = {{"row", "commits", "latest", "at", "changes"}};
    for (const GateTrendRow& row : trends.rows) {
        const std::size_t points = row.chain.points.size();
        table.push_back({row.name, std::to_string(points), row.latest,
                         trends.commit_at(row, points - 1).id,
                         std::to_string(row.chain.changes.size())});
    }
    return table;
}

std::string table_card(const TextTable& table) {
    std::vector<HtmlRow> rows;
    for (const auto& texts : table) {
        HtmlRow& row = rows.emplace_back();
        for (const std::string& text : texts) {
            const bool is_verdict = row.cells.size() == 1;
            row.cells.push_back({text, is_verdict && text == "regressed"  ? "left slower"
                                       : is_verdict && text == "improved" ? "left faster"
                                                                          : "left"});
        }
    }
    return fmt::format("<div class=\"card\">{}</div>\n",
                       html_table("", {rows.front()}, {rows.begin() + 1, rows.end()}));
}

// Draws the axes of a row's chart, and returns the place of each point.
std::vector<Point> draw_commit_axes(const GateTrends& trends, const GateTrendRow& row, Svg& svg) {
    const std::vector<ChainPoint>& points = row.chain.points;
    const auto [lowest, highest] = std::ranges::minmax(points, {}, &ChainPoint::level);
    const double low = std::min(std::expm1(lowest.level), -kMinAxisShare);
    const double high = std::max(std::expm1(highest.level), kMinAxisShare);
    const Scale y{.low = low - 0.05 * (high - low),
                  .high = high + 0.15 * (high - low),
                  .from = kPanelBottom,
                  .to = kPanelTop};
    const Scale x{.low = static_cast<double>(points.front().position) - 0.5,
                  .high = static_cast<double>(points.back().position) + 0.5,
                  .from = kPanelLeft,
                  .to = kPanelRight};
    svg.line({kPanelLeft, kPanelBottom}, {kPanelRight, kPanelBottom}, "frame");
    for (const double tick : linear_ticks(y.low, y.high, 6)) {
        svg.line({kPanelLeft, y.at(tick)}, {kPanelRight, y.at(tick)}, tick == 0 ? "frame" : "grid");
        svg.text({kPanelLeft - 6, y.at(tick) + 4}, "end", "tick",
                 tick == 0 ? "0" : fmt::format("{:+.0f} %", tick * 100));
    }
    svg.text({kPanelLeft, kPanelBottom + 16}, "start", "tick", trends.commit_at(row, 0).id);
    svg.text({kPanelRight, kPanelBottom + 16}, "end", "tick",
             trends.commit_at(row, points.size() - 1).id);
    svg.text({(kPanelLeft + kPanelRight) / 2, kPanelHeight - 4}, "middle", "axis",
             "commits, oldest first");
    std::vector<Point> places(points.size());
    std::ranges::transform(points, places.begin(), [&](const ChainPoint& point) {
        return Point{x.at(static_cast<double>(point.position)), y.at(std::expm1(point.level))};
    });
    return places;
}

std::string commit_chart(const GateTrends& trends, const GateTrendRow& row) {
    Svg svg(kPanelWidth, kPanelHeight, row.name);
    const std::vector<Point> places = draw_commit_axes(trends, row, svg);
    const auto draw_symbol = [&](std::size_t point, std::size_t style) {
        svg.symbol(places[point], style,
                   {.title = fmt::format("{}\n{}", share_text(row.chain.points[point].level),
                                         commit_text(trends.commit_at(row, point)))});
    };
    std::vector<Point> curve;
    for (std::size_t i = 0; i < places.size(); ++i) {
        curve.push_back(places[i]);
        if (i + 1 < places.size() && !row.chain.points[i + 1].follows_gap) continue;
        svg.path(curve, "curve " + system_class(0));
        curve.clear();
    }
    for (std::size_t i = 0; places.size() <= kMaxSymbols && i < places.size(); ++i)
        draw_symbol(i, 0);
    for (std::size_t i = 0; i < row.chain.changes.size(); ++i) {
        const ChainChange& change = row.chain.changes[i];
        const std::size_t style = row.is_loss(change) ? 1 : 2;
        svg.path({places.begin() + static_cast<std::ptrdiff_t>(change.from),
                  places.begin() + static_cast<std::ptrdiff_t>(change.to + 1)},
                 "curve " + system_class(style));
        const bool marks_all = places.size() <= kMaxSymbols;
        for (std::size_t point = marks_all ? change.from + 1 : change.to; point <= change.to;
             ++point)
            draw_symbol(point, style);
        if (row.chain.changes.size() > kMaxLabels) continue;
        const double x = std::clamp((places[change.from].x + places[change.to].x) / 2,
                                    kPanelLeft + 45, kPanelRight - 45);
        svg.text({x, kPanelTop + 6 + 13 * static_cast<double>(i % 2)}, "middle", "label",
                 fmt::format("{} {}", kind_of(change), share_text(change.log_ratio)),
                 {.title = place_of(trends, row, change)});
    }
    return chart_figure(row.name,
                        fmt::format("{} since the first commit, {} is better; {}",
                                    row.lower_is_better ? "change" : "performance",
                                    row.lower_is_better ? "lower" : "higher", row.workload),
                        svg.finish());
}

}  // namespace

std::string render_gate_trends(const GateTrends& trends) {
    if (trends.rows.empty()) return "";
    const TextTable changes = changes_table(trends);
    const TextTable rows = rows_table(trends);
    const std::size_t count = changes.size() - 1;
    std::string text =
        fmt::format("{} {} in {} gate {}\n\n", count, count == 1 ? "change" : "changes",
                    trends.results, trends.results == 1 ? "result" : "results");
    if (count > 0) text += align_columns(changes, changes.front().size()) + "\n";
    return text + align_columns(rows, rows.front().size());
}

nlohmann::json gate_trends_json(const GateTrends& trends) {
    nlohmann::json rows = nlohmann::json::array();
    for (const GateTrendRow& row : trends.rows) {
        nlohmann::json points = nlohmann::json::array();
        for (const ChainPoint& point : row.chain.points) {
            const TrendCommit& commit = trends.commits[point.position];
            points.push_back({{"revision", commit.id},
                              {"subject", commit.subject},
                              {"ratio", std::exp(point.level)},
                              {"follows_gap", point.follows_gap}});
        }
        nlohmann::json changes = nlohmann::json::array();
        for (const ChainChange& change : row.chain.changes) {
            changes.push_back({{"kind", kind_of(change)},
                               {"from", trends.commit_at(row, change.from).id},
                               {"to", trends.commit_at(row, change.to).id},
                               {"share", std::expm1(change.log_ratio)},
                               {"low", bound_of(change, -1)},
                               {"high", bound_of(change, 1)},
                               {"regressed", row.is_loss(change)}});
        }
        rows.push_back({{"id", row.id},
                        {"name", row.name},
                        {"workload", row.workload},
                        {"more_is_better", !row.lower_is_better},
                        {"latest", row.latest},
                        {"points", points},
                        {"changes", changes}});
    }
    return {{"results", trends.results}, {"rows", rows}};
}

std::string gate_trends_section(const GateTrends& trends) {
    if (trends.rows.empty()) return "";
    std::string text =
        "<section class=\"class\">\n<div class=\"banner\"><h2>Gate results</h2><span>in the order "
        "of the commits</span></div>\n";
    if (const TextTable changes = changes_table(trends); changes.size() > 1)
        text += table_card(changes);
    std::string charts;
    for (const GateTrendRow& row : trends.rows) charts += commit_chart(trends, row);
    return fmt::format("{}{}{}<p class=\"muted\">{}</p>\n</section>\n", text, chart_panels(charts),
                       table_card(rows_table(trends)), escape_xml(kGateMethod));
}

}  // namespace walrus::harness
