#include "harness/workload/load.h"

#include <algorithm>
#include <memory>
#include <utility>

#include "harness/driver/in_short.h"
#include "harness/metrics/paced_clock.h"
#include "harness/metrics/plain_read.h"
#include "harness/workload/client_limit.h"
#include "harness/workload/footprint.h"
#include "harness/workload/rate_search.h"
#include "harness/workload/session.h"
#include "harness/workload/window_limit.h"

namespace walrus::harness {
namespace {

// When the row gives no bound.
constexpr std::uint64_t kLateAfterNs = 1'000'000;
constexpr std::uint64_t kSearchStartPerS = 1'000;

Result<PhaseReport> run_window(LoadSession& session, const Row& row) {
    return session.run({.workload = row.workload, .read = row.measure == Measure::kTail});
}

// Writes the backlog as fast as the system takes it, then lets the readers at it.
Result<PhaseReport> run_with_backlog(LoadSession& session, const LoadRequest& request) {
    const Row& row = request.row;
    PhasePlan build{.workload = row.workload};
    build.workload.load = row.workload.outstanding > 1 ? Load::kWindow : Load::kClosed;
    auto built = session.run(build);
    if (!built || !built->first_error.empty()) return built;
    const std::string memory_state = row.workload.cold ? drop_cached_files(request.files) : "";
    PhasePlan reading{.workload = row.workload, .read = true, .until_caught_up = true};
    reading.workload.max_bytes = 0;
    reading.write = row.measure == Measure::kCatchUp || row.workload.under_load;
    auto read = session.run(reading);
    if (read) read->read.memory_state = memory_state;
    if (read && !reading.write) {
        built->write.resources = std::move(read->write.resources);
        read->write = std::move(built->write);
    }
    return read;
}

Result<PhaseReport> run_search(LoadSession& session, const LoadRequest& request) {
    const Row& row = request.row;
    PhasePlan phase{.workload = row.workload,
                    .interval_ns = search_interval_ns(row.workload.duration_ns)};
    const std::uint64_t start_per_s = row.workload.rate_per_s;
    return search_max_rate(row, start_per_s > 0 ? start_per_s : kSearchStartPerS,
                           [&](std::uint64_t rate_per_s, bool /*confirms*/) -> Result<PhaseReport> {
                               if (request.is_interrupted && request.is_interrupted()) {
                                   PhaseReport stopped;
                                   stopped.first_error = kLoadInterrupted;
                                   return stopped;
                               }
                               phase.workload.rate_per_s = rate_per_s;
                               return session.run(phase);
                           });
}

Result<PhaseReport> run_measure(LoadSession& session, const LoadRequest& request) {
    const Row& row = request.row;
    switch (row.measure) {
        case Measure::kAppend:
        case Measure::kScan:
        case Measure::kRestart:
        case Measure::kTail: return run_window(session, row);
        case Measure::kMaxRate: return run_search(session, request);
        case Measure::kCatchUp:
        case Measure::kDrain: return run_with_backlog(session, request);
        case Measure::kSteps:
        case Measure::kStepRate:
        case Measure::kStepP99:
        case Measure::kFootprint: break;  // They have no session.
    }
    return Error{Errc::kInvalidArgument, "unknown measure"};
}

// Runs a probe, and adds its records to the totals of `measured`.
Result<PhaseReport> run_window_probe(LoadSession& session, const Row& row, const WindowProbe& probe,
                                     WriteFigures& measured) {
    PhasePlan phase{.workload = row.workload};
    phase.workload.rate_per_s = probe.rate_per_s;
    phase.workload.outstanding = probe.outstanding;
    phase.workload.warmup_ns = probe.warmup_ns;
    phase.workload.duration_ns = probe.duration_ns;
    phase.workload.max_bytes = 0;
    auto report = session.run(phase);
    if (!report) return report;
    measured.sent = report->write.sent;
    measured.failed = report->write.failed;
    measured.unknown = report->write.unknown;
    return report;
}

SearchStep judge_search_step(const PhaseReport& phase, const Row& row, std::uint64_t rate_per_s) {
    const WriteFigures& write = phase.write;
    const double seconds = static_cast<double>(write.window_ns) / kNsPerSecond;
    const std::uint64_t intervals = std::max<std::uint64_t>(1, write.series.size());
    StepObservation step;
    step.rate_per_s = rate_per_s;
    step.achieved_per_s = static_cast<std::uint64_t>(static_cast<double>(write.records) / seconds);
    step.lag_ns = phase.lag_ns;
    step.latency_ns = write.latency_ns;
    step.latency_ns.merge(write.after_window_ns);
    step.is_end_to_end = row.limits_end_to_end;
    if (step.is_end_to_end) step.latency_ns = phase.read.latency_ns;
    step.backlog = phase.backlog;
    if (!phase.read.backlog.empty())
        step.consumer_lag = phase.read.backlog.back() / std::max(1U, row.workload.readers);
    step.error = phase.first_error;
    step.due_per_interval =
        static_cast<std::uint64_t>(static_cast<double>(rate_per_s) * seconds) / intervals;
    // What may be in flight at any moment is no growth.
    const std::uint64_t slack = std::uint64_t{row.workload.writers} * row.workload.batch;
    return judge_step(step, row.p99_ns, slack);
}

}  // namespace

std::uint64_t search_interval_ns(std::uint64_t duration_ns) {
    constexpr std::uint64_t kWholeSecondNs = 1'000'000'000;
    if (duration_ns < 30 * kWholeSecondNs) return kWholeSecondNs / 10;
    return ((duration_ns - 1) / (600 * kWholeSecondNs) + 1) * kWholeSecondNs;
}

Result<PhaseReport> search_max_rate(const Row& row, std::uint64_t start_per_s,
                                    const RunSearchStep& run_step) {
    RateSearchPlan plan{.start_per_s = start_per_s, .most_steps = kMostSearchSteps};
    if (row.max_rate_per_s > 0) plan.most_per_s = row.max_rate_per_s;
    RateSearch search(plan);
    std::vector<SearchStep> steps;
    PhaseReport last;
    while (search.next_rate() > 0) {
        auto report = run_step(search.next_rate(), search.confirming());
        if (!report) return report;
        last = std::move(*report);
        if (last.first_error == kLoadInterrupted) break;
        SearchStep& step = steps.emplace_back(judge_search_step(last, row, search.next_rate()));
        step.confirms = search.confirming();
        step.saturated_client = saturated_client(last.write.clients, last.write.broker);
        if (!step.sustained) step.resources = last.write.resources;
        if (!last.first_error.empty()) break;
        search.observe(step.sustained);
    }
    last.write.search = std::move(steps);
    last.write.sustained_rate_per_s = search.found();
    return last;
}

Result<LoadReport> run_load(System& system, const LoadRequest& request, PacedClock& clock) {
    const Row& row = request.row;
    if (row.measure == Measure::kFootprint) return measure_footprint(system, request, clock);
    auto session = begin_turns(system, request, clock);
    if (!session) return std::move(session).error();
    auto phase = run_measure(**session, request);
    if (!phase) return std::move(phase).error();
    // An embedded engine has no client.  The appends in flight are a part of its workload.
    if (!system.processes().empty() || system.effective_config().contains(kExternalCluster)) {
        const auto run_probe = [&](const WindowProbe& probe) {
            return run_window_probe(**session, row, probe, phase->write);
        };
        check_window_limit(row, run_probe, *phase);
    }
    return LoadReport{.write = std::move(phase->write),
                      .read = std::move(phase->read),
                      .journal = (*session)->journal(),
                      .first_error = std::move(phase->first_error),
                      .begin_ns = phase->begin_ns};
}

Result<std::unique_ptr<LoadSession>> begin_turns(System& system, const LoadRequest& request,
                                                 PacedClock& clock) {
    const Row& row = request.row;
    return LoadSession::make(system, row.workload,
                             {.seed = request.seed,
                              .run_id = request.run_id,
                              .late_after_ns = row.p99_ns > 0 ? row.p99_ns : kLateAfterNs,
                              .device = request.device,
                              .slower_percent = request.slower_percent,
                              .watches_machine = request.watches_machine},
                             clock);
}

Result<PhaseReport> take_turn(LoadSession& session, const Row& row, std::uint64_t duration_ns) {
    PhasePlan turn{
        .workload = row.workload, .read = row.measure == Measure::kTail, .is_turn = true};
    turn.workload.warmup_ns = 0;
    turn.workload.duration_ns = duration_ns;
    return session.run(turn);
}

}  // namespace walrus::harness
