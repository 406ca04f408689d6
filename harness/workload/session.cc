#include "harness/workload/session.h"

#include <sys/prctl.h>
#include <unistd.h>

#include <algorithm>
#include <optional>
#include <thread>
#include <utility>

#include "harness/driver/in_short.h"
#include "harness/metrics/process_cost.h"
#include "harness/workload/client_limit.h"
#include "harness/workload/reader.h"
#include "harness/workload/recorder.h"
#include "harness/workload/slowed_producer.h"
#include "walrus/base/thread_name.h"

namespace walrus::harness {
namespace {

// Threads need a moment to start; the warm-up begins when all can have.
constexpr std::uint64_t kStartDelayNs = 2'000'000;
constexpr std::uint64_t kSecondNs = 1'000'000'000;
constexpr std::uint64_t kFineIntervalNs = kSecondNs / 10;
constexpr std::uint64_t kLeastLongWindowNs = 4 * kSecondNs;
constexpr std::uint64_t kMostIntervals = 600;
constexpr std::uint64_t kLeastLongBytes = 1 << 30;
// The deadline of a phase that is not limited by time.
constexpr std::uint64_t kNoDeadlineNs = 3'600 * kSecondNs;

std::uint64_t intervals_in(std::uint64_t length_ns, std::uint64_t interval_ns) {
    return (length_ns + interval_ns - 1) / interval_ns;
}

bool is_timed(const PhasePlan& phase) {
    return phase.write && phase.workload.max_bytes == 0;
}

// By default the kernel may wake a sleeper 50 us late, which an open loop would have to pay for.
void wake_on_time() {
    ::prctl(PR_SET_TIMERSLACK, 1UL, 0UL, 0UL, 0UL);
}

void note_error(const Status& status, std::string& first_error) {
    if (!status && first_error.empty()) first_error = status.error().to_string();
}

// Of the records that are written, in the topics that are read: each writer's topics take turns.
double share_read(const Workload& workload) {
    const std::uint32_t step = std::min(workload.writers, workload.topics);
    double share = 0;
    for (std::uint32_t writer = 0; writer < workload.writers; ++writer) {
        const std::uint32_t first = writer % workload.topics;
        const auto topics_below = [&](std::uint32_t end) {
            const std::uint32_t topics = end <= first ? 0 : (end - first + step - 1) / step;
            return static_cast<double>(topics);
        };
        share += topics_below(topics_read(workload)) / topics_below(workload.topics);
    }
    return share / workload.writers;
}

void add(const std::vector<std::uint64_t>& from, std::vector<std::uint64_t>& to) {
    to.resize(std::max(to.size(), from.size()));
    for (std::size_t i = 0; i < from.size(); ++i) to[i] += from[i];
}

// Observes the host, the system and the clients at both ends of a phase.
class PhaseObserver {
public:
    PhaseObserver(const SessionPlan& plan, System& system, bool is_external, PacedClock& clock)
        : plan_(plan), clock_(clock), disk_(is_external ? BlockDevice() : plan.device) {
        if (!plan.watches_machine) return;
        processes_ = system.processes();
        // An embedded engine runs on the threads of the load, so their CPU time is its own.
        is_embedded_ = !is_external && processes_.empty();
        if (is_embedded_) processes_ = {::getpid()};
        begin();
    }

    // Returns at the end of the window's load.
    void observe_window(const Window& window) {
        clock_.wait_until(window.begin_ns);
        if (!plan_.watches_machine) return clock_.wait_until(window.load_end_ns());
        begin();
        std::optional<ClientCpuMeter> meter;
        if (!is_embedded_) meter.emplace(std::vector<pid_t>(), clock_.monotonic_ns());
        clock_.wait_until(ClientCpuMeter::last_moment_ns(window));
        if (meter) clients_ = meter->read(clock_.monotonic_ns());
        if (is_embedded_) end_ = observe_resources(processes_, disk_);
        clock_.wait_until(window.load_end_ns());
        end_activity_ = observe_activity(plan_.device);
        if (!is_embedded_) end_ = observe_resources(processes_, disk_);
    }

