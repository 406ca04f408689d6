#include "compare/cpu/load.h"

#include <fmt/format.h>
#include <unistd.h>

#include <chrono>
#include <numeric>

#include "walrus/protocol/kafka/admin_messages.h"
#include "walrus/protocol/kafka/group_messages.h"
#include "walrus/protocol/kafka/log_messages.h"
#include "walrus/protocol/kafka/offset_messages.h"
#include "walrus/protocol/kafka/produce_messages.h"
#include "walrus/protocol/kafka/transaction_messages.h"

namespace walrus::cpu_load {
namespace {

using kafka::ErrorCode;

constexpr std::chrono::milliseconds kRetryPause{20};
constexpr int kMaxAttempts = 3000;

bool is_coordinator_busy(ErrorCode error) {
    return error == ErrorCode::kConcurrentTransactions ||
           error == ErrorCode::kCoordinatorLoadInProgress ||
           error == ErrorCode::kCoordinatorNotAvailable || error == ErrorCode::kNotCoordinator;
}

}  // namespace

Load::Load(LoadOptions options)
    : options_(std::move(options)), batches_(prepare_batches(options_)), admin_(options_) {
    const std::vector<std::int64_t> offsets = create_topic();
    connect_producers();
    for (int i = 0; i < options_.consumers; ++i) consumers_.emplace_back(options_, offsets);
}

void Load::warm_up() {
    if (options_.work == "catch-up") return produce(options_.requests, false);
    work(options_.requests / 3);
    counts_ = {};
}

LoadCounts Load::run() {
    if (options_.work == "catch-up")
        start_consumers(sent_records_).clear();
    else
        work(options_.requests);
    return counts_;
}

std::vector<std::int64_t> Load::create_topic() {
    std::vector<std::int32_t> brokers(static_cast<std::size_t>(options_.replicas));
    std::iota(brokers.begin(), brokers.end(), 1);
    kafka::CreatableTopic topic{.name = options_.topic};
    kafka::ListOffsetsTopic ends{.name = options_.topic};
    for (std::int32_t index = 0; index < options_.partitions; ++index) {
        topic.assignments.push_back({index, brokers});
        ends.partitions.push_back({.index = index, .timestamp = -1});
    }
    if (!options_.durability.empty())
        topic.configs.push_back({"walrus.durability", options_.durability});
    admin_.send(2, kafka::CreateTopicsRequest{.topics = {topic}, .timeout_ms = kTimeoutMs});
    const ErrorCode error = admin_.receive<kafka::CreateTopicsResponse>().topics.at(0).error;
    // A topic that this program did not create must never be deleted.
    if (error != ErrorCode::kTopicAlreadyExists || !options_.keeps_topic)
        expect_success(error, kafka::ApiKey::kCreateTopics);

    kafka::ListOffsetsResponse response;
    for (int attempt = 0; attempt < kMaxAttempts; ++attempt) {
        admin_.send(2, kafka::ListOffsetsRequest{.topics = {ends}});
        response = admin_.receive<kafka::ListOffsetsResponse>();
        if (first_error(response) == ErrorCode::kNone) break;
        std::this_thread::sleep_for(kRetryPause);
    }
    expect_success(first_error(response), kafka::ApiKey::kListOffsets);
    std::vector<std::int64_t> offsets(ends.partitions.size());
    for (const auto& partition : response.topics.at(0).partitions)
        offsets.at(static_cast<std::size_t>(partition.index)) = partition.offset;
    return offsets;
}

void Load::delete_topic() {
    admin_.send(
        1, kafka::DeleteTopicsRequest{.topic_names = {options_.topic}, .timeout_ms = kTimeoutMs});
    expect_success(admin_.receive<kafka::DeleteTopicsResponse>().topics.at(0).error,
                   kafka::ApiKey::kDeleteTopics);
}

template <class Response, class Make>
void Load::send_to_coordinator(std::int16_t version, const Make& make) {
    std::vector<Producer*> waiting;
    waiting.reserve(producers_.size());
    for (Producer& producer : producers_) waiting.push_back(&producer);
    for (int attempt = 1; !waiting.empty(); ++attempt) {
        if (attempt > 1) std::this_thread::sleep_for(kRetryPause);
        for (Producer* const producer : waiting)
            producer->connection.send(version, make(*producer));
        std::erase_if(waiting, [&](Producer* producer) {
            const auto response = producer->connection.receive<Response>();
            if (is_coordinator_busy(first_error(response)) && attempt < kMaxAttempts) return false;
            expect_success(first_error(response), Response::kKey);
            if constexpr (Response::kKey == kafka::ApiKey::kInitProducerId) {
                producer->id = response.producer_id;
                producer->epoch = response.producer_epoch;
            }
            return true;
        });
    }
}

void Load::connect_producers() {
    const bool is_transactional = options_.work == "transact";
    const bool has_coordinator = is_transactional || options_.work == "commit";
    for (std::int32_t i = 0; i < options_.connections; ++i) {
        const std::optional name = fmt::format("cpu-load-{}-{}", ::getpid(), i);
        producers_.push_back(
            {.connection = BrokerConnection(options_),
             .name = has_coordinator ? name : std::nullopt,
             .sequences = std::vector<std::int32_t>(static_cast<std::size_t>(options_.partitions)),
             .next_partition = i * options_.request_partitions % options_.partitions});
    }
    if (has_coordinator)
        send_to_coordinator<kafka::FindCoordinatorResponse>(1, [&](const Producer& producer) {
            return kafka::FindCoordinatorRequest{*producer.name, is_transactional};
        });
    if (options_.work == "commit") return;
    send_to_coordinator<kafka::InitProducerIdResponse>(1, [](const Producer& producer) {
        return kafka::InitProducerIdRequest{producer.name, kTimeoutMs};
    });
}

std::vector<std::int32_t> Load::next_partitions(const Producer& producer) const {
    std::vector<std::int32_t> indexes(static_cast<std::size_t>(options_.request_partitions));
    std::int32_t next = producer.next_partition;
    for (std::int32_t& index : indexes) index = next++ % options_.partitions;
    return indexes;
}

void Load::send_batches(Producer& producer) {
    kafka::ProduceRequest request{.transactional_id = producer.name,
                                  .acks = -1,
                                  .timeout_ms = kTimeoutMs,
                                  .topics = {{.name = options_.topic}}};
    for (const std::int32_t index : next_partitions(producer)) {
        PreparedBatch& batch = batches_[sent_batches_++ % batches_.size()];
        std::int32_t& sequence = producer.sequences[static_cast<std::size_t>(index)];
        batch.stamp({producer.id, producer.epoch, sequence});
        request.topics[0].partitions.push_back({index, as_bytes(batch.bytes)});
        sequence += static_cast<std::int32_t>(batch.records);
        producer.next_partition = index + 1;
        sent_records_ += batch.records;
        sent_bytes_ += batch.bytes.size();
        counts_.uncompressed_bytes += batch.uncompressed_bytes;
    }
    producer.connection.send(7, request);
    ++producer.in_flight;
    ++counts_.requests;
}

void Load::await_responses(Producer& producer, std::int32_t max_in_flight) {
    for (; producer.in_flight > max_in_flight; --producer.in_flight)
        expect_success(first_error(producer.connection.receive<kafka::ProduceResponse>()),
                       kafka::ApiKey::kProduce);
}

std::vector<std::jthread> Load::start_consumers(std::uint64_t records) {
    std::vector<std::jthread> threads;
    threads.reserve(consumers_.size());
    for (Consumer& consumer : consumers_)
        threads.emplace_back([&consumer, records] { consumer.read_until(records); });
    return threads;
}

void Load::work(std::uint64_t requests) {
    if (options_.work == "produce") return produce(requests, true);
    while (counts_.requests < requests) options_.work == "commit" ? commit_offsets() : transact();
}

void Load::produce(std::uint64_t requests, bool has_consumers) {
    std::uint64_t final_records = sent_records_;
    const std::uint64_t batches =
        requests * static_cast<std::uint64_t>(options_.request_partitions);
    for (std::uint64_t i = 0; i < batches; ++i)
        final_records += batches_[(sent_batches_ + i) % batches_.size()].records;
    const std::vector<std::jthread> threads = start_consumers(has_consumers ? final_records : 0);
    for (std::uint64_t i = 0; i < requests; ++i) {
        Producer& producer = producers_[i % producers_.size()];
        await_responses(producer, options_.in_flight - 1);
        if (has_consumers && sent_bytes_ > options_.max_lag_bytes) {
            const std::uint64_t lag = options_.max_lag_bytes * sent_records_ / sent_bytes_;
            for (const Consumer& consumer : consumers_) consumer.wait_for(sent_records_ - lag);
        }
        send_batches(producer);
    }
    for (Producer& producer : producers_) await_responses(producer, 0);
}

void Load::commit_offsets() {
    send_to_coordinator<kafka::OffsetCommitResponse>(7, [this](const Producer& producer) {
        kafka::OffsetCommitRequest request{.group_id = *producer.name,
                                           .topics = {{.name = options_.topic}}};
        for (const std::int32_t index : next_partitions(producer))
            request.topics[0].partitions.push_back(
                {index, static_cast<std::int64_t>(counts_.requests)});
        return request;
    });
    counts_.requests += producers_.size();
}

void Load::transact() {
    send_to_coordinator<kafka::AddPartitionsToTxnResponse>(1, [this](const Producer& producer) {
        kafka::AddPartitionsToTxnRequest request{
            .transaction = {*producer.name, producer.id, producer.epoch}};
        request.transaction.topics.push_back({options_.topic, next_partitions(producer)});
        return request;
    });
    for (Producer& producer : producers_) send_batches(producer);
    for (Producer& producer : producers_) await_responses(producer, 0);
    send_to_coordinator<kafka::EndTxnResponse>(1, [](const Producer& producer) {
        return kafka::EndTxnRequest{*producer.name, producer.id, producer.epoch, true};
    });
}

}  // namespace walrus::cpu_load
