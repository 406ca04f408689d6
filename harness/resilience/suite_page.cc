#include "harness/resilience/suite_page.h"

#include <fmt/format.h>

#include <algorithm>
#include <functional>

#include "harness/report/svg.h"
#include "harness/resilience/page_frame.h"
#include "harness/resilience/time_charts.h"

namespace walrus::harness {
namespace {

RunHeadline suite_headline(const SuitePage& suite) {
    const auto count = [&](Severity severity) {
        return static_cast<std::size_t>(
            std::ranges::count(suite.rows, severity, &SuiteRow::severity));
    };
    const std::size_t runs = suite.rows.size();
    if (const std::size_t violations = count(Severity::kViolation); violations > 0) {
        return {fmt::format("{} of {} runs found a violation", violations, runs), "failed",
                Severity::kViolation};
    }
    if (count(Severity::kPassed) == runs && suite.not_started == 0) {
        return {fmt::format("All {} runs passed", runs), "passed", Severity::kPassed};
    }
    return {fmt::format("{} of {} runs passed, and the rest prove nothing",
                        count(Severity::kPassed), runs + suite.not_started),
            "incomplete", Severity::kUnproven};
}

}  // namespace

std::vector<SuiteRow> suite_rows(const ProofResult& result, const std::string& bundle) {
    std::vector<SuiteRow> rows;
    const auto add = [&](const RunHeadline& headline, const std::string& picture) {
        rows.push_back({.scenario = result.scenario,
                        .title = result.title,
                        .outcome = headline.outcome,
                        .sentence = headline.sentence,
                        .severity = headline.severity,
                        .picture = picture,
                        .bundle = bundle});
    };
    for (const ProofRun& run : result.runs) {
        add(headline_of(run), is_judged(run) ? records_strip(run) : "");
    }
    for (const std::string& skipped : result.skipped) add({skipped, "skipped"}, "");
    return rows;
}

std::string render_suite_page(SuitePage suite) {
    std::ranges::stable_sort(suite.rows, std::greater(), &SuiteRow::severity);
    std::string body;
    if (suite.has_outage_picture) {
        body =
            "<p class=\"r-box\"><img src=\"availability.svg\" style=\"max-width: 100%\" "
            "alt=\"Seconds unavailable, by fault and system\"></p>\n";
    }
    body += "<p class=\"muted\">Each picture shows every record of a run over time.</p>\n";
    body += records_strip_legend();
    for (const SuiteRow& row : suite.rows) {
        const std::string name = row.bundle.empty()
                                     ? escape_xml(row.scenario)
                                     : report_link(row.scenario, row.bundle, suite.directory);
        body += fmt::format(
            "<section class=\"r-box r-run {}\"><div><p><span "
            "class=\"r-outcome\">{}</span><b>{}</b>: "
            "{}</p>\n<p class=\"muted\">{}</p></div>\n{}</section>\n",
            severity_class(row.severity), escape_xml(row.outcome), name, escape_xml(row.sentence),
            escape_xml(row.title), row.picture);
    }
    if (suite.not_started > 0) {
        body += fmt::format("<p>The suite was interrupted. Scenarios that did not start: {}.</p>\n",
                            suite.not_started);
    }
    return framed_page(suite_headline(suite), suite.title, body);
}

}  // namespace walrus::harness
