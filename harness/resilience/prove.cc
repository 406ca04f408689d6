#include "harness/resilience/prove.h"

#include <fmt/format.h>

#include <algorithm>
#include <filesystem>
#include <memory>
#include <optional>
#include <set>
#include <span>
#include <utility>
#include <vector>

#include "harness/driver/file_descriptor.h"
#include "harness/driver/nodes.h"
#include "harness/driver/streams.h"
#include "harness/resilience/availability/cluster_monitor.h"
#include "harness/resilience/clients/recovery_wait.h"
#include "harness/resilience/clients/side_load.h"
#include "harness/resilience/fault_runner.h"
#include "harness/resilience/final_reads.h"
#include "harness/resilience/group_member.h"
#include "harness/resilience/history/history_writer.h"
#include "harness/resilience/neighbours.h"
#include "harness/resilience/node_health.h"
#include "harness/resilience/operator/random_operator.h"
#include "harness/resilience/proof_consumer.h"
#include "harness/resilience/proof_writer.h"
#include "harness/resilience/resource_sampler.h"
#include "harness/resilience/timeouts.h"

namespace walrus::harness {
namespace {

constexpr std::uint64_t kLookNs = 5'000'000;
constexpr std::uint64_t kShareProgressPollNs = 200'000'000;
constexpr std::uint64_t kMostLogBytes = 16 << 20;

class Proving {
public:
    Proving(System& system, const ProveRequest& request, PacedClock& clock)
        : system_(system), request_(request), scenario_(request.scenario), clock_(clock) {}

    Status run() {
        const auto file = read_payload_file(scenario_.load);
        if (!file) return file.error();
        auto payloads = make_value_pool(scenario_.load, *file, scenario_.seed);
        if (!payloads) return std::move(payloads).error();
        payloads_ = std::move(*payloads);
        WALRUS_RETURN_IF_ERROR(check_support());
        WALRUS_RETURN_IF_ERROR(create_topics());
        WALRUS_RETURN_IF_ERROR(open_history());
        WALRUS_RETURN_IF_ERROR(start_clients());
        start_background_work();
        const ResiliencePhases& phases = scenario_.phases;
        begin_phase("warm-up", phases.warm_up_ns);
        // A fault proves nothing about a share group that has not started, which can take seconds.
        if (scenario_.check.availability || scenario_.load.has_share_groups) await_warm_clients();
        if (scenario_.check.availability)
            monitor_.emplace(system_.nodes(), request_.network, *history_, clock_);
        begin_phase("steady", phases.steady_ns);
        WALRUS_RETURN_IF_ERROR(system_.check_client());
        // Faults make every client wait, so its speed is judged before the first one.
        const ClientBottleneck bottleneck = system_.client_bottleneck();
        if (bottleneck.is_saturated) history_->slow_client(bottleneck.evidence);
        const std::uint64_t healed_ns = fault_phase();
        if (operator_) operator_->stop();
        WALRUS_RETURN_IF_ERROR(system_.check_client());
        begin_phase("healed", phases.healed_ns);
        await_recovery(healed_ns);
        // Short-lived groups need records, so they stop before the writers do.
        if (side_load_) side_load_->stop();
        sampling_.reset();
        begin_phase("final", 0);
        for (const auto& member : members_) member->stay();
        // Together: each may have to wait for what a dead server will never answer.
        for (const auto& writer : writers_) writer->begin_stop();
        for (const auto& writer : writers_) writer->stop();
        if (monitor_) monitor_->finish();
        WALRUS_RETURN_IF_ERROR(system_.check_client());
        WALRUS_RETURN_IF_ERROR(read_crash_and_read());
        look_for_crashes();
        compare_copies();
        note_neighbours();
        history_->end(clock_.monotonic_ns());
        return history_->status();
    }

private:
    // Returns true if an empty read claims that no further record was acknowledged.  An open
    // transaction legitimately hides the committed records after it.
    bool can_see_stale_reads() const {
        return request_.has_synchronous_reads && scenario_.load.stream.consumers > 0 &&
               scenario_.load.stream.transaction == 0;
    }

