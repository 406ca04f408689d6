// The actions produce and transact.
#include <fmt/format.h>

#include <algorithm>
#include <deque>
#include <future>
#include <latch>
#include <list>
#include <mutex>

#include "compare/kafka/requests/request_state.h"
#include "walrus/protocol/kafka/produce_messages.h"
#include "walrus/protocol/kafka/transaction_messages.h"

namespace walrus::compare {
namespace {

// The times at which the rounds of a step with `bytes_per_s` are due.  It is thread-safe.
class RoundSchedule {
public:
    RoundSchedule(double interval_ns, std::uint64_t producers)
        : interval_ns_(interval_ns), unready_(static_cast<std::ptrdiff_t>(producers)) {}

    // Returns when every producer has called it.  The first round is due at that moment, so that
    // the time to connect is not part of any latency.
    void await_start() {
        unready_.arrive_and_wait();
        std::call_once(started_, [this] { start_ns_ = now_ns(); });
    }
    std::uint64_t due_ns(std::uint64_t round) const {
        return start_ns_ + static_cast<std::uint64_t>(static_cast<double>(round) * interval_ns_);
    }

private:
    const double interval_ns_;
    std::latch unready_;
    std::once_flag started_;
    std::uint64_t start_ns_ = 0;
};

// One producer.  Its unit of work is a round: one batch for each of some partitions, in one request
// for each of their leaders.
class PreparedProducer {
public:
    PreparedProducer(RequestState& state, const harness::StepCall& call, std::uint64_t number)
        : state_(state), call_(call), client_(state.options, call.topics) {
        if (call.step.reconnect) client_.negotiate_versions();
        if (call.step.action == harness::StepAction::kTransact)
            id_ = fmt::format("transact-{}", number);
    }

    // Sends the rounds that `next` deals out, but at most `limit` of them.  With a schedule, a
    // round's latency counts from the time at which it is due, even if it is sent later.
    Status run(std::atomic<std::uint64_t>& next, std::uint64_t limit, RoundSchedule* schedule) {
        const std::uint64_t start_ns = now_ns();
        Status ready = init();
        if (schedule != nullptr) {
            if (ready) ready = connect();
            schedule->await_start();  // The other producers wait for this one even after an error.
        }
        WALRUS_RETURN_IF_ERROR(ready);
        for (; limit > 0 && !call_.stop.stop_requested(); --limit) {
            const std::uint64_t number = next++;
            rounds_.push_back(make_round(number));
            if (schedule != nullptr) {
                const std::uint64_t due_ns = rounds_.back().begin_ns = schedule->due_ns(number);
                while (now_ns() < due_ns) harness::machine_clock().wait_until(due_ns);
            }
            if (call_.step.reconnect) rounds_.back().begin_ns = start_ns;
            if (id_ && !adds_implicitly()) WALRUS_RETURN_IF_ERROR(add_partitions());
            if (call_.step.offsets) WALRUS_RETURN_IF_ERROR(send_offsets(number));
            is_failing_ = !send(rounds_.back());
            WALRUS_RETURN_IF_ERROR(await(call_.step.in_flight - 1));
            if (call_.step.pause_ns > 0)
                harness::machine_clock().wait_until(now_ns() + call_.step.pause_ns);
        }
        return await(0);
    }

private:
    struct Part {
        const PreparedBatch* batch = nullptr;
        std::int32_t sequence = 0;
    };
    struct Round {
        std::map<std::uint32_t, Part> parts = {};  // Those that are not acknowledged, by partition.
        std::vector<client::KafkaLink*> links = {};  // Those that owe a response.
        std::uint64_t begin_ns = now_ns();
        std::uint64_t bytes = 0;
        std::int64_t time_ms = wall_time_ms();  // The timestamp of its records.
        std::list<PreparedBatch> keyed = {};    // The batches that were built for this round.
    };

    // With transaction.version 2 (KIP-890), the broker adds partitions and groups to a transaction.
    bool adds_implicitly() const { return call_.step.transaction_version == 2; }

    Status init() {
        if (!id_ && !state_.is_idempotent) return {};
        const kafka::InitProducerIdRequest request{id_, kRequestTimeoutMs};
        return client_.retry([&]() -> Status {
            const auto response = client_.ask<kafka::InitProducerIdResponse>(
                id_ ? client_.coordinator(*id_, true) : client_.leader(0), request, 1);
            if (!response) return response.error();
            producer_ = {response->producer_id, response->producer_epoch, 0};
            return {};
        });
    }

    // Opens the connections to the leaders of the step's partitions.
    Status connect() {
        return client_.retry([&]() -> Status {
            for (std::uint32_t partition = 0; partition < partitions_of(call_); ++partition) {
                const auto leader = client_.leader(partition);
                if (!leader) return leader.error();
                WALRUS_RETURN_IF_ERROR(client_.link(*leader));
            }
            return {};
        });
    }

