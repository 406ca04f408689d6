#include "harness/resilience/losses/loss_table.h"

#include <fmt/format.h>

#include <algorithm>
#include <nlohmann/json.hpp>

#include "harness/driver/settings.h"
#include "harness/report/svg.h"
#include "harness/report/tables.h"
#include "harness/resilience/run_headline.h"

namespace walrus::harness {
namespace {

struct LossRow {
    std::string system;
    std::string durability;
    std::string version;
    std::vector<const LossCell*> cells;  // One for each column.  Null means that it was not run.
};

struct LossGrid {
    std::vector<std::string> faults;
    std::vector<LossRow> rows;
};

LossGrid arrange(const std::vector<LossCell>& cells) {
    LossGrid grid;
    for (const LossCell& cell : cells) {
        if (std::ranges::count(grid.faults, cell.fault) == 0) grid.faults.push_back(cell.fault);
    }
    for (const LossCell& cell : cells) {
        const auto column = std::ranges::find(grid.faults, cell.fault) - grid.faults.begin();
        // A second result for the same system and fault gets a row of its own.
        auto row = std::ranges::find_if(grid.rows, [&](const LossRow& each) {
            return each.system == cell.system && each.durability == cell.durability &&
                   each.cells[column] == nullptr;
        });
        if (row == grid.rows.end()) {
            row = grid.rows.insert(
                row, {cell.system, cell.durability, "", {grid.faults.size(), nullptr}});
        }
        if (row->version.empty()) row->version = cell.version;
        row->cells[column] = &cell;
    }
    std::ranges::stable_sort(grid.rows, {}, &LossRow::system);
    return grid;
}

std::string cell_text(const LossCell& cell) {
    if (!cell.is_counted) return cell.outcome;
    return fmt::format("lost {} of {}{}", format_count(cell.lost), format_count(cell.acknowledged),
                       cell.is_expected ? "" : " (!)");
}

std::string expectation_sentence(const std::vector<LossCell>& cells) {
    const auto expected = std::ranges::count(cells, true, &LossCell::is_expected);
    return fmt::format("{} of {} outcomes are as expected.", expected, cells.size());
}

std::string svg_label(int x, int y, std::string_view attributes, std::string_view text) {
    return fmt::format("<text x=\"{}\" y=\"{}\" {}>{}</text>\n", x, y, attributes,
                       escape_xml(text));
}

constexpr int kLossMargin = 16;
constexpr int kLossColumnWidth = 168;
constexpr int kLossRowHeight = 44;
constexpr int kLossLineHeight = 16;

std::string svg_cell(int x, int y, const LossCell* cell) {
    const int middle = x + kLossColumnWidth / 2;
    if (cell == nullptr)
        return svg_label(middle, y + 26, R"(text-anchor="middle" fill="#8c959f")", "not run");
    const char* fill = !cell->is_counted ? "#eaeef2" : cell->lost > 0 ? "#b42318" : "#d3f1dc";
    return fmt::format(R"(<rect x="{}" y="{}" width="{}" height="{}" rx="4" fill="{}"/>)", x + 2,
                       y + 2, kLossColumnWidth - 4, kLossRowHeight - 4, fill) +
           svg_label(middle, y + 26,
                     cell->is_counted && cell->lost > 0
                         ? R"(text-anchor="middle" fill="#fff" font-weight="bold")"
                         : R"(text-anchor="middle")",
                     cell_text(*cell));
}

}  // namespace

std::vector<LossCell> loss_cells(const ResilienceScenario& scenario, const ProofResult& result) {
    std::vector<LossCell> cells;
    if (scenario.fault_title.empty()) return cells;
    for (const SystemSpec& system : scenario.systems) {
        const SystemDetails& details = scenario.system_details.at(system.name);
        LossCell& cell = cells.emplace_back(
            LossCell{.system = details.title,
                     .durability = std::string(durability_name(durability_of(scenario, system))),
                     .fault = scenario.fault_title,
                     .source = details.source,
                     .outcome = "skipped"});
        const auto run = std::ranges::find(result.runs, system.name, &ProofRun::system);
        if (run == result.runs.end()) continue;
        cell.outcome = headline_of(*run).outcome;
        if (!is_judged(*run)) continue;
        const HistoryVerdict& verdict = run->judgement.verdict;
        cell.version = run->history.header.version;
        cell.acknowledged = verdict.acknowledged;
        cell.lost = verdict[AnomalyKind::kLostWrite].count;
        cell.is_counted = run->history.complete && verdict.unchecked == 0;
        cell.is_expected = run->judgement.outcome == ProofOutcome::kPassed;
    }
    return cells;
}

std::string loss_table_text(const std::vector<LossCell>& cells) {
    const LossGrid grid = arrange(cells);
    std::vector<std::vector<std::string>> lines = {{"system", "version", "durability class"}};
    lines[0].insert(lines[0].end(), grid.faults.begin(), grid.faults.end());
    for (const LossRow& row : grid.rows) {
        lines.push_back({row.system, row.version, row.durability});
        for (const LossCell* cell : row.cells) {
            lines.back().push_back(cell == nullptr ? "-" : cell_text(*cell));
        }
    }
    std::string text = "\nAcknowledged records lost:\n" + align_columns(lines, 3);
    for (const LossCell& cell : cells) {
        if (cell.is_expected) continue;
        text += fmt::format("  ! {}, {}: {}\n", cell.system, cell.fault, cell.outcome);
    }
    for (const LossCell& cell : cells) {
        if (cell.source.empty()) continue;
        text += fmt::format("  published for {}, {}: {}\n", cell.system, cell.fault, cell.source);
    }
    return text + expectation_sentence(cells) + "\n";
}

std::string loss_table_svg(const std::vector<LossCell>& cells) {
    constexpr int kCharacterWidth = 8;
    constexpr std::size_t kHeaderColumns = 19;
    const LossGrid grid = arrange(cells);
    std::size_t label_columns = 46;
    for (const LossRow& row : grid.rows) label_columns = std::max(label_columns, row.system.size());
    const int left = kLossMargin + static_cast<int>(label_columns) * kCharacterWidth;
    std::string body = svg_label(kLossMargin, 28, R"(font-size="17" font-weight="bold")",
                                 "Acknowledged records lost");
    int y = 48;
    int x = left;
    for (const std::string& fault : grid.faults) {
        int line_y = 12;
        for (const std::string& line : wrap_words(fault, kHeaderColumns)) {
            body += svg_label(x + kLossColumnWidth / 2, line_y += kLossLineHeight,
                              R"(text-anchor="middle" font-weight="bold")", line);
        }
        y = std::max(y, line_y + 10);
        x += kLossColumnWidth;
    }
    const int width = x + kLossMargin;
    for (const LossRow& row : grid.rows) {
        body += svg_label(kLossMargin, y + 19, R"(font-weight="bold")", row.system);
        body +=
            svg_label(kLossMargin, y + 35, R"(font-size="11" fill="#57606a")",
                      fmt::format("version {}, durability class {}",
                                  row.version.empty() ? "unknown" : row.version, row.durability));
        x = left;
        for (const LossCell* cell : row.cells)
            body += svg_cell(std::exchange(x, x + kLossColumnWidth), y, cell);
        y += kLossRowHeight;
    }
    body += svg_label(kLossMargin, y + 22, R"(font-size="12" fill="#57606a")",
                      expectation_sentence(cells));
    return fmt::format(
        "<svg xmlns=\"http://www.w3.org/2000/svg\" viewBox=\"0 0 {0} {1}\" width=\"{0}\" "
        "height=\"{1}\" role=\"img\" font-family=\"sans-serif\" font-size=\"13\" "
        "fill=\"#1f2328\">\n"
        "<title>Acknowledged records lost, by system and fault</title>\n"
        "<rect width=\"{0}\" height=\"{1}\" fill=\"#fff\"/>\n{2}</svg>\n",
        width, y + 36, body);
}

nlohmann::json loss_table_json(const std::vector<LossCell>& cells) {
    nlohmann::json list = nlohmann::json::array();
    for (const LossCell& cell : cells) {
        list.push_back({{"system", cell.system},
                        {"version", cell.version},
                        {"durability", cell.durability},
                        {"fault", cell.fault},
                        {"source", cell.source},
                        {"outcome", cell.outcome},
                        {"as_expected", cell.is_expected},
                        {"acknowledged", cell.acknowledged},
                        {"lost", cell.is_counted ? nlohmann::json(cell.lost) : nlohmann::json()}});
    }
    return {{"schema", "walrus.losses/v1"}, {"cells", list}};
}

}  // namespace walrus::harness
