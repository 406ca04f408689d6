#include <algorithm>
#include <memory>
#include <optional>
#include <utility>

#include "harness/streams/consumer_client.h"
#include "harness/streams/load_generator.h"
#include "harness/streams/producer_client.h"
#include "harness/workload/client_limit.h"

namespace walrus::harness {
namespace {

class LocalGenerator final : public LoadGenerator {
public:
    LocalGenerator(Streams& streams, PacedClock& clock) : streams_(streams), clock_(clock) {}

    ~LocalGenerator() override { request_stop(); }

    Status start(const GeneratorPlan& plan, const std::string& payload_file) override {
        auto pool = make_value_pool(plan.workload, payload_file, plan.seed);
        if (!pool) return std::move(pool).error();
        auto java_clients = streams_.client_processes();
        if (!java_clients) return std::move(java_clients).error();
        java_clients_ = std::move(*java_clients);
        context_.emplace(streams_, clock_, plan, std::move(*pool));
        for (std::uint64_t i = plan.index; i < consumer_count(plan.workload); i += plan.count) {
            consumers_.push_back(std::make_unique<ConsumerClient>(*context_, i));
        }
        for (std::uint32_t i = plan.index; i < producer_count(plan.workload); i += plan.count) {
            producers_.push_back(std::make_unique<ProducerClient>(*context_, i));
            WALRUS_RETURN_IF_ERROR(producers_.back()->connect());
        }
        // The producers start at the same time, so their waits overlap.
        for (const auto& producer : producers_)
            WALRUS_RETURN_IF_ERROR(producer->wait_until_ready());
        return {};
    }

    Status begin_phase(const StreamPhase& phase) override {
        latency_.emplace();
        window_ = phase.window;
        cpu_meter_.reset();
        costs_.clear();
        context_->is_throttled = false;
        for (const auto& consumer : consumers_) consumer->begin_phase(phase);
        if (!phase.produces) return {};
        for (const auto& producer : producers_) producer->begin_phase(phase, *latency_);
        return {};
    }

    Result<GeneratorStatus> status(bool throttles) override {
        context_->is_throttled = throttles;
        measure_cpu(false);
        GeneratorStatus status;
        for (const auto& producer : producers_) producer->add_status(status);
        for (const auto& consumer : consumers_) consumer->add_status(status);
        status.error = context_->error();
        return status;
    }

    Result<GeneratorPositions> positions() override {
        const auto& acknowledged = context_->acknowledged_ends;
        const auto& consumed = context_->consumed_ends;
        return GeneratorPositions{.acknowledged = {acknowledged.begin(), acknowledged.end()},
                                  .consumed = {consumed.begin(), consumed.end()}};
    }

    Result<PhaseTally> end_phase() override {
        PhaseTally tally;
        measure_cpu(true);
        window_.reset();
        tally.clients = std::exchange(costs_, {});
        for (const auto& producer : producers_) producer->request_stop();
        for (const auto& producer : producers_) producer->end_phase(tally);
        for (const auto& consumer : consumers_) consumer->end_phase(tally);
        for (std::size_t i = 0; latency_ && i < latency_->intervals(); ++i) {
            tally.produce_ns.push_back(latency_->at(i));
        }
        return tally;
    }

    Result<GeneratorRecord> finish() override {
        request_stop();
        GeneratorRecord record;
        PhaseTally unused;
        for (const auto& producer : producers_) {
            producer->end_phase(unused);
            record.journal.push_back(producer->journal());
        }
        for (const auto& consumer : consumers_) consumer->finish(record.consumed);
        return record;
    }

private:
    // Starts or reads the CPU meter when its moment has come.  The monitor's requests for the
    // status drive it, so that it also works on a worker.
    void measure_cpu(bool is_phase_over) {
        const std::uint64_t now_ns = clock_.monotonic_ns();
        if (!window_ || now_ns < window_->begin_ns || !costs_.empty()) return;
        if (!cpu_meter_) {
            cpu_meter_.emplace(java_clients_, now_ns);
        } else if (is_phase_over || now_ns >= ClientCpuMeter::last_moment_ns(*window_)) {
            costs_ = cpu_meter_->read(now_ns);
        }
    }

    // All clients are asked first, so that they stop in parallel.
    void request_stop() {
        for (const auto& producer : producers_) producer->request_stop();
        for (const auto& consumer : consumers_) consumer->request_stop();
    }

    Streams& streams_;
    PacedClock& clock_;
    std::optional<ClientContext> context_;
    std::optional<LatencySeries> latency_;
    std::vector<pid_t> java_clients_;
    std::optional<Window> window_;  // It is set during a phase.
    std::optional<ClientCpuMeter> cpu_meter_;
    std::vector<ClientCost> costs_;
    std::vector<std::unique_ptr<ProducerClient>> producers_;
    std::vector<std::unique_ptr<ConsumerClient>> consumers_;
};

}  // namespace

void GeneratorStatus::add(const GeneratorStatus& other) {
    acknowledged += other.acknowledged;
    acknowledged_bytes += other.acknowledged_bytes;
    consumed += other.consumed;
    consumed_bytes += other.consumed_bytes;
    last_consumed_ns = std::max(last_consumed_ns, other.last_consumed_ns);
    busy_producers += other.busy_producers;
    assigned_consumers += other.assigned_consumers;
    assigned_partitions += other.assigned_partitions;
    if (error.empty()) error = other.error;
    client_errors += other.client_errors;
    if (first_client_error.empty()) first_client_error = other.first_client_error;
}

void PhaseTally::add(const PhaseTally& other) {
    produce_ns.resize(std::max(produce_ns.size(), other.produce_ns.size()));
    for (std::size_t i = 0; i < other.produce_ns.size(); ++i) {
        produce_ns[i].merge(other.produce_ns[i]);
    }
    delay_ns.merge(other.delay_ns);
    service_ns.merge(other.service_ns);
    after_window_ns.merge(other.after_window_ns);
    bytes += other.bytes;
    acknowledged_before += other.acknowledged_before;
    acknowledged_after += other.acknowledged_after;
    late_sends += other.late_sends;
    unsent += other.unsent;
    send_lag_ns = std::max(send_lag_ns, other.send_lag_ns);
    last_acknowledged_ns = std::max(last_acknowledged_ns, other.last_acknowledged_ns);
    end_to_end_ns.merge(other.end_to_end_ns);
    consumed.resize(std::max(consumed.size(), other.consumed.size()));
    for (std::size_t i = 0; i < other.consumed.size(); ++i) consumed[i] += other.consumed[i];
    consumed_bytes += other.consumed_bytes;
    rebalances += other.rebalances;
    redelivered += other.redelivered;
    clients.insert(clients.end(), other.clients.begin(), other.clients.end());
}

std::unique_ptr<LoadGenerator> make_local_generator(Streams& streams, PacedClock& clock) {
    return std::make_unique<LocalGenerator>(streams, clock);
}

}  // namespace walrus::harness
