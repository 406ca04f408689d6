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

// The systems that ran under one fault.
struct LossPanel {
    std::string fault;
    std::vector<LossCell> cells;
};

std::vector<LossPanel> group_by_fault(const std::vector<LossCell>& cells) {
    std::vector<LossPanel> panels;
    for (const LossCell& cell : cells) {
        auto panel = std::ranges::find(panels, cell.fault, &LossPanel::fault);
        if (panel == panels.end()) panel = panels.insert(panel, {cell.fault, {}});
        panel->cells.push_back(cell);
    }
    return panels;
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

// Returns what a reader of the picture must know to interpret its counts.
std::string loss_caveats(const std::vector<LossCell>& cells) {
    constexpr std::uint64_t kShortRunRecords = 100'000;
    const bool are_short = std::ranges::all_of(
        cells, [](const LossCell& cell) { return cell.acknowledged < kShortRunRecords; });
    return fmt::format(
        "Each count comes from one {}run, so the counts do not rank the systems. The simulated "
        "disk has no write-back: a power cut discards everything that was not synced, while Linux "
        "writes data back after about 30 seconds. {}",
        are_short ? "short " : "", expectation_sentence(cells));
}

constexpr int kLossMargin = 16;
constexpr int kLossLabelWidth = 290;
constexpr int kLossCountWidth = 170;
constexpr int kLossPanelWidth = kLossLabelWidth + kLossCountWidth;
constexpr int kLossLineHeight = 16;

// A piece of the picture that grows downwards.
struct LossColumn {
    int x = 0;
    int y = 0;
    std::string svg = {};

    // Adds text below `y`, wrapped after `columns` characters.
    void add_text(const std::string& text, std::size_t columns, std::string_view attributes) {
        for (const std::string& line : wrap_words(text, columns)) {
            y += kLossLineHeight;
            svg += svg_label(x, y, attributes, line);
        }
    }
};

void draw_loss_row(const LossCell& cell, LossColumn& column) {
    const int top = column.y;
    column.add_text(cell.system, 40, "");
    column.add_text(
        fmt::format("{}, class {}", cell.version.empty() ? "unknown version" : cell.version,
                    cell.durability),
        44, R"(font-size="11" fill="#57606a")");
    const bool has_lost = cell.is_counted && cell.lost > 0;
    const int left = column.x + kLossLabelWidth;
    LossColumn count{.x = left + kLossCountWidth / 2, .y = top + 8};
    count.add_text(cell_text(cell), 20,
                   has_lost ? R"(text-anchor="middle" fill="#fff" font-weight="bold")"
                            : R"(text-anchor="middle")");
    column.y = std::max(column.y, count.y) + 7;
    const char* fill = has_lost ? "#b42318" : cell.is_counted ? "#d3f1dc" : "#eaeef2";
    column.svg += fmt::format(R"(<rect x="{}" y="{}" width="{}" height="{}" rx="4" fill="{}"/>{})",
                              left, top + 2, kLossCountWidth, column.y - top - 4, fill, count.svg);
}

void draw_loss_panel(const LossPanel& panel, LossColumn& column) {
    column.y += kLossMargin;
    column.add_text(panel.fault, 52, R"(font-size="14" font-weight="bold")");
    column.svg += fmt::format(R"(<path d="M{} {}h{}" stroke="#d0d7de"/>)", column.x, column.y + 7,
                              kLossPanelWidth);
    column.y += 10;
    for (const LossCell& cell : panel.cells) draw_loss_row(cell, column);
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
        cell.lost = verdict.lost_acknowledged();
        cell.is_counted = run->history.complete && verdict.unchecked == 0;
        cell.is_expected = run->judgement.outcome == ProofOutcome::kPassed;
    }
    return cells;
}

std::string loss_table_text(const std::vector<LossCell>& cells) {
    std::string text;
    for (const LossPanel& panel : group_by_fault(cells)) {
        std::vector<std::vector<std::string>> lines = {
            {"system", "version", "durability class", "acknowledged records"}};
        for (const LossCell& cell : panel.cells) {
            lines.push_back({cell.system, cell.version, cell.durability, cell_text(cell)});
        }
        text += fmt::format("\n{}:\n{}", panel.fault, align_columns(lines, 3));
    }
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
    LossColumn left{.x = kLossMargin, .y = 12};
    left.add_text("Acknowledged records lost", 40, R"(font-size="17" font-weight="bold")");
    LossColumn right{.x = kLossPanelWidth + 3 * kLossMargin, .y = left.y};
    for (const LossPanel& panel : group_by_fault(cells)) {
        draw_loss_panel(panel, left.y <= right.y ? left : right);
    }
    const int width = right.x + kLossPanelWidth + kLossMargin;
    left.y = std::max(left.y, right.y) + kLossMargin;
    left.add_text(loss_caveats(cells), 140, R"(font-size="12" fill="#57606a")");
    return svg_file(width, left.y + kLossMargin, "Acknowledged records lost, by system and fault",
                    left.svg + right.svg);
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
