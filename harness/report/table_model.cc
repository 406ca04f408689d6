#include "harness/report/table_model.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <cmath>

#include "harness/driver/in_short.h"
#include "harness/driver/settings.h"
#include "harness/report/opening.h"
#include "harness/report/step_table.h"
#include "harness/report/stream_table.h"
#include "harness/report/table_remarks.h"

namespace walrus::harness {
namespace {

std::string spread_text(const Line& line) {
    if (line.figure == 0) return "";
    return fmt::format("{:+.0f}/{:+.0f} %", (line.lowest / line.figure - 1) * 100,
                       (line.highest / line.figure - 1) * 100);
}

// Each system's own words, with the rows they are about where they differ between rows.
std::vector<std::string> settings_of(const RunResult& result, const std::vector<TableLine>& lines) {
    struct Setup {
        std::string system;  // With its version.
        std::string text;
        std::vector<std::string> rows;
    };
    std::vector<Setup> setups;
    for (const TableLine& table_line : lines) {
        const Line& line = *table_line.line;
        const auto& repetitions =
            result.rows[line.row_index].systems[line.system_index].repetitions;
        const auto first = std::ranges::find_if(repetitions, &Repetition::measured);
        if (first == repetitions.end()) continue;
        const auto words = first->write.effective_config.find(kInShort);
        if (words == first->write.effective_config.end()) continue;
        const std::string system = line.system + " " + first->write.version;
        auto setup = std::ranges::find_if(setups, [&](const Setup& known) {
            return known.system == system && known.text == words->second;
        });
        if (setup == setups.end()) setup = setups.insert(setup, {system, words->second, {}});
        setup->rows.push_back(line.row);
    }
    std::ranges::stable_sort(setups, {}, &Setup::system);
    std::vector<std::string> texts;
    for (const Setup& setup : setups) {
        const bool alone = std::ranges::count(setups, setup.system, &Setup::system) == 1;
        texts.push_back(alone ? fmt::format("{}: {}", setup.system, setup.text)
                              : fmt::format("{} in {}: {}", setup.system,
                                            fmt::join(setup.rows, "; "), setup.text));
    }
    return texts;
}

bool is_range(const Ratio& ratio) {
    return ratio.valid() && ratio.confidence < 0.95;
}

// What the brackets behind a ratio are.
std::string interval_name(const std::vector<TableLine>& lines) {
    const auto ranges = std::ranges::count_if(
        lines, [](const TableLine& line) { return is_range(line.line->ratio); });
    const auto ratios = std::ranges::count_if(
        lines, [](const TableLine& line) { return line.line->ratio.valid(); });
    if (ranges == 0) return "[95 %]";
    return ranges == ratios ? "[range]" : "[95 % or range]";
}

bool has_server_cost(const Table& table) {
    return std::ranges::any_of(
        table.lines, [](const TableLine& entry) { return entry.line->broker_cpu_s_per_gb > 0; });
}

std::vector<Column> columns_of(const Table& table) {
    const Measure measure = table.measure;
    const char* figure = measure == Measure::kScan        ? "GB/s"
                         : measure == Measure::kRestart   ? "restart"
                         : measure == Measure::kFootprint ? "start to first ack"
                         : measure == Measure::kSteps     ? "all steps"
                         : measure == Measure::kStepP99   ? "p99"
                         : measure == Measure::kMaxRate   ? "sustained/s"
                         : reads_backlog(measure)         ? "read records/s"
                                                          : figure_unit(measure);
    std::vector<Column> columns = {{"system", true}};
    const auto add = [&](const std::string& title) { columns.push_back({title, false}); };
    if (table.open_loop) add("offered/s");
    add(figure);
    if (measure != Measure::kScan && !is_time(measure) && !has_steps(measure)) add("MB/s");
    add("min/max");
    if (measure == Measure::kStepRate) {
        add("CPU/op");
        add("main loop/op");
        if (table.compares()) add("CPU/base");
    }
    if (has_append_latency(measure)) {
        for (const char* title : {"p50", "p99", "p99.9", "slowest"}) add(title);
        if (table.open_loop) {
            add("send delay p99");
            add("late sends");
        }
        if (table.synced()) add("p50/disk sync");
        add("flushes/append");
    }
    if (measure == Measure::kTail) {
        add("read p50");
        add("read p99");
    }
    if (measure == Measure::kScan) add("read amplification");
    if (reads_backlog(measure)) add("caught up");
    if (measure == Measure::kFootprint) {
        for (const char* title : {"memory (RSS)", "idle CPU", "installed size"}) add(title);
    }
    if (has_server_cost(table)) {
        for (const char* title : {"CPU/GB", "written/GB", "read/GB"}) add(title);
    }
    return columns;
}

// The cells between the figure and the ratio.
void add_latency_cells(const Line& line, const Table& table, std::vector<Cell>& cells) {
    const auto duration = [&](std::uint64_t ns, const char* figure) {
        // Nothing takes no time: then it was not measured.
        cells.push_back(ns == 0 ? Cell{"-", ""} : Cell{format_duration(ns), figure});
    };
    if (line.measure == Measure::kStepRate) {
        duration(static_cast<std::uint64_t>(line.cpu_per_operation_ns), "cpu_per_operation_ns");
        duration(static_cast<std::uint64_t>(line.main_thread_per_operation_ns),
                 "main_thread_per_operation_ns");
        if (table.compares()) {
            cells.push_back(
                line.cpu_over_baseline > 0
                    ? Cell{short_number(line.cpu_over_baseline) + "x", "cpu_over_baseline"}
                    : Cell{"-", ""});
        }
    }
    if (has_append_latency(line.measure)) {
        duration(line.p50_ns, "p50_ns");
        duration(line.p99_ns, "p99_ns");
        duration(line.p999_ns, "p999_ns");
        duration(line.slowest_ns, "slowest_ns");
        if (table.open_loop) {
            cells.push_back({format_duration(line.delay_p99_ns), "delay_p99_ns"});
            cells.push_back({fmt::format("{:.2f} %", line.late_share * 100), "late_share"});
        }
        if (table.synced()) {
            const bool known = line.p50_over_floor > 0;
            cells.push_back({known ? fmt::format("{:.1f}x", line.p50_over_floor) : "",
                             known ? "p50_over_floor" : ""});
        }
        cells.push_back(line.derived_class == kClassNotVerifiable
                            ? Cell{"-", ""}
                            : Cell{flush_text(line.flushes_per_append), "flushes_per_append"});
    }
    if (line.measure == Measure::kTail) {
        duration(line.read_p50_ns, "read_p50_ns");
        duration(line.read_p99_ns, "read_p99_ns");
    }
    if (line.measure == Measure::kScan) {
        const bool known = line.device_reads > 0;
        cells.push_back(known ? Cell{fmt::format("{:.2f}", line.device_reads), "device_reads"}
                              : Cell{"-", ""});
    }
    if (reads_backlog(line.measure)) {
        cells.push_back({fmt::format("{} of {}", line.caught_up, line.repetitions), "caught_up"});
    }
    if (line.measure == Measure::kFootprint) {
        cells.push_back({format_bytes(line.resident_bytes), "resident_bytes"});
        cells.push_back({fmt::format("{:.2f} %", line.idle_cpu_share * 100), "idle_cpu_share"});
        cells.push_back({format_bytes(line.installed_bytes), "installed_bytes"});
    }
}

std::vector<Cell> cells_of(const Line& line, const Table& table) {
    const auto word = [](const std::string& text) { return Cell{text, ""}; };
    if (line.repetitions == 0) return {word(line.system), word(why_no_results(line))};
    const bool withheld = line.class_mismatch;
    std::vector<Cell> cells = {word(line.system)};
    if (table.open_loop) {
        cells.push_back({format_count(line.offered_per_s), "offered_per_s"});
    }
    cells.push_back(
        withheld ? word("withheld")
                 : Cell{bounded_rate(line, figure_text(line.measure, line.figure)), "figure"});
    if (line.measure != Measure::kScan && !is_time(line.measure) && !has_steps(line.measure)) {
        cells.push_back(withheld ? word("")
                                 : Cell{bounded_rate(line, short_number(line.bytes_per_s / 1e6)),
                                        "bytes_per_s"});
    }
    cells.push_back(withheld ? word("") : Cell{spread_text(line), "lowest"});
    add_latency_cells(line, table, cells);
    if (has_server_cost(table)) {
        cells.insert(cells.end(),
                     {broker_cpu_cell(line), broker_written_cell(line), broker_read_cell(line)});
    }
    return cells;
}

// Appends the columns of the ratios and the verdict, and their cells.
void add_comparison(Table& table) {
    const std::string interval = " " + interval_name(table.lines);
    // A table of a Kafka workload can hold both fixed rates and the maximum rate.
    const bool has_p50 = table.by_latency();
    const char* title = table.measure == Measure::kScan ? "ratio to plain reads"
                        : has_p50 && !table.is_stream   ? "p99 ratio"
                        : has_p50                       ? "p99 or throughput ratio"
                                                        : "ratio";
    const std::size_t figure_columns = table.columns.size();
    if (has_p50) table.columns.push_back({.title = "p50 ratio" + interval, .compares = true});
    table.columns.push_back({.title = title + interval, .compares = true});
    // The opening or a remark says once why a whole table has no verdict.
    const bool has_verdicts = std::ranges::any_of(table.lines, [](const TableLine& entry) {
        return entry.line->judgement != Judgement::kNone || !entry.line->no_ratio.empty();
    });
    if (has_verdicts) table.columns.push_back({.title = "verdict", .left = true, .compares = true});
    for (TableLine& entry : table.lines) {
        if (entry.cells.size() < figure_columns) continue;
        const Line& line = *entry.line;
        const auto add_ratio = [&](const Ratio& ratio, const char* figure) {
            const bool is_known = ratio.valid() && !line.class_mismatch;
            entry.cells.push_back(is_known ? Cell{ratio_text(ratio), figure}
                                           : Cell{line.is_baseline ? "1 (base)" : "", ""});
        };
        if (has_p50) add_ratio(line.p50_ratio, "p50_quotient");
        add_ratio(line.ratio, "quotient");
        if (has_verdicts) entry.cells.push_back({verdict_text(line), ""});
    }
}

std::string floor_text(const FloorResult& floor) {
    std::string text;
    const auto one = [&](const char* name, const Histogram& latency) {
        if (latency.count() == 0) return;
        if (!text.empty()) text += ", ";
        text += fmt::format("{} p50 {} p99 {}", name, format_duration(latency.quantile(0.5)),
                            format_duration(latency.quantile(0.99)));
    };
    one("overwrite with O_DIRECT+O_DSYNC", floor.overwrite_ns);
    one("append+fdatasync", floor.append_ns);
    return text.empty() ? "" : "disk sync latency for one 4 KiB write: " + text;
}

void add_steps(const RunResult& result, const Line& line, std::vector<std::string>& remarks) {
    const auto& repetitions = result.rows[line.row_index].systems[line.system_index].repetitions;
    const auto first = std::ranges::find_if(repetitions, &Repetition::measured);
    if (first != repetitions.end() && first->write.counters.contains(kRequestSteps))
        remarks.push_back(fmt::format("{} / {}, first repetition: {}", line.row, line.system,
                                      first->write.counters.at(kRequestSteps)));
}

bool belongs_in(const Table& table, const RunResult& result, const Line& line) {
    if (table.level != line.level || table.durability != line.durability ||
        table.measure != line.measure || table.is_stream != line.stream.enabled) {
        return false;
    }
    const Row& row = result.rows[line.row_index].row;
    if (!row.steps.empty()) return table.lines.front().line->row_index == line.row_index;
    if (!table.is_stream) return table.open_loop == (row.workload.load == Load::kOpen);
    const Row& first = result.rows[table.lines.front().line->row_index].row;
    return differ_only_in_rate(first, row) && first.systems == row.systems;
}

// Sets the columns and cells of a table that is not about a Kafka workload.
void fill_append_table(const RunResult& result, Table& table) {
    table.columns = columns_of(table);
    for (TableLine& entry : table.lines) {
        entry.cells = cells_of(*entry.line, table);
        if (table.synced() && has_append_latency(table.measure) &&
            entry.line->derived_class != kClassNotVerifiable) {
            table.floor = floor_text(result.floor);
        }
    }
}

void add_step_table(Table& table) {
    std::vector<const Line*> lines;
    for (const TableLine& entry : table.lines) {
        lines.push_back(entry.line);
        std::ranges::move(step_metrics(*entry.line), std::back_inserter(table.facts));
    }
    table.steps = step_rows(lines);
    if (table.steps.size() == 1) table.steps.clear();
}

// Returns the sentences that explain how the results and the ratios were computed.
std::vector<std::string> method_sentences(const RunResult& result, const std::vector<Line>& lines) {
    const Scenario& scenario = result.scenario;
    const std::string window = window_text(pointers_to(lines));
    const std::string length = window.empty() ? "" : " of " + window;
    std::vector<std::string> sentences = {
        scenario.repetitions == 1
            ? fmt::format("Each result comes from one measurement{}. The seed is {}.", length,
                          scenario.seed)
            : fmt::format(
                  "Rates and times are medians of up to {} {}repetitions{}. The seed is {}.",
                  scenario.repetitions, scenario.systems.size() > 1 ? "interleaved " : "", length,
                  scenario.seed)};
    if (scenario.repetitions > 1 &&
        std::ranges::any_of(lines, has_append_latency, &Line::measure)) {
        sentences.emplace_back(
            "Latency percentiles are taken over the records of all repetitions together.");
    }
    if (std::ranges::none_of(lines, [](const Line& line) { return line.ratio.valid(); })) {
        return sentences;
    }
    sentences.emplace_back(
        "A ratio says how many times better a system is than the baseline, as the quotient of "
        "their results.");
    sentences.emplace_back(
        std::ranges::any_of(lines, [](const Line& line) { return is_range(line.ratio); })
            ? "Brackets hold a 95 % confidence interval, or the full range below 6 rounds (93.75 % "
              "confidence for 5)."
            : "Brackets hold a 95 % confidence interval.");
    if (std::ranges::any_of(lines,
                            [](const Line& line) { return line.judgement != Judgement::kNone; })) {
        sentences.emplace_back(
            "\"faster\" and \"slower\" need the whole interval beyond 2 %. \"no difference\" needs "
            "it within 10 %.");
    }
    return sentences;
}

}  // namespace

std::string figure_text(Measure measure, double figure) {
    if (measure == Measure::kScan) return fmt::format("{:.2f}", figure / 1e9);
    if (is_time(measure)) {
        return format_duration(static_cast<std::uint64_t>(figure * 1e9));
    }
    if (measure == Measure::kMaxRate && figure == 0) return "none";
    return format_count(static_cast<std::uint64_t>(figure));
}

std::string bounded_rate(const Line& line, const std::string& text) {
    const bool is_fixed =
        line.offered_per_s > 0 && !line.missed_rate && line.measure != Measure::kMaxRate;
    return line.client_limit.empty() || is_time(line.measure) || is_fixed ? text : ">=" + text;
}

std::string short_number(double value) {
    if (value >= 99.95) return format_count(static_cast<std::uint64_t>(std::llround(value)));
    if (value >= 9.995) return fmt::format("{:.1f}", value);
    return value >= 0.1 ? fmt::format("{:.2f}", value) : fmt::format("{:.2g}", value);
}

std::string window_text(const std::vector<const Line*>& lines) {
    std::vector<std::uint64_t> windows;
    for (const Line* line : lines) {
        if (line->window_ns > 0) windows.push_back(line->window_ns);
    }
    if (windows.empty()) return "";
    const std::string shortest = format_duration(std::ranges::min(windows));
    const std::string longest = format_duration(std::ranges::max(windows));
    return shortest == longest ? shortest : shortest + " to " + longest;
}

std::vector<const Line*> pointers_to(const std::vector<Line>& lines) {
    std::vector<const Line*> pointers;
    pointers.reserve(lines.size());
    for (const Line& line : lines) pointers.push_back(&line);
    return pointers;
}

std::string ratio_text(const Ratio& ratio) {
    // Two decimals, or two digits where two decimals would say nothing.
    const auto number = [](double value) {
        return value >= 0.1 ? fmt::format("{:.2f}", value) : fmt::format("{:.2g}", value);
    };
    if (ratio.pairs == 1) return number(ratio.value) + "x";
    return fmt::format("{}x [{}-{}]", number(ratio.value), number(ratio.low), number(ratio.high));
}

std::string flush_text(double flushes_per_append) {
    if (flushes_per_append == 0) return "0";
    // Two decimals, or two significant digits for rare flushes.
    const int decimals = flushes_per_append >= 0.01
                             ? 2
                             : 1 - static_cast<int>(std::floor(std::log10(flushes_per_append)));
    return fmt::format("{:.{}f}", flushes_per_append, decimals);
}

std::string why_no_results(const Line& line) {
    if (line.class_mismatch) return "withheld";
    if (!line.skipped.empty()) return "skipped";
    if (!line.unfinished_search.empty()) return "inconclusive";
    if (line.rejected > 0) return "rejected";
    return line.failed > 0 ? "failed" : "not run";
}

Cell broker_cpu_cell(const Line& line) {
    if (line.broker_cpu_s_per_gb == 0) return {"-", ""};
    return {short_number(line.broker_cpu_s_per_gb) + " s", "broker_cpu_s_per_gb"};
}

Cell broker_written_cell(const Line& line) {
    if (line.broker_write_factor == 0) return {"-", ""};
    return {short_number(line.broker_write_factor) + " GB", "broker_write_factor"};
}

Cell broker_read_cell(const Line& line) {
    if (!line.broker_read_factor) return {"-", ""};
    // A few stray reads would otherwise be shown with many decimals.
    return {short_number(std::round(*line.broker_read_factor * 100) / 100) + " GB",
            "broker_read_factor"};
}

std::string verdict_text(const Line& line) {
    if (line.is_baseline || line.baseline.empty()) return "";
    if (!line.no_ratio.empty()) return "no verdict: " + line.no_ratio;
    const std::string_view name = judgement_name(line.judgement);
    if (!line.p50_ratio.valid() || line.p50_judgement == line.judgement) return std::string(name);
    return fmt::format("p50 {}, p99 {}", judgement_name(line.p50_judgement), name);
}

std::string Column::full_title() const {
    if (group.empty()) return title;
    const std::size_t comma = group.find(',');
    if (comma == std::string::npos) return group + " " + title;
    return group.substr(0, comma) + " " + title + group.substr(comma + 1);
}

bool Table::by_latency() const {
    return open_loop && (measure == Measure::kAppend || measure == Measure::kTail);
}

bool Table::compares() const {
    return std::ranges::any_of(lines, [](const TableLine& entry) {
        return !entry.line->baseline.empty() && !entry.line->is_baseline;
    });
}

std::string_view Table::title() const {
    if (is_stream) return stream_title(measure);
    switch (measure) {
        case Measure::kAppend: return open_loop ? "Appends at a fixed rate" : "Appends";
        case Measure::kScan: return "Cold sequential reads";
        case Measure::kRestart: return "Restart time";
        case Measure::kMaxRate: return "Highest sustained rate";
        case Measure::kTail: return "End-to-end latency of tailing readers";
        case Measure::kCatchUp: return "Catch-up reads";
        case Measure::kDrain: return "Backlog drain";
        case Measure::kFootprint: return "Footprint";
        case Measure::kStepRate:
        case Measure::kStepP99:
        case Measure::kSteps: return "Steps";
    }
    return "";
}

std::string Table::banner() const {
    if (is_stream) {
        const bool names_row = lines.size() == 1 && lines.front().heading.empty();
        return std::string(title()) + (names_row ? ": " + lines.front().line->row : "");
    }
    if (std::ranges::all_of(lines,
                            [](const TableLine& entry) { return entry.line->repetitions == 0; })) {
        return fmt::format("{}: nothing was measured", title());
    }
    // Engines are what a table is about unless it says otherwise.
    return fmt::format("{}{}, durability class {}: {}", level == Level::kServer ? "Brokers: " : "",
                       title(), durability_name(durability), durability_meaning(durability));
}

std::vector<Table> make_tables(const RunResult& result, const std::vector<Line>& lines) {
    std::vector<Table> tables;
    for (const Line& line : lines) {
        const Row& row = result.rows[line.row_index].row;
        auto table = std::ranges::find_if(
            tables, [&](const Table& known) { return belongs_in(known, result, line); });
        if (table == tables.end()) {
            Table& added = tables.emplace_back();
            added.level = line.level;
            added.durability = line.durability;
            added.measure = line.measure;
            added.is_stream = line.stream.enabled;
            table = std::prev(tables.end());
        }
        table->open_loop = table->open_loop || row.workload.load == Load::kOpen;
        std::string heading;
        if (table->lines.empty() || table->lines.back().line->row != line.row) {
            heading = line.row;
            if (!row.baseline_row.empty() && !line.baseline.empty()) {
                heading += ", against " + line.baseline;
            }
        }
        table->lines.push_back({&line, {}, heading});
    }
    for (Table& table : tables) {
        (table.is_stream ? fill_stream_table : fill_append_table)(result, table);
        if (table.compares()) add_comparison(table);
        table.settings = settings_of(result, table.lines);
        table.remarks = remarks_of(table.lines, !has_one_reason_for_no_verdict(lines));
        if (!opening_has_all_limits(lines)) table.limits = limits_of(table.lines);
        if (table.is_stream) continue;
        if (has_steps(table.measure)) add_step_table(table);
        for (const TableLine& each : table.lines) add_steps(result, *each.line, table.remarks);
    }
    return tables;
}

std::vector<std::string> closing_sentences(const RunResult& result,
                                           const std::vector<Line>& lines) {
    std::uint64_t checked = 0;
    for (const Line& line : lines) checked += line.records_checked;
    std::vector<std::string> sentences = stream_definitions(lines);
    std::ranges::move(method_sentences(result, lines), std::back_inserter(sentences));
    const auto with_steps = std::ranges::count_if(lines, has_steps, &Line::measure);
    if (with_steps > 0) {
        sentences.emplace_back(
            "In steps, CPU time and disk traffic are sums over the brokers. The stall and the "
            "memory are maxima.");
        sentences.emplace_back(
            "A repetition of steps counts only if the final end offsets cover all "
            "acknowledgements. Records are not read back.");
    }
    if (with_steps == 0 || with_steps < std::ssize(lines))
        sentences.push_back(fmt::format(
            "{} acknowledged records were read back and checked for loss, duplicates, order and "
            "corruption.",
            format_count(checked)));
    if (result.quick) sentences.push_back("--quick: short windows, indicative only.");
    if (!result.complete) {
        sentences.push_back("INCOMPLETE: the run did not finish; no verdict.");
    }
    for (const std::string& note : result.scenario.notes) sentences.push_back("note: " + note);
    for (const std::string& note : result.notes) {
        // The runner copies the scenario's notes into the result.
        if (std::ranges::count(result.scenario.notes, note) == 0)
            sentences.push_back("note: " + note);
    }
    return sentences;
}

}  // namespace walrus::harness
