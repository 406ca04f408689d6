#include "harness/streams/stream_session.h"

#include <fmt/format.h>

#include <algorithm>
#include <numeric>
#include <utility>

#include "harness/driver/settings.h"
#include "harness/metrics/plain_read.h"
#include "harness/streams/record_source.h"
#include "harness/workload/scraped_cost.h"
#include "harness/workload/window_limit.h"

namespace walrus::harness {
namespace {

constexpr std::uint64_t kOneSecondNs = 1'000'000'000;
constexpr std::uint64_t kJoinTimeoutNs = 100 * kOneSecondNs;
constexpr std::uint64_t kJoinPollNs = 10'000'000;
constexpr std::uint64_t kDefaultLateAfterNs = 10'000'000;
constexpr std::uint64_t kSearchStepNs = 4 * kOneSecondNs;
constexpr std::uint64_t kDefaultSearchStartPerS = 1'000;
constexpr std::uint64_t kMaxIntervals = 600;
constexpr std::uint64_t kUntimedWindowNs = 86'400 * kOneSecondNs;

BrokerCost cost_between(const PhaseMoment& begin, const PhaseMoment& end) {
    if (!end.metrics.empty()) return scraped_cost_between(begin.metrics, end.metrics);
    return broker_cost_between(begin.resources.system, end.resources.system);
}

// A broker with a cache of its own would otherwise be compared with one that has to use its disk.
Status check_backlog_was_cold(const Workload& workload, const ReadFigures& read) {
    constexpr std::uint64_t kRequiredPercent = 90;
    // This is all that the harness can assume about repeated values, which a codec may shrink.
    constexpr std::uint64_t kRepeatedValuesPercent = 1;
    const StreamWorkload& stream = workload.stream;
    const std::uint64_t stored_percent = stream.payload_pool > 0 || !stream.payload_file.empty()
                                             ? kRepeatedValuesPercent
                                             : 100 - stream.compressible_percent;
    const std::uint64_t consumed = std::min(read.backlog_bytes, read.bytes / workload.readers);
    const std::uint64_t from_disk = read.broker.read_bytes.value_or(0);
    if (from_disk >= consumed / 100 * stored_percent / 100 * kRequiredPercent) return {};
    return Error{
        Errc::kUnsupported,
        fmt::format("the read was not cold: the brokers read {} from the disk for a backlog "
                    "of {}; make the backlog at least ten times as large as their own "
                    "cache, and keep their data on a disk",
                    format_bytes(from_disk), format_bytes(read.backlog_bytes))};
}

}  // namespace

struct StreamSession::PhaseResult {
    StreamPhase phase;
    PhaseObservation seen;
    PhaseTally tally;

    bool is_timed() const { return phase.produces && phase.max_bytes == 0; }

    // Moves the end of the window to the moment at which the load stopped, if that was earlier.
    void shorten_window() {
        Window& window = phase.window;
        const std::uint64_t stopped_ns =
            std::max({window.begin_ns, seen.end.at_ns, tally.last_acknowledged_ns}) + 1;
        if (stopped_ns >= window.end_ns) return;
        window.end_ns = stopped_ns;
        tally.unsent = 0;  // The producers counted up to the planned end.
    }

    std::size_t intervals() const {
        const Window& window = phase.window;
        if (!is_timed()) return std::max(tally.produce_ns.size(), tally.consumed.size());
        return (window.end_ns - window.begin_ns + window.interval_ns - 1) / window.interval_ns;
    }

    // Returns the use of resources from the beginning of the window until `end`.
    ResourceUse resources_until(const PhaseMoment& end) const {
        ResourceUse use = resources_between(seen.begin.resources, end.resources);
        if (tally.clients.empty()) return use;
        // The clients' own meters include the Java client, and show which part was only polling.
        double client_cpus = 0;
        for (const ClientCost& client : tally.clients) {
            if (client.is_remote || client.elapsed_ns == 0) continue;
            std::uint64_t work_ns = client.cpu_ns;
            for (const ThreadCpu& thread : client.threads)
                work_ns -= std::min(work_ns, thread.polling_ns);
            client_cpus += static_cast<double>(work_ns) / static_cast<double>(client.elapsed_ns);
        }
        // A value of 0 would mean that the harness itself was the system.
        use.client_cpu_ns = std::max<std::uint64_t>(
            1, static_cast<std::uint64_t>(client_cpus * static_cast<double>(use.elapsed_ns)));
        return use;
    }

