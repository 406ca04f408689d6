#include "harness/resilience/history/validity.h"

#include <fmt/format.h>

#include <algorithm>

#include "harness/driver/settings.h"

namespace walrus::harness {
namespace {

// Adds a reason if the fault, which is called `name`, began too late or missed its step.
void check_moment(const History& history, const FaultTiming& timing, const std::string& name,
                  std::vector<std::string>& reasons) {
    if (timing.late_ns > timing.max_late_ns) {
        reasons.push_back(fmt::format(
            "{} began {} late, and {} is tolerated; on a busy host, raise "
            "check.timeout_multiplier",
            name, format_duration(timing.late_ns), format_duration(timing.max_late_ns)));
    }
    if (timing.during.empty()) return;
    TimeSpan last;
    for (const StepProgress& step : history.steps) {
        if (step.name != timing.during || step.span.begin_ns > timing.hit_ns) continue;
        if (step.span.end_ns > last.end_ns) last = step.span;
    }
    // An incomplete history lacks the steps that were in progress at its end.
    if (last.contains(timing.hit_ns) || !history.complete) return;
    reasons.push_back(fmt::format(
        "{} missed the step \"{}\", which was in progress for {} and was last seen unfinished {} "
        "before the fault hit; make that step take longer, or shorten the fault's wait if it has "
        "one (after_acks or at)",
        name, timing.during, format_duration(last.length_ns()),
        format_duration(timing.hit_ns - last.end_ns)));
}

TimeSpan span_of(const History& history, const FaultRecord& fault) {
    return {fault.begun_ns, fault.healed_ns == 0 ? history.end_ns : fault.healed_ns};
}

// Returns the latency from which an append counts as disturbed.
std::uint64_t unusual_latency_ns(const History& history) {
    constexpr std::uint64_t kQuietHostNs = 250'000'000;
    constexpr std::uint64_t kBusyHostNs = 1'000'000'000;
    const auto steady = std::ranges::find(history.phases, "steady", &PhaseMark::name);
    const TimeSpan before_faults{steady == history.phases.end() ? 0 : steady->begin_ns,
                                 history.faults.front().begun_ns};
    std::uint64_t limit_ns = history.busy.empty() ? kQuietHostNs : kBusyHostNs;
    for (const AppendOp& append : history.appends) {
        if (before_faults.contains(append.sent_ns) && before_faults.contains(append.done_ns))
            limit_ns = std::max(limit_ns, 3 * (append.done_ns - append.sent_ns));
    }
    return limit_ns;
}

// Returns true if an append failed or was unusually slow while no proved fault can explain that.
bool was_noticed_by_clients(const History& history, const FaultRecord& fault) {
    const TimeSpan span = span_of(history, fault);
    std::vector<TimeSpan> proved;
    for (const FaultRecord& other : history.faults) {
        if (other.doubt.empty()) proved.push_back(span_of(history, other));
    }
    const std::uint64_t unusual_ns = unusual_latency_ns(history);
    return std::ranges::any_of(history.appends, [&](const AppendOp& append) {
        if (!span.contains(append.sent_ns)) return false;
        const TimeSpan wait{append.sent_ns, append.done_ns == 0 ? history.end_ns : append.done_ns};
        const bool has_failed = append.outcome != Outcome::kAcknowledged && !append.is_aborted();
        return (has_failed || wait.length_ns() >= unusual_ns) &&
               std::ranges::none_of(proved, [&](const TimeSpan& other) {
                   return other.begin_ns <= wait.end_ns && other.end_ns >= wait.begin_ns;
               });
    });
}

}  // namespace

bool is_unproved(const History& history, const FaultRecord& fault) {
    return !fault.doubt.empty() && !was_noticed_by_clients(history, fault);
}

std::vector<std::string> reasons_for_invalidity(const History& history, bool may_refuse) {
    std::vector<std::string> reasons = history.notes;
    if (!history.complete) {
        reasons.emplace_back("the history is incomplete: the harness ended early");
    }
    std::uint64_t first_fault_ns = ~std::uint64_t{0};
    for (const FaultRecord& fault : history.faults) {
        first_fault_ns = std::min(first_fault_ns, fault.begun_ns);
        const std::string name =
            fmt::format("fault {} ({} of {})", fault.id, fault.kind, fault.node);
        const std::string last = fault.what.empty() ? "" : ": " + fault.what.back();
        check_moment(history, fault.timing, name, reasons);
        if (fault.witnessed_ns == 0) {
            reasons.push_back(fmt::format("{} was not observed to take effect{}", name, last));
            continue;
        }
        if (fault.needs_evidence && is_unproved(history, fault))
            reasons.push_back(fmt::format("{} had no visible effect: {}", name, fault.doubt));
        if (fault.healed_ns == 0 && !may_refuse) {
            reasons.push_back(fmt::format("{} was not healed{}", name, last));
        }
        const std::uint64_t until_ns = fault.healed_ns == 0 ? ~std::uint64_t{0} : fault.healed_ns;
        const bool worked = std::ranges::any_of(history.appends, [&](const AppendOp& append) {
            // A transactional writer sends nothing new while the fault holds up its transaction.
            const bool was_in_flight = append.done_ns > fault.witnessed_ns;
            return (append.sent_ns >= fault.begun_ns || was_in_flight) && append.sent_ns < until_ns;
        });
        if (!worked) reasons.push_back(name + ": no append was attempted during the fault");
    }
    if (history.header.rules >= 5 && !history.operations.empty() &&
        std::ranges::count(history.operations, OperationOutcome::kAccepted, &Operation::outcome) ==
            0) {
        reasons.emplace_back(
            "the brokers accepted no request of [operator], so no admin operation was tested; "
            "check the client's permissions, or run for longer");
    }
    const bool began = std::ranges::any_of(history.appends, [&](const AppendOp& append) {
        return append.outcome == Outcome::kAcknowledged && append.done_ns < first_fault_ns;
    });
    if (!began) {
        reasons.emplace_back(history.faults.empty()
                                 ? "nothing was acknowledged"
                                 : "nothing was acknowledged before the first fault");
    }
    return reasons;
}

}  // namespace walrus::harness
