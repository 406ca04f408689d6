#include "harness/runner/stream_jobs.h"

#include <fmt/format.h>
#include <sys/resource.h>

#include <algorithm>
#include <filesystem>
#include <utility>

#include "harness/driver/settings.h"
#include "harness/hosts/placement.h"
#include "harness/runner/child.h"
#include "harness/runner/child_process.h"
#include "harness/scenario/resilience.h"
#include "harness/steps/step_runner.h"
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

// Returns a Kafka workload that sends the same requests as the row's appends.
Row as_kafka_workload(Row row, const SystemSpec& system) {
    Workload& workload = row.workload;
    if (workload.stream.enabled()) return row;
    workload.stream.partitions = 1;
    // Steps have no workload, so a usual one stands in for them.
    if (!row.steps.empty())
        workload = {.load = Load::kWindow,
                    .writers = 2,
                    .outstanding = 2'000,
                    .readers = 1,
                    .stream = {.partitions = 16}};
    workload.outstanding *= std::exchange(workload.batch, 1);
    workload.readers = std::min(workload.readers, 1U);
    if (!system.settings.contains("linger_ms")) row.settings.try_emplace("linger_ms", "0");
    return row;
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
    if (scenario_settings(job).contains("metrics") && phase->write.broker.cpu_ns == 0 &&
        !phase->write.has_unconfirmed_search()) {
        answer.warnings.emplace_back(
            "the brokers' costs are unknown, because a metrics endpoint did not respond, a broker "
            "restarted, or the CPU time in the metrics did not advance");
    }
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
                      .first_error = std::move(phase->first_error),
                      .begin_ns = phase->begin_ns};
}

void warm_up(const Registry& registry, Job job, System& system, const LiveProgress& progress) {
    constexpr std::uint64_t kWarmUpNs = 30'000'000'000;
    if (system.streams() == nullptr || system.nodes() == nullptr) return;
    const Settings settings = scenario_settings(job);
    const std::uint64_t limit_ns = SettingsReader(settings).duration_ns(
        "warm_up", job.kind == JobKind::kServe ? 10 * kWarmUpNs : kWarmUpNs);
    if (limit_ns == 0) return;
    raise_open_file_limit();
    // The rehearsals share the client processes.  The load reports it if they do not start.
    if (!system.streams()->client_processes()) return;
    if (job.warm_up_rows.empty()) job.warm_up_rows = {job.row};
    job.attachment = system.attachment();
    const std::string directory = job.directory;
    int count = 0;
    const auto rehearse = [&](const Row& row, std::uint64_t deadline_ns) -> Result<double> {
        const bool runs_steps = keeps_servers(row) && !row.steps.empty();
        job.row = runs_steps ? row : as_kafka_workload(row, job.system);
        job.directory = fmt::format("{}/warm-up-{}", directory, ++count);
        std::error_code ignored;  // Opening the topics reports a missing directory.
        std::filesystem::create_directory(job.directory, ignored);
        const auto attached = open_system(registry, job);
        if (!attached) return attached.error();
        if (runs_steps) return rehearse_steps(**attached, row, machine_clock(), progress);
        return rehearse_row(**attached, job.row, kernel_clock(), deadline_ns, progress);
    };
    const std::string outcome =
        warm_up_brokers(job.warm_up_rows, rehearse, kernel_clock(), limit_ns);
    system.note_warm_up(job.hosts_file.empty() ? outcome
                                               : "brokers not observed; clients " + outcome);
}

Status serve(const Registry& registry, Job job, const LiveProgress& progress, Answer& answer,
             std::unique_ptr<System>& system) {
    // The client processes of any row must live as long as the brokers, so they belong to `system`.
    for (const Row& row : job.warm_up_rows) {
        const std::string library = SettingsReader(row.settings).text(kClientLibrary, "");
        if (library == "java") job.row.settings[kClientLibrary] = library;
    }
    raise_open_file_limit();
    if (!job.hosts_file.empty()) {
        auto places = place_on_hosts(job.hosts_file, nodes_of(job.system), job.directory);
        if (!places) return std::move(places).error();
        job.places = std::move(*places);
    }
    auto opened = open_system(registry, job);
    if (!opened) return std::move(opened).error();
    system = std::move(*opened);
    if (Streams* streams = system->streams()) WALRUS_RETURN_IF_ERROR(streams->client_processes());
    warm_up(registry, job, *system, progress);
    answer.attachment = system->attachment();
    if (!answer.attachment.empty()) return {};
    return Error{
        Errc::kUnsupported,
        "ending = \"keep\" is not supported: the driver cannot connect to a running system"};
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
