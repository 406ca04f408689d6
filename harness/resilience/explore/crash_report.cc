#include "harness/resilience/explore/crash_report.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <sstream>

#include "harness/driver/settings.h"
#include "harness/report/svg.h"
#include "harness/resilience/page_frame.h"

namespace walrus::harness {
namespace {

constexpr const char* kWarningReason =
    "The store was still being created, so no record was at stake.";

std::string finding_label(const CrashFinding& finding, std::size_t index) {
    return fmt::format("{} {}", finding.is_warning ? "Warning" : "Finding", index + 1);
}

std::string finding_models(const CrashFinding& finding) {
    return finding.disk_models.size() > 1 ? "ext4 and posix"
                                          : "posix only (no checked ext4 state shows it)";
}

std::string finding_extent(const CrashFinding& finding) {
    return fmt::format("{} with this cause{}{}", format_count(finding.states),
                       finding.other_symptoms.empty() ? "" : ", some with the symptom ",
                       fmt::join(finding.other_symptoms, " or "));
}

// Returns the system's error and output, and the other causes, for the terminal.
std::string finding_output(const CrashFinding& finding) {
    // The error's quotation adds nothing to an output that is shown in full.
    const bool is_long = std::ranges::count(finding.log, '\n') > 1;
    const bool is_abridged = finding.log.find("\n...\n") != std::string::npos;
    const std::string error = finding.error.substr(
        0, is_long && !is_abridged ? finding.error.find("; its last output: ") : std::string::npos);
    std::string text = error.empty() ? "" : fmt::format("  error:      {}\n", error);
    std::istringstream lines(finding.log);
    const char* label = "output:";
    for (std::string line; std::getline(lines, line);) {
        if (is_long || error.find(line) == std::string::npos)
            text += fmt::format("  {:11} {}\n", std::exchange(label, ""), line);
    }
    for (const std::string& cause : finding.other_causes)
        text += fmt::format("  also when:  {}\n", cause);
    return text;
}

std::vector<std::string> coverage_sentences(const CrashSearchResult& result) {
    std::vector<std::string> sentences = {fmt::format(
        "Tried {} of {} states and {} of {} kinds of state, from {} appends and {} calls, in {}.",
        format_count(result.states.checked + result.unreached_faults),
        format_count(result.states.total), format_count(result.kinds.checked),
        format_count(result.kinds.total), format_count(result.records), format_count(result.calls),
        format_duration(result.checking_ns))};
    if (result.unreached_faults > 0)
        sentences.push_back(fmt::format(
            "Faults that were not injected, because the system did not repeat their call: {}.",
            result.unreached_faults));
    if (result.refusals > 0)
        sentences.push_back(fmt::format(
            "Starts that the system refused, as check.may_refuse allows, so that no records were "
            "read: {}.",
            result.refusals));
    if (result.skips_syncs)
        sentences.emplace_back(
            "Syncs were not checked, because --faults and check.final_crash exclude power cuts.");
    if (result.kinds.checked < result.kinds.total)
        sentences.emplace_back(
            "Some kinds of state were not tried. Allow more with --for or --states.");
    if (result.has_mapped_writes)
        sentences.emplace_back(
            "The system writes through a memory mapping. A kill between two memory stores is not a "
            "crash point, and only random schedules reach it (--only schedules).");
    sentences.insert(sentences.end(), result.problems.begin(), result.problems.end());
    return sentences;
}

RunHeadline crash_headline(const std::string& system, const CrashSearchResult& result) {
    const ExitCode code = crash_exit_code(result);
    const std::string passed = fmt::format("{} kept its acknowledged records in {} crash states",
                                           system, format_count(result.states.checked));
    if (code == ExitCode::kOk) return {passed, "passed", Severity::kPassed};
    if (code == ExitCode::kInconclusive)
        return {fmt::format("The search of the crash points of {} is incomplete", system),
                "inconclusive", Severity::kUnproven};
    std::size_t count = 0;
    std::size_t on_ext4 = 0;
    for (const CrashFinding& finding : result.findings) {
        if (finding.is_warning) continue;
        ++count;
        on_ext4 += finding.disk_models.size() - 1;
    }
    return {fmt::format("{} has {} crash {}, {} under ext4", system, count,
                        count == 1 ? "finding" : "findings",
                        on_ext4 == 0 ? "none" : format_count(on_ext4)),
            code == ExitCode::kSafetyViolation ? "safety violation" : "liveness violation",
            Severity::kViolation};
}

std::string finding_section(const std::string& system, const CrashFinding& finding,
                            std::size_t index) {
    std::string html = fmt::format(
        "<h2 class=\"r-heading\" id=\"finding-{}\">{}: {}</h2>\n<section class=\"r-box {}\">\n",
        index + 1, finding_label(finding, index), escape_xml(finding_title(system, finding)),
        severity_class(finding.is_warning ? Severity::kUnproven : Severity::kViolation));
    if (!finding.error.empty())
        html += fmt::format("<pre class=\"r-problem\">{}</pre>\n", escape_xml(finding.error));
    html += "<ol>\n";
    for (const std::string& event : finding.events)
        html += fmt::format("<li>{}</li>\n", escape_xml(event));
    html += fmt::format(
        "<li>The system is started on that disk. Result: <b>{}</b>. {}</li>\n</ol>\n<h3>Calls "
        "around the crash</h3>\n<pre>",
        escape_xml(finding.summary), finding.is_warning ? kWarningReason : "");
    for (const std::string& line : finding.calls) {
        html += line.starts_with('>')
                    ? fmt::format("<b style=\"color: var(--tone)\">{}</b>\n", escape_xml(line))
                    : escape_xml(line) + "\n";
    }
    html += "</pre>\n";
    for (const std::string& cause : finding.other_causes)
        html += fmt::format("<p>The system also fails when {}.</p>\n", escape_xml(cause));
    if (!finding.log.empty())
        html +=
            fmt::format("<h3>Output of the system</h3>\n<pre>{}</pre>\n", escape_xml(finding.log));
    return html + fmt::format(
                      "<h3>Replay</h3>\n<pre>{0}</pre>\n<p><a href=\"finding-{1}/disk/data/\">Disk "
                      "state</a> &middot; "
                      "<a href=\"finding-{1}/calls.txt\">All calls</a> &middot; <a "
                      "href=\"finding-{1}/system.log\">Whole output</a></p>\n</section>\n",
                      escape_xml(finding.replay), index + 1);
}

}  // namespace

std::string finding_title(const std::string& system, const CrashFinding& finding) {
    return fmt::format("{} {} when {}", system, finding.summary, finding.cause);
}

ExitCode crash_exit_code(const CrashSearchResult& result) {
    const bool is_complete = result.problems.empty() &&
                             result.kinds.checked == result.kinds.total &&
                             result.states.checked > 0;
    ExitCode code = is_complete ? ExitCode::kOk : ExitCode::kInconclusive;
    for (const CrashFinding& finding : result.findings) {
        if (finding.is_warning) continue;
        if (finding.symptom != "cannot-append") return ExitCode::kSafetyViolation;
        code = ExitCode::kLivenessViolation;
    }
    return code;
}

std::string crash_report_text(const std::string& system, const CrashSearchResult& result) {
    std::string text;
    for (std::size_t i = 0; i < result.findings.size(); ++i) {
        const CrashFinding& finding = result.findings[i];
        text += fmt::format("\n{}: {}.\n  {}\n", finding_label(finding, i),
                            finding_title(system, finding), fmt::join(finding.events, "\n  "));
        if (finding.is_warning) text += fmt::format("  {}\n", kWarningReason);
        text += fmt::format(
            "    {}\n{}  disk model: {}\n  states:     {}\n  disk state: {}/disk/data\n  replay:   "
            "  {}\n",
            fmt::join(finding.calls, "\n    "), finding_output(finding), finding_models(finding),
            finding_extent(finding), finding.directory, finding.replay);
    }
    const RunHeadline headline = crash_headline(system, result);
    return text + fmt::format("\n{}\n{}: {}.\n", fmt::join(coverage_sentences(result), "\n"),
                              headline.outcome, headline.sentence);
}

std::string crash_replay_text(const std::string& system, const CrashSearchResult& result) {
    if (result.findings.empty())
        return fmt::format("passed: {} recovered from the saved disk state.\n", system);
    return fmt::format("reproduced: on the saved disk state, {} {}.\n{}", system,
                       result.findings[0].summary, finding_output(result.findings[0]));
}

std::string crash_report_page(const std::string& system, const std::string& setting,
                              const CrashSearchResult& result) {
    std::vector<HtmlRow> overview;
    std::string sections;
    for (std::size_t i = 0; i < result.findings.size(); ++i) {
        const CrashFinding& finding = result.findings[i];
        overview.emplace_back().cells = {{.text = finding_title(system, finding),
                                          .markup = fmt::format(R"(<a href="#finding-{}">{}</a>: )",
                                                                i + 1, finding_label(finding, i))},
                                         {finding_models(finding)},
                                         {finding_extent(finding)}};
        sections += finding_section(system, finding, i);
    }
    std::vector<HtmlRow> coverage;
    for (const auto& [fault, count] : result.states_by_fault)
        coverage.emplace_back().cells = {
            {fault}, {format_count(count.checked)}, {format_count(count.total)}};
    return framed_page(
        crash_headline(system, result), fmt::format("Crash points of {}: {}", system, setting),
        fmt::format(
            "{}{}<h2 class=\"r-heading\">Coverage</h2>\n<p>{}</p>\n{}"
            "<p>On each state, the system had to start, return each acknowledged value once, "
            "intact and in order, accept more records, and survive a second crash.</p>\n",
            boxed_table({"Failure", "Disk model", "Failing states"}, overview), sections,
            escape_xml(fmt::format("{}", fmt::join(coverage_sentences(result), " "))),
            boxed_table({"Fault", "States tried", "All states"}, coverage)));
}

}  // namespace walrus::harness