    // Fails with kUnsupported if the scenario needs an interface that the system lacks.
    Status check_support() {
        Nodes* nodes = system_.nodes();
        if (scenario_.check.linearizable_reads && !can_see_stale_reads()) {
            return Error{Errc::kUnsupported,
                         "linearizable_reads needs the driver \"command\" without the Kafka "
                         "client, at least one consumer, "
                         "and a load without transactions"};
        }
        if (nodes == nullptr && scenario_.sample_every_ns > 0) {
            return Error{Errc::kUnsupported, "sample_every needs brokers that the harness starts"};
        }
        if (scenario_.load.needs_transient_clients() &&
            (nodes == nullptr || nodes->transient_clients() == nullptr)) {
            return Error{Errc::kUnsupported,
                         "retention and [churn] need Kafka brokers that the harness starts"};
        }
        if (scenario_.load.has_share_groups && (nodes == nullptr || !nodes->request_client())) {
            return Error{Errc::kUnsupported,
                         "share_groups needs Kafka brokers that the harness starts"};
        }
        if (scenario_.load.operator_plan.is_active() &&
            (nodes == nullptr || !nodes->operator_client())) {
            return Error{Errc::kUnsupported,
                         "[operator] needs Kafka brokers that the harness starts"};
        }
        if (std::ranges::any_of(scenario_.faults, &FaultPlan::await_may_stop) &&
            (nodes == nullptr || nodes->broker_admin() == nullptr)) {
            return Error{Errc::kUnsupported,
                         "await_may_stop needs walrusd brokers that the harness starts"};
        }
        return {};
    }

    // Starts the sampling, the operator, the churn and the audits, if the scenario has them.
    void start_background_work() {
        if (scenario_.sample_every_ns > 0) {
            sampler_.emplace(*system_.nodes(), *history_, clock_);
            sampling_.emplace(clock_, scenario_.sample_every_ns,
                              [this](const std::stop_token&) { sampler_->sample(); });
        }
        if (scenario_.load.operator_plan.is_active()) {
            operator_.emplace(OperatorContext{.nodes = *system_.nodes(),
                                              .scenario = scenario_,
                                              .load_topics = topics_.names,
                                              .timeout_ns = write_timeout_ns(scenario_.check),
                                              .history = *history_,
                                              .clock = clock_});
        }
        if (!scenario_.load.needs_transient_clients()) return;
        side_load_.emplace(ChurnContext{.clients = *system_.nodes()->transient_clients(),
                                        .topics = topics_,
                                        .load = scenario_.load,
                                        .payloads = payloads_,
                                        .history = *history_,
                                        .clock = clock_,
                                        .seed = scenario_.seed,
                                        .run_id = request_.run_id},
                           *system_.streams());
    }

    Status create_topics() {
        const ResilienceLoad& load = scenario_.load;
        if (!load.needs_streams()) return system_.create_topics(load.topics);
        if (system_.streams() == nullptr) {
            return Error{Errc::kUnsupported,
                         "this system does not support partitions, keys or consumer groups"};
        }
        const std::uint32_t outputs = load.is_read_process_write ? load.readers * load.topics : 0;
        auto topics = system_.streams()->open_topics({.topics = load.topics + outputs,
                                                      .partitions = load.stream.partitions,
                                                      .groups = load.readers});
        if (!topics) return std::move(topics).error();
        topics_ = std::move(*topics);
        // The groups subscribe only to the input topics.
        topics_.names.resize(load.topics);
        topics_.start_offsets.resize(load.partition_count());
        return {};
    }