    Round make_round(std::uint64_t number) {
        Round round;
        const std::uint64_t size = request_partitions_of(call_);
        for (std::uint64_t i = number * size; i < (number + 1) * size; ++i) {
            const auto partition = static_cast<std::uint32_t>(i % partitions_of(call_));
            if (const auto& keyed = state_.keyed_batches) {
                if (i / partitions_of(call_) >= keyed->count()) break;
                if (partition == 0 || round.keyed.empty())
                    round.keyed.push_back(keyed->build(i / partitions_of(call_)));
            }
            const PreparedBatch& batch = round.keyed.empty()
                                             ? state_.batches[i % state_.batches.size()]
                                             : round.keyed.back();
            std::uint32_t& sequence = sequences_[partition];
            round.parts[partition] = {&batch, static_cast<std::int32_t>(sequence & INT32_MAX)};
            round.bytes += batch.uncompressed_bytes;
            sequence += batch.records;
        }
        return round;
    }

    Status add_partitions() {
        kafka::AddPartitionsToTxnRequest request{
            .transaction = {*id_, producer_.id, producer_.epoch}};
        for (const auto& [partition, part] : rounds_.back().parts)
            add_partition(request.transaction.topics, call_.topics, partition);
        WALRUS_RETURN_IF_ERROR(
            client_.ask_coordinator<kafka::AddPartitionsToTxnResponse>(*id_, true, request, 1));
        return {};
    }

    // Adds `offset` to the transaction, for each partition of the newest round.
    Status send_offsets(std::uint64_t offset) {
        if (!adds_implicitly()) {
            const kafka::AddOffsetsToTxnRequest add{*id_, producer_.id, producer_.epoch, *id_};
            WALRUS_RETURN_IF_ERROR(
                client_.ask_coordinator<kafka::AddOffsetsToTxnResponse>(*id_, true, add, 1));
        }
        kafka::TxnOffsetCommitRequest request{*id_, *id_, producer_.id, producer_.epoch};
        for (const auto& [partition, part] : rounds_.back().parts)
            add_partition(request.topics, call_.topics, partition).committed_offset =
                static_cast<std::int64_t>(offset);
        WALRUS_RETURN_IF_ERROR(client_.ask_coordinator<kafka::TxnOffsetCommitResponse>(
            *id_, false, request, adds_implicitly() ? 5 : 2));
        return {};
    }

    // Commits the transaction.  With transaction.version 2, the next one has a new epoch.
    Status commit() {
        const kafka::EndTxnRequest request{*id_, producer_.id, producer_.epoch, true};
        const auto response = client_.ask_coordinator<kafka::EndTxnResponse>(
            *id_, true, request, adds_implicitly() ? 5 : 1);
        if (!response) return response.error();
        if (!adds_implicitly()) return {};
        producer_ = {response->producer_id, response->producer_epoch, 0};
        sequences_.clear();
        return {};
    }

    // Sends what it can of the round, and returns the first error.
    Status send(Round& round) {
        std::map<std::int32_t, kafka::ProduceRequest> requests;
        std::deque<std::string> stamped;
        for (const auto& [partition, part] : round.parts) {
            const auto leader = client_.leader(partition);
            if (!leader) return leader.error();
            records::BatchProducer producer = producer_;
            if (producer.id >= 0) producer.base_sequence = part.sequence;
            add_partition(requests[*leader].topics, call_.topics, partition).records =
                as_bytes(stamped.emplace_back(part.batch->stamped(producer, round.time_ms)));
        }
        Status first;
        for (auto& [broker, request] : requests) {
            request.transactional_id = id_;
            request.acks = -1;
            request.timeout_ms = kRequestTimeoutMs;
            const auto link = client_.link(broker);
            const Status sent =
                link ? (*link)->send(request, adds_implicitly() ? 12 : 7) : link.error();
            if (sent) round.links.push_back(*link);
            if (!sent && first) first = Error{Errc::kNotLeader, sent.error().message};
        }
        return first;
    }

    // Takes the round's responses, and removes the acknowledged parts.  Returns the worst error.
    Status receive(Round& round) {
        Status worst;
        const auto note = [&](const Status& status) {
            if (!status && (worst || status.error().code != Errc::kNotLeader)) worst = status;
            return status.has_value();
        };
        for (client::KafkaLink* link : std::exchange(round.links, {})) {
            const auto response = link->receive<kafka::ProduceResponse>();
            if (!note(response ? Status() : Error{Errc::kNotLeader, response.error().message}))
                continue;
            for (const auto& topic : response->topics)
                for (const auto& partition : topic.partitions) {
                    const auto number = partition_number(call_.topics, topic.name, partition.index);
                    if (!number) return number.error();
                    if (!note(status_of_code(partition.error, kafka::ApiKey::kProduce))) continue;
                    const auto part = round.parts.extract(*number);
                    if (part.empty()) continue;
                    state_.acknowledged[*number] += part.mapped().batch->records;
                    state_.latest_ms[*number] = round.time_ms;
                    if (partition.base_offset < 0) continue;
                    const std::int64_t end = partition.base_offset + part.mapped().batch->records;
                    std::atomic<std::int64_t>& known = state_.ends[*number];
                    for (std::int64_t seen = known;
                         seen < end && !known.compare_exchange_weak(seen, end);)
                        continue;
                }
        }
        return worst;
    }