    WriteFigures write_figures(std::uint64_t late_after_ns) const {
        const Window& window = phase.window;
        WriteFigures write;
        const std::uint64_t end_ns = is_timed() ? window.end_ns : tally.last_acknowledged_ns;
        write.window_ns = std::max(end_ns, window.begin_ns + 1) - window.begin_ns;
        write.series_interval_ns = window.interval_ns;
        const Histogram empty;
        for (std::size_t i = 0; i < intervals(); ++i) {
            const Histogram& interval = i < tally.produce_ns.size() ? tally.produce_ns[i] : empty;
            write.latency_ns.merge(interval);
            write.series.push_back(interval.count());
            write.series_p50_ns.push_back(interval.quantile(0.5));
            write.series_p99_ns.push_back(interval.quantile(0.99));
            write.series_max_ns.push_back(interval.max());
        }
        write.appends = write.records = write.latency_ns.count();
        write.bytes = tally.bytes;
        write.in_flight_at_end = tally.acknowledged_after;
        write.after_window_ns = tally.after_window_ns;
        write.client_errors = seen.last_status.client_errors;
        write.first_client_error = seen.last_status.first_client_error;
        write.broker = cost_between(seen.begin, seen.end);
        write.clients = tally.clients;
        write.resources = resources_until(seen.end);
        write.activity = activity_between(seen.begin_activity, seen.end_activity);
        if (phase.rate_per_s == 0) return write;
        write.offered_rate_per_s = phase.rate_per_s;
        write.delay_ns = tally.delay_ns;
        write.service_ns = tally.service_ns;
        write.late_after_ns = late_after_ns;
        write.late_sends = tally.late_sends;
        write.unsent_at_end = tally.unsent;
        return write;
    }

    ReadFigures read_figures(std::uint32_t groups) const {
        ReadFigures read;
        if (groups == 0) return read;
        read.readers = groups;
        read.ns = (is_timed() ? phase.window.end_ns : seen.end.at_ns) - phase.window.begin_ns;
        read.caught_up = seen.caught_up.has_value();
        read.records =
            std::accumulate(tally.consumed.begin(), tally.consumed.end(), std::uint64_t{0});
        read.bytes = tally.consumed_bytes;
        read.latency_ns = tally.end_to_end_ns;
        read.series_interval_ns = phase.window.interval_ns;
        read.series = tally.consumed;
        read.series.resize(intervals());
        read.backlog = seen.lag;
        read.backlog.resize(intervals(), seen.lag.empty() ? 0 : seen.lag.back());
        read.rebalances = tally.rebalances;
        read.redelivered = tally.redelivered;
        read.broker = cost_between(seen.begin, seen.end);
        return read;
    }