    Status open_history() {
        const ResilienceLoad& load = scenario_.load;
        const Nodes* const nodes = system_.nodes();
        header_ = {
            .run_id = request_.run_id,
            .scenario = scenario_.name,
            .system = request_.system,
            .version = request_.version,
            .topics = load.partition_count(),
            .writers = load.writers + load.churn.writers(),
            .consumers = load.readers > 0 ? 0 : load.stream.consumers,
            .network = request_.network_text,
            .begin_ns = clock_.monotonic_ns(),
            .wall_ms = clock_.wall_ms(),
            .partitions = load.stream.partitions,
            .keys = load.stream.keys,
            .groups = load.readers,
            .members = load.readers > 0 ? load.stream.consumers : 0,
            .retention_ns = load.retention_ns,
            .churn_writers = load.churn.writers(),
            .nodes = nodes == nullptr ? 0 : nodes->count(),
            .has_lagging_reads = request_.has_synchronous_reads || request_.has_stale_leaders,
            .lacks_node_reads =
                nodes != nullptr && nodes->count() > 1 && !nodes->has_node_readers(),
            .delivery_limit = load.has_share_groups ? kShareDeliveryLimit : 0,
            .durability = load.durability,
            .has_record_fields = system_.streams() != nullptr,
            .is_read_process_write = load.is_read_process_write};
        auto history = HistoryWriter::create(request_.history, header_);
        if (!history) return std::move(history).error();
        history_ = std::move(*history);
        health_.emplace(system_.nodes(), *history_, scenario_.check.may_refuse,
                        request_.disk != nullptr);
        return {};
    }

    Status start_clients() {
        const ResilienceLoad& load = scenario_.load;
        if (load.stream.transaction > 0) WALRUS_RETURN_IF_ERROR(system_.use_transactions());
        for (std::uint32_t group = 0; group < load.readers; ++group) {
            WALRUS_RETURN_IF_ERROR(start_group(group));
        }
        for (std::uint32_t i = 0; load.readers == 0 && i < load.stream.consumers; ++i) {
            consumers_.push_back(std::make_unique<ProofConsumer>(
                system_, *history_, clock_,
                ProofConsumerPlan{.consumer = i,
                                  .consumers = load.stream.consumers,
                                  .topics = load.partition_count(),
                                  .run_id = request_.run_id,
                                  .progress = can_see_stale_reads() ? &progress_ : nullptr}));
            WALRUS_RETURN_IF_ERROR(consumers_.back()->start());
        }
        const std::uint64_t begin_ns = clock_.monotonic_ns();
        for (std::uint32_t i = 0; i < load.writers; ++i) {
            writers_.push_back(std::make_unique<ProofWriter>(system_, *history_, clock_,
                                                             ProofWriterPlan{
                                                                 .writer = i,
                                                                 .load = load,
                                                                 .payloads = payloads_,
                                                                 .progress = progress_,
                                                                 .pace = pace_,
                                                                 .seed = scenario_.seed,
                                                                 .run_id = request_.run_id,
                                                                 .begin_ns = begin_ns,
                                                             }));
            WALRUS_RETURN_IF_ERROR(writers_.back()->start());
        }
        return {};
    }

    Status start_group(std::uint32_t group) {
        const ResilienceLoad& load = scenario_.load;
        const ShareGroup* share_group = nullptr;
        if (load.has_share_groups) {
            auto opened =
                system_.nodes()->request_client()->open_share_group(topics_, topics_.groups[group]);
            if (!opened) return std::move(opened).error();
            share_group = share_groups_.emplace_back(std::move(*opened)).get();
        }
        for (std::uint32_t member = 0; member < load.stream.consumers; ++member) {
            GroupMemberPlan plan{
                .group = group,
                .member = member,
                .members = load.stream.consumers,
                .rebalance_every_ns = load.stream.rebalance_every_ns,
                .run_id = request_.run_id,
                .records_accepts_as_commits = scenario_.check.availability.has_value(),
                .share_group = share_group};
            if (load.is_read_process_write) {
                const auto writer = static_cast<std::uint32_t>(load.writers + members_.size());
                plan.processor = RecordProcessor::Plan{
                    .make_producer = [this, writer] { return system_.producer(writer); },
                    .first_output = header_.first_output(group)};
            }
            members_.push_back(std::make_unique<GroupMember>(*system_.streams(), topics_, *history_,
                                                             clock_, plan));
            WALRUS_RETURN_IF_ERROR(members_.back()->start());
        }
        return {};
    }

