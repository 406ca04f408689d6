#include "harness/sweep/sweep_report.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <cmath>
#include <map>
#include <nlohmann/json.hpp>
#include <set>
#include <utility>

#include "harness/driver/settings.h"
#include "harness/report/escape.h"
#include "harness/report/table_model.h"
#include "harness/report/tables.h"
#include "walrus/base/text.h"

namespace walrus::harness {
namespace {

constexpr std::size_t kSweepTextWidth = 116;

// Returns " with partitions=4", or "" if the sweep has no parameters.
std::string with_values(const Sweep& sweep, std::size_t index) {
    const std::string label =
        describe_combination(sweep.plan.parameters, sweep.plan.cells[index].values);
    return label.empty() ? "" : " with " + label;
}

// Returns the sentence about the target.  `cells` are the system's cells that have a range.
std::string target_answer(const Sweep& sweep, const std::string& system,
                          std::vector<std::size_t> cells) {
    const std::string target = format_count(sweep.plan.target_per_s);
    const std::size_t measured = cells.size();
    std::erase_if(cells, [&](std::size_t i) { return !holds_target(sweep, sweep.results[i]); });
    if (cells.empty())
        return fmt::format("{} held {} records/s in none of {} cells.", system, target, measured);
    const std::size_t smallest = std::ranges::min(cells, {}, [&](std::size_t i) {
        return SettingsReader(sweep.plan.cells[i].system().settings).number("nodes", 1);
    });
    return fmt::format("{} held {} records/s in {} of {} cells, first{}.", system, target,
                       cells.size(), measured,
                       sweep.plan.parameters.empty() ? " in cell 1" : with_values(sweep, smallest));
}

std::string best_answer(const Sweep& sweep, const std::string& system,
                        const std::vector<std::size_t>& cells) {
    const auto& results = sweep.results;
    const std::size_t fastest =
        std::ranges::max(cells, {}, [&](std::size_t i) { return results[i].range.held_per_s; });
    const std::size_t widest =
        std::ranges::max(cells, {}, [&](std::size_t i) { return results[i].bytes_per_s; });
    if (results[fastest].range.held_per_s == 0)
        return fmt::format("{} held no rate within the limit.", system);
    const auto bound = [&](std::size_t i) {
        return results[i].is_lower_bound() ? "at least " : "";
    };
    std::string text =
        fmt::format("{} held {}{} records/s{}", system, bound(fastest),
                    format_count(results[fastest].range.held_per_s), with_values(sweep, fastest));
    // Sizes of keys and values vary slightly between cells, which must not make another one best.
    if (results[widest].bytes_per_s < 1.01 * results[fastest].bytes_per_s) return text + ".";
    return fmt::format("{}, and {}{} MB/s{}.", text, bound(widest),
                       short_number(results[widest].bytes_per_s / 1e6), with_values(sweep, widest));
}

std::vector<std::string> result_columns(const CellResult& result) {
    if (!result.has_range())
        return {"-", "-", "-", "-", "-", "-", "-", std::string(cell_status_name(result.status))};
    const auto or_dash = [](auto value, const std::string& text) { return value > 0 ? text : "-"; };
    const RateRange& range = result.range;
    return {range.held_per_s == 0
                ? "none"
                : (result.is_lower_bound() ? ">=" : "") + format_count(range.held_per_s),
            or_dash(range.failed_per_s, format_count(range.failed_per_s)),
            or_dash(result.bytes_per_s, short_number(result.bytes_per_s / 1e6)),
            or_dash(result.p99_ns, format_duration(result.p99_ns)),
            or_dash(result.broker_cpus, fmt::format("{:.2f}", result.broker_cpus)),
            or_dash(result.broker_cpu_s_per_gb, short_number(result.broker_cpu_s_per_gb) + " s"),
            or_dash(result.broker_resident_bytes,
                    format_count((result.broker_resident_bytes + (1 << 19)) >> 20) + " MiB"),
            result.limited_by + (result.status == CellStatus::kInconclusive ? " (?)" : "")};
}

std::vector<std::string> sweep_remarks(const Sweep& sweep) {
    std::vector<std::string> notes;
    std::map<std::string, std::vector<std::size_t>> numbers;  // Of the cells that have a note.
    std::map<std::string, std::set<std::string>> versions;
    for (std::size_t i = 0; i < sweep.results.size(); ++i) {
        const CellResult& result = sweep.results[i];
        for (const std::string& note : result.notes) {
            if (!numbers.contains(note)) notes.push_back(note);
            numbers[note].push_back(i + 1);
        }
        if (!result.version.empty())
            versions[sweep.plan.cells[i].system().name].insert(result.version);
    }
    const SweepCell& first = sweep.plan.cells.front();
    Workload workload = first.row().workload;
    workload.rate_per_s = 0;
    std::vector<std::string> remarks = {
        fmt::format("Workload of cell 1: {}, durability class {}.", describe(workload),
                    durability_name(first.row().durability)),
        fmt::format("Searches per cell: {}. A search confirms its result for {}.",
                    first.scenario.repetitions, format_duration(workload.duration_ns))};
    if (std::ranges::count(sweep.results, CellStatus::kInconclusive, &CellResult::status) > 0)
        remarks.emplace_back(
            "(?) marks an inconclusive cell, whose range may not be the system's.");
    for (const std::string& note : notes) {
        remarks.push_back(fmt::format("Cell{} {}: {}", numbers[note].size() == 1 ? "" : "s",
                                      fmt::join(numbers[note], ", "), note));
    }
    for (const auto& [system, seen] : versions) {
        if (seen.size() > 1)
            remarks.push_back(
                fmt::format("{} ran in several versions: {}", system, fmt::join(seen, ", ")));
    }
    remarks.insert(remarks.end(), first.scenario.notes.begin(), first.scenario.notes.end());
    return remarks;
}

// Returns the results under their names in the CSV and the JSON.  An unknown value is null.
std::vector<std::pair<std::string, nlohmann::json>> cell_fields(const Sweep& sweep,
                                                                std::size_t index) {
    const SweepCell& cell = sweep.plan.cells[index];
    const CellResult& result = sweep.results[index];
    const auto known = [](auto value) { return value > 0 ? nlohmann::json(value) : nullptr; };
    const auto rounded = [](double value) { return std::round(value * 1'000) / 1'000; };
    return {{"system", cell.system().name},
            {"durability_class", durability_name(cell.row().durability)},
            {"status", cell_status_name(result.status)},
            {"held_per_s", result.has_range() ? nlohmann::json(result.range.held_per_s) : nullptr},
            {"failed_per_s", known(result.range.failed_per_s)},
            {"limited_by", result.limited_by},
            {"held_bytes_per_s", known(std::llround(result.bytes_per_s))},
            {"latency", cell.row().limits_end_to_end ? "end-to-end" : "produce"},
            {"p99_limit_ns", cell.row().p99_ns},
            {"p99_ns", known(result.p99_ns)},
            {"broker_cpus", known(rounded(result.broker_cpus))},
            {"broker_cpu_s_per_gb", known(rounded(result.broker_cpu_s_per_gb))},
            {"broker_resident_bytes", known(result.broker_resident_bytes)},
            {"notes", fmt::format("{}", fmt::join(result.notes, ". "))},
            {"bundle", cell_path(index)}};
}

}  // namespace

std::string cell_path(std::size_t index) {
    return fmt::format("cells/{:03}", index + 1);
}

bool holds_target(const Sweep& sweep, const CellResult& result) {
    return result.range.held_per_s >= std::max<std::uint64_t>(1, sweep.plan.target_per_s);
}

std::string sweep_title(const Sweep& sweep) {
    const Row& row = sweep.plan.cells.front().row();
    const bool has_one_limit = std::ranges::all_of(
        sweep.plan.cells, [&](const SweepCell& cell) { return cell.row().p99_ns == row.p99_ns; });
    return fmt::format("Highest rate with {} p99 within {}",
                       row.limits_end_to_end ? "end-to-end" : "produce",
                       has_one_limit ? format_duration(row.p99_ns) : "each cell's limit");
}

std::vector<std::string> sweep_answers(const Sweep& sweep) {
    std::vector<std::string> answers;
    const auto count = [&](CellStatus status) {
        return std::ranges::count(sweep.results, status, &CellResult::status);
    };
    for (const auto& [status, what] :
         {std::pair{CellStatus::kViolation, "lost, duplicated or reordered records"},
          {CellStatus::kError, "ended with an error"},
          {CellStatus::kPending, "did not run yet"},
          {CellStatus::kInconclusive, "gave an inconclusive range"}}) {
        if (count(status) > 0)
            answers.push_back(
                fmt::format("{} of {} cells {}.", count(status), sweep.results.size(), what));
    }
    std::vector<std::string> systems;
    std::map<std::string, std::vector<std::size_t>> cells;
    for (std::size_t i = 0; i < sweep.results.size(); ++i) {
        const std::string& system = sweep.plan.cells[i].system().name;
        if (!sweep.results[i].has_range()) continue;
        if (!cells.contains(system)) systems.push_back(system);
        cells[system].push_back(i);
    }
    for (const std::string& system : systems) {
        if (sweep.plan.target_per_s > 0)
            answers.push_back(target_answer(sweep, system, cells[system]));
        answers.push_back(best_answer(sweep, system, cells[system]));
    }
    return answers;
}

SweepTable sweep_table(const Sweep& sweep) {
    const std::vector<SweepCell>& cells = sweep.plan.cells;
    const bool shows_class = std::ranges::any_of(cells, [&](const SweepCell& cell) {
        return cell.row().durability != cells.front().row().durability;
    });
    std::vector<std::string> titles = {"cell"};
    for (const SweepParameter& parameter : sweep.plan.parameters) titles.push_back(parameter.name);
    titles.emplace_back("system");
    if (shows_class) titles.emplace_back("durability class");
    SweepTable table{.rows = {}, .left_columns = titles.size(), .remarks = sweep_remarks(sweep)};
    titles.insert(titles.end(),
                  {"held/s", "failed/s", "MB/s", "p99", "CPUs", "CPU/GB", "memory", "limited by"});
    table.rows.push_back(std::move(titles));
    for (std::size_t i = 0; i < cells.size(); ++i) {
        std::vector<std::string>& row = table.rows.emplace_back(cells[i].values);
        row.insert(row.begin(), std::to_string(i + 1));
        row.push_back(cells[i].system().name);
        if (shows_class) row.emplace_back(durability_name(cells[i].row().durability));
        std::ranges::move(result_columns(sweep.results[i]), std::back_inserter(row));
    }
    return table;
}

std::string describe_cell(const CellResult& result) {
    if (!result.has_range()) {
        return fmt::format("{}{}{}", cell_status_name(result.status),
                           result.notes.empty() ? "" : ": ", fmt::join(result.notes, ". "));
    }
    const RateRange& range = result.range;
    return fmt::format(
        "{} held{} ({})",
        range.held_per_s == 0 ? "no rate" : format_count(range.held_per_s) + " records/s",
        range.failed_per_s == 0 ? "" : fmt::format(", {} failed", format_count(range.failed_per_s)),
        result.limited_by);
}

std::string render_sweep_text(const Sweep& sweep) {
    const auto paragraphs = [](const std::vector<std::string>& sentences) {
        std::string text;
        for (const std::string& sentence : sentences)
            text +=
                fmt::format("  {}\n", fmt::join(wrap_words(sentence, kSweepTextWidth), "\n    "));
        return text;
    };
    const SweepTable table = sweep_table(sweep);
    return fmt::format("{}\n{}\n{}\n{}", sweep_title(sweep), paragraphs(sweep_answers(sweep)),
                       align_columns(table.rows, table.left_columns), paragraphs(table.remarks));
}

std::string render_sweep_markdown(const Sweep& sweep) {
    const auto list = [](const std::vector<std::string>& sentences) {
        std::string text;
        for (const std::string& each : sentences)
            text += fmt::format("- {}\n", markdown_text(each));
        return text;
    };
    const SweepTable table = sweep_table(sweep);
    return fmt::format("# {}\n\n{}\n{}\n{}", sweep_title(sweep), list(sweep_answers(sweep)),
                       markdown_table(table.rows, std::string(table.left_columns, 'l')),
                       list(table.remarks));
}

std::string render_sweep_csv(const Sweep& sweep) {
    // A value such as -1 is a number, although it starts like a formula.
    const auto value_field = [](const std::string& text) {
        return parse_number<std::int64_t>(text) ? text : csv_text(text);
    };
    std::vector<std::string> titles;
    titles.reserve(sweep.plan.parameters.size());
    for (const SweepParameter& each : sweep.plan.parameters) titles.push_back(csv_text(each.name));
    for (const auto& [name, value] : cell_fields(sweep, 0)) titles.push_back(name);
    std::string text = fmt::format("{}\n", fmt::join(titles, ","));
    for (std::size_t i = 0; i < sweep.results.size(); ++i) {
        std::vector<std::string> fields;
        std::ranges::transform(sweep.plan.cells[i].values, std::back_inserter(fields), value_field);
        for (const auto& [name, value] : cell_fields(sweep, i)) {
            fields.push_back(value.is_string() ? csv_text(value.get<std::string>())
                             : value.is_null() ? ""
                                               : value.dump());
        }
        text += fmt::format("{}\n", fmt::join(fields, ","));
    }
    return text;
}

nlohmann::json sweep_json(const Sweep& sweep) {
    nlohmann::json cells = nlohmann::json::array();
    for (std::size_t i = 0; i < sweep.results.size(); ++i) {
        nlohmann::json cell = {{"parameters", nlohmann::json::object()}};
        for (std::size_t p = 0; p < sweep.plan.parameters.size(); ++p)
            cell["parameters"][sweep.plan.parameters[p].name] = sweep.plan.cells[i].values[p];
        for (auto& [name, value] : cell_fields(sweep, i)) cell[name] = std::move(value);
        cells.push_back(std::move(cell));
    }
    return {{"title", sweep_title(sweep)},
            {"answers", sweep_answers(sweep)},
            {"cells", std::move(cells)}};
}

}  // namespace walrus::harness
