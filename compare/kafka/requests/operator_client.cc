#include "compare/kafka/requests/operator_client.h"

#include <fmt/format.h>

#include <algorithm>
#include <array>

#include "compare/kafka/requests/cluster_client.h"
#include "walrus/base/clock.h"
#include "walrus/base/text.h"
#include "walrus/protocol/kafka/admin_messages.h"
#include "walrus/protocol/kafka/cluster_messages.h"
#include "walrus/protocol/kafka/config_messages.h"
#include "walrus/protocol/kafka/fetch_messages.h"
#include "walrus/protocol/kafka/layout_messages.h"
#include "walrus/protocol/kafka/log_messages.h"
#include "walrus/protocol/kafka/placement_messages.h"
#include "walrus/protocol/kafka/produce_messages.h"
#include "walrus/records/record_batch_builder.h"
#include "walrus/records/record_reader.h"

namespace walrus::compare {
namespace {

using harness::InspectedPartition;
using harness::InspectedTopic;
using harness::Operation;
using harness::OperationKind;
using harness::OperationOutcome;

// It is shorter than most faults, so that the operator keeps working during a fault.
constexpr std::int32_t kOperatorTimeoutMs = 2'000;
constexpr std::int8_t kOperatedResourceType = 2;  // A topic.

// Returns the error code of a response to a request about one topic or one partition.
template <class Part>
kafka::ErrorCode sole_error_code(const Part& part) {
    const auto of_only = [](const auto& parts) {
        return parts.size() == 1 ? sole_error_code(parts.front())
                                 : kafka::ErrorCode::kUnknownServerError;
    };
    if constexpr (requires { part.error; }) {
        if (part.error != kafka::ErrorCode::kNone) return part.error;
    }
    if constexpr (requires { part.topics; }) return of_only(part.topics);
    if constexpr (requires { part.partitions; }) return of_only(part.partitions);
    if constexpr (requires { part.results; }) return of_only(part.results);
    if constexpr (requires { part.responses; }) return of_only(part.responses);
    if constexpr (requires { part.resources; }) return of_only(part.resources);
    return kafka::ErrorCode::kNone;
}

// Only the errors of validation prove that a request had no effect.
OperationOutcome outcome_of_code(kafka::ErrorCode code, OperationKind kind) {
    using enum kafka::ErrorCode;
    if (code == kNone) return OperationOutcome::kAccepted;
    // A leader can execute these two, and lose the partition while it waits for its followers.
    if (code == kUnknownTopicOrPartition &&
        (kind == OperationKind::kWrite || kind == OperationKind::kPurge))
        return OperationOutcome::kUnknown;
    constexpr std::array kRejections = {
        kTopicAlreadyExists,       kUnknownTopicOrPartition,  kInvalidPartitions,
        kInvalidReplicationFactor, kInvalidReplicaAssignment, kInvalidConfig,
        kInvalidRequest,           kPolicyViolation,          kOffsetOutOfRange,
        kLogDirNotFound,           kNoReassignmentInProgress, kTopicDeletionDisabled};
    return std::ranges::count(kRejections, code) > 0 ? OperationOutcome::kRejected
                                                     : OperationOutcome::kUnknown;
}

// Returns the topic list of a request about one partition.
template <class Topic, class Partition>
std::vector<Topic> sole_partition(const std::string& topic, Partition partition) {
    std::vector<Topic> topics(1);
    topics.front().name = topic;
    topics.front().partitions.push_back(std::move(partition));
    return topics;
}

// Adds the records from `offset` on to the partition.  Returns the offset after the last batch.
Result<std::int64_t> collect_records(Bytes batches, std::int64_t offset,
                                     InspectedPartition& partition) {
    while (const auto batch = records::RecordBatchView::parse(batches)) {
        auto reader = records::RecordReader::open(*batch);
        if (!reader) return reader.error();
        for (records::Record record; !batch->is_control();) {
            const auto has_record = reader->next(record);
            if (!has_record) return has_record.error();
            if (!*has_record) break;
            if (record.offset >= offset)
                partition.records[record.offset] = as_text(record.value.value_or(Bytes()));
        }
        offset = std::max(offset, batch->last_offset() + 1);
        batches = batches.subspan(batch->size_bytes());
    }
    return offset;
}

client::KafkaOptions operator_link_options(const KafkaOptions& options) {
    const harness::Settings properties = admin_properties(options);
    return {.bootstrap = options.address,
            .timeout_ms = kOperatorTimeoutMs,
            .properties = {properties.begin(), properties.end()}};
}

class KafkaOperatorClient final : public harness::OperatorClient {
public:
    KafkaOperatorClient(const KafkaOptions& options, harness::Settings topic_config)
        : replication_factor_(options.replication),
          topic_config_(std::move(topic_config)),
          cluster_(operator_link_options(options), no_topics_) {
        std::erase_if(topic_config_, [](const auto& config) {
            return config.first.find("retention") != std::string::npos;
        });
        topic_config_["cleanup.policy"] = "delete";
        topic_config_["retention.bytes"] = "-1";
        topic_config_["segment.ms"] = "1000";  // Operations then meet closed segments too.
    }

