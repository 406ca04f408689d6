#include "harness/report/tables.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "harness/report/escape.h"
#include "harness/report/expectations.h"
#include "harness/report/opening.h"
#include "harness/report/search_table.h"
#include "harness/report/stream_table.h"
#include "harness/report/table_model.h"

namespace walrus::harness {
namespace {

// Every line of the same system column width, with the row's name as a heading above its systems.
std::string table_text(const Table& table) {
    std::vector<std::size_t> widths;
    for (const Column& column : table.columns) widths.push_back(column.title.size());
    widths[0] = 0;
    for (const TableLine& line : table.lines) {
        for (std::size_t i = 0; i < line.cells.size(); ++i) {
            widths[i] = std::max(widths[i], line.cells[i].text.size());
        }
    }
    const auto laid_out = [&](auto text_of) {
        std::string text = "   ";
        for (std::size_t i = 0; i < table.columns.size(); ++i) {
            text += table.columns[i].left ? fmt::format(" {:<{}} ", text_of(i), widths[i])
                                          : fmt::format("  {:>{}}", text_of(i), widths[i]);
        }
        text.erase(text.find_last_not_of(' ') + 1);
        return text + "\n";
    };
    std::string text =
        laid_out([&](std::size_t i) { return i == 0 ? "" : table.columns[i].title; });
    for (const TableLine& line : table.lines) {
        if (!line.heading.empty()) text += "  " + line.heading + "\n";
        text += laid_out([&](std::size_t i) {
            return i < line.cells.size() ? line.cells[i].text : std::string();
        });
    }
    return text;
}

std::string results_markdown(const Table& table) {
    const bool has_headings = !table.lines.front().heading.empty();
    std::vector<std::vector<std::string>> rows(1);
    if (has_headings) rows[0].emplace_back("workload");
    std::string alignment = has_headings ? "l" : "";
    for (const Column& column : table.columns) {
        rows[0].push_back(column.full_title());
        alignment += column.left ? 'l' : 'r';
    }
    for (const TableLine& line : table.lines) {
        std::vector<std::string>& row = rows.emplace_back(has_headings ? 1U : 0U, line.heading);
        for (const Cell& cell : line.cells) row.push_back(cell.text);
    }
    return markdown_table(rows, alignment);
}

std::string markdown_items(const std::vector<std::string>& items) {
    std::string text;
    for (const std::string& item : items) text += "- " + markdown_text(item) + "\n";
    return text;
}

constexpr std::size_t kTerminalColumns = 120;

// Returns `text` as lines that fit the terminal.  The first line starts with `prefix`.
std::string paragraph(std::string prefix, const std::string& text) {
    std::string lines;
    for (const std::string& line : wrap_words(text, kTerminalColumns - prefix.size())) {
        lines += prefix + line + "\n";
        prefix.assign(prefix.size(), ' ');
    }
    return lines;
}

// Returns the width of each column that the terminal shows of a Kafka workload.  The ratios and
// the verdict would not fit, so they get a line of their own.
std::vector<std::size_t> stream_widths(const Table& table) {
    std::vector<std::size_t> widths;
    std::size_t group_width = 0;
    for (std::size_t i = 0; i < table.columns.size() && !table.columns[i].compares; ++i) {
        const Column& column = table.columns[i];
        std::size_t width = column.title.size();
        for (const TableLine& line : table.lines) {
            if (i < line.cells.size()) width = std::max(width, line.cells[i].text.size());
        }
        if (i == 0 || table.columns[i - 1].group != column.group) group_width = 0;
        const bool ends_group =
            i + 1 == table.columns.size() || table.columns[i + 1].group != column.group;
        if (ends_group && group_width + width < column.group.size()) {
            width = column.group.size() - group_width;
        }
        group_width += width + 2;
        widths.push_back(width);
    }
    // A system name that is too long gets a line of its own.
    std::size_t others = 2;
    for (std::size_t i = 1; i < widths.size(); ++i) others += widths[i] + 2;
    const std::size_t space = kTerminalColumns - std::min(kTerminalColumns, others);
    if (!table.columns[0].left) return widths;
    widths[0] = table.columns[0].title.size();
    for (const TableLine& line : table.lines) {
        const std::size_t name = line.cells[0].text.size();
        if (name <= space) widths[0] = std::max(widths[0], name);
    }
    return widths;
}

// Returns the line above the column titles, with each group's heading centred over its columns.
std::string group_headings(const Table& table, const std::vector<std::size_t>& widths) {
    std::string text;
    for (std::size_t i = 0; i < widths.size();) {
        const std::string& group = table.columns[i].group;
        std::size_t width = widths[i];
        for (++i; i < widths.size() && table.columns[i].group == group; ++i) width += widths[i] + 2;
        const bool is_ruled = !group.empty() && width >= group.size() + 4;
        text += is_ruled ? fmt::format("  {:-^{}}", " " + group + " ", width)
                         : fmt::format("  {:>{}}", group, width);
    }
    text.erase(text.find_last_not_of(' ') + 1);
    return text + "\n";
}

std::string stream_table_text(const Table& table) {
    const std::vector<std::size_t> widths = stream_widths(table);
    const auto laid_out = [&](const std::vector<Cell>& cells) {
        std::string text;
        for (std::size_t i = 0; i < std::min(cells.size(), widths.size()); ++i) {
            const std::string& cell = cells[i].text;
            text += table.columns[i].left ? fmt::format("  {:<{}}", cell, widths[i])
                                          : fmt::format("  {:>{}}", cell, widths[i]);
            if (cell.size() > widths[i]) text += "\n" + std::string(widths[i] + 2, ' ');
        }
        text.erase(text.find_last_not_of(' ') + 1);
        return text + "\n";
    };
    std::vector<Cell> titles;
    for (const Column& column : table.columns) titles.push_back({column.title, ""});
    std::string text;
    for (const std::string& fact : table.facts) text += paragraph("", fact);
    text += "\n" + group_headings(table, widths) + laid_out(titles);
    std::string comparisons;
    for (const TableLine& line : table.lines) {
        if (!line.heading.empty()) text += std::exchange(comparisons, "") + line.heading + "\n";
        text += laid_out(line.cells);
        const std::string comparison = stream_comparison(*line.line);
        if (!comparison.empty()) comparisons += paragraph("  > ", comparison);
    }
    return text + comparisons + "\n";
}

std::string expectations_text(const std::vector<ExpectationOutcome>& outcomes) {
    if (outcomes.empty()) return "";
    std::vector<std::vector<std::string>> rows;
    rows.reserve(outcomes.size());
    for (const ExpectationOutcome& outcome : outcomes) {
        rows.push_back({outcome.met ? "met" : "MISSED", " " + outcome.expectation,
                        " " + outcome.measured, " " + outcome.row + " / " + outcome.system});
    }
    return fmt::format("\n{}:\n{}", expectations_summary(outcomes),
                       align_columns(rows, rows.front().size()));
}

std::string expectations_markdown(const std::vector<ExpectationOutcome>& outcomes) {
    if (outcomes.empty()) return "";
    std::vector<std::vector<std::string>> rows = {
        {"outcome", "expectation", "measured", "workload", "system"}};
    for (const ExpectationOutcome& outcome : outcomes) {
        rows.push_back({outcome.met ? "met" : "MISSED", outcome.expectation, outcome.measured,
                        outcome.row, outcome.system});
    }
    return fmt::format("\n### {}\n\n{}", expectations_summary(outcomes),
                       markdown_table(rows, "llrll"));
}

}  // namespace

std::vector<std::string> wrap_words(std::string_view text, std::size_t width) {
    std::vector<std::string> lines;
    while (text.size() > width) {
        std::size_t end = text.rfind(' ', width);
        const bool splits_word = end == std::string_view::npos || end == 0;
        if (splits_word) end = width;
        // A continuation byte of UTF-8 stays with the start of its character.
        while (end > 1 && (static_cast<unsigned char>(text[end]) & 0xC0U) == 0x80U) --end;
        lines.emplace_back(text.substr(0, end));
        text.remove_prefix(splits_word ? end : end + 1);
    }
    if (!text.empty()) lines.emplace_back(text);
    return lines;
}

std::string align_columns(const std::vector<std::vector<std::string>>& rows,
                          std::size_t left_columns) {
    std::vector<std::size_t> widths;
    for (const auto& row : rows) {
        widths.resize(std::max(widths.size(), row.size()));
        for (std::size_t i = 0; i < row.size(); ++i) widths[i] = std::max(widths[i], row[i].size());
    }
    std::string text;
    for (const auto& row : rows) {
        std::string line = " ";
        for (std::size_t i = 0; i < row.size(); ++i) {
            line += i < left_columns ? fmt::format(" {:<{}}", row[i], widths[i])
                                     : fmt::format("  {:>{}}", row[i], widths[i]);
        }
        line.erase(line.find_last_not_of(' ') + 1);
        text += line + "\n";
    }
    return text;
}

std::string render_tables(const RunResult& result, const std::vector<Line>& lines) {
    std::string text = fmt::format("\n{}\n", result.scenario.title);
    const Opening opening = opening_of(result, lines);
    for (const std::string& sentence : opening.results) text += paragraph("  ", sentence);
    for (const std::string& sentence : opening.limits) text += paragraph("  * ", sentence);
    for (const Table& table : make_tables(result, lines)) {
        const std::string banner = table.banner();
        text += fmt::format("\n{}\n{}\n", banner, std::string(banner.size(), '='));
        if (!table.floor.empty()) text += table.floor + "\n";
        text += table.is_stream ? stream_table_text(table) : table_text(table);
        if (!table.steps.empty()) {
            text += "\n" + align_columns(table.steps, 1);
            for (const std::string& fact : table.facts) text += paragraph("  ", fact);
        }
        for (const std::string& setting : table.settings) {
            text += table.is_stream ? paragraph("  = ", setting) : "  = " + setting + "\n";
        }
        for (const std::string& limit : table.limits) text += paragraph("  * ", limit);
        for (const std::string& remark : table.remarks) text += "  ! " + remark + "\n";
    }
    text += search_tables_text(result);
    text += expectations_text(check_expectations(result, lines)) + "\n";
    for (const std::string& sentence : closing_sentences(result, lines)) text += sentence + "\n";
    return text;
}

std::string render_markdown(const RunResult& result, const std::vector<Line>& lines) {
    std::string text = fmt::format("## {}\n\n", markdown_text(result.scenario.title));
    const Opening opening = opening_of(result, lines);
    text += markdown_items(opening.results) + markdown_items(opening.limits);
    for (const Table& table : make_tables(result, lines)) {
        text += fmt::format("\n### {}\n\n", table.banner());
        if (!table.floor.empty()) text += table.floor + "\n\n";
        for (const std::string& fact : table.facts) text += markdown_text(fact) + "\n\n";
        text += results_markdown(table);
        if (!table.steps.empty()) text += "\n" + markdown_table(table.steps, "l");
        if (!table.settings.empty() || !table.remarks.empty()) text += "\n";
        text += markdown_items(table.settings);
        for (const std::string& remark : table.remarks) {
            text += "- :warning: " + markdown_text(remark) + "\n";
        }
        if (table.limits.empty()) continue;
        text += fmt::format(
            "\n<details><summary>What limited each measurement</summary>\n\n{}\n</details>\n",
            markdown_items(table.limits));
    }
    text += search_tables_markdown(result);
    text += expectations_markdown(check_expectations(result, lines)) + "\n";
    for (const std::string& sentence : closing_sentences(result, lines)) {
        text += markdown_text(sentence) + "\n";
    }
    return text;
}

}  // namespace walrus::harness