    // Waits until `is_done` returns true.  Returns false if the deadline comes first.
    bool await(std::uint64_t deadline_ns, const std::function<bool()>& is_done) {
        return clock_.poll_until(deadline_ns - std::min(deadline_ns, clock_.monotonic_ns()),
                                 kLookNs, is_done);
    }

    // Extends the warm-up until the consumers have received what was acknowledged, so that a slow
    // start does not count as an outage.
    void await_warm_clients() {
        const std::uint64_t deadline_ns = clock_.monotonic_ns() + write_timeout_ns(scenario_.check);
        bool is_warm = await(deadline_ns, [&] { return acknowledged() > 0; });
        // All ends are read first, or the lags of the partitions would add up.
        std::vector<std::uint64_t> ends(header_.topics);
        for (std::uint32_t topic = 0; topic < header_.topics; ++topic)
            ends[topic] = writers_.front()->acknowledged_end(topic);
        for (std::uint32_t topic = 0; is_warm && topic < header_.topics; ++topic)
            is_warm = await(deadline_ns, [&] { return is_consumed(topic, ends[topic]); });
        if (!is_warm) history_->note("the clients were not working by the end of the warm-up");
    }

    void note_neighbours() {
        const std::string busy = neighbours_.look();
        if (!busy.empty()) history_->busy(fmt::format("{}: {}", phase_, busy));
    }

    std::uint64_t begin_phase(std::string_view name, std::uint64_t duration_ns) {
        note_neighbours();
        phase_ = name;
        const std::uint64_t begin_ns = clock_.monotonic_ns();
        history_->phase(name, begin_ns);
        clock_.wait_until(begin_ns + duration_ns);
        return begin_ns;
    }

    // Injects and heals all faults.  Returns the time at which the last one was healed.
    std::uint64_t fault_phase() {
        FaultRunner faults({.system = system_,
                            .request = request_,
                            .clock = clock_,
                            .history = *history_,
                            .health = *health_,
                            .pace = pace_,
                            .sampler = sampler_ ? &*sampler_ : nullptr,
                            .acknowledged = [this] { return acknowledged(); },
                            .some_record = [this] { return some_record(); }});
        faults.run(begin_phase("fault", 0));
        faults_ = faults.count();
        return faults.healed_ns();
    }

    // Keeps the load running until every partition accepts appends, and records an outage if that
    // takes too long.
    void await_recovery(std::uint64_t healed_ns) {
        const ResilienceCheck check = check_of(scenario_.check, request_.system);
        if (expects_loss()) return;
        if (acknowledged() == 0) return;  // The run is invalid.
        RecoveryWait wait(progress_, header_,
                          {.healed_ns = healed_ns,
                           .begin_ns = clock_.monotonic_ns(),
                           .timeout_ns = write_timeout_ns(check)});
        while (!wait.poll()) {
            health_->check_exits();
            if (!health_->down().empty() || !system_.check_client()) return;
            if (clock_.monotonic_ns() >= wait.deadline_ns()) {
                if (const auto outage = wait.outage()) return history_->outage(*outage);
                return history_->note(
                    "some partitions got too few appends to show their recovery; raise rate_per_s "
                    "or recovery_timeout");
            }
            clock_.wait_until(clock_.monotonic_ns() + kLookNs);
        }
    }

    std::uint64_t acknowledged() const {
        std::uint64_t count = 0;
        for (const auto& writer : writers_) count += writer->acknowledged();
        return count;
    }

    std::optional<RecordBytes> some_record() const {
        for (const auto& writer : writers_) {
            const auto recent = writer->recent();
            if (!recent) continue;
            // From the middle: its neighbours were acknowledged as well.
            return RecordBytes{.run_id = request_.run_id,
                               .writer = static_cast<std::uint32_t>(&writer - writers_.data()),
                               .sequence = *recent / 2};
        }
        return std::nullopt;
    }

