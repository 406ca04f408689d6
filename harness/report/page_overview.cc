#include "harness/report/page_overview.h"

#include <fmt/format.h>

#include <algorithm>

#include "harness/driver/settings.h"
#include "harness/report/chart_common.h"
#include "harness/report/expectations.h"
#include "harness/report/opening.h"
#include "harness/report/page_parts.h"

namespace walrus::harness {
namespace {

std::string host_value(const RunResult& result, const std::string& name) {
    const auto found = result.host.find(name);
    return found == result.host.end() ? "unknown" : found->second;
}

std::string overview_notices(const RunResult& result, const std::vector<Line>& lines) {
    std::string text;
    if (std::ranges::any_of(lines, [](const Line& line) { return line.anomalies > 0; })) {
        text += notice(
            "SAFETY VIOLATION: acknowledged records were lost, skipped, duplicated, reordered or "
            "corrupted; see the notes below the tables.",
            true);
    }
    if (!result.complete) {
        text += notice("INCOMPLETE: the run did not finish; there are no verdicts.", true);
    }
    const auto without_results = std::ranges::count_if(
        lines, [](const Line& line) { return line.skipped.empty() && !has_results(line); });
    if (without_results > 0 && result.complete) {
        text += notice(fmt::format("{} of {} measurements gave no usable result; see the notes "
                                   "below the tables.",
                                   without_results, lines.size()),
                       false);
    }
    if (std::ranges::any_of(
            lines, [](const Line& line) { return has_results(line) && has_errors(line); })) {
        text += notice(
            "Some measurements had errors or ended early; see the notes below the tables.", true);
    }
    if (result.quick) {
        text += notice("--quick: short windows; the results are indicative only.", false);
    }
    return text;
}

// Missed expectations are listed in the open.  Those that were met are folded away.
std::string expectations_html(const std::vector<ExpectationOutcome>& outcomes) {
    if (outcomes.empty()) return "";
    const bool all_met = std::ranges::all_of(outcomes, &ExpectationOutcome::met);
    std::string text =
        fmt::format("<details class=\"expectations {}><summary>{} {}</summary>\n<ul>\n",
                    all_met ? "met\"" : "missed\" open", all_met ? "\u2713" : "\u2717",
                    expectations_summary(outcomes));
    for (const ExpectationOutcome& outcome : outcomes) {
        if (outcome.met && !all_met) continue;
        text +=
            fmt::format("<li><code>{}</code>: <b>{}</b> ({} / {})</li>\n",
                        escape_xml(outcome.expectation), escape_xml(with_signs(outcome.measured)),
                        escape_xml(outcome.row), escape_xml(outcome.system));
    }
    return text + "</ul></details>\n";
}

std::string window_html(const RunResult& result, const std::vector<Line>& lines) {
    const std::string window = window_text(pointers_to(lines));
    const std::uint32_t rounds = result.scenario.repetitions;
    std::string text =
        fmt::format("<p class=\"muted\">{}{} repetition{}.",
                    window.empty() ? "" : "Measurement window " + with_signs(window) + ", ", rounds,
                    rounds == 1 ? "" : "s");
    const auto missed = std::ranges::count(lines, true, &Line::missed_rate);
    if (missed > 0) {
        text += fmt::format(" <b>The offered rate was not reached in {} measurement{}.</b>", missed,
                            missed == 1 ? "" : "s");
    }
    return text + "</p>\n";
}

// Returns the colour and the version of each system, or "" if there is only one system.
std::string legend_html(const RunResult& result, const std::vector<Line>& lines) {
    if (result.scenario.systems.size() < 2) return "";
    std::string text = "<ul class=\"legend\">\n";
    for (const SystemSpec& system : result.scenario.systems) {
        const auto line = std::ranges::find_if(lines, [&](const Line& each) {
            return each.system == system.name && each.repetitions > 0;
        });
        if (line == lines.end()) continue;
        const std::size_t style = style_of(result, system.name);
        Svg svg(34, 12, system.name);
        svg.line({1, 6}, {33, 6}, "curve " + system_class(style));
        svg.symbol({17, 6}, style, {});
        // Released scenarios call this system "original", which alone says nothing.
        const char* explanation = system.driver == "upstream" ? " (the original Rust Walrus)" : "";
        text += "<li>" + svg.finish() + escape_xml(system.name) + explanation + "</li>\n";
    }
    return text + "</ul>\n";
}

std::string run_facts_html(const RunResult& result, const std::vector<Line>& lines) {
    std::uint64_t checked = 0;
    std::uint64_t anomalies = 0;
    std::uint32_t used = 0;
    std::uint32_t failed = 0;
    std::uint32_t rejected = 0;
    for (const Line& line : lines) {
        checked += line.records_checked;
        anomalies += line.anomalies;
        used += line.repetitions;
        failed += line.failed;
        rejected += line.rejected;
    }
    std::string text = "<ul class=\"facts\">\n";
    // Steps read no records back.
    if (lines.empty() || !std::ranges::all_of(lines, has_steps, &Line::measure)) {
        text += fact_tile(format_count(checked), "acknowledged records read back");
        text += fact_tile(format_count(anomalies), "records lost, corrupt or duplicated");
    }
    text += fact_tile(format_count(used), "measurements used");
    if (failed > 0) text += fact_tile(format_count(failed), "measurements failed");
    if (rejected > 0) {
        text += fact_tile(format_count(rejected), "discarded because the host was busy");
    }
    const std::string host =
        fmt::format("{} \u00b7 {}, {} CPUs \u00b7 {} \u00b7 {} on {}", result.started_at,
                    host_value(result, "cpu_model"), host_value(result, "cpu_count"),
                    host_value(result, "kernel"), host_value(result, "file_system"),
                    host_value(result, "device"));
    return fmt::format("{}</ul>\n<p class=\"muted\">{} \u00b7 revision <code>{}</code></p>\n", text,
                       escape_xml(host), escape_xml(result.revision));
}

// Returns the chart that says the most about a run in which no system won or lost.
std::string chart_without_winner(const RunResult& result, const std::vector<Line>& lines) {
    std::vector<const Line*> measured = pointers_to(lines);
    std::erase_if(measured, [](const Line* line) { return !has_results(*line); });
    if (measured.empty()) return "";
    const Line& first = *measured.front();
    std::string chart;
    if (result.rows.size() == 1 && is_judged_by_latency(result.rows[0].row) && !first.missed_rate) {
        chart = end_to_end_chart(result, measured);
        return chart_panels(chart.empty() ? latency_chart(result, measured) : chart);
    }
    if (measured.size() == 1) chart = utilization_chart(first);
    if (chart.empty()) chart = volume_chart(result, lines);
    if (chart.empty()) chart = ratio_chart(result, make_tables(result, lines).front());
    return wide_chart(chart);
}

}  // namespace

std::string page_overview(const RunResult& result, const std::vector<Line>& lines) {
    Opening opening = opening_of(result, lines);
    for (std::string& sentence : opening.results) sentence = with_signs(sentence);
    const std::string winner = wide_chart(winner_chart(result));
    const std::string load = chart_panels(load_charts(result, lines));
    const std::string chart = !winner.empty() ? winner
                              : !load.empty() ? load
                                              : chart_without_winner(result, lines);
    // The limits of a large run would push the chart off the first screen.
    const std::string limits = html_list("limits", opening.limits);
    const bool is_small =
        opening.results.size() + opening.limits.size() <= 2 || opening_has_all_limits(lines);
    return fmt::format("<header class=\"overview\">\n<h1>{}</h1>\n{}{}{}{}{}{}{}{}</header>\n",
                       escape_xml(result.scenario.title), overview_notices(result, lines),
                       expectations_html(check_expectations(result, lines)),
                       html_list("headlines", opening.results),
                       is_small ? limits + chart : chart + limits, legend_html(result, lines),
                       window_html(result, lines),
                       html_details("Latency against load", winner.empty() ? "" : load),
                       run_facts_html(result, lines));
}

}  // namespace walrus::harness
