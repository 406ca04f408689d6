#include "harness/workload/footprint.h"

#include <algorithm>
#include <memory>
#include <utility>

#include "harness/metrics/process_cost.h"
#include "harness/workload/payload.h"

namespace walrus::harness {
namespace {

// What it costs for `ns` to do nothing.
Status observe_idle(const std::vector<pid_t>& pids, std::uint64_t ns, PacedClock& clock,
                    FootprintFigures& figures) {
    const std::uint64_t begin_ns = clock.monotonic_ns();
    const auto before = observe_process_cost(pids);
    if (!before) return before.error();
    clock.wait_until(begin_ns + ns);
    const auto after = observe_process_cost(pids);
    if (!after) return after.error();
    figures.idle_ns = clock.monotonic_ns() - begin_ns;
    // A thread that ended meanwhile has taken its time along.
    figures.idle_cpu_ns = after->cpu_ns - std::min(after->cpu_ns, before->cpu_ns);
    figures.resident_bytes = after->resident_bytes;
    return {};
}

// Appends the first record and writes it into the books.
Status append_first(Producer& producer, const LoadRequest& request, PacedClock& clock,
                    LoadReport& report) {
    PayloadStream payload({.seed = request.seed,
                           .run_id = request.run_id,
                           .writer = 0,
                           .bytes = request.row.workload.payload_bytes});
    const std::uint64_t sent_ns = clock.monotonic_ns();
    const Status appended = producer.append(0, payload.next(1, sent_ns));
    const std::uint64_t acked_ns = clock.monotonic_ns();
    const Outcome outcome = appended ? Outcome::kAcknowledged : outcome_of_error(appended.error());
    report.journal.emplace_back().add(0, 1, outcome);
    WriteFigures& write = report.write;
    write.sent = 1;
    write.failed = outcome == Outcome::kFailed ? 1 : 0;
    write.unknown = outcome == Outcome::kUnknown ? 1 : 0;
    if (!appended) return appended;
    write.appends = 1;
    write.records = 1;
    write.window_ns = std::max<std::uint64_t>(1, acked_ns - request.begin_ns);
    write.latency_ns.record(acked_ns - sent_ns);
    write.footprint.first_ack_ns = write.window_ns;
    return {};
}

}  // namespace

Result<LoadReport> measure_footprint(System& system, const LoadRequest& request,
                                     PacedClock& clock) {
    const Workload& workload = request.row.workload;
    WALRUS_RETURN_IF_ERROR(system.create_topics(workload.topics));
    auto producer = system.producer(0);
    if (!producer) return std::move(producer).error();
    LoadReport report;
    Status status = append_first(**producer, request, clock, report);
    producer->reset();
    const std::vector<pid_t> pids = system.processes();
    if (pids.empty()) {
        return Error{Errc::kUnsupported,
                     "measure = \"footprint\": the system has no server process to observe"};
    }
    if (status) {
        clock.wait_until(clock.monotonic_ns() + workload.warmup_ns);
        status = observe_idle(pids, workload.duration_ns, clock, report.write.footprint);
    }
    report.write.activity = activity_between(request.before, observe_activity(request.device));
    if (!status) report.first_error = status.error().to_string();
    return report;
}

}  // namespace walrus::harness
