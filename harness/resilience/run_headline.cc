#include "harness/resilience/run_headline.h"

#include <fmt/format.h>

#include <algorithm>

#include "harness/driver/settings.h"

namespace walrus::harness {
namespace {

// Returns a clause such as "stored 3 duplicates", whose subject is the system.
std::string anomaly_clause(AnomalyKind kind, std::uint64_t count) {
    const auto counted = [&](std::string_view noun) {
        return fmt::format("{} {}{}", format_count(count), noun, count == 1 ? "" : "s");
    };
    switch (kind) {
        case AnomalyKind::kLostWrite: return "lost " + counted("record");
        case AnomalyKind::kDuplicate: return "stored " + counted("duplicate");
        case AnomalyKind::kNonmonotonicPoll: return "broke the order " + counted("time");
        case AnomalyKind::kCorrupt: return "served " + counted("corrupt record");
        case AnomalyKind::kPhantom: return "served " + counted("record") + " that no writer sent";
        case AnomalyKind::kFailedVisible: return "served " + counted("failed or aborted record");
        case AnomalyKind::kInconsistentOffsets: return "reused " + counted("offset");
        case AnomalyKind::kPollSkip: return "made consumers skip " + counted("record");
        case AnomalyKind::kUnseen: return "never delivered " + counted("record");
        case AnomalyKind::kReplicaDivergence:
            return "left " + counted("difference") + " between replicas";
        case AnomalyKind::kStaleRead: return "left " + counted("record") + " out of a read";
        case AnomalyKind::kOpenVisible: return "served " + counted("uncommitted record");
        case AnomalyKind::kHalfTransaction: return "stored only part of " + counted("transaction");
        case AnomalyKind::kRedelivery: return "wrongly redelivered " + counted("record");
        case AnomalyKind::kUnfinished: return "left " + counted("record") + " unfinished";
        case AnomalyKind::kWrongKey: return "changed the key of " + counted("record");
        case AnomalyKind::kWrongHeader: return "changed the header of " + counted("record");
        case AnomalyKind::kWrongTimestamp: return "changed the timestamp of " + counted("record");
        case AnomalyKind::kLostCommit: return "lost " + counted("offset commit");
        case AnomalyKind::kPhantomCommit: return "invented " + counted("offset commit");
        case AnomalyKind::kLostOutput: return "lost the output of " + counted("record");
        case AnomalyKind::kDuplicateOutput: return "stored " + counted("duplicate output");
        case AnomalyKind::kWrongTopicState:
            return "contradicted its responses to the operator " + counted("time");
    }
    return "";
}

// Returns a clause about a liveness violation, whose subject is the system.
std::string liveness_clause(const ProofJudgement& judgement) {
    const auto is_missed = [](const auto& entry) {
        return entry.second.verdict == LimitVerdict::kMissed;
    };
    const auto missed = judgement.availability
                            ? std::ranges::count_if(judgement.availability->values, is_missed)
                            : 0;
    if (missed == 0) return "did not recover in time";
    return fmt::format("missed {} availability limit{}", missed, missed == 1 ? "" : "s");
}

// Returns what the sentence must add to the number of lost records, or "".
std::string qualification(const ProofRun& run) {
    const HistoryVerdict& verdict = run.judgement.verdict;
    const std::vector<AnomalyKind> found = verdict.found();
    const bool has_lost = verdict[AnomalyKind::kLostWrite].count > 0;
    if (has_lost && !is_expected(run, AnomalyKind::kLostWrite)) return "";
    const std::string_view joint = has_lost ? ", and" : ", but";
    for (const AnomalyKind kind : found) {
        if (is_expected(run, kind) || run.judgement.outcome != ProofOutcome::kSafety) continue;
        return fmt::format("{} {}", joint, anomaly_clause(kind, verdict[kind].count));
    }
    switch (run.judgement.outcome) {
        case ProofOutcome::kSafety: return fmt::format("{} a broker crashed", joint);
        case ProofOutcome::kLiveness:
            return fmt::format("{} {}", joint, liveness_clause(run.judgement));
        case ProofOutcome::kGrowth: return fmt::format("{} its curves are not flat", joint);
        case ProofOutcome::kTooBusy:
            if (!run.history.slow_client.empty())
                return ", but its client was too slow to judge its recovery";
            return run.judgement.flat.empty() ? ", but the host was too busy to judge its recovery"
                                              : ", but the host was too busy to judge its timings";
        case ProofOutcome::kInvalid: return ", but the run proves nothing";
        case ProofOutcome::kPassed: break;
    }
    if (found.empty()) return run.judgement.flat.empty() ? "" : ", and its curves are flat";
    if (has_lost) return ", as the scenario allows";
    return fmt::format(" and {}, as the scenario allows",
                       anomaly_clause(found.front(), verdict[found.front()].count));
}

// Returns the part of the sentence that counts the acknowledged records.
std::string records_clause(const HistoryVerdict& verdict) {
    const std::string all = format_count(verdict.acknowledged);
    if (const std::uint64_t lost = verdict.lost_acknowledged(); lost > 0) {
        return fmt::format("lost {} of {} acknowledged records", format_count(lost), all);
    }
    if (verdict.lost_unacknowledged > 0) {
        return anomaly_clause(AnomalyKind::kLostWrite, verdict.lost_unacknowledged) +
               " that a consumer had received";
    }
    if (verdict.acknowledged == 0) return "acknowledged no records";
    if (verdict.unchecked > 0) {
        return fmt::format("left {} of {} acknowledged records unreadable",
                           format_count(verdict.unchecked), all);
    }
    if (verdict.found().empty() && verdict.expired == 0)
        return fmt::format("kept all {} acknowledged records", all);
    return fmt::format("lost none of {} acknowledged records", all);
}

// Names the last event that restarted a node.  A failed restart ends the injection of faults.
std::string last_crash_name(const History& history) {
    const std::string kind = history.final_crash ? history.final_crash->kind : "none";
    if (kind != "none") return kind == "kill" ? "the final kill" : "the final power cut";
    return history.faults.empty() ? "a restart" : "the fault " + history.faults.back().kind;
}

}  // namespace

bool is_judged(const ProofRun& run) {
    return run.history.header.begin_ns != 0;
}

bool is_expected(const ProofRun& run, AnomalyKind kind) {
    return std::ranges::count(run.judgement.expected, anomaly_name(kind)) > 0;
}

std::vector<std::string> reopen_errors(const ProofRun& run) {
    std::vector<std::string> errors;
    if (run.history.header.rules < 4) return errors;
    for (const std::string& crash : run.history.crashes) {
        if (crash.find(kExitedInRecovery) != std::string::npos) errors.push_back(crash);
    }
    const auto failed = std::ranges::find(run.history.read_backs, false, &PollOp::reached_end);
    if (failed != run.history.read_backs.end() && run.judgement.outcome >= ProofOutcome::kLiveness)
        errors.push_back("A read after the restart failed: " + failed->error);
    return errors;
}

RunHeadline headline_of(const ProofRun& run) {
    if (!is_judged(run)) return {run.system + " could not be tested", "not judged"};
    const ProofOutcome outcome = run.judgement.outcome;
    const HistoryVerdict& verdict = run.judgement.verdict;
    RunHeadline headline{.sentence = fmt::format("{} {}", run.system, records_clause(verdict)),
                         .outcome = std::string(outcome_text(outcome))};
    if (!reopen_errors(run).empty()) {
        headline.sentence = fmt::format("{} could not reopen its data after {}", run.system,
                                        last_crash_name(run.history));
        if (verdict.lost_acknowledged() > 0)
            headline.sentence += ", and " + records_clause(verdict);
    } else if (verdict.unchecked == 0 || outcome == ProofOutcome::kSafety) {
        headline.sentence += qualification(run);
    } else if (!run.history.complete) {
        headline.sentence =
            fmt::format("The run of {} ended before its {} acknowledged records were checked",
                        run.system, format_count(verdict.acknowledged));
    } else if (outcome == ProofOutcome::kPassed) {
        headline.sentence += ", as the scenario allows";
    }
    if (outcome == ProofOutcome::kPassed) headline.severity = Severity::kPassed;
    if (outcome >= ProofOutcome::kGrowth) headline.severity = Severity::kViolation;
    return headline;
}

}  // namespace walrus::harness