    std::uint32_t replication_factor() const override { return replication_factor_; }

    Status send(Operation& operation) override {
        switch (operation.kind) {
            case OperationKind::kCreate: return create(operation);
            case OperationKind::kAlter: return alter(operation);
            case OperationKind::kGrow: return grow(operation);
            case OperationKind::kPurge: return purge(operation);
            case OperationKind::kDelete: return remove(operation);
            case OperationKind::kReassign: return reassign(operation);
            case OperationKind::kMove: return move_replica(operation);
            case OperationKind::kWrite: break;
        }
        return write(operation);
    }

    Result<InspectedTopic> locate(const std::string& topic) override {
        const auto brokers = cluster_.brokers();
        if (!brokers) return brokers.error();
        // Stay with a broker for as long as it responds.
        auto view = metadata((*brokers)[failed_lookups_ % brokers->size()], topic);
        if (!view) ++failed_lookups_;
        return view;
    }

    Result<std::vector<std::string>> directories(std::int32_t broker) override {
        kafka::DescribeLogDirsRequest request;
        request.topics.emplace();
        const auto response = query<kafka::DescribeLogDirsResponse>(broker, request, 1);
        if (!response) return response.error();
        std::vector<std::string> paths;
        for (const kafka::DescribedLogDir& directory : response->directories) {
            if (directory.error == kafka::ErrorCode::kNone) paths.push_back(directory.path);
        }
        return paths;
    }

    Result<InspectedTopic> inspect(const std::string& name, bool with_records) override {
        auto topic = agreed_view(name);
        if (!topic || topic->partitions.empty()) return topic;
        for (std::size_t i = 0; i < topic->partitions.size(); ++i) {
            const auto index = static_cast<std::int32_t>(i);
            InspectedPartition& partition = topic->partitions[i];
            WALRUS_RETURN_IF_ERROR(read_reassignment(name, index, partition));
            for (const std::int32_t broker : topic->brokers)
                WALRUS_RETURN_IF_ERROR(read_directory(broker, name, index, partition));
            if (with_records) WALRUS_RETURN_IF_ERROR(read_records(name, index, partition));
        }
        return topic;
    }

private:
    // Returns a connection.  Fails with kUnsupported if the broker lacks that version of the API.
    Result<client::KafkaLink*> connect(std::int32_t broker, kafka::ApiKey api,
                                       std::int16_t version) {
        cluster_.close_busy_links();
        auto link = cluster_.link(broker);
        if (!link) {
            cluster_.forget_routes(true);
            return link;
        }
        const auto offered = (*link)->max_version(api);
        if (!offered) return offered.error();
        if (*offered >= version) return link;
        return Error{Errc::kUnsupported, fmt::format("broker {} does not support {} version {}",
                                                     broker, kafka::api_of(api).name, version)};
    }