    // Ends a phase without a time limit.  `load_threads` has the threads that have ended with it.
    void observe_end(ProcessTotals load_threads) {
        if (!plan_.watches_machine) return;
        end_activity_ = observe_activity(plan_.device);
        end_ = observe_resources(processes_, disk_);
        if (is_embedded_) end_.system.add(std::move(load_threads));
    }

    void report(WriteFigures& write) const {
        write.activity = activity_between(begin_activity_, end_activity_);
        if (!is_embedded_) write.broker = broker_cost_between(begin_.system, end_.system);
        write.clients = clients_;
        write.resources = resources_between(begin_, end_);
    }

private:
    void begin() {
        begin_activity_ = observe_activity(plan_.device);
        begin_ = observe_resources(processes_, disk_);
    }

    const SessionPlan& plan_;
    PacedClock& clock_;
    const BlockDevice disk_;
    std::vector<pid_t> processes_;
    bool is_embedded_ = false;
    Activity begin_activity_;
    Activity end_activity_;
    ResourceTotals begin_;
    ResourceTotals end_;
    std::vector<ClientCost> clients_;
};

}  // namespace

// The readers of one phase.
struct LoadSession::Readers {
    struct One {
        std::vector<std::unique_ptr<Reader>> topics;
        ReaderReport report;
        ProcessTotals thread;  // The totals of its thread when that ended.
    };

    static Result<Readers> make(System& system, const PhasePlan& phase) {
        Readers readers;
        readers.all.resize(phase.read ? phase.workload.readers : 0);
        for (One& one : readers.all) {
            for (std::uint32_t topic = 0; topic < topics_read(phase.workload); ++topic) {
                auto reader = system.reader(topic);
                if (!reader) return std::move(reader).error();
                one.topics.push_back(std::move(*reader));
            }
        }
        return readers;
    }

    // `acked_before`: records acknowledged before the window began, in the topics that are read.
    void collect(const PhasePlan& phase, const Window& window, std::uint64_t acked_before,
                 PhaseReport& phase_report) const {
        ReadFigures& figures = phase_report.read;
        figures.readers = static_cast<std::uint32_t>(all.size());
        if (all.empty()) return;
        figures.series_interval_ns = window.interval_ns;
        figures.series.resize(phase_report.write.series.size());
        std::uint64_t last_ns = 0;
        std::uint64_t read_before = 0;
        figures.caught_up = true;
        for (const One& one : all) {
            const ReaderReport& report = one.report;
            figures.records += report.records;
            figures.bytes += report.bytes;
            figures.latency_ns.merge(report.latency_ns);
            add(report.series, figures.series);
            read_before += report.records_before;
            last_ns = std::max(last_ns, report.caught_up_ns);
            figures.caught_up = figures.caught_up && window.contains(report.caught_up_ns);
            note_error(report.status, phase_report.first_error);
        }
        const bool until_end = !phase.until_caught_up || !figures.caught_up;
        figures.ns = (until_end ? window.end_ns : last_ns) - window.begin_ns;
        if (phase.until_caught_up) {
            figures.backlog_records = acked_before;
            figures.backlog_bytes = acked_before * mean_payload_bytes(phase.workload);
        }
        const double readers_share = share_read(phase.workload) * static_cast<double>(all.size());
        auto behind = static_cast<std::int64_t>(acked_before * all.size() - read_before);
        for (std::size_t i = 0; i < figures.series.size(); ++i) {
            const std::vector<std::uint64_t>& written = phase_report.write.series;
            if (i < written.size())
                behind +=
                    static_cast<std::int64_t>(static_cast<double>(written[i]) * readers_share);
            behind -= static_cast<std::int64_t>(figures.series[i]);
            // A record may be read before its writer has seen the acknowledgement.
            figures.backlog.push_back(
                static_cast<std::uint64_t>(std::max<std::int64_t>(0, behind)));
        }
    }