    // Finishes rounds until at most `limit` are in flight.  After an error, it takes all responses
    // and then repeats the unfinished rounds one at a time, which keeps the sequences in order.
    Status await(std::size_t limit) {
        while (rounds_.size() > (is_failing_ ? 0 : limit)) {
            Round& round = rounds_.front();
            Status status = receive(round);
            if (!round.parts.empty()) {
                is_failing_ = true;
                for (Round& later : rounds_) std::ignore = receive(later);
                if (status) status = Error{Errc::kNotLeader, "a leader was not reachable"};
                bool is_first = true;
                WALRUS_RETURN_IF_ERROR(client_.retry([&] {
                    if (std::exchange(is_first, false)) return status;
                    const Status sent = send(round);
                    const Status received = receive(round);
                    if (!received || !sent || round.parts.empty())
                        return received ? sent : received;
                    return Status(Error{Errc::kIo, "a Produce response lacks a partition"});
                }));
            }
            if (id_) WALRUS_RETURN_IF_ERROR(commit());
            call_.completed(now_ns() - round.begin_ns, round.bytes);
            rounds_.pop_front();
        }
        is_failing_ = false;
        return {};
    }

    RequestState& state_;
    const harness::StepCall& call_;
    ClusterClient client_;
    std::optional<std::string> id_;  // The transactional id.
    records::BatchProducer producer_;
    std::map<std::uint32_t, std::uint32_t> sequences_;  // The next one, by partition.
    std::deque<Round> rounds_;
    bool is_failing_ = false;
};

// Returns the time between two rounds that gives the step's `bytes_per_s`.
double round_interval_ns(const RequestState& state, const harness::StepCall& call) {
    double bytes = 0;
    for (const PreparedBatch& batch : state.batches)
        bytes += static_cast<double>(batch.uncompressed_bytes);
    const double round_bytes =
        bytes / static_cast<double>(state.batches.size()) * request_partitions_of(call);
    return round_bytes / static_cast<double>(call.step.bytes_per_s) * 1e9;
}

// Returns the number of rounds that all producers of the step send together.
std::uint64_t round_count(const RequestState& state, const harness::StepCall& call) {
    const harness::Step& step = call.step;
    if (step.repeat) return UINT64_MAX;
    if (step.count > 0) return step.count;
    const std::uint64_t batches = state.keyed_batches ? state.keyed_batches->count() : 1;
    if (step.bytes_per_s == 0)
        return (batches * partitions_of(call) - 1) / request_partitions_of(call) + 1;
    return 1 + static_cast<std::uint64_t>(static_cast<double>(step.duration_ns) /
                                          round_interval_ns(state, call));
}

}  // namespace

Status produce_step(RequestState& state, const harness::StepCall& call) {
    const harness::Step& step = call.step;
    const std::uint64_t rounds = round_count(state, call);
    const std::uint64_t producers =
        std::min(rounds, step.clients > 0 ? step.clients : step.connections);
    if (state.earliest_ms == 0) state.earliest_ms = wall_time_ms();
    std::atomic<bool> is_growing = true;
    const std::vector<std::int64_t> offsets(state.ends.begin(), state.ends.end());
    // The consumers' fetches are not among the step's operations.
    const harness::Step tail{.partitions = step.partitions};
    const harness::StepCall reading{tail, call.topics, {}, [](std::uint64_t, std::uint64_t) {}};
    std::future<Status> consumed = std::async(std::launch::async, [&] {
        return run_in_parallel(step.consumers, step.consumers, [&](std::uint64_t) {
            return follow_partitions(state, reading, offsets, is_growing);
        });
    });
    std::atomic<std::uint64_t> next{0};
    std::optional<RoundSchedule> schedule;
    if (step.bytes_per_s > 0) schedule.emplace(round_interval_ns(state, call), producers);
    const Status produced =
        run_in_parallel(producers, step.connections, [&](std::uint64_t number) -> Status {
            const std::uint64_t share = rounds / producers + (number < rounds % producers ? 1 : 0);
            if (step.reconnect) {
                for (std::uint64_t sent = 0; sent < share && !call.stop.stop_requested(); ++sent)
                    WALRUS_RETURN_IF_ERROR(
                        PreparedProducer(state, call, number).run(next, 1, nullptr));
                return {};
            }
            return PreparedProducer(state, call, number)
                .run(next, share, schedule ? &*schedule : nullptr);
        });
    is_growing = false;
    if (step.keys > 0) {
        state.keyed_offsets.clear();
        for (std::uint32_t partition = 0; partition < partitions_of(call); ++partition)
            state.keyed_offsets.push_back({offsets[partition], state.ends[partition]});
    }
    const Status read = consumed.get();
    return produced ? read : produced;
}

}  // namespace walrus::compare