    PhaseReport report(const LoadRequest& request) const {
        const std::uint64_t p99_ns = request.row.p99_ns;
        PhaseReport report;
        report.write = write_figures(p99_ns > 0 ? p99_ns : kDefaultLateAfterNs);
        report.read = read_figures(request.row.workload.readers);
        report.lag_ns = tally.send_lag_ns;
        report.first_error = seen.error;
        report.begin_ns = phase.window.begin_ns;
        auto acknowledged = static_cast<double>(tally.acknowledged_before);
        std::uint64_t elapsed_ns = phase.window.begin_ns - phase.start_ns;
        for (const std::uint64_t records : report.write.series) {
            acknowledged += static_cast<double>(records);
            elapsed_ns = std::min(elapsed_ns + phase.window.interval_ns,
                                  phase.window.end_ns - phase.start_ns);
            const double due = static_cast<double>(phase.rate_per_s) *
                               static_cast<double>(elapsed_ns) / kNsPerSecond;
            report.backlog.push_back(static_cast<std::int64_t>(due - acknowledged));
        }
        return report;
    }
};

StreamSession::StreamSession(System& system, const LoadRequest& request, PacedClock& clock,
                             StreamOptions options)
    : streams_(*system.streams()),
      request_(request),
      workload_(request.row.workload),
      clock_(clock),
      brokers_(system.processes()),
      options_(std::move(options)) {
    if (options_.generator == nullptr) options_.generator = make_local_generator(streams_, clock);
}

Result<std::unique_ptr<StreamSession>> StreamSession::open(System& system,
                                                           const LoadRequest& request,
                                                           PacedClock& clock,
                                                           StreamOptions options) {
    if (system.streams() == nullptr) {
        return Error{Errc::kUnsupported, "the system does not support Kafka workloads"};
    }
    std::unique_ptr<StreamSession> session(
        new StreamSession(system, request, clock, std::move(options)));
    WALRUS_RETURN_IF_ERROR(session->start_clients());
    WALRUS_RETURN_IF_ERROR(session->wait_for_stable_groups());
    return session;
}

Status StreamSession::start_clients() {
    if (workload_.cold && brokers_.empty()) {
        return Error{Errc::kUnsupported,
                     "cold needs brokers on this host; for a running cluster, set pid"};
    }
    const auto payload_file = read_payload_file(workload_);
    if (!payload_file) return payload_file.error();
    if (options_.progress) options_.progress("preparing the topics");
    auto topics =
        streams_.open_topics({.topics = workload_.topics,
                              .partitions = workload_.stream.partitions,
                              .existing = workload_.stream.topic,
                              .groups = static_cast<std::uint32_t>(group_count(workload_)),
                              .transactional = workload_.stream.transaction > 0});
    if (!topics) return std::move(topics).error();
    topics_ = std::move(*topics);
    if (options_.progress) options_.progress("starting the clients");
    const Row& row = request_.row;
    return options_.generator->start(
        {.workload = workload_,
         .topics = topics_,
         .seed = request_.seed,
         .run_id = request_.run_id,
         .late_after_ns = row.p99_ns > 0 ? row.p99_ns : kDefaultLateAfterNs,
         .slower_percent = request_.slower_percent,
         .starts_paused = row.measure == Measure::kCatchUp || row.measure == Measure::kDrain},
        *payload_file);
}

Status StreamSession::wait_for_stable_groups() {
    const std::uint64_t consumers = consumer_count(workload_);
    const std::uint64_t partitions = std::uint64_t{topics_.partition_count()} * workload_.readers;
    const std::uint64_t deadline_ns = clock_.monotonic_ns() + kJoinTimeoutNs;
    for (;;) {
        const auto status = options_.generator->status(false);
        if (!status) return status.error();
        if (!status->error.empty()) return Error{Errc::kIo, status->error};
        if (status->assigned_consumers == consumers && status->assigned_partitions == partitions) {
            return {};
        }
        if (clock_.monotonic_ns() >= deadline_ns) {
            return Error{Errc::kTimeout,
                         fmt::format("the consumer groups were not stable after {} s: {} of {} "
                                     "consumers have joined, and {} of {} partitions are assigned",
                                     kJoinTimeoutNs / kOneSecondNs, status->assigned_consumers,
                                     consumers, status->assigned_partitions, partitions)};
        }
        clock_.wait_until(clock_.monotonic_ns() + kJoinPollNs);
    }
}

StreamPhase StreamSession::next_phase(std::uint64_t warmup_ns, std::uint64_t duration_ns) {
    // Starting the threads takes a moment, and reaching a worker takes a round trip.
    const std::uint64_t lead_ns =
        2'000'000 + 50'000 * producer_count(workload_) + 20 * clock_error_ns();
    StreamPhase phase{.number = phases_++,
                      .start_ns = clock_.monotonic_ns() + lead_ns,
                      .window = {},
                      .rate_per_s = workload_.rate_per_s};
    phase.window.begin_ns = phase.start_ns + warmup_ns;
    phase.window.end_ns =
        phase.window.begin_ns + (duration_ns > 0 ? duration_ns : kUntimedWindowNs);
    if (duration_ns >= 4 * kOneSecondNs) {
        phase.window.interval_ns =
            ((duration_ns - 1) / (kMaxIntervals * kOneSecondNs) + 1) * kOneSecondNs;
    } else if (duration_ns == 0 && workload_.max_bytes >= std::uint64_t{1} << 30) {
        // A backlog of 1 GiB takes a few seconds, and the series stays short for any size.
        phase.window.interval_ns =
            (workload_.max_bytes / (std::uint64_t{32} << 30) + 1) * kOneSecondNs;
    }
    return phase;
}

Result<StreamSession::PhaseResult> StreamSession::run_phase(const StreamPhase& phase) {
    LoadGenerator& generator = *options_.generator;
    WALRUS_RETURN_IF_ERROR(generator.begin_phase(phase));
    auto seen = monitor_phase({.generator = generator,
                               .streams = streams_,
                               .topics = topics_,
                               .request = request_,
                               .clock = clock_,
                               .brokers = brokers_,
                               .progress = options_.progress,
                               .is_interrupted = options_.is_interrupted,
                               .tolerates_errors = tolerates_errors_},
                              phase);
    if (!seen) return std::move(seen).error();
    auto tally = generator.end_phase();
    if (!tally) return std::move(tally).error();
    PhaseResult result{.phase = phase, .seen = std::move(*seen), .tally = std::move(*tally)};
    if (!result.seen.error.empty()) result.shorten_window();
    return result;
}

Result<PhaseReport> StreamSession::run_window(std::uint64_t warmup_ns, std::uint64_t duration_ns) {
    const bool is_timed = workload_.max_bytes == 0;
    StreamPhase phase = is_timed ? next_phase(warmup_ns, duration_ns) : next_phase(0, 0);
    phase.max_bytes = workload_.max_bytes;
    const auto result = run_phase(phase);
    if (!result) return result.error();
    return result->report(request_);
}

Result<PhaseReport> StreamSession::run_turn(std::uint64_t duration_ns) {
    StreamPhase phase = next_phase(0, duration_ns);
    phase.window.stop_ns = phase.window.end_ns;
    phase.window.end_ns += kUntimedWindowNs;
    auto result = run_phase(phase);
    if (!result) return result.error();
    result->phase.window.end_ns =
        std::max({phase.window.stop_ns, result->tally.last_acknowledged_ns + 1,
                  result->seen.last_status.last_consumed_ns + 1});
    return result->report(request_);
}

Result<PhaseReport> StreamSession::run_backlog() {
    StreamPhase filling = next_phase(0, 0);
    filling.consumes = false;
    filling.rate_per_s = 0;
    filling.max_bytes = workload_.max_bytes;
    const auto filled = run_phase(filling);
    if (!filled) return filled.error();
    if (!filled->seen.error.empty()) return filled->report(request_);

    if (workload_.cold) drop_open_files(brokers_, request_.files);
    const bool under_load = request_.row.measure == Measure::kCatchUp || workload_.under_load;
    StreamPhase draining = next_phase(0, under_load ? workload_.duration_ns : 0);
    draining.produces = under_load;
    // The consumers resume as soon as they get the phase, so its window must already be open.
    const std::uint64_t lead_ns = draining.start_ns - clock_.monotonic_ns();
    draining.window.begin_ns = draining.start_ns -= lead_ns;
    draining.window.end_ns -= lead_ns;
    const auto drained = run_phase(draining);
    if (!drained) return drained.error();

    PhaseReport report = drained->report(request_);
    if (!under_load) {
        report.write = filled->report(request_).write;
        report.write.clients = drained->tally.clients;
        report.write.activity =
            activity_between(filled->seen.begin_activity, drained->seen.end_activity);
    }
    report.write.resources =
        drained->resources_until(drained->seen.caught_up.value_or(drained->seen.end));
    ReadFigures& read = report.read;
    read.backlog_records = filled->seen.end.clients.acknowledged;
    read.backlog_bytes = filled->seen.end.clients.acknowledged_bytes;
    if (const auto& caught_up = drained->seen.caught_up) {
        const GeneratorStatus& clients = caught_up->clients;
        read.ns = std::max(clients.last_consumed_ns, draining.start_ns + 1) - draining.start_ns;
        read.records = clients.consumed;
        read.bytes = clients.consumed_bytes;
        read.broker = cost_between(drained->seen.begin, *caught_up);
    }
    if (workload_.cold && report.first_error.empty()) {
        read.memory_state = "the brokers' files dropped from the page cache (fadvise)";
        WALRUS_RETURN_IF_ERROR(check_backlog_was_cold(workload_, read));
    }
    return report;
}

Result<PhaseReport> StreamSession::search_max_rate() {
    const Row& row = request_.row;
    // At a lower rate, the wait for the rest of its transaction would make a record too late.
    const std::uint64_t filling_per_s = 2 * std::uint64_t{workload_.stream.transaction} *
                                        kOneSecondNs / row.p99_ns * producer_count(workload_);
    const auto run_step = [&](std::uint64_t rate_per_s, bool confirms) -> Result<PhaseReport> {
        // Only the step that confirms a rate, and so gives the figures, needs the full window.
        const std::uint64_t limit_ns = confirms ? kUntimedWindowNs : kSearchStepNs;
        StreamPhase phase = next_phase(std::min(workload_.warmup_ns, limit_ns / 4),
                                       std::min(workload_.duration_ns, limit_ns));
        phase.rate_per_s = rate_per_s;
        phase.scrapes_brokers = confirms;
        phase.window.interval_ns = search_interval_ns(phase.window.end_ns - phase.window.begin_ns);
        const auto result = run_phase(phase);
        if (!result) return result.error();
        return result->report(request_);
    };
    const std::uint64_t start_per_s =
        workload_.rate_per_s > 0 ? workload_.rate_per_s : kDefaultSearchStartPerS;
    return harness::search_max_rate(row, std::max(start_per_s, filling_per_s), run_step);
}

Result<PhaseReport> StreamSession::run_measure() {
    const Measure measure = request_.row.measure;
    tolerates_errors_ = measure != Measure::kMaxRate;
    if (measure == Measure::kCatchUp || measure == Measure::kDrain) return run_backlog();
    auto report = measure == Measure::kMaxRate
                      ? search_max_rate()
                      : run_window(workload_.warmup_ns, workload_.duration_ns);
    if (!report) return report;
    const auto run_probe = [&](const WindowProbe& probe) -> Result<PhaseReport> {
        if (options_.progress) options_.progress("checking whether outstanding limited the rate");
        StreamPhase phase = next_phase(probe.warmup_ns, probe.duration_ns);
        phase.rate_per_s = probe.rate_per_s;
        phase.outstanding = probe.outstanding;
        const auto result = run_phase(phase);
        if (!result) return result.error();
        return result->report(request_);
    };
    tolerates_errors_ = false;
    check_window_limit(request_.row, run_probe, *report);
    return report;
}

Result<StreamEvidence> StreamSession::finish(WriteFigures& write) {
    if (options_.progress) options_.progress("stopping the clients");
    auto record = options_.generator->finish();
    if (!record) return std::move(record).error();
    for (const WriterJournal& journal : record->journal) {
        write.sent += journal.sent;
        write.failed += journal.count_of(Outcome::kFailed);
        write.unknown += journal.count_of(Outcome::kUnknown);
    }
    return StreamEvidence{.topics = topics_,
                          .journal = std::move(record->journal),
                          .consumed = std::move(record->consumed)};
}

}  // namespace walrus::harness
