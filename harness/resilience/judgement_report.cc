// Renders a judgement as JSON and as text.
#include <fmt/format.h>

#include <algorithm>
#include <map>
#include <nlohmann/json.hpp>

#include "harness/driver/settings.h"
#include "harness/resilience/ageing_report.h"
#include "harness/resilience/availability/availability_text.h"
#include "harness/resilience/ending/checked_promises.h"
#include "harness/resilience/history/loss_explanation.h"
#include "harness/resilience/history/operation_checker.h"
#include "harness/resilience/history/validity.h"
#include "harness/resilience/judgement.h"

namespace walrus::harness {
namespace {

constexpr std::size_t kMaxPrintedReasons = 20;

using nlohmann::json;

json optional_number(const std::optional<std::uint64_t>& value) {
    return value ? json(*value) : json();
}

// Returns "2.05 s after injection", or "never".
std::string time_after(const std::optional<std::uint64_t>& value, std::string_view event) {
    return value ? fmt::format("{} after {}", format_duration(*value), event) : "never";
}

json copies_json(const History& history) {
    if (!history.copies) return {};
    return {{"compared", history.copies->compared}, {"differ", history.copies->differ}};
}

json recovery_json(const RecoveryFigures& recovery) {
    json document = {
        {"phases", json::array()}, {"faults", json::array()}, {"topics", json::array()}};
    for (const PhaseFigures& phase : recovery.phases) {
        document["phases"].push_back({{"name", phase.name},
                                      {"begin_ns", phase.begin_ns},
                                      {"end_ns", phase.end_ns},
                                      {"appends", phase.appends},
                                      {"acknowledged", phase.acknowledged},
                                      {"failed", phase.failed},
                                      {"unknown", phase.unknown},
                                      {"latency_p50_ns", phase.latency_ns.quantile(0.5)},
                                      {"latency_p99_ns", phase.latency_ns.quantile(0.99)},
                                      {"latency_max_ns", phase.latency_ns.max()}});
    }
    for (const FaultFigures& fault : recovery.faults) {
        document["faults"].push_back({{"id", fault.id},
                                      {"attempts", fault.attempts},
                                      {"acknowledged", fault.acknowledged},
                                      {"down_ns", fault.down_ns},
                                      {"first_ack_ns", optional_number(fault.first_ack_ns)},
                                      {"recovered_ns", optional_number(fault.recovered_ns)}});
    }
    for (const TopicAvailability& topic : recovery.topics) {
        document["topics"].push_back({{"topic", topic.topic},
                                      {"longest_gap_ns", topic.longest_gap_ns},
                                      {"unavailable_ns", topic.unavailable_ns}});
    }
    return document;
}

// Adds the keys that only a run with partitions or consumer groups has.
void add_workload_json(const HistoryHeader& header, const HistoryVerdict& verdict, json& document) {
    if (header.partitions > 1) document["partitions"] = header.partitions;
    for (const GroupFigures& group : verdict.groups) {
        document["groups"].push_back({{"members", header.members},
                                      {"received", group.received},
                                      {"redelivered", group.redelivered},
                                      {"assignments", group.assignments},
                                      {"handovers", group.handovers}});
    }
    for (const ShareFigures& group : verdict.share_groups) {
        document["share_groups"].push_back({{"members", header.members},
                                            {"received", group.received},
                                            {"redelivered", group.redelivered},
                                            {"confirmed", group.confirmed},
                                            {"unconfirmed", group.unconfirmed},
                                            {"archived", group.archived}});
    }
}

void add_promises_json(const History& history, const HistoryVerdict& verdict, json& document) {
    if (history.header.rules < 4) return;
    document["durability"] = durability_name(history.header.durability);
    for (const PromiseCheck& promise : checked_promises(history, verdict))
        document["promises"][promise.name] = {{"checked", promise.is_checked},
                                              {"detail", promise.detail}};
    if (!history.final_crash) return;
    document["final_crash"] = {{"kind", history.final_crash->kind},
                               {"limitation", history.final_crash->limitation},
                               {"lost_records", verdict.lost_in_final_crash}};
}

// Returns a line about lost records that were acknowledged without an offset, or "".  Such records
// are notable only if the system reports offsets for other records.
std::string missing_offsets_text(const History& history, const HistoryVerdict& verdict) {
    bool reports_offsets = false;
    std::uint64_t count = 0;
    for (std::size_t i = 0; i < verdict.fates.size(); ++i) {
        const AppendOp& append = history.appends[i];
        reports_offsets = reports_offsets || append.offset;
        if (verdict.fates[i] == RecordFate::kLost && append.outcome == Outcome::kAcknowledged &&
            append.records == 1 && !append.offset)
            ++count;
    }
    if (count == 0 || !reports_offsets) return "";
    return fmt::format(
        "  the client reported {} of the lost records as delivered without an offset, so it may "
        "have inferred an acknowledgement that the broker never sent\n",
        format_count(count));
}

// Returns a line for a run that passed without a complete final read, or "".
std::string refusal_text(const History& history, const ProofJudgement& judgement) {
    if (history.header.rules < 2 || judgement.outcome != ProofOutcome::kPassed ||
        judgement.verdict.unread_topics.empty())
        return "";
    return "  a node refused to start, which may_refuse allows, so its records were not read "
           "back\n";
}

// Returns one line for each consumer group or share group.
std::string groups_text(const HistoryVerdict& verdict) {
    std::string text;
    for (std::size_t i = 0; i < verdict.groups.size(); ++i) {
        const GroupFigures& group = verdict.groups[i];
        text += fmt::format(
            "  group {}: received {} records, {} redelivered; partitions were resumed {} times "
            "after a rebalance\n",
            i, format_count(group.received), format_count(group.redelivered),
            format_count(group.handovers));
    }
    for (std::size_t i = 0; i < verdict.share_groups.size(); ++i) {
        const ShareFigures& group = verdict.share_groups[i];
        text += fmt::format(
            "  share group {}: received {} records, {} redelivered; {} accepted, {} accepted "
            "without a confirmation, {} archived\n",
            i, format_count(group.received), format_count(group.redelivered),
            format_count(group.confirmed), format_count(group.unconfirmed),
            format_count(group.archived));
    }
    return text;
}

// Returns one line for each topic, with the highest figures among its partitions.
std::string availability_text(const HistoryHeader& header, const RecoveryFigures& recovery) {
    std::map<std::uint32_t, TopicAvailability> topics;
    for (const TopicAvailability& partition : recovery.topics) {
        TopicAvailability& worst = topics[partition.topic / header.partitions];
        worst.longest_gap_ns = std::max(worst.longest_gap_ns, partition.longest_gap_ns);
        worst.unavailable_ns = std::max(worst.unavailable_ns, partition.unavailable_ns);
    }
    const std::string scope =
        header.partitions > 1 ? fmt::format(" (worst of {} partitions)", header.partitions) : "";
    std::string text;
    for (const auto& [topic, worst] : topics) {
        text += fmt::format(
            "  topic {}{}: longest gap between acknowledgements {}, unavailable for {}\n", topic,
            scope, format_duration(worst.longest_gap_ns), format_duration(worst.unavailable_ns));
    }
    return text;
}

// Returns one line for each kind of anomaly that was found.
std::string anomalies_text(const ProofJudgement& judgement) {
    const HistoryVerdict& verdict = judgement.verdict;
    std::string text;
    for (const AnomalyKind kind : verdict.found()) {
        const bool expected = std::ranges::count(judgement.expected, anomaly_name(kind)) > 0;
        if (kind == AnomalyKind::kLostWrite && verdict.lost_unacknowledged > 0) {
            text += fmt::format(
                "  lost-write{}: {} of {} acknowledged records are missing from the log, and {} "
                "unacknowledged records that a consumer received\n",
                expected ? " (expected)" : "", format_count(verdict.lost_acknowledged()),
                format_count(verdict.acknowledged), format_count(verdict.lost_unacknowledged));
            continue;
        }
        const std::string total =
            kind == AnomalyKind::kLostWrite ? " of " + format_count(verdict.acknowledged) : "";
        text +=
            fmt::format("  {}: {}{}{}: {}\n", anomaly_name(kind), format_count(verdict[kind].count),
                        total, expected ? " (expected)" : "", anomaly_meaning(kind));
    }
    return text;
}

// Returns "0 failed", or "40 aborted on purpose, 0 failed".  `failed` is the number of appends that
// were due in `span` and were not stored, for either reason.
std::string failed_text(const History& history, std::uint64_t failed, TimeSpan span) {
    std::uint64_t aborted = 0;
    for (const AppendOp& append : history.appends) {
        if (history.header.rules >= 5 && append.is_aborted() && span.contains(append.due_ns))
            ++aborted;
    }
    if (aborted == 0) return format_count(failed) + " failed";
    return fmt::format("{} aborted on purpose, {} failed", format_count(aborted),
                       format_count(failed - aborted));
}

// Returns what is notable about the start of a fault, such as ` during "drain"`.
std::string timing_text(const FaultTiming& timing) {
    constexpr std::uint64_t kNotableNs = 500'000'000;
    std::string text = timing.during.empty() ? "" : fmt::format(" during \"{}\"", timing.during);
    if (timing.postponed_ns >= kNotableNs) {
        text += fmt::format(" (postponed by {} until earlier steps had ended)",
                            format_duration(timing.postponed_ns));
    }
    if (timing.late_ns >= kNotableNs)
        text += fmt::format(" ({} late)", format_duration(timing.late_ns));
    return text;
}

// Returns one line for each fault.
std::string faults_text(const History& history, const ProofJudgement& judgement) {
    std::string text;
    for (const FaultFigures& figures : judgement.recovery.faults) {
        const FaultRecord& fault = history.faults[figures.id];
        text += fmt::format(
            "  fault {}: {} of {}{}: lasted {}, first ack {}, recovered {}; {} of {} appends "
            "during "
            "the fault were acknowledged\n",
            fault.id, fault.kind, fault.node, timing_text(fault.timing),
            format_duration(figures.down_ns), time_after(figures.first_ack_ns, "injection"),
            time_after(figures.recovered_ns, "healing began"), format_count(figures.acknowledged),
            format_count(figures.attempts));
    }
    return text;
}

json explanation_json(const LossExplanation& explanation) {
    json files = json::array();
    for (const BlamedFile& file : explanation.files) {
        files.push_back({{"fault", file.cut->fault},
                         {"node", file.cut->node},
                         {"path", file.path},
                         {"lost_records", file.lost_records}});
    }
    return {{"files", std::move(files)}, {"reasons", explanation.findings}};
}

}  // namespace

json judgement_json(const History& history, const ProofJudgement& judgement) {
    const HistoryVerdict& verdict = judgement.verdict;
    json anomalies = json::object();
    const bool has_transactions = std::ranges::any_of(history.appends, &AppendOp::ending_ns);
    const std::size_t kinds = !history.operations.empty()         ? kAllAnomalyKinds
                              : history.header.rules >= 4         ? kClientAnomalyKinds
                              : history.header.has_share_groups() ? kShareAnomalyKinds
                              : has_transactions                  ? kTransactionAnomalyKinds
                                                                  : kHistoryAnomalyKinds;
    for (std::size_t i = 0; i < kinds; ++i) {
        const Anomaly& anomaly = verdict.anomalies[i];
        anomalies[std::string(anomaly_name(static_cast<AnomalyKind>(i)))] = {
            {"count", anomaly.count}, {"examples", anomaly.examples}};
    }
    json faults = json::array();
    for (const FaultRecord& fault : history.faults) {
        faults.push_back({{"id", fault.id},
                          {"kind", fault.kind},
                          {"node", fault.node},
                          {"begun_ns", fault.begun_ns},
                          {"witnessed_ns", fault.witnessed_ns},
                          {"healing_ns", fault.healing_ns},
                          {"healed_ns", fault.healed_ns},
                          {"what", fault.what}});
        if (is_unproved(history, fault)) faults.back()["not_proved"] = fault.doubt;
        if (fault.timing.hit_ns == 0) continue;
        faults.back().update({{"during", fault.timing.during},
                              {"postponed_ns", fault.timing.postponed_ns},
                              {"late_ns", fault.timing.late_ns}});
    }
    json document = {{"system", history.header.system},
                     {"version", history.header.version},
                     {"network", history.header.network},
                     {"outcome", outcome_text(judgement.outcome)},
                     {"reasons", judgement.reasons},
                     {"expected", judgement.expected},
                     {"records",
                      {{"acknowledged", verdict.acknowledged},
                       {"failed", verdict.failed},
                       {"unknown", verdict.unknown},
                       {"unknown_found", verdict.unknown_found},
                       {"in_log", verdict.in_log}}},
                     {"anomalies", anomalies},
                     {"copies", copies_json(history)},
                     {"faults", faults},
                     {"recovery", recovery_json(judgement.recovery)}};
    if (!history.slow_client.empty()) document["slow_client"] = history.slow_client;
    if (verdict.lost_unacknowledged > 0)
        document["records"]["lost_unacknowledged"] = verdict.lost_unacknowledged;
    if (verdict.read_stale > 0) document["records"]["read_stale"] = verdict.read_stale;
    if (judgement.availability)
        document["availability"] = availability_json(*judgement.availability);
    if (explains_power_cuts(history, judgement))
        document["loss_explanation"] = explanation_json(explain_loss(history, verdict));
    add_workload_json(history.header, verdict, document);
    add_promises_json(history, verdict, document);
    add_ageing_json(history, judgement, document);
    return document;
}

std::vector<std::string> unproved_effects(const History& history) {
    std::vector<std::string> sentences;
    for (const FaultRecord& fault : history.faults) {
        if (fault.needs_evidence || !is_unproved(history, fault)) continue;
        sentences.push_back(fmt::format("not proved: an effect of fault {} ({} of {}): {}",
                                        fault.id, fault.kind, fault.node, fault.doubt));
    }
    return sentences;
}

std::string judgement_text(const History& history, const ProofJudgement& judgement) {
    const HistoryVerdict& verdict = judgement.verdict;
    std::string text = fmt::format("{} / {}: {}\n", history.header.scenario, history.header.system,
                                   outcome_text(judgement.outcome));
    // A run with many partitions can have the same reason for each of them.
    const std::size_t shown = std::min(judgement.reasons.size(), kMaxPrintedReasons);
    for (std::size_t i = 0; i < shown; ++i) text += "  ! " + judgement.reasons[i] + "\n";
    if (shown < judgement.reasons.size()) {
        text += fmt::format("  ! and {} more; result.json lists all reasons\n",
                            judgement.reasons.size() - shown);
    }
    if (!history.header.network.empty()) {
        text += fmt::format("  network: {}\n", history.header.network);
    }
    text += fmt::format(
        "  records: {} acknowledged, {}, {} with unknown outcome ({} of those stored), {} "
        "in the log\n",
        format_count(verdict.acknowledged), failed_text(history, verdict.failed, {0, UINT64_MAX}),
        format_count(verdict.unknown), format_count(verdict.unknown_found),
        format_count(verdict.in_log));
    text += anomalies_text(judgement);
    text += missing_offsets_text(history, verdict) + refusal_text(history, judgement);
    if (verdict.found().empty()) text += "  anomalies: none\n";
    text += promises_text(history, verdict);
    for (const std::string& sentence : unproved_effects(history)) text += "  " + sentence + "\n";
    if (explains_power_cuts(history, judgement)) text += power_cut_text(history, verdict);
    if (history.header.lacks_node_reads) {
        text +=
            "  the nodes were not compared; use {addresses} in the client command, so that the "
            "harness can read through each node\n";
    }
    if (verdict.read_stale > 0 && verdict[AnomalyKind::kStaleRead].count == 0) {
        text += fmt::format(
            "  stale reads: consumers were told that the log ended before {} acknowledged records; "
            "set check.linearizable_reads = true if the system promises otherwise\n",
            format_count(verdict.read_stale));
    }
    if (!history.slow_client.empty()) {
        text += fmt::format(
            "  the client is the bottleneck, so the times below are not the system's: {}; lower "
            "rate_per_s or add writers\n",
            history.slow_client);
    }
    text += retention_and_churn_text(history, verdict) + groups_text(verdict);
    text += operations_text(history);
    if (history.copies) {
        text += fmt::format("  replicas on disk: {} pairs compared byte for byte, {} differ\n",
                            format_count(history.copies->compared),
                            format_count(history.copies->differ.size()));
    }
    text += history.samples.empty() ? faults_text(history, judgement)
                                    : fault_summary_text(history, judgement.recovery);
    for (const PhaseFigures& phase : judgement.recovery.phases) {
        if (phase.appends == 0) continue;
        text += fmt::format("  {:<8} {:>8} appends, {}, {} unknown; p50 {}, p99 {}, max {}\n",
                            phase.name, format_count(phase.appends),
                            failed_text(history, phase.failed, {phase.begin_ns, phase.end_ns}),
                            format_count(phase.unknown),
                            format_duration(phase.latency_ns.quantile(0.5)),
                            format_duration(phase.latency_ns.quantile(0.99)),
                            format_duration(phase.latency_ns.max()));
    }
    text += judgement.availability ? availability_lines(*judgement.availability)
                                   : availability_text(history.header, judgement.recovery);
    return text + curves_text(history, judgement);
}

}  // namespace walrus::harness