    // Sends a request that changes nothing.  The response may contain error codes.
    template <class Response, class Request>
    Result<Response> query(std::int32_t broker, const Request& request, std::int16_t version) {
        const Result<client::KafkaLink*> link = connect(broker, Response::kKey, version);
        if (!link) return link.error();
        return (*link)->ask<Response>(request, version);
    }

    // As query(), but fails unless the response has exactly one result, without an error.
    template <class Response, class Request>
    Result<Response> query_one(std::int32_t broker, const Request& request, std::int16_t version) {
        auto response = query<Response>(broker, request, version);
        if (response)
            WALRUS_RETURN_IF_ERROR(status_of_code(sole_error_code(*response), Response::kKey));
        return response;
    }

    // Sends the operation's request, and stores the outcome.  Fails if nothing was sent.
    template <class Response, class Request>
    Status submit(Operation& operation, const Request& request, std::int16_t version) {
        const Result<client::KafkaLink*> link = connect(operation.broker, Response::kKey, version);
        if (!link) return link.error();
        const auto response = (*link)->ask<Response>(request, version);
        if (!response) {
            operation.error = response.error().message;
            return {};
        }
        const kafka::ErrorCode code = sole_error_code(*response);
        operation.outcome = outcome_of_code(code, operation.kind);
        if (code != kafka::ErrorCode::kNone) {
            operation.error = kafka::error_name(code);
        } else if constexpr (Response::kKey == kafka::ApiKey::kProduce) {
            operation.offset = response->topics.front().partitions.front().base_offset;
        }
        return {};
    }

    // Returns `config` with the values that the operation sets.
    static harness::Settings with_configs_of(const Operation& operation, harness::Settings config) {
        config["retention.ms"] = std::to_string(operation.retention_ms);
        if (operation.has_invalid_config) config["segment.ms"] = "not-a-number";
        return config;
    }

    Status create(Operation& operation) {
        kafka::CreatableTopic topic{operation.topic, operation.partitions,
                                    static_cast<std::int16_t>(replication_factor_)};
        for (const auto& [name, value] : with_configs_of(operation, topic_config_))
            topic.configs.push_back({name, value});
        return submit<kafka::CreateTopicsResponse>(
            operation, kafka::CreateTopicsRequest{{topic}, kOperatorTimeoutMs}, 4);
    }

    Status alter(Operation& operation) {
        kafka::IncrementalAlterConfigsResource topic{kOperatedResourceType, operation.topic};
        for (const auto& [name, value] : with_configs_of(operation, {}))
            topic.configs.push_back({.name = name, .value = value});
        return submit<kafka::IncrementalAlterConfigsResponse>(
            operation, kafka::IncrementalAlterConfigsRequest{{topic}}, 0);
    }

    Status grow(Operation& operation) {
        const kafka::CreatePartitionsTopic topic{operation.topic, operation.partitions};
        return submit<kafka::CreatePartitionsResponse>(
            operation, kafka::CreatePartitionsRequest{{topic}, kOperatorTimeoutMs}, 1);
    }

    Status purge(Operation& operation) {
        const kafka::DeleteRecordsPartition partition{operation.partition, operation.offset};
        const kafka::DeleteRecordsRequest request{
            sole_partition<kafka::DeleteRecordsTopic>(operation.topic, partition),
            kOperatorTimeoutMs};
        return submit<kafka::DeleteRecordsResponse>(operation, request, 1);
    }

    Status remove(Operation& operation) {
        const kafka::DeleteTopicsRequest request{.topic_names = {operation.topic},
                                                 .timeout_ms = kOperatorTimeoutMs};
        return submit<kafka::DeleteTopicsResponse>(operation, request, 3);
    }

    Status reassign(Operation& operation) {
        kafka::ReassignedPartition partition{operation.partition};
        if (!operation.replicas.empty()) partition.replicas = operation.replicas;
        const kafka::AlterPartitionReassignmentsRequest request{
            .timeout_ms = kOperatorTimeoutMs,
            .topics = sole_partition<kafka::ReassignedTopic>(operation.topic, partition)};
        return submit<kafka::AlterPartitionReassignmentsResponse>(operation, request, 0);
    }

