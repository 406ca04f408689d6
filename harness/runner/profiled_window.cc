#include "harness/runner/profiled_window.h"

#include <utility>

#include "harness/runner/profiled_round.h"

namespace walrus::harness {
namespace {

SampleWindow measured_window(const Row& row, const LoadReport& report) {
    if (work_unit_of(row) != "record") return {.work = 1};
    const bool reads = row.measure == Measure::kCatchUp || row.measure == Measure::kDrain;
    // Appends are timed with the machine's clock, which can drift from the one that perf uses.
    const std::uint64_t begin_ns =
        row.workload.stream.enabled()
            ? report.begin_ns
            : report.begin_ns + kernel_clock().monotonic_ns() - machine_clock().monotonic_ns();
    return {.begin_ns = begin_ns,
            .end_ns = begin_ns + (reads ? report.read.ns : report.write.window_ns),
            .work = static_cast<double>(reads ? report.read.records : report.write.records)};
}

}  // namespace

Result<LoadReport> run_profiled_load(const Job& job, System& system,
                                     const std::function<Result<LoadReport>()>& load) {
    const Measure measure = job.row.measure;
    if (job.recorder.empty() || measure == Measure::kScan || measure == Measure::kRestart)
        return load();
    LoadReport report;
    WALRUS_RETURN_IF_ERROR(record_for_parent(job.recorder, [&]() -> Result<SampleWindow> {
        auto loaded = load();
        if (!loaded) return loaded.error();
        report = std::move(*loaded);
        SampleWindow window = measured_window(job.row, report);
        window.brokers = system.processes();
        return window;
    }));
    return report;
}

Status run_profiled_read(const Job& job, Measure measure, const std::unique_ptr<System>& system,
                         const std::function<Status()>& step) {
    if (job.recorder.empty() || job.row.measure != measure) return step();
    return record_for_parent(job.recorder, [&]() -> Result<SampleWindow> {
        WALRUS_RETURN_IF_ERROR(step());
        return SampleWindow{.work = 1, .brokers = system->processes()};
    });
}

}  // namespace walrus::harness
