#include "harness/resilience/prove.h"

#include <fmt/format.h>

#include <algorithm>
#include <filesystem>
#include <memory>
#include <optional>
#include <set>
#include <span>
#include <tuple>
#include <utility>
#include <vector>

#include "harness/driver/file_descriptor.h"
#include "harness/driver/nodes.h"
#include "harness/driver/parallel.h"
#include "harness/driver/streams.h"
#include "harness/resilience/availability/cluster_monitor.h"
#include "harness/resilience/clients/recovery_wait.h"
#include "harness/resilience/clients/run_builder.h"
#include "harness/resilience/clients/side_load.h"
#include "harness/resilience/fault_runner.h"
#include "harness/resilience/group_member.h"
#include "harness/resilience/history/history_writer.h"
#include "harness/resilience/neighbours.h"
#include "harness/resilience/node_health.h"
#include "harness/resilience/proof_consumer.h"
#include "harness/resilience/proof_writer.h"
#include "harness/resilience/resource_sampler.h"
#include "harness/resilience/timeouts.h"

namespace walrus::harness {
namespace {

constexpr std::uint64_t kLookNs = 5'000'000;
constexpr std::uint64_t kPatienceForLateNs = 5'000'000'000;
constexpr std::uint64_t kShareProgressPollNs = 200'000'000;
constexpr std::uint64_t kReadAgainNs = 1'000'000'000;
// Final reads mostly wait for the broker, up to 10 s each if their topic is gone.
constexpr std::uint32_t kParallelReads = 32;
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
        final_reads();
        WALRUS_RETURN_IF_ERROR(system_.check_client());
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
        if (std::ranges::any_of(scenario_.faults, &FaultPlan::await_may_stop) &&
            (nodes == nullptr || nodes->broker_admin() == nullptr)) {
            return Error{Errc::kUnsupported,
                         "await_may_stop needs walrusd brokers that the harness starts"};
        }
        return {};
    }

