#include "harness/report/html.h"

#include <fmt/format.h>

#include <algorithm>
#include <map>
#include <numeric>

#include "harness/report/chart_common.h"
#include "harness/report/figures.h"
#include "harness/report/page_overview.h"
#include "harness/report/page_parts.h"
#include "harness/report/stream_table.h"
#include "harness/report/svg.h"
#include "harness/report/table_model.h"

namespace walrus::harness {
namespace {

HtmlCell cell_html(const RunResult& result, const Line& line, const Cell& cell,
                   const Column& column) {
    std::string classes = column.left ? "left" : "";
    if (column.compares) classes += " compares";
    if (cell.figure == "figure") classes += " figure";
    if (column.title == "verdict") {
        // A shorter tail and a longer median are neither.
        const bool mixed = line.p50_ratio.valid() && line.p50_judgement != line.judgement;
        classes += mixed                                  ? " quiet"
                   : line.judgement == Judgement::kFaster ? " faster"
                   : line.judgement == Judgement::kSlower ? " slower"
                                                          : " quiet";
    }
    std::string attributes;
    for (const Figure& figure : figures_of(line)) {
        if (figure.name != cell.figure) continue;
        const Mark mark = {.title = "",
                           .figure = figure_pointer(line, figure.name, result),
                           .source = figure.source};
        attributes = fmt::format("{} data-value=\"{}\" title=\"{} {}&#10;result.json {}\"",
                                 mark_attributes(mark), figure.value, figure.value, figure.unit,
                                 escape_xml(figure.source));
    }
    if (column.title == "verdict" && !line.no_verdict.empty()) {
        attributes = fmt::format(" title=\"{}\"", escape_xml(line.no_verdict));
    }
    return {.text = with_signs(cell.text),
            .classes = classes,
            .markup = column.title == "system" ? system_swatch(style_of(result, line.system)) : "",
            .attributes =
                fmt::format(" data-label=\"{}\"{}", escape_xml(column.full_title()), attributes)};
}

// Returns the indexes of the columns in the order of the page, where the verdict comes second so
// that it is visible without scrolling.
std::vector<std::size_t> column_order(const Table& table) {
    std::vector<std::size_t> order(table.columns.size());
    std::iota(order.begin(), order.end(), 0);
    if (table.columns.back().title == "verdict")
        std::rotate(order.begin() + 1, order.end() - 1, order.end());
    // The ratios of a Kafka workload would not fit, so they get a line of their own.
    while (table.is_stream && table.columns[order.back()].compares) order.pop_back();
    return order;
}

std::vector<HtmlRow> table_head(const Table& table, const std::vector<std::size_t>& order) {
    HtmlRow groups{.classes = "groups"};
    HtmlRow titles;
    for (const std::size_t i : order) {
        const Column& column = table.columns[i];
        titles.cells.push_back({column.title, column.left ? "left" : ""});
        if (groups.cells.empty() || groups.cells.back().text != column.group)
            groups.cells.push_back({.text = column.group, .columns = 0});
        ++groups.cells.back().columns;
    }
    return table.is_stream ? std::vector{groups, titles} : std::vector{titles};
}

std::string table_html(const RunResult& result, const Table& table) {
    const std::vector<std::size_t> order = column_order(table);
    std::vector<HtmlRow> rows;
    for (const TableLine& line : table.lines) {
        if (!line.heading.empty())
            rows.push_back({{{.text = line.heading, .columns = order.size()}}, "row-head"});
        HtmlRow& row = rows.emplace_back();
        for (const std::size_t i : order) {
            const Cell cell = i < line.cells.size() ? line.cells[i] : Cell{};
            row.cells.push_back(cell_html(result, *line.line, cell, table.columns[i]));
        }
        const std::string comparison = table.is_stream ? stream_comparison(*line.line) : "";
        if (comparison.empty()) continue;
        const HtmlCell ratios{
            .text = with_signs(comparison),
            .attributes = mark_attributes(mark_of(result, *line.line, "quotient", "")),
            .columns = order.size()};
        rows.push_back({{ratios}, "ratios"});
    }
    return fmt::format("<div class=\"card\">{}</div>\n",
                       html_table("results", table_head(table, order), rows));
}

std::string steps_html(const Table& table) {
    if (table.steps.empty()) return "";
    std::vector<HtmlRow> rows;
    for (const std::vector<std::string>& step : table.steps) {
        std::vector<HtmlCell>& cells = rows.emplace_back().cells;
        for (const std::string& text : step) {
            const std::string& title = table.steps.front()[cells.size()];
            cells.push_back({.text = with_signs(text),
                             .classes = cells.empty() ? "left" : "",
                             .attributes = fmt::format(" data-label=\"{}\"", escape_xml(title))});
        }
    }
    return fmt::format("<div class=\"card\" data-source=\"/rows/{}/systems\">{}</div>\n",
                       table.lines.front().line->row_index,
                       html_table("results", {rows.front()}, {rows.begin() + 1, rows.end()}));
}

std::string setups_html(const Table& table) {
    std::vector<std::string> settings = table.settings;
    for (std::string& setting : settings) setting = with_signs(setting);
    return html_details("Settings of each system", html_list("setups", settings));
}

std::string remarks_html(const Table& table) {
    if (table.remarks.empty()) return "";
    std::string text = "<ul class=\"remarks\">\n";
    for (const std::string& remark : table.remarks) {
        const bool alarm = remark.find("SAFETY") != std::string::npos;
        text += fmt::format("<li{}>{}</li>\n", alarm ? " class=\"alarm\"" : "", escape_xml(remark));
    }
    return text + "</ul>\n";
}

// Returns the lines of the table, grouped by row.
std::vector<std::vector<const Line*>> lines_by_row(const Table& table) {
    std::vector<std::vector<const Line*>> rows;
    for (const TableLine& entry : table.lines) {
        if (rows.empty() || rows.back().front()->row_index != entry.line->row_index) {
            rows.emplace_back();
        }
        rows.back().push_back(entry.line);
    }
    return rows;
}

std::string section_banner(const Table& table) {
    std::string text = fmt::format("<div class=\"banner\"><h2>{}</h2>",
                                   escape_xml(table.is_stream ? table.banner() : table.title()));
    if (!table.is_stream) {
        text += fmt::format("<span class=\"pill\">durability class {}</span><span>{}</span>",
                            durability_name(table.durability),
                            escape_xml(durability_meaning(table.durability)));
    }
    text += "</div>\n";
    for (const std::string& fact : table.facts) {
        text += "<p class=\"muted\">" + escape_xml(fact) + "</p>\n";
    }
    if (table.floor.empty()) return text;
    return text +
           fmt::format("<p class=\"muted\" data-figure=\"/floor\" data-source=\"/floor\">{}</p>\n",
                       escape_xml(with_signs(table.floor)));
}

std::string section(const RunResult& result, const Table& table) {
    std::string charts;
    // The first chart of the page has one ratio per row.  More ratios need a chart here.
    bool has_more_ratios = false;
    for (const std::vector<const Line*>& row : lines_by_row(table)) {
        charts += row_charts(result, row);
        const auto ratios =
            std::ranges::count_if(row, [](const Line* line) { return line->ratio.valid(); });
        has_more_ratios = has_more_ratios || ratios > 1;
    }
    return fmt::format("<section class=\"class\" data-class=\"{}\">\n",
                       durability_name(table.durability)) +
           section_banner(table) + table_html(result, table) + steps_html(table) +
           remarks_html(table) +
           html_details("What limited each measurement", html_list("limits", table.limits)) +
           html_details("Charts", wide_chart(has_more_ratios ? ratio_chart(result, table) : "") +
                                      wide_chart(flush_chart(result, table)) +
                                      chart_panels(charts)) +
           setups_html(table) + "</section>\n";
}

std::string settings_html(const std::string& title, const Settings& settings,
                          const std::string& source) {
    std::vector<HtmlRow> rows;
    for (const auto& [name, value] : settings)
        rows.push_back({.cells = {{name, "left muted"}, {value, "left"}}});
    return fmt::format("<details data-source=\"{}\"><summary>{}</summary>{}</details>\n",
                       escape_xml(source), escape_xml(title), html_table("", {}, rows));
}

// The live settings of each system, once per different set.
std::string configurations(const RunResult& result) {
    std::string text;
    std::map<std::string, std::vector<Settings>> shown;
    for (std::size_t row = 0; row < result.rows.size(); ++row) {
        const RowResult& measured = result.rows[row];
        for (std::size_t i = 0; i < measured.systems.size(); ++i) {
            const SystemResult& system = measured.systems[i];
            const auto first = std::ranges::find_if(system.repetitions, &Repetition::measured);
            if (first == system.repetitions.end()) continue;
            std::vector<Settings>& known = shown[system.system];
            if (std::ranges::find(known, first->write.effective_config) != known.end()) continue;
            known.push_back(first->write.effective_config);
            text += settings_html(
                fmt::format("{}, durability class {}: {}", system.system,
                            durability_name(measured.row.durability), first->write.version),
                first->write.effective_config,
                fmt::format("/rows/{}/systems/{}/repetitions/{}/write/effective_config", row, i,
                            first - system.repetitions.begin()));
        }
    }
    return text;
}

constexpr const char* kGlossary = R"(<details><summary>Terms on this page</summary><dl>
<dt>durability class</dt><dd>What an acknowledged record survives. With class <code>process</code>,
it survives a crash of the process, but not a power cut. With class <code>disk</code>, it was synced
to disk before the acknowledgement. Systems are compared only within one class.</dd>
<dt>measurement window</dt><dd>The time that counts in one repetition, after the warm-up.</dd>
<dt>produce latency</dt><dd>The time from sending a record to its acknowledgement.</dd>
<dt>end-to-end latency</dt><dd>The time from sending a record until a consumer receives it.</dd>
<dt>ratio</dt><dd>How many times better a system is than the baseline. Below 1, it is worse.</dd>
<dt>min/max</dt><dd>The lowest and the highest repetition, relative to the median.</dd>
<dt>p50/disk sync</dt><dd>The median latency divided by the time of one synced write on the same
disk. A system that syncs cannot be much below 1.</dd>
<dt>flushes/append</dt><dd>Disk cache flushes per append, as counted by the kernel.</dd>
</dl></details>
)";

std::string foot(const RunResult& result, const std::vector<Line>& lines) {
    std::string text =
        "<section class=\"class\">\n<div class=\"banner\"><h2>Terms, host and "
        "configuration</h2></div>\n";
    text += kGlossary;
    text += settings_html("Machine", result.host, "/host") + configurations(result);
    text += "</section>\n<footer>\n";
    for (const std::string& sentence : closing_sentences(result, lines)) {
        text += "<p>" + escape_xml(sentence) + "</p>\n";
    }
    return text + fmt::format(
                      "<p>Hover over a number to see its source in <code>result.json</code>. "
                      "<code>walrus-harness verify</code> recomputes every number on this "
                      "page.</p>\n<p>Run <code>{}</code>: <code>{}</code></p>\n</footer>\n",
                      escape_xml(result.uuid), escape_xml(result.command_line));
}

}  // namespace

std::string render_html(const RunResult& result, const std::vector<Line>& lines) {
    std::string text = page_overview(result, lines);
    for (const Table& table : make_tables(result, lines)) text += section(result, table);
    return html_page(result.scenario.title, text + foot(result, lines));
}

}  // namespace walrus::harness
