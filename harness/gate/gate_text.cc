// The verdict for people: a comment for reviewers, and tables for the terminal.
#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <cmath>
#include <map>

#include "harness/driver/settings.h"
#include "harness/gate/gate_words.h"
#include "harness/report/escape.h"
#include "harness/report/tables.h"
#include "harness/stats/stats.h"

namespace walrus::harness {
namespace {

using Cells = std::vector<std::string>;

// A line of what was measured: a row or a cost.
struct Measured {
    Cells cells;  // Name, base, head, change, verdict.
    std::string errors;
    std::string detectable = {};  // The short form of `errors`, for the terminal.
    bool notable = false;         // Not as it was, or not known.
    bool is_accepted = false;     // It is worse, and a commit message allows that.
};

const Cells kTitles = {"", "base", "head", "change [95 %]", "verdict"};
constexpr const char* kErrorsTitle = "detectable regression (90 % power)";

std::string revision_text(const Build& build) {
    return build.commit.empty() || build.commit == build.typed
               ? build.typed
               : fmt::format("{} ({})", build.typed, build.commit);
}

// Returns false if all rows come from stored files, for which no detectable regression is known.
bool has_pairs(const GateResult& result) {
    return !std::ranges::all_of(result.rows,
                                [](const GatedRow& row) { return row.stored.has_value(); });
}

std::string detectable_text(const GatedRow& row) {
    const Change& change = row.outcome.change;
    if (row.calibration || change.pairs == 0) return known_errors(row);
    if (change.sees_loss >= 1) return "none: " + known_errors(row);
    return fmt::format("{:.0f} %", std::ceil(change.sees_loss * 100 - 1e-6));
}

// Returns the cells without the part of the verdict that the column of errors would repeat.
Cells cells_without_errors(const Measured& line) {
    Cells cells = line.cells;
    const std::string repeated = "; " + line.errors;
    const std::size_t at = cells.back().find(repeated);
    if (!line.errors.empty() && at != std::string::npos) cells.back().erase(at, repeated.size());
    return cells;
}

std::vector<Measured> rows_of(const GateResult& result) {
    std::vector<Measured> lines;
    for (const GatedRow& row : result.rows) {
        const Middles middles = middles_of(row);
        const bool passed = row.outcome.verdict == GateVerdict::kNoRegression &&
                            row.failed.empty() && row.left_out.empty();
        const bool is_accepted = passed && row.accepted && row.outcome.change.high < 0;
        lines.push_back(
            {.cells = {row.name, middles.base, middles.head, change_text(row), verdict_of(row)},
             .errors = known_errors(row),
             .detectable = detectable_text(row),
             .notable = (!passed && !row.excluded) || is_accepted,
             .is_accepted = is_accepted});
    }
    return lines;
}

std::vector<Measured> costs_of(const GateResult& result) {
    std::vector<Measured> lines;
    for (const CountedProgram& program : result.programs) {
        if (!program.left_out.empty()) {
            lines.push_back(
                {.cells = {program.name, "", "", "", "not counted: " + program.left_out},
                 .errors = "",
                 .notable = true});
        }
        for (const CountedCost& cost : program.costs) {
            const bool is_accepted = cost.accepted && !cost.regressed() && cost.change.rise > 0;
            lines.push_back(
                {.cells = {cost_title(program, cost), amount(cost.change.base),
                           amount(cost.change.head), percent(cost.change.rise), verdict_of(cost)},
                 .errors = "",
                 .notable = cost.regressed() || cost.improved() || is_accepted,
                 .is_accepted = is_accepted});
        }
    }
    return lines;
}

std::string gate_table_markdown(const std::vector<Cells>& rows) {
    return rows.size() < 2 ? "" : "\n" + markdown_table(rows, "lrrrll");
}

std::string measured_markdown(const std::string& title, const std::vector<Measured>& lines,
                              bool with_errors) {
    std::vector<Cells> rows = {kTitles};
    rows[0][0] = title;
    if (with_errors) rows[0].emplace_back(kErrorsTitle);
    for (const Measured& line : lines) {
        rows.push_back(with_errors ? cells_without_errors(line) : line.cells);
        if (with_errors) rows.back().push_back(line.errors);
    }
    return gate_table_markdown(rows);
}

// Returns `text` up to its explanation.  If it has one, adds `text` to `notes` and refers to it.
std::string with_footnote(const std::string& text, Cells& notes) {
    const std::size_t end = text.find_first_of(":;");
    if (end == std::string::npos) return text;
    auto note = std::ranges::find(notes, text);
    if (note == notes.end()) note = notes.insert(note, text);
    return fmt::format("{} ({})", text.substr(0, end), note - notes.begin() + 1);
}

std::string terminal_table(const std::string& title, const std::vector<Measured>& lines,
                           bool with_errors) {
    if (lines.empty()) return "";
    std::vector<Cells> rows = {kTitles};
    rows[0][0] = title;
    if (with_errors) rows[0].emplace_back("detectable");
    Cells notes;
    for (const Measured& line : lines) {
        Cells& cells = rows.emplace_back(cells_without_errors(line));
        cells.back() = with_footnote(cells.back(), notes);
        if (with_errors) cells.push_back(with_footnote(line.detectable, notes));
    }
    std::string text = "\n" + align_columns(rows, rows[0].size());
    if (with_errors || !notes.empty()) text += "\n";
    for (std::size_t i = 0; i < notes.size(); ++i)
        text += fmt::format("  ({}) {}\n", i + 1, notes[i]);
    if (with_errors)
        text += "  detectable: the smallest regression that the gate finds with 90 % power\n";
    return text;
}

// Returns the metric's change as a share.  It is NaN if a build lacks the metric.
double unjudged_change(const UnjudgedMetric& each) {
    if (each.base.empty() || each.head.empty()) return NAN;
    const double base = median(each.base);
    const double head = median(each.head);
    return base == head ? 0 : (head - base) / std::abs(base);
}

// Returns a table of the metrics that were not judged, or nothing if there are none.  Benchmarks
// with the same metric share one line, which shows the benchmark with the largest change.
std::vector<Cells> unjudged_table(const GateResult& result) {
    if (result.unjudged.empty()) return {};
    std::map<Cells, std::vector<const UnjudgedMetric*>> groups;
    for (const UnjudgedMetric& each : result.unjudged)
        groups[{each.reason, each.metric}].push_back(&each);
    const auto size_of_change = [](const UnjudgedMetric* each) {
        const double change = unjudged_change(*each);
        return std::isnan(change) ? -1 : std::abs(change);
    };
    std::vector<Cells> table = {{"not judged", "base", "head", "change", "reason"}};
    for (const auto& [key, group] : groups) {
        const UnjudgedMetric& shown = *std::ranges::max(group, {}, size_of_change);
        const auto typical = [&](const std::vector<double>& values) {
            return values.empty()
                       ? ""
                       : gate_figure_text(FigureUnit::kAmount, median(values), shown.unit);
        };
        const double change = unjudged_change(shown);
        const std::string others =
            group.size() > 1 ? fmt::format(" (largest change of {})", group.size()) : "";
        table.push_back({fmt::format("{} {}{}", shown.benchmark, shown.metric, others),
                         typical(shown.base), typical(shown.head),
                         std::isfinite(change) ? percent(change) : "", shown.reason});
    }
    return table;
}

// Returns a sentence for each expectation, followed by the notes.
std::vector<std::string> remarks_of(const GateResult& result) {
    std::vector<std::string> remarks;
    for (const GatedRow& row : result.rows) {
        for (const GatedLimit& limit : row.limits)
            remarks.push_back(fmt::format("{}: the expectation {} was {}", row.name,
                                          limit.expectation, limit.text()));
    }
    remarks.insert(remarks.end(), result.notes.begin(), result.notes.end());
    if (!result.anchor) return remarks;
    for (const std::string& note : result.anchor->notes) {
        if (std::ranges::find(result.notes, note) == result.notes.end())
            remarks.push_back("against the anchor: " + note);
    }
    if (tally(*result.anchor).regressed > 0 && tally(result).regressed == 0) {
        remarks.push_back(fmt::format(
            "The loss since the anchor includes earlier commits. To find its cause, run the same "
            "gate with: --bisect {} {}",
            result.anchor->base.commit, result.head.typed));
    }
    return remarks;
}

// Returns the rows and costs of the comparison with the anchor.  With `only_notable`, it omits
// those that need no attention in this change, such as losses that were accepted earlier.
std::vector<Measured> anchor_lines(const GateResult& result, bool only_notable) {
    if (!result.anchor) return {};
    std::vector<Measured> lines = rows_of(*result.anchor);
    for (std::size_t i = 0; i < lines.size(); ++i) {
        if (!result.anchor->rows[i].required) lines[i].notable = false;
    }
    std::ranges::copy(costs_of(*result.anchor), std::back_inserter(lines));
    if (only_notable) {
        std::erase_if(lines, [](const Measured& line) {
            return !line.notable || line.is_accepted || line.cells.back().starts_with("improved");
        });
    }
    return lines;
}

std::string anchor_title(const GateResult& result) {
    return result.anchor ? "since the anchor " + revision_text(result.anchor->base) : "";
}

// Returns what the comparison with the anchor adds to the headline, or "" if it passed.
std::string anchor_headline(const GateResult& result) {
    if (!result.anchor || result.anchor->end() == GateEnd::kPassed) return "";
    const GateTally all = tally(*result.anchor);
    const auto counted = [](int count, const char* what) {
        return fmt::format("{} {}{} since the anchor", count, what, count == 1 ? "" : "s");
    };
    if (all.regressed > 0) return counted(all.regressed, "regression");
    if (all.failed > 0) return counted(all.failed, "failure");
    if (all.suspected > 0) return counted(all.suspected, "suspected regression");
    return "inconclusive against the anchor";
}

// What a reviewer may write, where the change is wanted.
std::string how_to_accept(const GateResult& result) {
    std::string lines;
    for (const std::string& each : acceptances(result))
        lines += fmt::format("Perf-Accept: {} REASON\n", each);
    if (lines.empty()) return "";
    return "\nTo accept an intended regression, add this to a commit message:\n\n```\n" + lines +
           "```\n";
}

}  // namespace

std::string gate_headline(const GateResult& result) {
    const GateTally all = tally(result);
    std::vector<std::string> parts;
    const auto add = [&](int count, const char* one, const char* many) {
        if (count > 0) parts.push_back(fmt::format("{} {}", count, count == 1 ? one : many));
    };
    if (result.interrupted) parts.emplace_back("interrupted");
    if (result.end() == GateEnd::kNothing) parts.emplace_back("nothing was measured");
    if (result.calibrates) {
        parts.emplace_back(result.end() == GateEnd::kPassed ? "calibrated"
                                                            : "calibration incomplete");
        return fmt::format("{}", fmt::join(parts, ", "));
    }
    if (result.end() == GateEnd::kPassed) parts.emplace_back("no regression");
    add(all.regressed, "regression", "regressions");
    add(all.suspected, "suspected regression", "suspected regressions");
    add(all.missed_limits, "missed expectation", "missed expectations");
    add(all.inconclusive_limits, "inconclusive expectation", "inconclusive expectations");
    add(all.failed, "failure", "failures");
    if (all.inconclusive > 0) {
        parts.push_back(fmt::format("{} of {} rows inconclusive", all.inconclusive, all.timed));
    }
    if (result.end() != GateEnd::kNothing)
        add(all.left_out, "row not measured", "rows not measured");
    if (const std::string since = anchor_headline(result); !since.empty()) parts.push_back(since);
    if (result.has_doubts && parts.empty()) parts.emplace_back("inconclusive");
    const auto accepted = std::ranges::count_if(rows_of(result), &Measured::is_accepted) +
                          std::ranges::count_if(costs_of(result), &Measured::is_accepted);
    add(static_cast<int>(accepted), "accepted loss", "accepted losses");
    add(all.improved, "improvement", "improvements");
    add(all.excluded, "row excluded", "rows excluded");
    add(static_cast<int>(result.unjudged.size()), "metric not judged", "metrics not judged");
    return fmt::format("{}", fmt::join(parts, ", "));
}

std::string gate_markdown(const GateResult& result) {
    const std::vector<Measured> rows = rows_of(result);
    const std::vector<Measured> costs = costs_of(result);
    std::vector<Measured> notable;
    for (const std::vector<Measured>* lines : {&rows, &costs}) {
        std::ranges::copy_if(*lines, std::back_inserter(notable), &Measured::notable);
    }
    std::string text = fmt::format("**Performance: {}**\n", gate_headline(result));
    text += measured_markdown("changed or inconclusive", notable, false) +
            measured_markdown(anchor_title(result), anchor_lines(result, true), false) +
            how_to_accept(result);
    text += gate_table_markdown(unjudged_table(result));
    for (const std::string& note : remarks_of(result)) text += "\n" + markdown_text(note) + "\n";
    text +=
        fmt::format("\n<details><summary>All results: {} timed rows, {} costs per {}</summary>\n",
                    rows.size(), costs.size(), result.cost_unit);
    text += measured_markdown("row", rows, has_pairs(result)) +
            measured_markdown("cost per " + result.cost_unit, costs, false) +
            measured_markdown(anchor_title(result), anchor_lines(result, false), false);
    return text + fmt::format("\n{} against {}, {}. To repeat it:\n\n{}</details>\n",
                              markdown_text(revision_text(result.head)),
                              markdown_text(revision_text(result.base)),
                              format_duration(result.elapsed_ns),
                              markdown_code_block(result.command_line));
}

std::string gate_text(const GateResult& result) {
    std::string text = fmt::format("{}: {} against {}\n", gate_headline(result),
                                   revision_text(result.head), revision_text(result.base));
    text += terminal_table("row", rows_of(result), has_pairs(result));
    text += terminal_table("cost per " + result.cost_unit, costs_of(result), false);
    text += terminal_table(anchor_title(result), anchor_lines(result, false), false);
    if (const auto table = unjudged_table(result); !table.empty())
        text += "\n" + align_columns(table, table.front().size());
    for (const std::string& note : remarks_of(result)) text += "\n" + note + "\n";
    return text;
}

}  // namespace walrus::harness