    // Reads everything, crashes and restarts the nodes, and reads everything again.
    Status read_crash_and_read() {
        const EndingContext context{system_, request_, clock_, *history_, *health_};
        std::vector<std::uint64_t> ends(header_.topics);
        for (std::uint32_t topic = 0; topic < header_.topics; ++topic) {
            for (const auto& writer : writers_)
                ends[topic] = std::max(ends[topic], writer->acknowledged_end(topic));
        }
        const auto crash_nodes = [&](bool is_readable) {
            return run_final_crash(
                context,
                {.is_readable = is_readable, .acknowledged = acknowledged(), .faults = faults_});
        };
        // The final reads empty a queue, which would leave nothing for the crash to lose.
        const bool crashes_first = is_running_queue();
        FinalCrashOutcome crash;
        if (crashes_first) crash = crash_nodes(true);
        FinalReads reads(context, header_);
        reads.read_all(ends);
        finish_consumers(reads);
        if (operator_ && reads.is_readable()) operator_->inspect_topics(healthy_nodes());
        WALRUS_RETURN_IF_ERROR(system_.check_client());
        if (!crashes_first) crash = crash_nodes(reads.is_readable());
        FinalReads::ReadBack after{.is_readable = reads.is_readable() && crash.can_serve};
        if (crash.has_crashed && after.is_readable) after = reads.read_back();
        if (operator_ && crash.has_crashed && after.is_readable)
            operator_->inspect_topics(healthy_nodes());
        // A harmless power cut must not be offered as the cause of another violation.
        if (crashes_first || !after.is_complete) {
            for (const PowerCutRecord& cut : crash.power_cuts) history_->power_cut(cut);
        }
        if (after.is_readable && !header_.has_share_groups() && !expects_loss())
            reads.read_groups(topics_);
        return system_.check_client();
    }

    // Returns the number of running nodes whose data no fault has corrupted.
    std::size_t healthy_nodes() const {
        std::size_t count = 0;
        for (std::uint32_t node = 0; node < header_.nodes; ++node) {
            if (!health_->is_damaged(node) && !health_->has_exited(node)) ++count;
        }
        return count;
    }

    // Returns true if the system is up, and deletes the records that it has delivered.
    bool is_running_queue() {
        if (!request_.has_synchronous_reads || health_->have_all_exited()) return false;
        const auto reader = system_.reader(0);
        return reader && (*reader)->leave_backlog();
    }

    // Returns true if a fault is expected to destroy records.  It can destroy their topic too.
    bool expects_loss() const {
        return std::ranges::count(check_of(scenario_.check, request_.system).expect, "lost-write") >
               0;
    }

    // Waits until the consumers have everything that the final reads found, and stops them.
    void finish_consumers(const FinalReads& reads) {
        const std::uint64_t deadline_ns = clock_.monotonic_ns() + scenario_.load.settle_ns;
        for (std::uint32_t topic = 0; topic < header_.topics; ++topic) {
            await(deadline_ns, [&] { return is_consumed(topic, reads.end_offset(topic)); });
        }
        for (std::uint32_t group = 0; group < share_groups_.size(); ++group)
            await_share_group(group, deadline_ns);
        for (const auto& member : members_) member->begin_stop();
        for (const auto& member : members_) member->stop();
        for (const auto& consumer : consumers_) consumer->stop();
    }

    // Waits until the coordinator reports no lag, and writes its last report to the history.  The
    // members keep polling meanwhile, so they receive any record whose ACCEPT the brokers lost.
    void await_share_group(std::uint32_t group, std::uint64_t deadline_ns) {
        const auto has_no_lag = [](const ShareProgress& partition) { return partition.lag == 0; };
        auto progress = share_groups_[group]->progress();
        while (!(progress && std::ranges::all_of(*progress, has_no_lag)) &&
               clock_.monotonic_ns() < deadline_ns) {
            clock_.wait_until(clock_.monotonic_ns() + kShareProgressPollNs);
            progress = share_groups_[group]->progress();
        }
        if (progress) return history_->share_progress({group, std::move(*progress)});
        history_->stall(fmt::format("cannot describe the offsets of share group {}: {}", group,
                                    progress.error().message));
    }

