#include "harness/resilience/run_page.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <functional>
#include <set>

#include "harness/driver/settings.h"
#include "harness/report/svg.h"
#include "harness/resilience/availability/availability_text.h"
#include "harness/resilience/availability_charts.h"
#include "harness/resilience/curve_charts.h"
#include "harness/resilience/ending/checked_promises.h"
#include "harness/resilience/page_frame.h"
#include "harness/resilience/power_cut_section.h"
#include "harness/resilience/time_charts.h"

namespace walrus::harness {
namespace {

constexpr std::size_t kMaxShownReasons = 8;

using PageRuns = std::vector<const ProofRun*>;

std::string captioned(const std::string& title, const std::string& note, const std::string& chart) {
    return fmt::format(
        "<figure class=\"r-box\"><figcaption><b>{}</b><span>{}</span></figcaption>\n{}</figure>\n",
        escape_xml(title), escape_xml(note), chart);
}

std::string with_noun(std::uint64_t count, std::string_view noun) {
    return fmt::format("{} {}{}", format_count(count), noun, count == 1 ? "" : "s");
}

// Returns a sentence such as "2 writers, 1 topic of 16 partitions, 1 consumer group of 2 members."
std::string workload_sentence(const HistoryHeader& header) {
    std::string text =
        fmt::format("{}, {}", with_noun(header.writers - header.churn_writers, "writer"),
                    with_noun(header.topics / header.partitions, "topic"));
    if (header.partitions > 1) text += " of " + with_noun(header.partitions, "partition");
    if (header.keys > 0) text += ", " + with_noun(header.keys, "key");
    if (header.groups == 0)
        return fmt::format("{}, {}.", text, with_noun(header.consumers, "consumer"));
    const char* const group = header.has_share_groups() ? "share group" : "consumer group";
    return fmt::format("{}, {} of {}.", text, with_noun(header.groups, group),
                       with_noun(header.members, "member"));
}

std::uint64_t transactions_in(const History& history) {
    std::set<std::pair<std::uint32_t, std::uint64_t>> transactions;
    for (const AppendOp& append : history.appends) {
        if (append.ending_ns != 0) transactions.emplace(append.writer, append.ending_ns);
    }
    return transactions.size();
}

// Returns the total against which the count of an anomaly is to be read.
std::string anomaly_total(const ProofRun& run, AnomalyKind kind) {
    const HistoryVerdict& verdict = run.judgement.verdict;
    if (kind == AnomalyKind::kLostWrite && verdict.lost_unacknowledged == 0) {
        return "of " + with_noun(verdict.acknowledged, "acknowledged record");
    }
    if (kind == AnomalyKind::kHalfTransaction) {
        return "of " + with_noun(transactions_in(run.history), "transaction");
    }
    if (kind == AnomalyKind::kLostCommit || kind == AnomalyKind::kPhantomCommit)
        return "in " + with_noun(verdict.checked_positions, "checked position");
    if (kind == AnomalyKind::kReplicaDivergence) {
        return "in " + with_noun(run.history.header.topics, "partition");
    }
    return fmt::format(
        "in {} sent", with_noun(verdict.acknowledged + verdict.failed + verdict.unknown, "record"));
}

HtmlCell toned_cell(Severity severity, const std::string& text, const std::string& note = "") {
    return {text, std::string(severity_class(severity)), note};
}

HtmlCell anomaly_cell(const ProofRun& run, AnomalyKind kind) {
    const HistoryVerdict& verdict = run.judgement.verdict;
    if (verdict[kind].count == 0) {
        if (verdict.unread_topics.empty()) return toned_cell(Severity::kPassed, "\u2713 none");
        return toned_cell(Severity::kUnproven, "none found", "not every partition was read");
    }
    const std::string count = format_count(verdict[kind].count) + " " + anomaly_total(run, kind);
    return is_expected(run, kind)
               ? toned_cell(Severity::kUnproven, count, "allowed by the scenario")
               : toned_cell(Severity::kViolation, "\u2717 " + count);
}

// Returns false if the workload cannot have the anomaly, so that a tick would mean nothing.
bool can_occur(const ProofRun& run, AnomalyKind kind) {
    if (run.judgement.verdict[kind].count > 0) return true;
    if (kind == AnomalyKind::kWrongTopicState) return !run.history.inspected_topics.empty();
    // The table of promises says whether the later kinds were checked.
    if (static_cast<std::size_t>(kind) >= kShareAnomalyKinds) return false;
    if (kind == AnomalyKind::kOpenVisible || kind == AnomalyKind::kHalfTransaction) {
        return std::ranges::any_of(run.history.appends, &AppendOp::ending_ns);
    }
    const bool has_share_groups = run.history.header.has_share_groups();
    if (kind == AnomalyKind::kRedelivery || kind == AnomalyKind::kUnfinished)
        return has_share_groups;
    if (kind == AnomalyKind::kPollSkip && has_share_groups) return false;
    if (kind == AnomalyKind::kPollSkip || kind == AnomalyKind::kUnseen) {
        return run.history.header.readers() > 0;
    }
    if (kind != AnomalyKind::kReplicaDivergence) return true;
    return std::ranges::any_of(run.history.polls,
                               [](const PollOp& poll) { return !poll.node.empty(); });
}

// Returns the longest time that any fault of the run took.
HtmlCell longest_cell(const ProofRun& run, std::optional<std::uint64_t> FaultFigures::*time) {
    std::uint64_t longest_ns = 0;
    for (const FaultFigures& fault : run.judgement.recovery.faults) {
        if (!(fault.*time)) return {"never"};
        longest_ns = std::max(longest_ns, *(fault.*time));
    }
    return {run.history.faults.empty() ? "no fault" : format_duration(longest_ns)};
}

HtmlCell limit_cell(const ProofRun& run, const AvailabilityKey& key) {
    const AvailabilityValue& found = run.judgement.availability->values.at(key.measure);
    const Severity severity = found.verdict == LimitVerdict::kMet      ? Severity::kPassed
                              : found.verdict == LimitVerdict::kMissed ? Severity::kViolation
                                                                       : Severity::kUnproven;
    return toned_cell(severity, measured_text(key, found), limit_text(key, found));
}

// Returns the chart of availability over time, or "" if the run did not measure it.
std::string availability_figure(const ProofRun& run) {
    const auto& availability = run.judgement.availability;
    if (!availability || availability->partitions == 0) return "";
    return captioned(
        fmt::format("Availability of {} over time", run.system),
        fmt::format("The height of a lane stands for {}. A partition is unavailable while it has "
                    "records waiting and makes no progress for more than {}.",
                    with_noun(availability->partitions, "partition"),
                    format_duration(availability->late_after_ns)),
        service_chart(run.history, *availability));
}

// Returns one table with a row for each check and a column for each system.
std::string checks_table(const PageRuns& runs) {
    std::vector<std::string> titles = {"Check"};
    for (const ProofRun* run : runs) titles.push_back(run->system);
    std::vector<HtmlRow> rows;
    const auto add_row = [&](std::string_view name, std::string_view meaning, const auto& cell) {
        std::vector<HtmlCell>& cells = rows.emplace_back().cells;
        cells.push_back({.note = std::string(meaning), .markup = html_element("b", name)});
        for (const ProofRun* run : runs) cells.push_back(cell(*run));
    };
    add_row("Outcome", "", [](const ProofRun& run) {
        const RunHeadline headline = headline_of(run);
        return toned_cell(headline.severity, headline.outcome);
    });
    if (!runs.front()->history.header.network.empty()) {
        add_row("Network", "what connected the nodes",
                [](const ProofRun& run) { return HtmlCell{run.history.header.network}; });
    }
    for (const AvailabilityKey& key : kAvailabilityKeys) {
        const auto& availability = runs.front()->judgement.availability;
        if (!availability || !availability->values.at(key.measure).limit) continue;
        add_row(key.key, key.title, [&](const ProofRun& run) { return limit_cell(run, key); });
    }
    for (std::size_t i = 0; i < kAllAnomalyKinds; ++i) {
        const auto kind = static_cast<AnomalyKind>(i);
        if (std::ranges::none_of(runs, [&](const ProofRun* run) { return can_occur(*run, kind); }))
            continue;
        add_row(anomaly_name(kind), anomaly_meaning(kind), [&](const ProofRun& run) {
            if (can_occur(run, kind)) return anomaly_cell(run, kind);
            return HtmlCell{i < kShareAnomalyKinds ? "does not apply" : "none found"};
        });
    }
    if (std::ranges::any_of(runs,
                            [](const ProofRun* run) { return !run->history.faults.empty(); })) {
        add_row("First acknowledgement",
                "longest time from a fault until every partition acknowledged",
                [](const ProofRun& run) { return longest_cell(run, &FaultFigures::first_ack_ns); });
        add_row("Recovery", "longest time from the start of healing until consumers caught up",
                [](const ProofRun& run) { return longest_cell(run, &FaultFigures::recovered_ns); });
    }
    return boxed_table(titles, rows);
}

// Returns the name of the promise that an anomaly breaks.
std::string_view promise_broken_by(AnomalyKind kind, const History& history) {
    using enum AnomalyKind;
    switch (kind) {
        case kLostWrite:
        case kDuplicate:
        case kCorrupt:
        case kPhantom:
        case kReplicaDivergence: return "values";
        case kNonmonotonicPoll:
        case kInconsistentOffsets: return "order";
        case kPollSkip:
        case kUnseen:
        case kStaleRead: return "delivery";
        case kFailedVisible: return transactions_in(history) > 0 ? "transactions" : "values";
        case kOpenVisible:
        case kHalfTransaction: return "transactions";
        case kRedelivery:
        case kUnfinished: return "share_acknowledgements";
        case kWrongKey: return "keys";
        case kWrongHeader: return "headers";
        case kWrongTimestamp: return "timestamps";
        case kLostCommit:
        case kPhantomCommit: return "committed_offsets";
        case kLostOutput:
        case kDuplicateOutput: return "exactly_once";
        case kWrongTopicState: break;  // The table of anomalies shows whether it was checked.
    }
    return "";
}

// Returns a cell that says whether the promise was checked, and which anomalies broke it.
HtmlCell promise_cell(const ProofRun& run, const PromiseCheck& promise) {
    const HistoryVerdict& verdict = run.judgement.verdict;
    const bool is_power_cut =
        run.history.final_crash && run.history.final_crash->kind == "power-loss";
    const bool has_final_loss = verdict.lost_in_final_crash > 0;
    const bool is_final_crash = promise.name == (is_power_cut ? "final_power_cut" : "final_kill");
    std::vector<std::string_view> anomalies;
    bool is_allowed = true;
    for (const AnomalyKind kind : verdict.found()) {
        const bool is_final_loss =
            is_final_crash && has_final_loss && kind == AnomalyKind::kLostWrite;
        if (!is_final_loss && promise_broken_by(kind, run.history) != promise.name) continue;
        anomalies.push_back(anomaly_name(kind));
        is_allowed = is_allowed && is_expected(run, kind);
    }
    if (!anomalies.empty()) {
        const std::string note = fmt::format("{}", fmt::join(anomalies, ", "));
        return is_allowed
                   ? toned_cell(Severity::kUnproven, "broken", note + ", allowed by the scenario")
                   : toned_cell(Severity::kViolation, "\u2717 broken", note);
    }
    if (promise.is_checked && promise.name == "final_kill" && has_final_loss)
        return toned_cell(Severity::kUnproven, "unknown", "the power cut lost records");
    if (promise.is_checked && promise.name == "partitions" &&
        verdict[AnomalyKind::kPhantom].count > 0)
        return toned_cell(Severity::kUnproven, "unknown",
                          "a phantom may be a record of another partition");
    return {.note = promise.detail,
            .markup = promise.is_checked ? "checked" : "<i>not checked</i>"};
}

// Returns a table that says which promises were checked for each system, or "" for an older bundle.
std::string promises_table(const PageRuns& runs) {
    std::vector<std::string> titles = {"Promise"};
    std::vector<HtmlRow> rows;
    for (const ProofRun* run : runs) {
        titles.push_back(fmt::format("{}, durability class {}", run->system,
                                     durability_name(run->history.header.durability)));
        const auto promises = checked_promises(run->history, run->judgement.verdict);
        for (std::size_t i = 0; i < promises.size(); ++i) {
            if (i == rows.size())
                rows.emplace_back().cells.push_back(
                    {.markup = html_element("b", promises[i].title)});
            rows[i].cells.push_back(promise_cell(*run, promises[i]));
        }
    }
    return boxed_table(titles, rows);
}

std::string problem_line(Severity severity, const std::string& text) {
    return fmt::format("<p class=\"r-problem {}\">{}</p>\n", severity_class(severity),
                       escape_xml(text));
}

// Returns the reasons for the outcome, the other charts and the text report of one system.
std::string system_details(const ProofRun& run) {
    std::string html =
        fmt::format("<h2 class=\"r-heading\">{} in detail</h2>\n", escape_xml(run.system));
    const std::vector<std::string>& reasons = run.judgement.reasons;
    const Severity severity = headline_of(run).severity;
    for (std::size_t i = 0; i < std::min(reasons.size(), kMaxShownReasons); ++i) {
        html += problem_line(severity, reasons[i]);
    }
    if (reasons.size() > kMaxShownReasons) {
        html += problem_line(severity, fmt::format("The file result.json has {} more.",
                                                   reasons.size() - kMaxShownReasons));
    }
    for (const std::string& sentence : unproved_effects(run.history))
        html += problem_line(Severity::kUnproven, sentence);
    html += captioned("Maximum append latency",
                      "Measured from the scheduled send time, including errors and timeouts.",
                      append_latency_chart(run));
    html += captioned(
        run.history.header.partitions > 1 ? "Write availability by topic/partition"
                                          : "Write availability by topic",
        fmt::format("A gap means that appends waited more than {} for any acknowledgement.",
                    format_duration(kUnavailableNs)),
        availability_chart(run));
    if (run.history.header.readers() > 0) {
        html += captioned("Consumer lag",
                          "Acknowledged records that the slowest consumer or group has not read "
                          "yet. A record that is lost after it was read does not show here.",
                          consumer_lag_chart(run));
    }
    if (!run.history.traffic.empty()) {
        html += captioned("Traffic between nodes", "In MB/s, for all nodes together.",
                          peer_traffic_chart(run.history));
    }
    html += fmt::format(
        "<details><summary>Text report and evidence of the faults</summary>\n<pre>{}</pre>\n<ul>\n",
        escape_xml(judgement_text(run.history, run.judgement)));
    for (const FaultRecord& fault : run.history.faults) {
        html += fmt::format("<li>fault {}, {} of {}: {}</li>\n", fault.id, escape_xml(fault.kind),
                            escape_xml(fault.node),
                            escape_xml(fmt::format("{}", fmt::join(fault.what, "; "))));
    }
    return html + "</ul></details>\n";
}

}  // namespace

std::string render_run_page(const ProofResult& result) {
    PageRuns runs;
    for (const ProofRun& run : result.runs) runs.push_back(&run);
    std::ranges::stable_sort(runs, std::greater(), [](const ProofRun* run) {
        return std::pair(headline_of(*run).severity, run->judgement.verdict.found().size());
    });
    const RunHeadline headline =
        runs.empty() ? RunHeadline{"No system was tested", "skipped"} : headline_of(*runs.front());
    std::string body;
    for (const ProofRun* run : runs) {
        if (!run->error.empty())
            body += problem_line(Severity::kUnproven, run->system + ": " + run->error);
        if (!is_judged(*run)) continue;
        for (const std::string& error : reopen_errors(*run))
            body += problem_line(Severity::kViolation, error);
        body += availability_figure(*run);
        body += captioned(runs.size() > 1 ? headline_of(*run).sentence : "Every record over time",
                          "Records per second, by the time they were acknowledged or failed. "
                          "Bursts are cut off at the top. " +
                              workload_sentence(run->history.header),
                          records_chart(*run));
        body += power_cut_section(*run);
    }
    for (const std::string& skipped : result.skipped) {
        body += problem_line(Severity::kUnproven, "Skipped " + skipped);
    }
    std::erase_if(runs, [](const ProofRun* run) { return !is_judged(*run); });
    if (!runs.empty()) body += checks_table(runs) + promises_table(runs);
    for (const ProofRun* run : runs) body += curve_figures(*run);
    for (const ProofRun* run : runs) body += system_details(*run);
    body += fmt::format(
        "<footer>Scenario {}. Every number is computed from the histories in this bundle. Run "
        "<code>walrus-harness judge BUNDLE</code> to compute them again.</footer>\n",
        escape_xml(result.scenario));
    return framed_page(headline, result.title.empty() ? result.scenario : result.title, body);
}

}  // namespace walrus::harness