    std::vector<One> all;
};

LoadSession::LoadSession(System& system, const SessionPlan& plan, PacedClock& clock)
    : system_(system), plan_(plan), clock_(clock) {}

Result<std::unique_ptr<LoadSession>> LoadSession::make(System& system, const Workload& workload,
                                                       const SessionPlan& plan, PacedClock& clock) {
    WALRUS_RETURN_IF_ERROR(system.create_topics(workload.topics));
    std::unique_ptr<LoadSession> session(new LoadSession(system, plan, clock));
    const Settings config = system.effective_config();
    const bool may_compress = config.contains(kMayCompress);
    session->is_external_ = config.contains(kExternalCluster);
    session->writers_.resize(workload.writers);
    for (std::uint32_t i = 0; i < workload.writers; ++i) {
        auto producer = system.producer(i);
        if (!producer) return std::move(producer).error();
        if (plan.slower_percent > 0) {
            *producer = slow_down(std::move(*producer), plan.slower_percent,
                                  workload.load == Load::kOpen, clock);
        }
        session->writers_[i].producer = std::move(*producer);
        session->writers_[i].payload =
            std::make_unique<PayloadStream>(PayloadShape{.seed = plan.seed,
                                                         .run_id = plan.run_id,
                                                         .writer = i,
                                                         .bytes = workload.payload_bytes,
                                                         .bytes_max = workload.payload_bytes_max,
                                                         .batch = workload.batch,
                                                         .unique_bodies = may_compress});
    }
    // The producers start at the same time, so their waits overlap.
    for (const auto& writer : session->writers_) {
        WALRUS_RETURN_IF_ERROR(writer.producer->wait_until_ready());
    }
    return session;
}

Window LoadSession::window_for(const PhasePlan& phase, std::uint64_t start_ns) const {
    const Workload& workload = phase.workload;
    Window window;
    window.begin_ns = start_ns;
    window.interval_ns = kFineIntervalNs;
    if (!is_timed(phase)) {
        window.end_ns = start_ns + kNoDeadlineNs;
        if (workload.max_bytes >= kLeastLongBytes) window.interval_ns = kSecondNs;
        return window;
    }
    window.begin_ns += workload.warmup_ns;
    window.end_ns = window.begin_ns + workload.duration_ns;
    if (workload.duration_ns >= kLeastLongWindowNs) {
        const std::uint64_t seconds =
            intervals_in(workload.duration_ns, kMostIntervals * kSecondNs);
        window.interval_ns = seconds * kSecondNs;
    }
    if (phase.interval_ns > 0) window.interval_ns = phase.interval_ns;
    if (phase.is_turn) window.stop_ns = std::exchange(window.end_ns, window.end_ns + kNoDeadlineNs);
    return window;
}

WriterPlan LoadSession::plan_for(const Workload& workload, std::uint32_t writer,
                                 const Window& window, std::uint64_t start_ns) const {
    WriterPlan plan;
    plan.load = workload.load;
    plan.batch = workload.batch;
    plan.outstanding = workload.outstanding;
    plan.topics = workload.topics;
    plan.topic_step = std::min(workload.writers, workload.topics);
    plan.first_topic = writer % workload.topics;
    plan.window = window;
    plan.bursts = workload.bursts;
    plan.late_after_ns = plan_.late_after_ns;
    if (workload.max_bytes > 0) {
        const std::uint64_t append_bytes = mean_payload_bytes(workload) * workload.batch;
        const std::uint64_t appends = (workload.max_bytes + append_bytes - 1) / append_bytes;
        plan.max_appends = (appends + workload.writers - 1) / workload.writers;
    }
    const auto writers = static_cast<double>(workload.writers);
    plan.schedule = {.arrivals = workload.arrivals,
                     .appends_per_s = static_cast<double>(workload.rate_per_s) /
                                      (writers * static_cast<double>(workload.batch)),
                     .begin_ns = start_ns,
                     .phase = writer / writers,
                     .seed = plan_.seed + (std::uint64_t{phases_} << 32) + writer};
    return plan;
}

std::vector<std::thread> LoadSession::start_writers(const PhasePlan& phase, const Window& window,
                                                    std::uint64_t start_ns,
                                                    LatencySeries& latency) {
    std::vector<std::thread> writer_threads;
    for (std::uint32_t i = 0; phase.write && i < writers_.size(); ++i) {
        writers_[i].plan = plan_for(phase.workload, i, window, start_ns);
        writers_[i].phases.push_back(writers_[i].journal.sent);
        writer_threads.emplace_back([this, i, start_ns, &latency] {
            Writer& writer = writers_[i];
            set_thread_name("writer");
            wake_on_time();
            clock_.wait_until(start_ns);
            writer.report = run_writer({.producer = *writer.producer,
                                        .payload = *writer.payload,
                                        .clock = clock_,
                                        .journal = writer.journal,
                                        .latency = latency},
                                       writer.plan);
            writer.finished_ns = clock_.monotonic_ns();
            if (plan_.watches_machine) writer.thread = observe_own_thread();
        });
    }
    return writer_threads;
}

std::uint64_t LoadSession::end_of_turn(const Window& window, const Readers& readers) const {
    std::uint64_t end_ns = window.stop_ns;
    for (const Writer& writer : writers_)
        end_ns = std::max(end_ns, writer.report.last_acknowledged_ns + 1);
    for (const Readers::One& one : readers.all)
        end_ns = std::max(end_ns, one.report.last_read_ns + 1);
    return end_ns;
}

Result<PhaseReport> LoadSession::run(const PhasePlan& phase) {
    const std::uint32_t topics = topics_read(phase.workload);
    std::shared_ptr<Readers> readers = std::exchange(turn_readers_, nullptr);
    const std::uint64_t already_read = readers ? acknowledged_in(topics) : 0;
    if (!readers) {
        auto created = Readers::make(system_, phase);
        if (!created) return std::move(created).error();
        readers = std::make_shared<Readers>(std::move(*created));
    }
    if (phase.is_turn) turn_readers_ = readers;
    const std::uint64_t acked_before_phase = acknowledged_in(topics) - already_read;
    ReadTarget target = phase.write ? kTargetUnknown : acked_before_phase;
    LatencySeries latency;
    PhaseObserver observer(plan_, system_, is_external_, clock_);
    const std::uint64_t start_ns = clock_.monotonic_ns() + kStartDelayNs;
    Window window = window_for(phase, start_ns);
    std::vector<std::thread> writer_threads = start_writers(phase, window, start_ns, latency);
    const ReaderPlan reader_plan{.window = window,
                                 .run_id = plan_.run_id,
                                 .writers = static_cast<std::uint32_t>(writers_.size()),
                                 .until_caught_up = phase.until_caught_up};
    const std::uint64_t read_from_ns = phase.until_caught_up ? window.begin_ns : start_ns;
    std::vector<std::thread> reader_threads;
    for (Readers::One& one : readers->all) {
        reader_threads.emplace_back([this, read_from_ns, &one, &target, &reader_plan] {
            set_thread_name("reader");
            wake_on_time();
            clock_.wait_until(read_from_ns);
            one.report =
                run_reader({.topics = one.topics, .clock = clock_, .target = target}, reader_plan);
            if (plan_.watches_machine) one.thread = observe_own_thread();
        });
    }
    if (is_timed(phase)) observer.observe_window(window);
    for (std::thread& thread : writer_threads) thread.join();
    target.store(acknowledged_in(topics) - already_read, std::memory_order_release);
    for (std::thread& thread : reader_threads) thread.join();
    if (!is_timed(phase)) {
        ProcessTotals threads;
        for (Writer& writer : writers_) threads.add(std::exchange(writer.thread, {}));
        for (const Readers::One& one : readers->all) threads.add(one.thread);
        observer.observe_end(std::move(threads));
    }
    ++phases_;
    if (phase.is_turn) window.end_ns = end_of_turn(window, *readers);

    PhaseReport report;
    observer.report(report.write);
    std::uint64_t acked_before = acked_before_phase;
    if (phase.write) {
        collect_writes(phase, window, latency, report);
        double warmed_up = 0;
        for (const Writer& writer : writers_)
            warmed_up += static_cast<double>(writer.report.records_before);
        acked_before += static_cast<std::uint64_t>(warmed_up * share_read(phase.workload));
    }
    readers->collect(phase, window, acked_before, report);
    report.begin_ns = window.begin_ns;
    return report;
}

void LoadSession::collect_writes(const PhasePlan& phase, const Window& window,
                                 const LatencySeries& latency, PhaseReport& report) const {
    WriteFigures& total = report.write;
    total.window_ns = window.end_ns - window.begin_ns;
    if (!is_timed(phase)) {
        const auto last = std::ranges::max_element(writers_, {}, &Writer::finished_ns);
        total.window_ns = std::max<std::uint64_t>(1, last->finished_ns - window.begin_ns);
    }
    total.series_interval_ns = window.interval_ns;
    const std::uint64_t intervals =
        is_timed(phase) ? intervals_in(total.window_ns, window.interval_ns) : latency.intervals();
    for (std::uint64_t i = 0; i < intervals; ++i) {
        const Histogram interval = latency.at(i);
        total.series.push_back(interval.count() * phase.workload.batch);
        total.series_p50_ns.push_back(interval.quantile(0.5));
        total.series_p99_ns.push_back(interval.quantile(0.99));
        total.series_max_ns.push_back(interval.max());
    }
    total.latency_ns = latency.total();
    for (const Writer& one : writers_) {
        const WriterReport& writer = one.report;
        total.appends += writer.appends;
        total.records += writer.records;
        total.in_flight_at_end += writer.in_flight_at_end;
        total.delay_ns.merge(writer.delay_ns);
        total.service_ns.merge(writer.service_ns);
        total.late_sends += writer.late_sends;
        total.unsent_at_end += writer.unsent_at_end;
        total.sent += one.journal.sent;
        total.failed += one.journal.count_of(Outcome::kFailed);
        total.unknown += one.journal.count_of(Outcome::kUnknown);
        report.lag_ns = std::max(report.lag_ns, writer.lag_ns);
        note_error(writer.status, report.first_error);
    }
    if (phase.workload.load != Load::kOpen) return;
    total.offered_rate_per_s = phase.workload.rate_per_s;
    total.late_after_ns = plan_.late_after_ns;
    collect_backlog(report);
}

void LoadSession::collect_backlog(PhaseReport& report) const {
    std::vector<std::uint64_t> due;
    std::int64_t backlog = 0;
    for (const Writer& writer : writers_) {
        add(writer.report.due, due);
        backlog += static_cast<std::int64_t>(writer.report.due_before) -
                   static_cast<std::int64_t>(writer.report.records_before);
    }
    for (std::size_t i = 0; i < report.write.series.size(); ++i) {
        backlog += static_cast<std::int64_t>(i < due.size() ? due[i] : 0) -
                   static_cast<std::int64_t>(report.write.series[i]);
        report.backlog.push_back(backlog);
    }
}

std::uint64_t LoadSession::acknowledged() const {
    std::uint64_t records = 0;
    for (const Writer& writer : writers_) records += writer.journal.acknowledged();
    return records;
}

// A writer's topics take turns, from its first one on in every phase.
std::uint64_t LoadSession::acknowledged_in(std::uint32_t topics) const {
    std::uint64_t records = 0;
    for (const Writer& writer : writers_) {
        if (topics >= writer.plan.topics) {
            records += writer.journal.acknowledged();
            continue;
        }
        for (std::size_t phase = 0; phase < writer.phases.size(); ++phase) {
            const bool is_last = phase + 1 == writer.phases.size();
            const std::uint64_t end = is_last ? writer.journal.sent : writer.phases[phase + 1];
            TopicCycle topic(writer.plan);
            for (std::uint64_t at = writer.phases[phase]; at < end; at += writer.plan.batch) {
                const bool is_there = writer.journal.outcome_of(at) == Outcome::kAcknowledged;
                if (topic.next() < topics && is_there) records += writer.plan.batch;
            }
        }
    }
    return records;
}

Journal LoadSession::journal() const {
    Journal journal;
    for (const Writer& writer : writers_) journal.push_back(writer.journal);
    return journal;
}

}  // namespace walrus::harness
