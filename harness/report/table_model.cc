#include "harness/report/table_model.h"

#include <fmt/format.h>

#include <algorithm>
#include <cmath>
#include <map>
#include <set>

#include "harness/driver/in_short.h"
#include "harness/driver/settings.h"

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

std::vector<Column> columns_of(const Table& table) {
    const Measure measure = table.measure;
    const char* figure = measure == Measure::kScan        ? "GB/s"
                         : measure == Measure::kRestart   ? "restart"
                         : measure == Measure::kFootprint ? "start to first ack"
                         : measure == Measure::kMaxRate   ? "sustained/s"
                         : reads_backlog(measure)         ? "read records/s"
                                                          : "records/s";
    std::vector<Column> columns = {{"system", true}};
    const auto add = [&](const std::string& title) { columns.push_back({title, false}); };
    if (table.open_loop) add("offered/s");
    add(figure);
    add("min/max");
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
    const std::string interval = " " + interval_name(table.lines);
    if (table.by_latency()) add("p50 ratio" + interval);
    add((measure == Measure::kScan ? "ratio to plain reads"
         : table.by_latency()      ? "p99 ratio"
                                   : "ratio") +
        interval);
    columns.push_back({"verdict", true});
    return columns;
}

// The cells between the figure and the ratio.
void add_latency_cells(const Line& line, const Table& table, std::vector<Cell>& cells) {
    const auto duration = [&](std::uint64_t ns, const char* figure) {
        // Nothing takes no time: then it was not measured.
        cells.push_back(ns == 0 ? Cell{"-", ""} : Cell{format_duration(ns), figure});
    };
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
    if (!line.skipped.empty()) return {word(line.system), word("skipped")};
    if (line.repetitions == 0) {
        return {word(line.system), word(line.rejected > 0 ? "rejected" : "failed")};
    }
    const bool withheld = line.class_mismatch;
    std::vector<Cell> cells = {word(line.system)};
    if (table.open_loop) {
        cells.push_back({format_count(line.offered_per_s), "offered_per_s"});
    }
    cells.push_back(withheld ? word("withheld")
                             : Cell{figure_text(line.measure, line.figure), "figure"});
    cells.push_back(withheld ? word("") : Cell{spread_text(line), "lowest"});
    add_latency_cells(line, table, cells);
    const auto add_ratio = [&](const Ratio& ratio, const char* figure) {
        cells.push_back(line.is_baseline             ? word("1 (base)")
                        : withheld || !ratio.valid() ? word("")
                                                     : Cell{ratio_text(ratio), figure});
    };
    if (table.by_latency()) add_ratio(line.p50_ratio, "p50_ratio");
    add_ratio(line.ratio, "ratio");
    cells.push_back(word(verdict_text(line)));
    return cells;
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

// "19 of 45 repetitions ...": one sentence for the whole table; the result file has each.
std::vector<std::string> counted_remarks(const std::vector<TableLine>& lines) {
    std::uint32_t used = 0;
    std::uint32_t disturbed = 0;
    std::uint32_t rejected = 0;
    for (const TableLine& table_line : lines) {
        used += table_line.line->repetitions;
        disturbed += table_line.line->disturbed;
        rejected += table_line.line->rejected;
    }
    std::vector<std::string> remarks;
    if (rejected > 0) {
        remarks.push_back(
            fmt::format("{} of {} repetitions were discarded because of other load on the host",
                        rejected, used + rejected));
    }
    if (disturbed > 0) {
        remarks.push_back(fmt::format(
            "{} of {} repetitions were disturbed by other load on the host", disturbed, used));
    }
    return remarks;
}

// Lines without a verdict, by reason.
std::vector<std::string> verdict_remarks(const std::vector<TableLine>& lines) {
    std::map<std::string, std::vector<std::string>> by_reason;
    for (const TableLine& table_line : lines) {
        const Line& line = *table_line.line;
        if (!line.no_verdict.empty() && line.repetitions > 0) {
            by_reason[line.no_verdict].push_back(line.row + " / " + line.system);
        }
    }
    std::vector<std::string> remarks;
    for (const auto& [reason, names] : by_reason) {
        remarks.push_back(names.size() == 1
                              ? fmt::format("{}: no verdict: {}", names.front(), reason)
                              : fmt::format("no verdict for {} lines: {}", names.size(), reason));
    }
    return remarks;
}

// One remark for a kind of warning (its text up to the first colon), however many lines have it:
// what is true of a whole table must not bury what is true of one line.
std::vector<std::string> warning_remarks(const std::vector<TableLine>& lines) {
    struct Kind {
        std::string example;
        std::set<std::string> names;
    };
    std::map<std::string, Kind> kinds;
    for (const TableLine& table_line : lines) {
        const Line& line = *table_line.line;
        const std::string name = line.row + " / " + line.system;
        for (const std::string& warning : line.warnings) {
            Kind& kind = kinds[warning.substr(0, warning.find(':'))];
            if (kind.names.empty()) kind.example = name + ": " + warning;
            kind.names.insert(name);
        }
    }
    std::vector<std::string> remarks;
    for (const auto& [text, kind] : kinds) {
        remarks.push_back(kind.names.size() == 1
                              ? "warning: " + kind.example
                              : fmt::format("warning for {} lines: {}; the first: {}",
                                            kind.names.size(), text, kind.example));
    }
    return remarks;
}

void add_steps(const RunResult& result, const Line& line, std::vector<std::string>& remarks) {
    const auto& repetitions = result.rows[line.row_index].systems[line.system_index].repetitions;
    const auto first = std::ranges::find_if(repetitions, &Repetition::measured);
    if (first != repetitions.end() && first->write.counters.contains(kSteps))
        remarks.push_back(fmt::format("{} / {}, first repetition: {}", line.row, line.system,
                                      first->write.counters.at(kSteps)));
}

std::vector<std::string> remarks_of(const std::vector<TableLine>& lines) {
    std::vector<std::string> remarks;
    for (const TableLine& table_line : lines) {
        const Line& line = *table_line.line;
        const auto remark = [&](const std::string& what) {
            remarks.push_back(fmt::format("{} / {}: {}", line.row, line.system, what));
        };
        if (!line.skipped.empty()) remark("skipped: " + line.skipped);
        if (line.failed > 0) {
            remark(fmt::format("{} repetitions failed: {}", line.failed, line.first_error));
        }
        if (line.anomalies > 0) remark("SAFETY VIOLATION: " + line.anomaly_summary);
        if (line.derived_class == kClassNotVerifiable && line.durability >= Durability::kDisk) {
            remark(
                "syncing is not verifiable from here, because the disks of an external cluster are "
                "not visible; the topic configuration was checked instead");
        }
        if (line.class_mismatch) {
            remark(
                fmt::format("result withheld: the row declares durability class {}, but the "
                            "measured disk flushes allow only {}",
                            durability_name(line.durability), line.derived_class));
        }
    }
    for (std::string& remark : warning_remarks(lines)) remarks.push_back(std::move(remark));
    for (std::string& remark : verdict_remarks(lines)) remarks.push_back(std::move(remark));
    for (std::string& remark : counted_remarks(lines)) remarks.push_back(std::move(remark));
    return remarks;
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

std::string ratio_text(const Ratio& ratio) {
    // Two decimals, or two digits where two decimals would say nothing.
    const auto number = [](double value) {
        return value >= 0.1 ? fmt::format("{:.2f}", value) : fmt::format("{:.2g}", value);
    };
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

std::string verdict_text(const Line& line) {
    if (line.is_baseline || line.baseline.empty()) return "";
    const std::string_view name = judgement_name(line.judgement);
    if (!line.p50_ratio.valid() || line.p50_judgement == line.judgement) return std::string(name);
    return fmt::format("p50 {}, p99 {}", judgement_name(line.p50_judgement), name);
}

bool Table::by_latency() const {
    return open_loop && (measure == Measure::kAppend || measure == Measure::kTail);
}

std::string_view Table::title() const {
    switch (measure) {
        case Measure::kAppend: return open_loop ? "Appends at a fixed rate" : "Appends";
        case Measure::kScan: return "Cold sequential reads";
        case Measure::kRestart: return "Restart time";
        case Measure::kMaxRate: return "Highest sustained rate";
        case Measure::kTail: return "End-to-end latency of tailing readers";
        case Measure::kCatchUp: return "Catch-up reads";
        case Measure::kDrain: return "Backlog drain";
        case Measure::kFootprint: return "Footprint";
    }
    return "";
}

std::string Table::banner() const {
    // Engines are what a table is about unless it says otherwise.
    return fmt::format("{}{}, durability class {}: {}", level == Level::kServer ? "Brokers: " : "",
                       title(), durability_name(durability), durability_meaning(durability));
}

std::vector<Table> make_tables(const RunResult& result, const std::vector<Line>& lines) {
    std::vector<Table> tables;
    for (const Line& line : lines) {
        const bool open = result.rows[line.row_index].row.workload.load == Load::kOpen;
        auto table = std::ranges::find_if(tables, [&](const Table& t) {
            return t.level == line.level && t.durability == line.durability &&
                   t.measure == line.measure && t.open_loop == open;
        });
        if (table == tables.end()) {
            Table& added = tables.emplace_back();
            added.level = line.level;
            added.durability = line.durability;
            added.measure = line.measure;
            added.open_loop = open;
            table = std::prev(tables.end());
        }
        if (table->synced() && has_append_latency(line.measure) &&
            line.derived_class != kClassNotVerifiable) {
            table->floor = floor_text(result.floor);
        }
        std::string heading;
        if (table->lines.empty() || table->lines.back().line->row != line.row) {
            heading = line.row;
            const bool elsewhere = !result.rows[line.row_index].row.baseline_row.empty();
            if (elsewhere && !line.baseline.empty()) heading += ", against " + line.baseline;
        }
        table->lines.push_back({&line, cells_of(line, *table), heading});
    }
    for (Table& table : tables) {
        table.columns = columns_of(table);
        table.settings = settings_of(result, table.lines);
        table.remarks = remarks_of(table.lines);
        for (const TableLine& each : table.lines) add_steps(result, *each.line, table.remarks);
    }
    return tables;
}

std::vector<std::string> headlines(const std::vector<Line>& lines) {
    struct Duel {
        std::string systems;
        std::map<std::string, std::vector<double>> ratios;  // By verdict.
    };
    std::vector<Duel> duels;
    for (const Line& line : lines) {
        if (line.judgement == Judgement::kNone || line.baseline == "plain reads") continue;
        const std::string baseline = line.baseline.substr(0, line.baseline.find(" in "));
        const std::string systems = fmt::format("{} against {}", line.system, baseline);
        auto duel = std::ranges::find(duels, systems, &Duel::systems);
        if (duel == duels.end()) duel = duels.insert(duel, {systems, {}});
        // A shorter tail and a longer median are neither.
        const bool mixed = line.p50_ratio.valid() && line.p50_judgement != line.judgement;
        const std::string verdict(mixed ? "mixed" : judgement_name(line.judgement));
        duel->ratios[verdict].push_back(line.ratio.value);
    }
    std::vector<std::string> texts;
    for (const Duel& duel : duels) {
        std::vector<std::string> parts;
        for (const char* verdict : {"faster", "slower", "mixed", "no difference", "unclear"}) {
            const auto found = duel.ratios.find(verdict);
            if (found == duel.ratios.end()) continue;
            const auto [low, high] = std::ranges::minmax(found->second);
            const std::size_t rows = found->second.size();
            parts.push_back(fmt::format("{} in {} row{} ({:.2g}x{})", verdict, rows,
                                        rows == 1 ? "" : "s", low,
                                        rows == 1 ? "" : fmt::format(" to {:.2g}x", high)));
        }
        texts.push_back(fmt::format("{}: {}", duel.systems, fmt::join(parts, ", ")));
    }
    return texts;
}

std::vector<std::string> closing_sentences(const RunResult& result,
                                           const std::vector<Line>& lines) {
    std::uint64_t checked = 0;
    for (const Line& line : lines) checked += line.records_checked;
    const bool ranges =
        std::ranges::any_of(lines, [](const Line& line) { return is_range(line.ratio); });
    const char* interval = ranges ? "a 95 % confidence interval, or the full range if there are "
                                    "fewer than 6 rounds (93.75 % confidence for 5)"
                                  : "a 95 % confidence interval";
    std::vector<std::string> sentences = {
        fmt::format("Results are medians of up to {} interleaved repetitions, each with a new "
                    "process and directory. The seed is {}.",
                    result.scenario.repetitions, result.scenario.seed),
        fmt::format(
            "Ratios are medians over paired rounds, with {}. \"faster\" and \"slower\" mean that "
            "the whole interval is beyond 2 %. \"no difference\" means that it is within 10 %.",
            interval),
        fmt::format("{} acknowledged records were read back by another process after the writer "
                    "was stopped.",
                    format_count(checked))};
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