    Status move_replica(Operation& operation) {
        const kafka::WantedLogDir target{
            operation.directory,
            sole_partition<kafka::TopicPartitions>(operation.topic, operation.partition)};
        return submit<kafka::AlterReplicaLogDirsResponse>(
            operation, kafka::AlterReplicaLogDirsRequest{{target}}, 1);
    }

    Status write(Operation& operation) {
        const auto reported = retention_ms(operation.broker, operation.topic);
        if (!reported) return reported.error();
        operation.retention_ms = *reported;
        const std::string value = std::to_string(operation.id);
        records::RecordBatchBuilder builder;
        builder.add({.timestamp_ms = static_cast<std::int64_t>(system_clock().wall_ms()),
                     .value = as_bytes(value)});
        const std::string batch = std::move(builder).finish();
        const kafka::ProducePartition partition{operation.partition, as_bytes(batch)};
        const kafka::ProduceRequest request{
            .acks = -1,
            .timeout_ms = kOperatorTimeoutMs,
            .topics = sole_partition<kafka::ProduceTopic>(operation.topic, partition)};
        return submit<kafka::ProduceResponse>(operation, request, 7);
    }

    // Returns the brokers, leaders and replicas that one broker reports.
    Result<InspectedTopic> metadata(std::int32_t broker, const std::string& name) {
        kafka::MetadataRequest request{.allow_auto_topic_creation = false};
        request.topics.emplace().push_back({.name = name});
        const auto response = query<kafka::MetadataResponse>(broker, request, 4);
        if (!response) return response.error();
        if (response->brokers.empty() || response->topics.size() != 1)
            return Error{Errc::kIo, fmt::format("the metadata of broker {} is incomplete", broker)};
        InspectedTopic topic{.name = name};
        for (const kafka::MetadataBroker& each : response->brokers)
            topic.brokers.push_back(each.node_id);
        const kafka::MetadataTopicResponse& found = response->topics.front();
        if (found.error == kafka::ErrorCode::kUnknownTopicOrPartition) return topic;
        WALRUS_RETURN_IF_ERROR(status_of_code(found.error, kafka::ApiKey::kMetadata));
        topic.partitions.resize(found.partitions.size());
        for (const kafka::MetadataPartition& partition : found.partitions) {
            const auto index = static_cast<std::size_t>(partition.index);
            if (index >= topic.partitions.size())
                return Error{Errc::kIo, fmt::format("broker {} omits a partition", broker)};
            topic.partitions[index] = {partition.leader_id, partition.replica_nodes};
        }
        return topic;
    }

    Result<std::int64_t> retention_ms(std::int32_t broker, const std::string& topic) {
        const kafka::ConfigResource resource{kOperatedResourceType, topic,
                                             std::vector<std::string>{"retention.ms"}};
        const auto response = query_one<kafka::DescribeConfigsResponse>(
            broker, kafka::DescribeConfigsRequest{{resource}}, 1);
        if (!response) return response.error();
        for (const kafka::DescribedConfig& config : response->resources.front().configs) {
            const auto value = parse_number<std::int64_t>(config.value.value_or(""));
            if (config.name == "retention.ms" && value) return *value;
        }
        return Error{Errc::kUnsupported, fmt::format("broker {} reports no retention.ms", broker)};
    }

    // Returns the metadata and the retention on which all reachable brokers agree.
    Result<InspectedTopic> agreed_view(const std::string& name) {
        cluster_.forget_routes(true);
        auto brokers = cluster_.brokers();
        if (!brokers) return brokers.error();
        std::erase_if(*brokers, [&](std::int32_t broker) { return !cluster_.link(broker); });
        Result<InspectedTopic> agreed = Error{Errc::kClosed, "no broker accepts connections"};
        for (const std::int32_t broker : *brokers) {
            auto view = metadata(broker, name);
            if (!view) return view;
            if (!view->partitions.empty()) {
                const auto reported = retention_ms(broker, name);
                if (!reported) return reported.error();
                view->retention_ms = *reported;
            }
            if (agreed && (view->partitions.size() != agreed->partitions.size() ||
                           view->retention_ms != agreed->retention_ms)) {
                return Error{
                    Errc::kBusy,
                    fmt::format(
                        "broker {} reports {} partitions and retention.ms={}, but broker {} "
                        "reports {} and {}",
                        broker, view->partitions.size(), view->retention_ms, brokers->front(),
                        agreed->partitions.size(), agreed->retention_ms)};
            }
            view->brokers = *brokers;
            agreed = std::move(view);
        }
        return agreed;
    }

