#include "harness/runner/stream_jobs.h"

#include <fmt/format.h>
#include <sys/resource.h>

#include <utility>

#include "harness/driver/settings.h"
#include "harness/runner/child.h"
#include "harness/runner/child_process.h"
#include "harness/streams/broker_warm_up.h"
#include "harness/worker/worker.h"

namespace walrus::harness {

void raise_open_file_limit() {
    rlimit limit{};
    if (::getrlimit(RLIMIT_NOFILE, &limit) != 0) return;
    limit.rlim_cur = limit.rlim_max;
    ::setrlimit(RLIMIT_NOFILE, &limit);
}

Result<std::unique_ptr<StreamSession>> open_stream_session(System& system, const Job& job,
                                                           const LoadRequest& request,
                                                           const LiveProgress& progress) {
    raise_open_file_limit();
    StreamOptions options{.progress = progress,
                          .is_interrupted = [] { return noted_signal() != 0; }};
    if (!job.workers.addresses.empty() && system.streams() != nullptr) {
        auto workers = connect_workers(job.workers.addresses, job.workers.token,
                                       system.streams()->client_settings(), kernel_clock());
        if (!workers) return std::move(workers).error();
        options.generator = std::move(*workers);
    }
    return StreamSession::open(system, request, kernel_clock(), std::move(options));
}

Result<LoadReport> run_stream_load(System& system, const Job& job, const LoadRequest& request,
                                   const LiveProgress& progress, Answer& answer) {
    const auto session = open_stream_session(system, job, request, progress);
    if (!session) return session.error();
    // After an error or an interrupt, the brokers may no longer respond to this request.
    Settings config = system.effective_config();
    note_signals_instead_of_dying();
    auto phase = (*session)->run_measure();
    if (!phase) return std::move(phase).error();
    if (!phase->first_error.empty()) phase->write.effective_config = std::move(config);
    auto evidence = (*session)->finish(phase->write);
    if (!evidence) return std::move(evidence).error();
    answer.streams = std::move(*evidence);
    if (const std::size_t workers = job.workers.addresses.size(); workers > 0) {
        answer.warnings.push_back(fmt::format(
            "the load came from {} worker{}; clock differences can shift the end-to-end latency "
            "by up to {}",
            workers, workers == 1 ? "" : "s", format_duration(2 * (*session)->clock_error_ns())));
    }
    return LoadReport{.write = std::move(phase->write),
                      .read = std::move(phase->read),
                      .journal = std::exchange(answer.streams.journal, {}),
                      .first_error = std::move(phase->first_error)};
}

Status serve_streams(const Registry& registry, Job job, Answer& answer,
                     std::unique_ptr<System>& system) {
    constexpr std::uint64_t kDefaultWarmUpNs = 90'000'000'000;
    const std::uint64_t limit_ns =
        SettingsReader(job.system.settings).duration_ns("warm_up", kDefaultWarmUpNs);
    job.system.settings["warm_up"] = "0s";  // This replaces the driver's own warm-up.
    auto opened = open_system(registry, job);
    if (!opened) return std::move(opened).error();
    system = std::move(*opened);
    raise_open_file_limit();
    auto report =
        warm_up_brokers(*system, {.row = job.row, .device = {}}, kernel_clock(), limit_ns);
    if (!report) return std::move(report).error();
    answer.attachment = system->attachment();
    answer.attachment["warmed_up"] = std::move(*report);
    return {};
}

Status read_streams_back(System& system, const Job& job, const LiveProgress& progress,
                         Answer& answer) {
    constexpr std::uint64_t kReportEveryNs = 1'000'000'000;
    StreamEvidence evidence = job.streams;
    evidence.journal = job.journal;
    std::uint64_t reported_ns = 0;
    const auto report = [&](std::uint64_t records) {
        const std::uint64_t now_ns = kernel_clock().monotonic_ns();
        if (now_ns < reported_ns + kReportEveryNs) return;
        reported_ns = now_ns;
        progress(fmt::format("verifying: {} records read back", format_count(records)));
    };
    auto checked = check_streams(*system.streams(), job.run_id, evidence, report);
    if (!checked) return std::move(checked).error();
    answer.read_back.verdict = std::move(checked->verdict);
    answer.unverifiable = std::move(checked->unverifiable);
    return {};
}

}  // namespace walrus::harness
