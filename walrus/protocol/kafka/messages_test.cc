// Every request and response in every version, against bytes of Kafka's own client library
// (testdata/kafka_clients.txt says how they were made).
#include "walrus/protocol/kafka/messages.h"

#include <build_paths.h>
#include <gtest/gtest.h>

#include <fstream>
#include <sstream>

#include "walrus/base/test_hex.h"

namespace walrus::protocol::kafka {
namespace {

struct Vector {
    bool is_request = false;
    ApiKey key = ApiKey::kProduce;
    std::int16_t version = 0;
    bool is_full = false;
    std::string bytes = {};

    std::string name() const {
        return std::string(is_request ? "request " : "response ") + std::string(api_of(key).name) +
               " v" + std::to_string(version) + (is_full ? " full" : " sparse");
    }
};

std::vector<Vector> vectors() {
    std::ifstream file(WALRUS_KAFKA_VECTORS);
    std::vector<Vector> all;
    for (std::string line; std::getline(file, line);) {
        if (line.starts_with('#')) continue;
        std::istringstream words(line);
        std::string direction;
        std::string kind;
        std::string hex;
        int key = 0;
        int version = 0;
        words >> direction >> key >> version >> kind >> hex;
        all.push_back({.is_request = direction == "request",
                       .key = static_cast<ApiKey>(key),
                       .version = static_cast<std::int16_t>(version),
                       .is_full = kind == "full",
                       .bytes = hex == "-" ? std::string() : from_hex(hex)});
    }
    return all;
}

Reader reader_of(const Vector& vector, Bytes bytes) {
    return {bytes, vector.version, api_of(vector.key).is_flexible(vector.version)};
}

template <class Message>
Result<Message> decode(const Vector& vector, Bytes bytes) {
    Reader reader = reader_of(vector, bytes);
    Message message;
    reader(message);
    WALRUS_RETURN_IF_ERROR(reader.finish(vector.name()));
    return message;
}

// Calls check.template operator()<Message>() with the type of the vector.
void with_type(const Vector& vector, auto&& check) {
    with_types(vector.key, [&]<class Request, class Response>() {
        if (vector.is_request)
            check.template operator()<Request>();
        else
            check.template operator()<Response>();
    });
}

// The full message of that version, whose values the counter gave in the order of its fields.
template <class Message>
Message full(std::int16_t version, bool is_request) {
    for (const Vector& vector : vectors())
        if (vector.is_request == is_request && vector.key == Message::kKey && vector.is_full &&
            vector.version == version) {
            static std::string bytes;  // Outlives the message, which views it.
            bytes = vector.bytes;
            const auto message = decode<Message>(vector, as_bytes(bytes));
            EXPECT_TRUE(message) << message.error().to_string();
            return message.value_or(Message{});
        }
    ADD_FAILURE() << "no vector of " << api_of(Message::kKey).name;
    return {};
}
template <class Request>
Request request_of(std::int16_t version) {
    return full<Request>(version, true);
}
template <class Response>
Response response_of(std::int16_t version) {
    return full<Response>(version, false);
}

Uuid id(std::uint8_t number) {
    Uuid id = {};
    id.back() = std::byte{number};
    return id;
}

TEST(KafkaMessages, EveryVersionOfEveryApiHasVectors) {
    const std::vector<Vector> all = vectors();
    std::size_t expected = 0;
    for (const Api& api : kApis) {
        for (std::int16_t version = api.min_version; version <= api.max_version; ++version)
            for (const bool is_request : {true, false})
                EXPECT_EQ(std::count_if(all.begin(), all.end(),
                                        [&](const Vector& vector) {
                                            return vector.is_request == is_request &&
                                                   vector.key == api.key &&
                                                   vector.version == version;
                                        }),
                          2)
                    << api.name << " v" << version;
        expected += 4 * static_cast<std::size_t>(api.max_version - api.min_version + 1);
    }
    EXPECT_EQ(all.size(), expected);
}

TEST(KafkaMessages, KafkasBytesAreReadAndWrittenAgain) {
    for (const Vector& vector : vectors())
        with_type(vector, [&]<class Message>() {
            const auto message = decode<Message>(vector, as_bytes(vector.bytes));
            ASSERT_TRUE(message) << message.error().to_string();
            std::string written;
            Writer(written, vector.version,
                   api_of(vector.key).is_flexible(vector.version))(*message);
            EXPECT_EQ(to_hex(written), to_hex(vector.bytes)) << vector.name();
        });
}

TEST(KafkaMessages, EveryCutAndEveryByteTooManyIsRefused) {
    for (const Vector& vector : vectors())
        with_type(vector, [&]<class Message>() {
            for (std::size_t size = 0; size < vector.bytes.size(); ++size) {
                const auto less = as_bytes(vector.bytes).first(size);
                EXPECT_FALSE(decode<Message>(vector, less)) << vector.name() << " " << size;
            }
            const std::string more = vector.bytes + '\1';
            EXPECT_FALSE(decode<Message>(vector, as_bytes(more))) << vector.name();
        });
}

// --- that fields of the same kind are not taken for each other ---

TEST(KafkaMessages, ProduceFieldsAreWhereKafkaHasThem) {
    const auto request = request_of<ProduceRequest>(7);
    EXPECT_EQ(request.transactional_id, "s1");
    EXPECT_EQ(request.acks, 2);
    EXPECT_EQ(request.timeout_ms, 3);
    EXPECT_EQ(request.topics[0].name, "s4");
    EXPECT_EQ(request.topics[0].partitions[0].index, 5);
    EXPECT_EQ(as_text(*request.topics[0].partitions[0].records), "b6");

    const auto response = response_of<ProduceResponse>(7);
    const ProducePartitionResponse& partition = response.topics[0].partitions[0];
    EXPECT_EQ(partition.index, 2);
    EXPECT_EQ(partition.error, static_cast<ErrorCode>(3));
    EXPECT_EQ(partition.base_offset, 4);
    EXPECT_EQ(partition.log_append_time_ms, 5);
    EXPECT_EQ(partition.log_start_offset, 6);
}

TEST(KafkaMessages, FetchFieldsAreWhereKafkaHasThem) {
    const auto request = request_of<FetchRequest>(11);
    EXPECT_EQ(request.max_wait_ms, 2);
    EXPECT_EQ(request.min_bytes, 3);
    EXPECT_EQ(request.max_bytes, 4);
    EXPECT_EQ(request.isolation_level, 5);
    EXPECT_EQ(request.session_id, 6);
    EXPECT_EQ(request.session_epoch, 7);
    const FetchPartition& asked = request.topics[0].partitions[0];
    EXPECT_EQ(asked.index, 9);
    EXPECT_EQ(asked.current_leader_epoch, 10);
    EXPECT_EQ(asked.fetch_offset, 11);
    EXPECT_EQ(asked.log_start_offset, 12);
    EXPECT_EQ(asked.max_bytes, 13);
    EXPECT_EQ(request.forgotten_topics[0].partitions, (std::vector{31, 32}));
    EXPECT_EQ(request.rack_id, "s36");

    const auto response = response_of<FetchResponse>(11);
    EXPECT_EQ(response.error, static_cast<ErrorCode>(2));
    EXPECT_EQ(response.session_id, 3);
    const FetchPartitionResponse& partition = response.topics[0].partitions[0];
    EXPECT_EQ(partition.index, 5);
    EXPECT_EQ(partition.high_watermark, 7);
    EXPECT_EQ(partition.last_stable_offset, 8);
    EXPECT_EQ(partition.log_start_offset, 9);
    EXPECT_EQ(partition.aborted_transactions->at(0).producer_id, 10);
    EXPECT_EQ(partition.preferred_read_replica, 14);
    EXPECT_EQ(as_text(*partition.records), "b15");
}

TEST(KafkaMessages, OffsetFieldsAreWhereKafkaHasThem) {
    const auto listed = response_of<ListOffsetsResponse>(5);
    EXPECT_EQ(listed.topics[0].partitions[0].timestamp, 5);
    EXPECT_EQ(listed.topics[0].partitions[0].offset, 6);
    EXPECT_EQ(listed.topics[0].partitions[0].leader_epoch, 7);

    const auto epochs = response_of<OffsetForLeaderEpochResponse>(3);
    EXPECT_EQ(epochs.topics[0].partitions[0].index, 4);
    EXPECT_EQ(epochs.topics[0].partitions[0].leader_epoch, 5);
    EXPECT_EQ(epochs.topics[0].partitions[0].end_offset, 6);

    const auto commit = request_of<OffsetCommitRequest>(7);
    EXPECT_EQ(commit.generation_id, 2);
    EXPECT_EQ(commit.member_id, "s3");
    EXPECT_EQ(commit.group_instance_id, "s4");
    EXPECT_EQ(commit.topics[0].partitions[0].committed_offset, 7);
    EXPECT_EQ(commit.topics[0].partitions[0].leader_epoch, 8);
    EXPECT_EQ(commit.topics[0].partitions[0].metadata, "s9");

    const auto fetched = response_of<OffsetFetchResponse>(5);
    EXPECT_EQ(fetched.topics[0].partitions[0].committed_offset, 4);
    EXPECT_EQ(fetched.topics[0].partitions[0].leader_epoch, 5);
    EXPECT_EQ(fetched.topics[0].partitions[0].error, static_cast<ErrorCode>(7));
}

TEST(KafkaMessages, FieldsOfChangesAreWhereKafkaHasThem) {
    const auto altered = request_of<AlterConfigsRequest>(1);
    EXPECT_EQ(altered.resources[0].type, 1);
    EXPECT_EQ(altered.resources[0].configs[0].value, "s4");
    EXPECT_TRUE(altered.validate_only);
    const auto step = request_of<IncrementalAlterConfigsRequest>(0).resources[1].configs[0];
    EXPECT_EQ(step.name, "s11");
    EXPECT_EQ(step.operation, 12);
    EXPECT_EQ(step.value, "s13");
    const auto grown = request_of<CreatePartitionsRequest>(1);
    EXPECT_EQ(grown.topics[1].count, 8);
    EXPECT_EQ(grown.topics[1].assignments->at(1).broker_ids, (std::vector{11, 12}));
    EXPECT_EQ(grown.timeout_ms, 13);
    EXPECT_EQ(request_of<DeleteGroupsRequest>(1).group_ids, (std::vector<std::string>{"s1", "s2"}));
    const auto deleted = response_of<DeleteGroupsResponse>(1);
    EXPECT_EQ(deleted.results[1].group_id, "s4");
    EXPECT_EQ(deleted.results[1].error, static_cast<ErrorCode>(5));
}

TEST(KafkaMessages, MetadataFieldsAreWhereKafkaHasThem) {
    const auto response = response_of<MetadataResponse>(8);
    EXPECT_EQ(response.throttle_time_ms, 1);
    EXPECT_EQ(response.brokers[0].node_id, 2);
    EXPECT_EQ(response.brokers[0].host, "s3");
    EXPECT_EQ(response.brokers[0].port, 4);
    EXPECT_EQ(response.brokers[0].rack, "s5");
    EXPECT_EQ(response.cluster_id, "s10");
    EXPECT_EQ(response.controller_id, 11);
    const MetadataPartition& partition = response.topics[0].partitions[0];
    EXPECT_EQ(partition.error, static_cast<ErrorCode>(15));
    EXPECT_EQ(partition.index, 16);
    EXPECT_EQ(partition.leader_id, 17);
    EXPECT_EQ(partition.leader_epoch, 18);
    EXPECT_EQ(partition.replica_nodes, (std::vector{19, 20}));
    EXPECT_EQ(partition.isr_nodes, (std::vector{21, 22}));
    EXPECT_EQ(partition.offline_replicas, (std::vector{23, 24}));
}

TEST(KafkaMessages, GroupFieldsAreWhereKafkaHasThem) {
    const auto join = request_of<JoinGroupRequest>(5);
    EXPECT_EQ(join.session_timeout_ms, 2);
    EXPECT_EQ(join.rebalance_timeout_ms, 3);
    EXPECT_EQ(join.member_id, "s4");
    EXPECT_EQ(join.protocol_type, "s6");

    const auto joined = response_of<JoinGroupResponse>(5);
    EXPECT_EQ(joined.generation_id, 3);
    EXPECT_EQ(joined.protocol_name, "s4");
    EXPECT_EQ(joined.leader, "s5");
    EXPECT_EQ(joined.member_id, "s6");
    EXPECT_EQ(joined.members[0].member_id, "s7");
    EXPECT_EQ(joined.members[0].group_instance_id, "s8");

    const auto coordinator = response_of<FindCoordinatorResponse>(2);
    EXPECT_EQ(coordinator.error, static_cast<ErrorCode>(2));
    EXPECT_EQ(coordinator.error_message, "s3");
    EXPECT_EQ(coordinator.node_id, 4);
    EXPECT_EQ(coordinator.host, "s5");
    EXPECT_EQ(coordinator.port, 6);

    const auto described = response_of<DescribeGroupsResponse>(4);
    EXPECT_EQ(described.groups[0].state, "s4");
    EXPECT_EQ(described.groups[0].members[0].client_host, "s10");
    EXPECT_EQ(described.groups[0].authorized_operations, 19);
}

// --- what later versions added ---

TEST(KafkaMessages, LaterFieldsOfRecordsAreWhereKafkaHasThem) {
    const auto produced = response_of<ProduceResponse>(13);
    EXPECT_EQ(produced.topics[0].id, id(1));
    EXPECT_EQ(produced.topics[0].partitions[0].record_errors[0].index, 7);
    EXPECT_EQ(produced.topics[0].partitions[0].record_errors[0].message, "s8");
    EXPECT_EQ(produced.topics[0].partitions[0].error_message, "s11");
    EXPECT_EQ(request_of<ProduceRequest>(13).topics[0].id, id(4));
    EXPECT_EQ(request_of<InitProducerIdRequest>(5).producer_id, 3);
    EXPECT_EQ(request_of<InitProducerIdRequest>(5).producer_epoch, 4);

    const auto fetch = request_of<FetchRequest>(18);
    EXPECT_EQ(fetch.max_wait_ms, 1);
    EXPECT_EQ(fetch.topics[0].id, id(7));
    EXPECT_EQ(fetch.topics[0].partitions[0].fetch_offset, 10);
    EXPECT_EQ(fetch.topics[0].partitions[0].last_fetched_epoch, 11);
    EXPECT_EQ(fetch.topics[0].partitions[0].log_start_offset, 12);
    EXPECT_EQ(response_of<FetchResponse>(18).topics[0].id, id(4));
    EXPECT_EQ(request_of<ListOffsetsRequest>(10).timeout_ms, 17);

    const auto directory = response_of<DescribeLogDirsResponse>(4).directories[0];
    EXPECT_EQ(directory.path, "s4");
    EXPECT_EQ(directory.topics[0].partitions[0].size_bytes, 7);
    EXPECT_EQ(directory.topics[0].partitions[0].offset_lag, 8);
    EXPECT_EQ(directory.total_bytes, 23);
    EXPECT_EQ(directory.usable_bytes, 24);
}

TEST(KafkaMessages, LaterFieldsOfTheClusterAreWhereKafkaHasThem) {
    const auto metadata = response_of<MetadataResponse>(13);
    EXPECT_EQ(metadata.topics[0].name, "s13");
    EXPECT_EQ(metadata.topics[0].id, id(14));
    EXPECT_EQ(metadata.error, static_cast<ErrorCode>(62));
    EXPECT_EQ(request_of<MetadataRequest>(13).topics->at(0).id, id(1));
    EXPECT_EQ(request_of<MetadataRequest>(13).topics->at(0).name, "s2");

    const auto cluster = response_of<DescribeClusterResponse>(2);
    EXPECT_EQ(cluster.endpoint_type, 4);
    EXPECT_EQ(cluster.cluster_id, "s5");
    EXPECT_EQ(cluster.controller_id, 6);
    EXPECT_EQ(cluster.brokers[0].id, 7);
    EXPECT_EQ(cluster.brokers[0].port, 9);

    const auto created = response_of<CreateTopicsResponse>(7).topics[0];
    EXPECT_EQ(created.name, "s2");
    EXPECT_EQ(created.id, id(3));
    EXPECT_EQ(created.error, static_cast<ErrorCode>(4));
    EXPECT_EQ(created.num_partitions, 6);
    EXPECT_EQ(created.replication_factor, 7);
    EXPECT_EQ(created.configs->at(0).source, 11);
    const auto deleted = response_of<DeleteTopicsResponse>(6).topics[0];
    EXPECT_EQ(deleted.id, id(3));
    EXPECT_EQ(deleted.error_message, "s5");
    EXPECT_EQ(request_of<DeleteTopicsRequest>(6).topics[1].id, id(4));
}

TEST(KafkaMessages, LaterFieldsOfGroupsAreWhereKafkaHasThem) {
    const auto joined = response_of<JoinGroupResponse>(9);
    EXPECT_EQ(joined.protocol_type, "s4");
    EXPECT_EQ(joined.protocol_name, "s5");
    EXPECT_EQ(joined.leader, "s6");
    EXPECT_TRUE(joined.skip_assignment);
    EXPECT_EQ(joined.member_id, "s8");
    EXPECT_EQ(request_of<JoinGroupRequest>(9).reason, "s11");
    EXPECT_EQ(request_of<SyncGroupRequest>(5).protocol_type, "s5");
    EXPECT_EQ(request_of<SyncGroupRequest>(5).protocol_name, "s6");
    EXPECT_EQ(response_of<SyncGroupResponse>(5).protocol_type, "s3");
    EXPECT_EQ(response_of<SyncGroupResponse>(5).protocol_name, "s4");
    EXPECT_EQ(request_of<LeaveGroupRequest>(5).members[0].reason, "s4");
    EXPECT_EQ(response_of<DescribeGroupsResponse>(6).groups[0].error_message, "s3");
    EXPECT_EQ(response_of<DescribeGroupsResponse>(6).groups[0].group_id, "s4");

    const auto found = response_of<FindCoordinatorResponse>(6).coordinators[0];
    EXPECT_EQ(found.key, "s2");
    EXPECT_EQ(found.node_id, 3);
    EXPECT_EQ(found.port, 5);
    const auto asked = request_of<OffsetFetchRequest>(9).groups[0];
    EXPECT_EQ(asked.group_id, "s1");
    EXPECT_EQ(asked.member_id, "s2");
    EXPECT_EQ(asked.member_epoch, 3);
    EXPECT_EQ(asked.topics->at(0).name, "s4");
    const auto fetched = response_of<OffsetFetchResponse>(9).groups[0];
    EXPECT_EQ(fetched.group_id, "s2");
    EXPECT_EQ(fetched.topics[0].partitions[0].committed_offset, 5);
    EXPECT_EQ(fetched.error, static_cast<ErrorCode>(25));
}

}  // namespace
}  // namespace walrus::protocol::kafka
