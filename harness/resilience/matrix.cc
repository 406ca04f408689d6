#include "harness/resilience/matrix.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <nlohmann/json.hpp>

#include "harness/driver/settings.h"
#include "harness/report/tables.h"
#include "harness/resilience/page_frame.h"

namespace walrus::harness {
namespace {

using nlohmann::json;

std::uint64_t caught_among(const std::vector<MatrixRow>& rows) {
    return static_cast<std::uint64_t>(std::ranges::count(rows, true, &MatrixRow::caught));
}

std::string names(const std::vector<std::string>& anomalies) {
    return anomalies.empty() ? "nothing" : fmt::format("{}", fmt::join(anomalies, ", "));
}

std::string outcome_of(const ProofRun& run) {
    if (run.history.header.begin_ns == 0) return "not judged: " + run.error;
    return std::string(outcome_text(run.judgement.outcome));
}

std::string first_reason(const ProofRun& run) {
    const std::string outcome = outcome_of(run);
    if (run.judgement.reasons.empty()) return outcome;
    return fmt::format("{}: {}", outcome, run.judgement.reasons.front());
}

}  // namespace

bool is_mutant_scenario(const ResilienceScenario& scenario) {
    return !scenario.check.expect_of.empty();
}

MatrixRow matrix_row(const ResilienceScenario& scenario, const ProofResult& result,
                     const std::string& bundle) {
    MatrixRow row{.defect = scenario.name,
                  .title = scenario.title,
                  .expected = scenario.check.expect,
                  .found = {},
                  .controls = {},
                  .why_not = {},
                  .bundle = bundle};
    std::size_t passed = 0;
    for (const ProofRun& run : result.runs) {
        const bool judged = run.history.header.begin_ns != 0 && run.error.empty();
        const bool ok = judged && run.judgement.outcome == ProofOutcome::kPassed;
        passed += ok ? 1 : 0;
        if (!ok) row.why_not += fmt::format("{}: {}. ", run.system, first_reason(run));
        if (run.system == scenario.check.expect_of) {
            for (const AnomalyKind kind : run.judgement.verdict.found())
                row.found.emplace_back(anomaly_name(kind));
        } else {
            if (!row.controls.empty()) row.controls += ", ";
            row.controls += fmt::format("{}: {}", run.system, outcome_of(run));
        }
    }
    for (const std::string& skipped : result.skipped) row.why_not += "skipped: " + skipped + ". ";
    // The defect and at least one control: else the scenario may see it in a sound system, too.
    row.caught = passed >= 2 && passed == scenario.systems.size() && !row.found.empty();
    if (!row.caught && row.why_not.empty()) row.why_not = "there is no control";
    return row;
}

std::string matrix_text(const std::vector<MatrixRow>& rows) {
    std::vector<std::vector<std::string>> cells = {
        {"defect", "caught", "found", "expected", "controls"}};
    for (const MatrixRow& row : rows) {
        cells.push_back({row.defect, row.caught ? "yes" : "NO", names(row.found),
                         names(row.expected), row.controls});
    }
    std::string text = align_columns(cells, cells.front().size());
    for (const MatrixRow& row : rows) {
        if (!row.caught) text += fmt::format("  ! {}: {}\n", row.defect, row.why_not);
    }
    return text + fmt::format("{} of {} defects were caught\n", caught_among(rows), rows.size());
}

json matrix_json(const std::vector<MatrixRow>& rows) {
    json document = {{"schema", "walrus.mutation-matrix/v1"},
                     {"caught", caught_among(rows)},
                     {"defects", json::array()}};
    for (const MatrixRow& row : rows) {
        document["defects"].push_back({{"defect", row.defect},
                                       {"title", row.title},
                                       {"expected", row.expected},
                                       {"found", row.found},
                                       {"controls", row.controls},
                                       {"caught", row.caught},
                                       {"why_not", row.why_not},
                                       {"bundle", row.bundle}});
    }
    return document;
}

std::string matrix_page(const std::vector<MatrixRow>& rows, const std::string& directory) {
    std::vector<HtmlRow> lines;
    for (const MatrixRow& row : rows) {
        lines.emplace_back().cells = {
            {.markup = report_link(row.defect, row.bundle, directory)},
            row.caught ? HtmlCell{"yes", "faster"} : HtmlCell{"NO: " + row.why_not, "slower"},
            {row.title},
            {names(row.expected)},
            {names(row.found)},
            {row.controls}};
    }
    const bool has_passed = caught_among(rows) == rows.size();
    return framed_page(
        {fmt::format("{} of {} defects caught", caught_among(rows), rows.size()),
         has_passed ? "passed" : "failed", has_passed ? Severity::kPassed : Severity::kViolation},
        "Mutation matrix",
        "<p class=\"muted\">Each row is a server with one deliberate defect. It is caught when its "
        "scenario finds exactly the expected anomalies in it, and none in the unmodified "
        "server.</p>\n" +
            boxed_table({"defect", "caught", "description", "expected", "found", "controls"},
                        lines));
}

}  // namespace walrus::harness
