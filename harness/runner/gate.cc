#include "harness/runner/gate.h"

#include <fmt/format.h>

#include <algorithm>
#include <set>

#include "harness/report/client_bound.h"
#include "harness/workload/client_limit.h"
#include "harness/workload/rate_search.h"

namespace walrus::harness {
namespace {

// Returns why the system was not offered the load that its row asks for, or "".
std::string why_load_was_incomplete(const SystemResult& system) {
    bool has_met_limit = false;
    for (const Repetition& repetition : system.repetitions) {
        if (!repetition.error.empty() || !repetition.rejected.empty()) continue;
        const WriteFigures& write = repetition.write;
        if (write.has_unconfirmed_search()) return unfinished_search_text(write);
        const bool has_missed_rate =
            write.offered_rate_per_s > 0 && !has_reached_offered_rate(write, repetition.read);
        has_met_limit = has_met_limit || has_missed_rate || !write.search.empty();
    }
    const std::string evidence = has_met_limit ? client_bottleneck_of(system) : "";
    return evidence.empty() ? "" : "the client is the bottleneck: " + evidence;
}

}  // namespace

Ruling QuietGate::judge(const std::string& disturbance, std::uint32_t attempt,
                        std::uint64_t took_ns) {
    if (!limits_.enabled || disturbance.empty()) return Ruling::kKeep;
    spent_ns_ += took_ns;
    if (attempt + 1 < limits_.attempts && wait_for_quiet()) return Ruling::kRetake;
    return limits_.keep_disturbed ? Ruling::kKeep : Ruling::kGiveUp;
}

bool QuietGate::wait_for_quiet() {
    const std::uint64_t begin_ns = clock_.monotonic_ns();
    const std::uint64_t left_ns = limits_.budget_ns - std::min(spent_ns_, limits_.budget_ns);
    const std::uint64_t end_ns = begin_ns + std::min(left_ns, limits_.wait_ns);
    bool quiet = false;
    while (!quiet && clock_.monotonic_ns() < end_ns && !cancelled_()) {
        quiet = probe_.look().empty();
    }
    spent_ns_ += clock_.monotonic_ns() - begin_ns;
    return quiet && !cancelled_();
}

std::string no_verdict_reason(const SystemResult& system, std::uint32_t rounds) {
    std::set<std::uint32_t> counted;
    std::set<std::uint32_t> rejected;
    std::string last_reason;
    for (const Repetition& repetition : system.repetitions) {
        if (repetition.rejected.empty()) {
            counted.insert(repetition.round);
        } else {
            rejected.insert(repetition.round);
            last_reason = repetition.rejected;
        }
    }
    const auto lost = static_cast<std::uint32_t>(std::ranges::count_if(
        rejected, [&](std::uint32_t round) { return !counted.contains(round); }));
    if (lost * 3 <= rounds) return why_load_was_incomplete(system);
    return fmt::format(
        "the host was busy in {} of {} rounds ({}); stop the other load or use an idle host, and "
        "run again",
        lost, rounds, last_reason);
}

const ActivityDelta& surroundings_of(Measure measure, const Repetition& repetition) {
    switch (measure) {
        case Measure::kAppend:
        case Measure::kMaxRate:
        case Measure::kTail:
        case Measure::kCatchUp:
        case Measure::kDrain:
        case Measure::kSteps:
        case Measure::kStepRate:
        case Measure::kStepP99:
        case Measure::kFootprint: break;
        case Measure::kScan:
        case Measure::kRestart: return repetition.read_back.activity;
    }
    return repetition.write.activity;
}

}  // namespace walrus::harness
