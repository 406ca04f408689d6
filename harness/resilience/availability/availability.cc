#include "harness/resilience/availability/availability.h"

#include <fmt/format.h>

#include <algorithm>
#include <limits>
#include <set>
#include <utility>

#include "harness/driver/settings.h"
#include "harness/resilience/availability/cluster_measures.h"
#include "harness/scenario/resilience.h"

namespace walrus::harness {
namespace {

// A busy host can explain a gap that exceeds its limit by this much, besides the time for which the
// harness itself was paused.
constexpr std::uint64_t kBusyHostAllowanceNs = 5'000'000'000;
constexpr double kForever = std::numeric_limits<double>::infinity();

// Returns the time from the fault phase to the end of the load.  Without faults, the user may be
// injecting some by other means, so the steady phase is included.
TimeSpan judged_window(const History& history) {
    TimeSpan window{UINT64_MAX, 0};
    for (const PhaseMark& phase : history.phases) {
        if (phase.name == (history.faults.empty() ? "steady" : "fault"))
            window.begin_ns = phase.begin_ns;
        if (phase.name == "final") window.end_ns = phase.begin_ns;
    }
    return window;
}

class AvailabilityJudge {
public:
    AvailabilityJudge(const History& history, const AvailabilityLimits& limits)
        : history_(history), limits_(limits), window_(judged_window(history)), leaders_(history) {}

    Availability run() && {
        result_.window = window_;
        result_.late_after_ns = limits_.late_after_ns;
        const char* missing = "the run ended early";
        if (window_.length_ns() > 0) {
            result_.values = measure_cluster(history_, leaders_, limits_, window_);
            select_appends();
            missing = limits_.only_healthy_leaders
                          ? "no partition with records is known to have had a healthy leader"
                          : "no record was due";
        }
        if (result_.partitions > 0) {
            measure_gaps(Service::kWrites, AvailabilityMeasure::kWriteGap);
            measure_gaps(Service::kReads, AvailabilityMeasure::kReadGap);
            measure_gaps(Service::kCommits, AvailabilityMeasure::kCommitGap);
            measure_waits();
            result_.values[AvailabilityMeasure::kCatchUp] = catch_up();
        }
        find_disturbances();
        for (const AvailabilityKey& key : kAvailabilityKeys) {
            AvailabilityValue& found =
                result_.values.try_emplace(key.measure, AvailabilityValue{.detail = missing})
                    .first->second;
            if (!limits_.limits.contains(key.measure)) continue;
            found.limit = limit_of(key.measure);
            found.verdict = verdict_for(key, found);
        }
        return std::move(result_);
    }

private:
    // Returns true if the partition's leader is known, and was never the target of a new fault.
    bool has_healthy_leader(std::uint32_t partition) const {
        return std::ranges::all_of(history_.faults, [&](const FaultRecord& fault) {
            const auto leader = leaders_.leader_at(partition, fault.begun_ns);
            // A fault of several nodes has a name such as "n1+n3".
            return leader &&
                   (fault.node + "+").find(fmt::format("n{}+", *leader + 1)) == std::string::npos;
        });
    }

    // Collects the appends to which the limits apply.
    void select_appends() {
        const HistoryHeader& header = history_.header;
        std::vector<bool> is_included(header.topics);
        for (std::uint32_t partition = 0; partition < header.topics; ++partition) {
            is_included[partition] = !limits_.only_healthy_leaders || has_healthy_leader(partition);
        }
        std::set<std::uint32_t> partitions;
        for (const AppendOp& append : history_.appends) {
            const bool is_churn = append.writer >= header.writers - header.churn_writers;
            // The load aborts some transactions on purpose, after their records were stored.
            const bool is_aborted = append.outcome == Outcome::kFailed && append.offset;
            const bool is_earlier = append.done_ns != 0 && append.done_ns < window_.begin_ns;
            if (is_churn || is_aborted || is_earlier || !is_included[append.topic]) continue;
            appends_.push_back(&append);
            partitions.insert(append.topic);
        }
        result_.partitions = partitions.size();
    }

    void measure_gaps(Service service, AvailabilityMeasure measure) {
        AvailabilityValue& found = result_.values[measure];
        if (service == Service::kCommits && history_.commits.empty()) {
            found.detail = "no consumer group reported a commit";
            return;
        }
        const std::vector<ServiceGap> gaps = service_gaps(history_, appends_, service, window_);
        if (gaps.empty()) found.detail = "no client was waiting";
        for (const ServiceGap& gap : gaps) {
            const std::uint64_t length_ns = gap.time.length_ns();
            if (length_ns > limits_.late_after_ns)
                result_.outages[static_cast<std::size_t>(service)].push_back(gap);
            stalls_ns_[measure] = std::max(stalls_ns_[measure], length_ns - paused_ns(gap.time));
            if (static_cast<double>(length_ns) <= found.value.value_or(0)) continue;
            found = {static_cast<double>(length_ns), place_text(gap.partition, gap.time.begin_ns)};
        }
    }

    static double wait_ns(const AppendOp& append) {
        if (append.outcome != Outcome::kAcknowledged) return kForever;
        return static_cast<double>(TimeSpan{append.due_ns, append.done_ns}.length_ns());
    }

    bool is_late(const AppendOp& append) const {
        return wait_ns(append) > static_cast<double>(limits_.late_after_ns);
    }

