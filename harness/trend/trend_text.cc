#include "harness/trend/trend_text.h"

#include <fmt/format.h>

#include <nlohmann/json.hpp>

#include "harness/report/summary.h"
#include "harness/report/tables.h"
#include "harness/trend/gate_trend_text.h"

namespace walrus::harness {
namespace {

constexpr std::size_t kLeftColumns = 3;

nlohmann::json json_of(const TrendLine& line) {
    nlohmann::json points = nlohmann::json::array();
    for (const TrendPoint& point : line.points) {
        points.push_back({{"run", point.run},
                          {"value", point.value},
                          {"lowest", point.lowest},
                          {"highest", point.highest}});
    }
    nlohmann::json changes = nlohmann::json::array();
    for (const ChangePoint& change : line.changes) {
        changes.push_back({{"run", line.points[change.first].run},
                           {"before", change.before},
                           {"after", change.after},
                           {"share", change.share()}});
    }
    return {{"system", line.system}, {"points", points}, {"changes", changes}};
}

const char* unit_of(const TrendRow& row) {
    if (row.by_latency) return "ns";
    return figure_unit(row.measure);
}

}  // namespace

std::string render_trends(const Trends& trends) {
    const std::string gate = render_gate_trends(trends.gate);
    if (trends.rows.empty() && !gate.empty()) return gate;
    std::vector<std::vector<std::string>> cells = {
        {"row", "class", "system", "runs", "latest", "at", "last change"}};
    for (const TrendRow& row : trends.rows) {
        for (const TrendLine& line : row.lines) {
            const TrendPoint& latest = line.points.back();
            cells.push_back({row.name, std::string(durability_name(row.durability)), line.system,
                             std::to_string(line.points.size()), row.text_of(latest.value),
                             trends.runs[latest.run].revision,
                             last_change_text(trends, row, line)});
        }
    }
    return gate + (gate.empty() ? "" : "\n") + align_columns(cells, kLeftColumns);
}

nlohmann::json trends_json(const Trends& trends) {
    nlohmann::json runs = nlohmann::json::array();
    for (const TrendRun& run : trends.runs) {
        runs.push_back(
            {{"bundle", run.bundle}, {"started_at", run.started_at}, {"revision", run.revision}});
    }
    nlohmann::json rows = nlohmann::json::array();
    for (const TrendRow& row : trends.rows) {
        nlohmann::json lines = nlohmann::json::array();
        for (const TrendLine& line : row.lines) lines.push_back(json_of(line));
        rows.push_back({{"name", row.name},
                        {"class", durability_name(row.durability)},
                        {"measure", measure_name(row.measure)},
                        {"workload", row.workload},
                        {"machine", row.machine},
                        {"unit", unit_of(row)},
                        {"more_is_better", row.more_is_better()},
                        {"lines", lines}});
    }
    return {{"schema", kTrendsSchema},
            {"runs", runs},
            {"rows", rows},
            {"gate", gate_trends_json(trends.gate)},
            {"left_out", trends.left_out}};
}

}  // namespace walrus::harness