    // Returns true if every consumer and every group has reached offset `end` of the partition.
    bool is_consumed(std::uint32_t topic, std::uint64_t end) const {
        std::set<std::uint32_t> groups;
        for (const auto& member : members_) {
            if (member->next_offset(topic) >= end) groups.insert(member->group());
        }
        return groups.size() == scenario_.load.readers &&
               std::ranges::all_of(consumers_, [&](const auto& consumer) {
                   return consumer->next_offset(topic) >= end;
               });
    }

    // Servers that are not there any more, and what their logs say.
    void look_for_crashes() {
        health_->check_exits();
        Nodes* nodes = system_.nodes();
        for (std::uint32_t i = 0; nodes != nullptr && i < nodes->count(); ++i) {
            const NodeFacts facts = nodes->facts(i);
            const std::string log = read_whole_file(facts.log).value_or("");
            search(facts, log);
            const std::string kept =
                log.size() > kMostLogBytes ? log.substr(log.size() - kMostLogBytes) : log;
            const Status written = write_whole_file(
                fmt::format("{}/{}-{}.log", request_.logs, request_.system, facts.name), kept);
            if (!written) history_->note(written.error().message);
        }
    }

    // The last thing: the servers are stopped for it.
    void compare_copies() {
        Nodes* nodes = system_.nodes();
        if (nodes == nullptr || nodes->count() < 2) return;
        // No system has to have repaired a corrupt replica by now.
        if (std::ranges::count(scenario_.faults, FaultKind::kCorrupt, &FaultPlan::kind) > 0) return;
        auto found = nodes->compare_copies();
        if (found) {
            history_->copies(
                {.compared = found->compared, .differ = std::move(found->differences)});
        } else if (found.error().code != Errc::kUnsupported) {
            history_->note("cannot compare the replicas: " + found.error().message);
        }
    }

    void search(const NodeFacts& node, std::string_view log) {
        for (const std::string_view word : node.crash_patterns) {
            const auto at = log.find(word);
            if (at == std::string_view::npos) continue;
            const auto line = at == 0 ? 0 : log.rfind('\n', at) + 1;
            history_->crash(fmt::format("{} logged: {}", node.name,
                                        log.substr(line, log.find('\n', at) - line)));
        }
    }

    System& system_;
    const ProveRequest& request_;
    const ResilienceScenario& scenario_;
    PacedClock& clock_;
    HistoryHeader header_;
    std::unique_ptr<HistoryWriter> history_;
    std::optional<NodeHealth> health_;
    WriteProgress progress_{scenario_.load.partition_count()};
    LoadPace pace_;
    Neighbours neighbours_;
    std::string phase_ = "start";
    std::uint32_t faults_ = 0;  // The number of faults that were injected.
    ValuePool payloads_;
    TopicSet topics_;  // Empty unless the load needs streams.
    std::vector<std::unique_ptr<ShareGroup>> share_groups_;
    // Clients end before the history that they write to.
    std::vector<std::unique_ptr<GroupMember>> members_;
    std::vector<std::unique_ptr<ProofConsumer>> consumers_;
    std::vector<std::unique_ptr<ProofWriter>> writers_;
    std::optional<SideLoad> side_load_;
    std::optional<RandomOperator> operator_;
    std::optional<ResourceSampler> sampler_;
    std::optional<PeriodicTask> sampling_;
    std::optional<ClusterMonitor> monitor_;
};

}  // namespace

Status prove(System& system, const ProveRequest& request, PacedClock& clock) {
    return Proving(system, request, clock).run();
}

}  // namespace walrus::harness