    // Starts the sampling, the churn and the audits, if the scenario has them.
    void start_background_work() {
        if (scenario_.sample_every_ns > 0) {
            sampler_.emplace(*system_.nodes(), *history_, clock_);
            sampling_.emplace(clock_, scenario_.sample_every_ns,
                              [this](const std::stop_token&) { sampler_->sample(); });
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
        auto topics = system_.streams()->open_topics(
            {.topics = load.topics, .partitions = load.stream.partitions, .groups = load.readers});
        if (!topics) return std::move(topics).error();
        topics_ = std::move(*topics);
        return {};
    }

    Status open_history() {
        const ResilienceLoad& load = scenario_.load;
        const Nodes* const nodes = system_.nodes();
        header_ = {.run_id = request_.run_id,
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
                   .has_lagging_reads = request_.has_synchronous_reads,
                   .lacks_node_reads =
                       nodes != nullptr && nodes->count() > 1 && !nodes->has_node_readers(),
                   .delivery_limit = load.has_share_groups ? kShareDeliveryLimit : 0};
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
            const GroupMemberPlan plan{.group = group,
                                       .member = member,
                                       .members = load.stream.consumers,
                                       .rebalance_every_ns = load.stream.rebalance_every_ns,
                                       .run_id = request_.run_id,
                                       .records_commits = scenario_.check.availability.has_value(),
                                       .share_group = share_group};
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
        return faults.healed_ns();
    }

    // Keeps the load running until every partition accepts appends, and records an outage if that
    // takes too long.
    void await_recovery(std::uint64_t healed_ns) {
        const ResilienceCheck check = check_of(scenario_.check, request_.system);
        // A fault that is expected to destroy records can destroy their topic too.
        if (std::ranges::count(check.expect, "lost-write") > 0) return;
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

    // Reads every partition to its end, and waits until the consumers have all of that too.
    void final_reads() {
        const std::vector<std::uint64_t> ends = read_all_partitions();
        const std::uint64_t deadline_ns = clock_.monotonic_ns() + scenario_.load.settle_ns;
        for (std::uint32_t topic = 0; topic < ends.size(); ++topic) {
            await(deadline_ns, [&] { return is_consumed(topic, ends[topic]); });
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

    // Reads every partition through every node.  Returns the end offset of each partition.
    std::vector<std::uint64_t> read_all_partitions() {
        const std::uint32_t count = scenario_.load.partition_count();
        const std::vector<Source> all = sources();
        std::vector<std::uint64_t> ends(count, 0);
        std::ignore = run_in_parallel(count, kParallelReads, [&](std::uint64_t job) {
            const auto topic = static_cast<std::uint32_t>(job);
            for (const Source& source : all)
                ends[topic] = std::max(ends[topic], read_to_end(topic, source));
            return Status();  // The history has the errors.
        });
        return ends;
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

    // Whom a final read asks; no number: the system decides.
    struct Source {
        std::string name = {};
        std::optional<std::uint32_t> node = {};
        bool is_down = false;  // No node is running.
    };

    // Every node that is back, one after the other.
    std::vector<Source> sources() {
        Nodes* nodes = system_.nodes();
        std::vector<Source> all;
        const bool reads_each = header_.nodes > 1 && !header_.lacks_node_reads;
        for (std::uint32_t i = 0; reads_each && i < header_.nodes; ++i) {
            const std::string name = nodes->facts(i).name;
            if (!health_->down().contains(name) && !health_->is_lost(i))
                all.push_back({.name = name, .node = i});
        }
        if (all.empty()) all.push_back({.is_down = health_->have_all_exited()});
        return all;
    }

    // A read that ends before what was acknowledged is done again for a while: what it does not
    // give may be late and not lost.
    std::uint64_t read_to_end(std::uint32_t topic, const Source& source) {
        std::uint64_t acknowledged_end = 0;
        for (const auto& writer : writers_) {
            acknowledged_end = std::max(acknowledged_end, writer->acknowledged_end(topic));
        }
        std::uint64_t end = 0;
        clock_.poll_until(kPatienceForLateNs, kReadAgainNs, [&] {
            end = std::max(end, final_read(topic, source));
            return end >= acknowledged_end;
        });
        return end;
    }

    Result<std::unique_ptr<Reader>> open_reader(std::uint32_t topic, const Source& source) {
        if (source.node) return system_.nodes()->reader(*source.node, topic);
        // A client would look for a server for half a minute.
        if (source.is_down) return Error{Errc::kClosed, "no node is running"};
        return system_.reader(topic);
    }

    // Returns one past the last offset.
    std::uint64_t final_read(std::uint32_t topic, const Source& source) {
        PollOp poll{.topic = topic,
                    .begin_ns = clock_.monotonic_ns(),
                    .final_read = true,
                    .node = source.name};
        RunBuilder runs(request_.run_id, poll);
        auto reader = open_reader(topic, source);
        while (reader) {
            const auto got = (*reader)->read_at(
                [&](std::uint64_t offset, Bytes record) { runs.add(offset, record); });
            poll.reached_end = got && *got == 0;
            if (!got) poll.error = got.error().message;
            if (!got || *got == 0) break;
        }
        if (!reader) {
            poll.error = reader.error().message;
            // A topic that is gone has an end: there is nothing.
            poll.reached_end = reader.error().code == Errc::kNotFound;
        }
        poll.end_ns = clock_.monotonic_ns();
        history_->poll(poll);
        return runs.next_offset();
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
    ValuePool payloads_;
    TopicSet topics_;  // Empty unless the load needs streams.
    std::vector<std::unique_ptr<ShareGroup>> share_groups_;
    // Clients end before the history that they write to.
    std::vector<std::unique_ptr<GroupMember>> members_;
    std::vector<std::unique_ptr<ProofConsumer>> consumers_;
    std::vector<std::unique_ptr<ProofWriter>> writers_;
    std::optional<SideLoad> side_load_;
    std::optional<ResourceSampler> sampler_;
    std::optional<PeriodicTask> sampling_;
    std::optional<ClusterMonitor> monitor_;
};

}  // namespace

Status prove(System& system, const ProveRequest& request, PacedClock& clock) {
    return Proving(system, request, clock).run();
}

}  // namespace walrus::harness