    void measure_waits() {
        const AppendOp* longest = appends_.front();
        std::uint64_t late = 0;
        for (const AppendOp* append : appends_) {
            if (wait_ns(*append) > wait_ns(*longest)) longest = append;
            if (is_late(*append)) ++late;
        }
        std::string place = place_text(longest->topic, longest->due_ns);
        if (longest->outcome != Outcome::kAcknowledged) place += ", was never acknowledged";
        result_.values[AvailabilityMeasure::kWait] = {wait_ns(*longest), place};
        result_.values[AvailabilityMeasure::kLateShare] = {
            100 * static_cast<double>(late) / static_cast<double>(appends_.size()),
            fmt::format("{} of {} were not acknowledged within {}", format_count(late),
                        format_count(appends_.size()), format_duration(limits_.late_after_ns))};
    }

    // Returns the time from the end of a burst until the next fault begins or is healed.
    TimeSpan time_after_burst(const FaultRecord& burst) const {
        TimeSpan after{burst.healing_ns, window_.end_ns};
        for (const FaultRecord& other : history_.faults) {
            for (const std::uint64_t at_ns : {other.begun_ns, other.healing_ns}) {
                if (at_ns > after.begin_ns) after.end_ns = std::min(after.end_ns, at_ns);
            }
        }
        return after;
    }

    // Returns the longest time from the end of a burst until the last late record had its outcome.
    AvailabilityValue catch_up() const {
        AvailabilityValue found{.detail = "there was no load burst"};
        for (const FaultRecord& burst : history_.faults) {
            if (burst.kind != fault_name(FaultKind::kLoadBurst) || burst.healing_ns == 0) continue;
            const TimeSpan after = time_after_burst(burst);
            if (after.length_ns() <
                limit_of(AvailabilityMeasure::kCatchUp) + limits_.late_after_ns) {
                return {.detail =
                            "the time after the burst is too short; raise the burst's settle"};
            }
            std::uint64_t until_ns = after.begin_ns;
            for (const AppendOp* append : appends_) {
                // A record that became late only after the next fault began is not the burst's.
                if (!is_late(*append) || append->due_ns + limits_.late_after_ns > after.end_ns)
                    continue;
                until_ns = std::max(until_ns, append->done_ns == 0 ? UINT64_MAX : append->done_ns);
            }
            if (until_ns >= after.end_ns) {
                return {kForever, fmt::format("records were still late after {}",
                                              format_duration(after.length_ns()))};
            }
            found = {.value = std::max(found.value.value_or(0),
                                       static_cast<double>(until_ns - after.begin_ns))};
        }
        return found;
    }

    void find_disturbances() {
        for (const std::string& busy : history_.busy) {
            if (busy.starts_with("fault:") || busy.starts_with("healed:") ||
                (busy.starts_with("steady:") && history_.faults.empty())) {
                result_.disturbances.push_back("busy machine: " + busy);
            }
        }
        if (const std::uint64_t total_ns = paused_ns(window_); total_ns > 0) {
            result_.disturbances.push_back(fmt::format(
                "busy machine: the harness itself was paused for {}", format_duration(total_ns)));
        }
        if (!history_.slow_client.empty())
            result_.disturbances.push_back("slow client: " + history_.slow_client);
    }

    LimitVerdict verdict_for(const AvailabilityKey& key, const AvailabilityValue& found) const {
        if (!found.value) return LimitVerdict::kNotMeasured;
        const auto limit = static_cast<double>(*found.limit);
        if (key.is_minimum() ? *found.value >= limit : *found.value <= limit)
            return LimitVerdict::kMet;
        return result_.disturbances.empty() || has_long_stall(key) ? LimitVerdict::kMissed
                                                                   : LimitVerdict::kInconclusive;
    }

    // Returns true if a partition stood still for longer than the limits and a busy host explain.
    // A lack of CPU time can make a backlog grow without bound, but it does not stop all progress.
    bool has_long_stall(const AvailabilityKey& key) const {
        const auto gap =
            stalls_ns_.contains(key.measure) ? key.measure : AvailabilityMeasure::kWriteGap;
        const std::uint64_t allowed_ns = key.unit == LimitUnit::kNanoseconds
                                             ? limit_of(key.measure)
                                             : std::max(limit_of(gap), limits_.late_after_ns);
        return stalls_ns_.contains(gap) && stalls_ns_.at(gap) > allowed_ns + kBusyHostAllowanceNs;
    }

    // Returns 0 if the measure has no limit.
    std::uint64_t limit_of(AvailabilityMeasure measure) const {
        return limits_.limits.contains(measure) ? limits_.limits.at(measure) : 0;
    }

    std::uint64_t paused_ns(TimeSpan time) const {
        std::uint64_t total_ns = 0;
        for (const TimeSpan& pause : history_.host_pauses)
            total_ns += pause.overlap(time).length_ns();
        return total_ns;
    }

    // Returns "topic 0 partition 3, at 12.5 s".  The time is that of the report's charts.
    std::string place_text(std::uint32_t partition, std::uint64_t at_ns) const {
        return fmt::format("{}, at {}", partition_name(history_.header, partition),
                           format_duration(TimeSpan{history_.header.begin_ns, at_ns}.length_ns()));
    }

    const History& history_;
    const AvailabilityLimits& limits_;
    const TimeSpan window_;
    const LeaderTimeline leaders_;
    std::vector<const AppendOp*> appends_;
    // The longest gap of each service, without the pauses of the harness.
    std::map<AvailabilityMeasure, std::uint64_t> stalls_ns_;
    Availability result_;
};

}  // namespace

Availability judge_availability(const History& history, const AvailabilityLimits& limits) {
    return AvailabilityJudge(history, limits).run();
}

}  // namespace walrus::harness
