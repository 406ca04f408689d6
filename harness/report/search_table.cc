#include "harness/report/search_table.h"

#include <fmt/format.h>

#include <vector>

#include "harness/driver/settings.h"
#include "harness/report/escape.h"
#include "harness/report/tables.h"

namespace walrus::harness {
namespace {

struct SearchTable {
    std::string title = {};
    std::vector<std::vector<std::string>> rows = {
        {"offered/s", "achieved/s", "p99", "result", "reason"}};
};

std::vector<std::string> search_step_cells(const SearchStep& step) {
    const char* passed = step.confirms ? "confirmed" : "passed";
    const char* failed = step.confirms ? "not confirmed" : "failed";
    return {format_count(step.rate_per_s), format_count(step.achieved_per_s),
            step.p99_ns == 0 ? "-" : format_duration(step.p99_ns), step.sustained ? passed : failed,
            step.sustained || step.saturated_client.empty()
                ? step.reason
                : step.reason + "; the client was the bottleneck"};
}

std::vector<SearchTable> search_tables(const RunResult& result) {
    std::vector<SearchTable> tables;
    for (const RowResult& row : result.rows) {
        for (const SystemResult& system : row.systems) {
            for (const Repetition& repetition : system.repetitions) {
                const std::vector<SearchStep>& steps = repetition.write.search;
                if (steps.empty() || steps.front().reason.empty()) continue;
                SearchTable& table = tables.emplace_back();
                table.title = fmt::format("Rate search of {} / {}, round {}{}", row.row.name,
                                          system.system, repetition.round + 1,
                                          repetition.rejected.empty() ? "" : " (discarded)");
                for (const SearchStep& step : steps) table.rows.push_back(search_step_cells(step));
            }
        }
    }
    return tables;
}

}  // namespace

std::string search_tables_text(const RunResult& result) {
    std::string text;
    for (const SearchTable& table : search_tables(result))
        text += fmt::format("\n{}:\n{}", table.title,
                            align_columns(table.rows, table.rows.front().size()));
    return text;
}

std::string search_tables_markdown(const RunResult& result) {
    std::string text;
    for (const SearchTable& table : search_tables(result)) {
        text += fmt::format("\n### {}\n\n{}", markdown_text(table.title),
                            markdown_table(table.rows, "rrrll"));
    }
    return text;
}

}  // namespace walrus::harness
