#include "harness/report/run_summary.h"

#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <utility>
#include <vector>

#include "harness/driver/in_short.h"
#include "harness/driver/settings.h"
#include "harness/report/fair_ratios.h"
#include "harness/report/table_model.h"

namespace walrus::harness {
namespace {

constexpr std::size_t kSummaryColumns = 100;
constexpr std::size_t kSummarySystemWidth = 14;
constexpr std::size_t kSummaryOutcomeWidth = 32;

// The row, the durability class, the results of both systems, and the outcome.
using SummaryCells = std::array<std::string, 5>;

// Shortens `text` in the middle, because the names of related rows differ at either end.
std::string elided(const std::string& text, std::size_t width) {
    if (text.size() <= width) return text;
    std::size_t head = (width - 2) / 2;
    std::size_t tail = text.size() - (width - 2 - head);
    const auto is_inside_character = [&](std::size_t at) {
        return (static_cast<unsigned char>(text[at]) & 0xC0U) == 0x80U;
    };
    while (head > 0 && is_inside_character(head)) --head;
    while (is_inside_character(tail)) ++tail;
    return text.substr(0, head) + ".." + text.substr(tail);
}

// Returns the result that the row is judged by, with its unit.
std::string summary_result(const RunResult& result, const Line& line) {
    if (!has_results(line)) return why_no_results(line);
    if (is_judged_by_latency(result.rows[line.row_index].row)) {
        return "p99 " + format_duration(line.measure == Measure::kTail && line.read_p99_ns > 0
                                            ? line.read_p99_ns
                                            : line.p99_ns);
    }
    if (line.stream.enabled)
        return bounded_rate(line, short_number(line.bytes_per_s / 1e6)) + " MB/s";
    std::string text = bounded_rate(line, figure_text(line.measure, line.figure));
    if (is_time(line.measure)) return text;
    return text + (line.measure == Measure::kScan ? " GB/s" : "/s");
}

std::string summary_outcome(const std::vector<Line>& lines, const Line& line, const Line* base) {
    for (const Line& other : lines) {
        if (other.row_index == line.row_index && other.anomalies > 0) {
            return "SAFETY VIOLATION: " + other.system;
        }
    }
    if (!line.no_ratio.empty()) return line.no_ratio;
    if (!has_results(line) || (base != nullptr && !has_results(*base)))
        return "a result is missing";
    if (!line.ratio.valid()) return has_errors(line) ? "had errors" : "not compared";
    std::string text =
        fmt::format("{}x {}", short_number(line.ratio.value), judgement_name(line.judgement));
    if (line.p50_ratio.valid() && line.p50_judgement != line.judgement) {
        text += fmt::format(", p50 {}x", short_number(line.p50_ratio.value));
    }
    return text;
}

// Appends the rows of one run, with a heading wherever the systems change.  Returns true if it has
// marked a row for unequal acknowledgement quorums.
bool add_summary_rows(const FinishedRun& run, std::vector<SummaryCells>& table) {
    const std::vector<Line> lines = summarise(run.result);
    SummaryCells last_heading;
    bool has_mark = false;
    for (std::size_t index = 0; index < run.result.rows.size(); ++index) {
        const Row& row = run.result.rows[index].row;
        auto line = std::ranges::find_if(lines, [&](const Line& each) {
            return each.row_index == index &&
                   (each.system != row.baseline || !row.baseline_row.empty());
        });
        if (line == lines.end()) line = std::ranges::find(lines, index, &Line::row_index);
        if (line == lines.end()) continue;
        const Line* base = baseline_line(run.result, lines, *line);
        if (base == &*line) base = nullptr;
        const SummaryCells heading = {
            run.name, "durability", elided(line->system, kSummarySystemWidth),
            base == nullptr ? "" : elided(base->system, kSummarySystemWidth), "ratio"};
        if (std::exchange(last_heading, heading) != heading) table.push_back(heading);
        std::string durability(durability_name(row.durability));
        if (line->derived_class == kClassNotVerifiable) durability = "unverified";
        if (!has_results(*line)) durability = "-";
        if (!line->quorum_difference.empty()) {
            durability += "*";
            has_mark = true;
        }
        table.push_back({"  " + row.name, durability, summary_result(run.result, *line),
                         base == nullptr ? "" : summary_result(run.result, *base),
                         elided(summary_outcome(lines, *line, base), kSummaryOutcomeWidth)});
    }
    return has_mark;
}

}  // namespace

std::string render_run_summary(std::span<const FinishedRun> runs) {
    std::vector<SummaryCells> table;
    bool has_mark = false;
    for (const FinishedRun& run : runs) has_mark |= add_summary_rows(run, table);
    std::array<std::size_t, 5> widths{};
    for (const SummaryCells& cells : table) {
        for (std::size_t i = 0; i < cells.size(); ++i)
            widths[i] = std::max(widths[i], cells[i].size());
    }
    std::size_t name_space = kSummaryColumns;
    for (std::size_t i = 1; i < widths.size(); ++i) name_space -= widths[i] + 2;
    widths[0] = std::min(widths[0], name_space);

    std::string text = "\nSummary (a ratio above 1 means that the first system is better)\n";
    for (const SummaryCells& cells : table) {
        text += fmt::format("{:<{}}  {:<{}}  {:>{}}  {:>{}}  {}\n", elided(cells[0], widths[0]),
                            widths[0], cells[1], widths[1], cells[2], widths[2], cells[3],
                            widths[3], cells[4]);
    }
    if (has_mark)
        text +=
            "* The two systems wait for different numbers of replicas before they acknowledge.\n";
    text += "\n";
    for (const FinishedRun& run : runs) {
        text += run.report_path.empty() ? run.name + ": no report" : "report: " + run.report_path;
        text += run.exit_code == 0 ? "\n" : fmt::format(" (exit code {})\n", run.exit_code);
    }
    return text;
}

}  // namespace walrus::harness
