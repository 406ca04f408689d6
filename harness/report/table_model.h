// The tables of a report before they are drawn: what terminal, Markdown and HTML have in common.
#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "harness/report/summary.h"

namespace walrus::harness {

struct Column {
    std::string title;
    bool left = false;       // Aligned to the left.
    std::string group = {};  // A heading that neighbouring columns share, such as "broker".
    bool compares = false;   // The column holds a ratio or a verdict.

    // Returns the title with its group, such as "produce latency p99".  If the group has a comma,
    // the title replaces it: "broker, per GB" gives "broker CPU per GB".
    std::string full_title() const;
};

struct Cell {
    std::string text;
    std::string figure;  // Its name in figures_of(line); "" for words.
};

struct TableLine {
    const Line* line = nullptr;
    std::vector<Cell> cells;  // Fewer than columns when there is nothing more to say.
    // Stands above the first line of a row: its name, and what it is compared with when that is in
    // another row.  "" for all other lines.
    std::string heading;
};

// One table: one level, one durability class and one measure, never mixed.  Points into the lines
// it was made from.  The rows of a table of a Kafka workload differ only in their rate.
struct Table {
    Level level = Level::kEngine;
    Durability durability = Durability::kDisk;
    Measure measure = Measure::kAppend;
    bool open_loop = false;          // Some line was offered a fixed rate.
    bool is_stream = false;          // The rows are Kafka workloads.
    std::vector<std::string> facts;  // What was measured and how, for a Kafka workload.
    std::vector<Column> columns;
    std::vector<TableLine> lines;
    // For a row with steps, the titles and the cells of a second table.
    std::vector<std::vector<std::string>> steps;
    std::string floor;                  // Of the device, as text; only for synced appends.
    std::vector<std::string> settings;  // How each system was set up, a line each.
    std::vector<std::string> remarks;   // What must be said below the table.
    std::vector<std::string> limits;    // What limited each line, unless the opening says it all.

    // "Appends at a fixed rate".
    std::string_view title() const;
    // "Appends, class disk: synced to the device before the acknowledgement".
    std::string banner() const;
    bool synced() const { return durability >= Durability::kDisk; }
    // Its rate is given: ratios are those of latencies.
    bool by_latency() const;
    // Returns true if some line has a baseline other than itself.
    bool compares() const;
};

// `lines` must outlive the tables.
std::vector<Table> make_tables(const RunResult& result, const std::vector<Line>& lines);

// What must be said about the run as a whole, a sentence each.
std::vector<std::string> closing_sentences(const RunResult& result, const std::vector<Line>& lines);

// "2,866,538", "1.42" (GB/s), "131 ms".
std::string figure_text(Measure measure, double figure);
// Returns the text of one of the line's rates, after ">=" if a client limited that rate.
std::string bounded_rate(const Line& line, const std::string& text);
// Returns a number with about three significant digits, such as "1,234", "52.1" or "0.25".
std::string short_number(double value);
// Returns the lengths of the lines' windows, as "30.0 s" or "800 ms to 2.00 s", or "" if no line
// has a window.
std::string window_text(const std::vector<const Line*>& lines);
// Returns the address of each line.
std::vector<const Line*> pointers_to(const std::vector<Line>& lines);
// "11.69x [9.92-13.93]".  The ratio of a single round has no range.
std::string ratio_text(const Ratio& ratio);
// "0.11", "0.0031", "0".
std::string flush_text(double flushes_per_append);
// Returns what a table shows for a line without results, such as "skipped" or "failed".
std::string why_no_results(const Line& line);
// Return the brokers' CPU time, storage writes and storage reads per GB, or "-" if not known.
Cell broker_cpu_cell(const Line& line);
Cell broker_written_cell(const Line& line);
Cell broker_read_cell(const Line& line);
// What a verdict is called in a table: "faster", "p50 slower, p99 faster", "" for a baseline.
std::string verdict_text(const Line& line);

}  // namespace walrus::harness
