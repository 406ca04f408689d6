#include "harness/runner/stream_jobs.h"

#include <fmt/format.h>
#include <sys/resource.h>

#include <filesystem>
#include <utility>

#include "harness/driver/settings.h"
#include "harness/runner/child.h"
#include "harness/runner/child_process.h"
#include "harness/streams/broker_warm_up.h"
#include "harness/worker/worker.h"

namespace walrus::harness {
namespace {

bool uses_java_client(const Job& job) {
    const Settings settings = scenario_settings(job);
    return SettingsReader(settings).text(kClientLibrary, "") == "java";
}

// Returns why the producer's own settings explain all anomalies, or "".
std::string why_producer_is_suspect(const Verdict& verdict, Settings clients) {
    std::uint64_t all = 0;
    for (const Anomaly& anomaly : verdict.anomalies) all += anomaly.count;
    const std::uint64_t missing =
        clients["producer.acks"] == "0" ? verdict[AnomalyKind::kLostWrite].count : 0;
    const std::uint64_t resent =
        clients["producer.enable.idempotence"] == "false"
            ? verdict[AnomalyKind::kDuplicate].count + verdict[AnomalyKind::kNonmonotonicPoll].count
            : 0;
    if (all == 0 || all > missing + resent) return "";
    if (missing > 0) {
        return fmt::format(
            "not verified: {} records are missing, but with acks=0 the broker acknowledged none",
            format_count(missing));
    }
    return fmt::format(
        "not verified: no record was lost, but {} are duplicated or out of order, which the "
        "retries of a producer without idempotence can cause",
        format_count(resent));
}

}  // namespace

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
        if (uses_java_client(job)) {
            return Error{Errc::kUnsupported,
                         "workers generate load only with librdkafka; run the Java client without "
                         "--workers"};
        }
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
    constexpr std::uint64_t kJavaWarmUpNs = 30'000'000'000;
    if (uses_java_client(job) && !job.attachment.contains(kClientSocket) &&
        job.row.workload.warmup_ns < kJavaWarmUpNs) {
        answer.warnings.emplace_back(
            "the Java client ran in a new JVM with a warm-up of less than 30 s, so the figures "
            "include its JIT compilation");
    }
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

Status serve_streams(const Registry& registry, Job job, const LiveProgress& progress,
                     Answer& answer, std::unique_ptr<System>& system) {
    constexpr std::uint64_t kDefaultWarmUpNs = 300'000'000'000;
    const std::uint64_t limit_ns =
        SettingsReader(job.system.settings).duration_ns("warm_up", kDefaultWarmUpNs);
    // The driver's own warm-up is needed only if the first row is not a Kafka workload.
    if (job.row.workload.stream.enabled()) job.system.settings["warm_up"] = "0s";
    // The client processes of any row must live as long as the brokers, so they belong to `system`.
    for (const Row& row : job.warm_up_rows) {
        const std::string library = SettingsReader(row.settings).text(kClientLibrary, "");
        if (library == "java") job.row.settings[kClientLibrary] = library;
    }
    raise_open_file_limit();
    auto opened = open_system(registry, job);
    if (!opened) return std::move(opened).error();
    system = std::move(*opened);
    WALRUS_RETURN_IF_ERROR(system->create_topics(0));
    if (const auto clients = system->streams()->client_processes(); !clients) {
        return clients.error();
    }
    answer.attachment = job.attachment = system->attachment();
    const std::string directory = job.directory;
    int count = 0;
    const auto rehearse = [&](const Row& row, std::uint64_t deadline_ns) -> Result<double> {
        job.row = row;
        job.directory = fmt::format("{}/warm-up-{}", directory, ++count);
        std::error_code ignored;  // Opening the topics reports a missing directory.
        std::filesystem::create_directory(job.directory, ignored);
        const auto attached = open_system(registry, job);
        if (!attached) return attached.error();
        return rehearse_row(**attached, row, kernel_clock(), deadline_ns, progress);
    };
    answer.attachment["warmed_up"] =
        warm_up_brokers(job.warm_up_rows, rehearse, kernel_clock(), limit_ns);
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
    if (answer.unverifiable.empty()) {
        answer.unverifiable =
            why_producer_is_suspect(answer.read_back.verdict, system.streams()->client_settings());
    }
    return {};
}

}  // namespace walrus::harness
