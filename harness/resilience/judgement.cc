#include "harness/resilience/judgement.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <set>
#include <utility>

#include "harness/driver/settings.h"
#include "harness/resilience/ageing_findings.h"
#include "harness/resilience/availability/availability_text.h"
#include "harness/resilience/history/validity.h"

namespace walrus::harness {
namespace {

// Collects reasons by how bad they are.
class Reasons {
public:
    void add(ProofOutcome outcome, std::string reason) {
        reasons_[static_cast<std::size_t>(outcome)].push_back(std::move(reason));
    }
    // On a busy machine nobody knows whose fault it is that something took long.  What was lost or
    // came twice is the system's fault on any machine.
    // The same holds if a client program could not keep up.
    void excuse_lateness(const std::vector<std::string>& busy, const std::string& slow_client) {
        auto& late = reasons_[static_cast<std::size_t>(ProofOutcome::kLiveness)];
        if ((busy.empty() && slow_client.empty()) || late.empty()) return;
        if (!slow_client.empty()) add(ProofOutcome::kTooBusy, "slow client: " + slow_client);
        for (const std::string& why : busy) add(ProofOutcome::kTooBusy, "busy machine: " + why);
        for (std::string& reason : std::exchange(late, {})) {
            add(ProofOutcome::kTooBusy, std::move(reason));
        }
    }
    void add_once(ProofOutcome outcome, const std::string& reason) {
        if (std::ranges::count(reasons_[static_cast<std::size_t>(outcome)], reason) == 0)
            add(outcome, reason);
    }
    void give_to(ProofJudgement& judgement) const {
        for (std::size_t i = std::size(reasons_); i-- > 0;) {
            if (reasons_[i].empty()) continue;
            if (judgement.reasons.empty()) judgement.outcome = static_cast<ProofOutcome>(i);
            judgement.reasons.insert(judgement.reasons.end(), reasons_[i].begin(),
                                     reasons_[i].end());
        }
    }

private:
    std::vector<std::string> reasons_[static_cast<std::size_t>(ProofOutcome::kSafety) + 1];
};

// Returns true if librdkafka may have caused the anomaly.  After it gives up on a record, it sends
// its other records again under a new epoch, in which no broker can recognise them.
bool may_come_from_client(const History& history, AnomalyKind kind) {
    return history.header.rules >= 2 &&
           (kind == AnomalyKind::kDuplicate || kind == AnomalyKind::kNonmonotonicPoll) &&
           std::ranges::any_of(history.appends, [](const AppendOp& append) {
               return append.ending_ns == 0 && append.why.ends_with("Local: Message timed out");
           });
}

bool is_wrong_field(AnomalyKind kind) {
    return kind == AnomalyKind::kWrongKey || kind == AnomalyKind::kWrongHeader ||
           kind == AnomalyKind::kWrongTimestamp;
}

// Returns true if the scenario permits the anomaly, or another anomaly that entails it.
bool is_permitted(const ResilienceCheck& check, AnomalyKind kind) {
    if (std::ranges::contains(check.expect, anomaly_name(kind)) ||
        std::ranges::contains(check.allow, anomaly_name(kind)))
        return true;
    switch (kind) {
        // Both can put a position beyond the end of the log, and the client then starts at offset
        // 0.
        case AnomalyKind::kLostCommit:
            return is_permitted(check, AnomalyKind::kLostWrite) ||
                   is_permitted(check, AnomalyKind::kPollSkip);
        case AnomalyKind::kPhantomCommit: return is_permitted(check, AnomalyKind::kPollSkip);
        default: return is_wrong_field(kind) && is_permitted(check, AnomalyKind::kCorrupt);
    }
}

void judge_safety(const History& history, const ResilienceCheck& check, ProofJudgement& judgement,
                  Reasons& reasons) {
    for (const AnomalyKind kind : judgement.verdict.found()) {
        const std::string name(anomaly_name(kind));
        if (is_permitted(check, kind)) {
            judgement.expected.push_back(name);
            continue;
        }
        const Anomaly& anomaly = judgement.verdict[kind];
        if (may_come_from_client(history, kind)) {
            reasons.add(ProofOutcome::kInvalid,
                        fmt::format("{}: {}, which librdkafka can cause after a record has timed "
                                    "out; set message_timeout_ms above the length of the outage",
                                    name, anomaly.count));
            continue;
        }
        // A consumer that has not caught up may only be late.
        const bool may_be_late =
            (kind == AnomalyKind::kUnseen || kind == AnomalyKind::kUnfinished) &&
            history.header.rules >= 2 && (!history.busy.empty() || !history.slow_client.empty());
        reasons.add(
            may_be_late ? ProofOutcome::kLiveness : ProofOutcome::kSafety,
            fmt::format("{}: {} ({}{})", name, anomaly.count, fmt::join(anomaly.examples, "; "),
                        anomaly.count > anomaly.examples.size() ? "; ..." : ""));
    }
    for (const std::string& crash : history.crashes) {
        reasons.add(ProofOutcome::kSafety, "crash: " + crash);
    }
    for (const std::string& name : check.expect) {
        if (std::ranges::contains(judgement.expected, name)) continue;
        // A flipped bit can hit any field of a record.
        if (name == "corrupt" && std::ranges::any_of(judgement.verdict.found(), is_wrong_field))
            continue;
        reasons.add(
            ProofOutcome::kInvalid,
            fmt::format("{} was expected and not found; check that the fault took effect", name));
    }
}

void judge_time(const char* what, const std::optional<std::uint64_t>& took_ns,
                std::uint64_t limit_ns, const std::string& fault, ProofOutcome if_never,
                Reasons& reasons) {
    if (limit_ns == 0) return;
    if (!took_ns) {
        reasons.add(if_never, fmt::format("{}: {}: never", fault, what));
    } else if (*took_ns > limit_ns) {
        reasons.add(ProofOutcome::kLiveness,
                    fmt::format("{}: {} after {}, more than {}", fault, what,
                                format_duration(*took_ns), format_duration(limit_ns)));
    }
}

// A node was started after a fault and would not serve.
bool refused(const History& history) {
    return std::ranges::any_of(history.faults, [](const FaultRecord& fault) {
        return fault.healing_ns != 0 && fault.healed_ns == 0;
    });
}

// Returns true if most nodes came back from their faults.
bool has_running_majority(const History& history) {
    std::set<std::string_view> refusing;
    for (const FaultRecord& fault : history.faults)
        if (fault.healing_ns != 0 && fault.healed_ns == 0) refusing.insert(fault.node);
    return 2 * refusing.size() < history.header.nodes;
}

// Returns true if the next fault began before a consumer group had to recover from this one.  Each
// new coordinator restarts the session timeout of a member that could not leave, so a series of
// faults can legitimately block a group.  The last fault of the series is then the one to judge.
bool is_superseded(const History& history, const FaultRecord& fault, std::uint64_t limit_ns) {
    return history.header.groups > 0 &&
           std::ranges::any_of(history.faults, [&](const FaultRecord& later) {
               return later.begun_ns > fault.healing_ns &&
                      later.begun_ns < fault.healing_ns + limit_ns;
           });
}

// Returns the outcome for a read or an acknowledgement that never came.  The system had no chance
// if the run ended early or a fault stayed.  A failed restart is recorded as a crash or a stall.
ProofOutcome outcome_of_absence(const History& history, const ResilienceCheck& check) {
    const bool had_chance = history.complete && (check.may_refuse || !refused(history));
    return had_chance || history.header.rules < 2 ? ProofOutcome::kLiveness
                                                  : ProofOutcome::kInvalid;
}

void judge_liveness(const History& history, const ResilienceCheck& check,
                    const ProofJudgement& judgement, Reasons& reasons) {
    const ProofOutcome if_never = outcome_of_absence(history, check);
    for (const std::uint32_t topic : judgement.verdict.unread_topics) {
        const bool is_excused = check.may_refuse && refused(history);
        if (is_excused && !has_running_majority(history)) break;
        std::string why;
        for (const PollOp& poll : history.polls) {
            if (poll.final_read && poll.topic == topic) why = poll.error;
        }
        // The node that refused may have had the only replica, so the system is not blamed.
        reasons.add(
            is_excused ? ProofOutcome::kInvalid : if_never,
            fmt::format("{} could not be read to its end{}{}",
                        partition_name(history.header, topic), why.empty() ? "" : ": ", why));
    }
    // Others could; but every node that is back must lead a client to all there is.
    for (const PollOp& poll : history.polls) {
        const auto& unread = judgement.verdict.unread_topics;
        if (!poll.final_read || poll.reached_end || poll.node.empty()) continue;
        if (std::ranges::find(unread, poll.topic) != unread.end()) continue;
        reasons.add(if_never,
                    fmt::format("{} could not be read to its end through {}: {}",
                                partition_name(history.header, poll.topic), poll.node, poll.error));
    }
    for (const FaultFigures& figures : judgement.recovery.faults) {
        const FaultRecord& fault = history.faults[figures.id];
        const std::string name =
            fmt::format("fault {} ({} of {})", fault.id, fault.kind, fault.node);
        if (fault.witnessed_ns == 0 && history.header.rules >= 2) continue;
        judge_time("first acknowledgement", figures.first_ack_ns, check.first_ack_within_ns, name,
                   if_never, reasons);
        if (is_superseded(history, fault, check.recovered_within_ns)) continue;
        if (fault.healed_ns == 0 && history.header.rules >= 2) continue;
        judge_time("recovered", figures.recovered_ns, check.recovered_within_ns, name, if_never,
                   reasons);
    }
}

// Adds a reason for each read after the final crash that failed, and for unprocessed input.
void judge_read_backs(const History& history, const HistoryVerdict& verdict, Reasons& reasons) {
    for (const PollOp& poll : history.read_backs) {
        if (poll.reached_end) continue;
        reasons.add(ProofOutcome::kLiveness,
                    fmt::format("{} could not be read after the final crash: {}",
                                partition_name(history.header, poll.topic), poll.error));
    }
    for (const PollOp& poll : history.outputs) {
        if (poll.reached_end) continue;
        reasons.add(ProofOutcome::kLiveness,
                    fmt::format("the output of group {} for {} could not be read: {}", *poll.group,
                                partition_name(history.header, poll.topic), poll.error));
    }
    if (verdict.unprocessed == 0) return;
    reasons.add(ProofOutcome::kLiveness,
                fmt::format("{} input records were not processed within load.settle",
                            format_count(verdict.unprocessed)));
}

// Adds a reason for each limit that was not met.  The verdicts already allow for a busy host.
void judge_limits(const Availability& availability, Reasons& reasons) {
    for (const AvailabilityKey& key : kAvailabilityKeys) {
        const AvailabilityValue& found = availability.values.at(key.measure);
        if (found.verdict == LimitVerdict::kMissed) {
            reasons.add(ProofOutcome::kLiveness, limit_reason(key, found));
        } else if (found.verdict == LimitVerdict::kNotMeasured) {
            reasons.add(ProofOutcome::kInvalid, limit_reason(key, found));
        } else if (found.verdict == LimitVerdict::kInconclusive) {
            for (const std::string& why : availability.disturbances)
                reasons.add_once(ProofOutcome::kTooBusy, why);
            reasons.add(ProofOutcome::kTooBusy, limit_reason(key, found));
        }
    }
}

}  // namespace

std::string_view outcome_text(ProofOutcome outcome) {
    switch (outcome) {
        case ProofOutcome::kPassed: return "passed";
        case ProofOutcome::kInvalid: return "invalid";
        case ProofOutcome::kTooBusy: return "inconclusive";
        case ProofOutcome::kGrowth: return "not flat";
        case ProofOutcome::kLiveness: return "liveness violation";
        case ProofOutcome::kSafety: return "safety violation";
    }
    return "unknown";
}

std::string_view anomaly_meaning(AnomalyKind kind) {
    switch (kind) {
        case AnomalyKind::kLostWrite: return "acknowledged records are missing from the log";
        case AnomalyKind::kDuplicate: return "records are in the log more than once";
        case AnomalyKind::kNonmonotonicPoll:
            return "records are out of order, or a consumer moved backwards";
        case AnomalyKind::kCorrupt: return "records fail their checksum";
        case AnomalyKind::kPhantom:
            return "records were read that were never sent to the partition";
        case AnomalyKind::kFailedVisible: return "failed or aborted records were read";
        case AnomalyKind::kInconsistentOffsets: return "different records were seen at one offset";
        case AnomalyKind::kPollSkip: return "a consumer or a consumer group skipped records";
        case AnomalyKind::kUnseen:
            return "records in the log never reached a consumer or a consumer group";
        case AnomalyKind::kReplicaDivergence: return "replicas hold different records";
        case AnomalyKind::kStaleRead: return "a read missed records that were already acknowledged";
        case AnomalyKind::kOpenVisible: return "records of an open transaction were read";
        case AnomalyKind::kHalfTransaction: return "only part of a transaction is in the log";
        case AnomalyKind::kRedelivery:
            return "a share group got records again after their ACCEPT, or before any fault";
        case AnomalyKind::kUnfinished: return "a share group never finished records that it got";
        case AnomalyKind::kWrongKey: return "records were read with a changed key";
        case AnomalyKind::kWrongHeader: return "records were read with a missing or changed header";
        case AnomalyKind::kWrongTimestamp: return "records were read with a changed timestamp";
        case AnomalyKind::kLostCommit:
            return "the offset of a consumer group fell below a confirmed commit";
        case AnomalyKind::kPhantomCommit:
            return "a consumer group has an offset that it never committed";
        case AnomalyKind::kLostOutput:
            return "input records were committed as processed, but have no output";
        case AnomalyKind::kDuplicateOutput: return "input records were processed more than once";
        case AnomalyKind::kWrongTopicState:
            return "topics contradict the responses to the operator's requests";
    }
    return "";
}

ProofJudgement judge(const History& history, const ResilienceCheck& check) {
    ProofJudgement judgement;
    judgement.verdict = judge_history(history, check.linearizable_reads);
    judgement.recovery = measure_recovery(history);
    judgement.curves = measure_curves(history, {.size_percent = check.size_tolerance_percent,
                                                .time_percent = check.time_tolerance_percent});
    judgement.flat = check.flat;
    Reasons reasons;
    for (AgeingFinding& finding : ageing_findings(history, judgement)) {
        reasons.add(finding.outcome, std::move(finding.reason));
    }
    judge_safety(history, check, judgement, reasons);
    judge_liveness(history, check, judgement, reasons);
    judge_read_backs(history, judgement.verdict, reasons);
    for (const std::string& reason : reasons_for_invalidity(history, check.may_refuse)) {
        reasons.add(ProofOutcome::kInvalid, reason);
    }
    // An allowed loss of the whole log can include the topics, which the load does not create
    // again.
    const bool has_outage =
        history.outage &&
        !(std::ranges::contains(judgement.expected, "lost-write") && judgement.verdict.in_log == 0);
    if (has_outage && !history.outage->is_rejecting)
        reasons.add(ProofOutcome::kLiveness, history.outage->what);
    reasons.excuse_lateness(history.busy, history.slow_client);
    if (has_outage && history.outage->is_rejecting)
        reasons.add(ProofOutcome::kLiveness, history.outage->what);
    if (check.availability) {
        judgement.availability = judge_availability(history, *check.availability);
        judge_limits(*judgement.availability, reasons);
    }
    reasons.give_to(judgement);
    return judgement;
}

bool explains_power_cuts(const History& history, const ProofJudgement& judgement) {
    return !history.power_cuts.empty() &&
           (judgement.outcome >= ProofOutcome::kLiveness || !judgement.verdict.found().empty());
}

}  // namespace walrus::harness