    // Sets `is_reassigning`.  A broker without the API has no reassignments.
    Status read_reassignment(const std::string& topic, std::int32_t index,
                             InspectedPartition& partition) {
        const kafka::ListPartitionReassignmentsRequest request{
            kOperatorTimeoutMs, sole_partition<kafka::TopicPartitions>(topic, index)};
        const auto response =
            query<kafka::ListPartitionReassignmentsResponse>(partition.leader, request, 0);
        if (!response)
            return response.error().code == Errc::kUnsupported ? Status() : response.error();
        if (response->error == kafka::ErrorCode::kNotController)
            return Error{Errc::kUnsupported,
                         "the brokers do not forward requests to the controller"};
        partition.is_reassigning =
            !response->topics.empty() && !response->topics.front().partitions.empty();
        return status_of_response(*response);
    }

    // Adds the directory in which the broker stores the partition, and sets `is_moving`.
    Status read_directory(std::int32_t broker, const std::string& topic, std::int32_t index,
                          InspectedPartition& partition) {
        const kafka::DescribeLogDirsRequest request{
            sole_partition<kafka::LogDirTopic>(topic, index)};
        const auto response = query<kafka::DescribeLogDirsResponse>(broker, request, 1);
        if (!response)
            return response.error().code == Errc::kUnsupported ? Status() : response.error();
        for (const kafka::DescribedLogDir& directory : response->directories) {
            for (const kafka::DescribedLogDirTopic& stored : directory.topics) {
                if (stored.partitions.empty()) continue;
                if (stored.partitions.front().is_future) {
                    partition.is_moving = true;
                } else {
                    partition.directories[broker] = directory.path;
                }
            }
        }
        return {};
    }

    // Reads from the log start offset to the high watermark.
    Status read_records(const std::string& topic, std::int32_t index,
                        InspectedPartition& partition) {
        constexpr std::int64_t kEarliestTimestamp = -2;
        const kafka::ListOffsetsPartition earliest{.index = index, .timestamp = kEarliestTimestamp};
        const kafka::ListOffsetsRequest list{
            .topics = sole_partition<kafka::ListOffsetsTopic>(topic, earliest)};
        const auto start = query_one<kafka::ListOffsetsResponse>(partition.leader, list, 2);
        if (!start) return start.error();
        for (std::int64_t offset = start->topics.front().partitions.front().offset;;) {
            const kafka::FetchPartition from{
                .index = index, .fetch_offset = offset, .max_bytes = 1 << 20};
            const kafka::FetchRequest fetch{.topics =
                                                sole_partition<kafka::FetchTopic>(topic, from)};
            const auto response = query_one<kafka::FetchResponse>(partition.leader, fetch, 10);
            if (!response) return response.error();
            const auto& fetched = response->topics.front().partitions.front();
            const auto next = collect_records(fetched.records.value_or(Bytes()), offset, partition);
            if (!next) return next.error();
            if (*next >= fetched.high_watermark) return {};
            if (*next == offset)
                return Error{Errc::kBusy, fmt::format("partition {} returns no record at offset {}",
                                                      index, offset)};
            offset = *next;
        }
    }

    const std::uint32_t replication_factor_;
    harness::Settings topic_config_;
    const harness::TopicSet no_topics_;
    ClusterClient cluster_;
    std::size_t failed_lookups_ = 0;
};

}  // namespace

std::unique_ptr<harness::OperatorClient> make_operator_client(const KafkaOptions& options,
                                                              harness::Settings topic_config) {
    return std::make_unique<KafkaOperatorClient>(options, std::move(topic_config));
}

}  // namespace walrus::compare
