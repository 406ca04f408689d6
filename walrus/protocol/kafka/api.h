// The requests of Kafka's protocol that Walrus speaks, and in which versions.
#pragma once

#include <array>
#include <cstdint>
#include <span>
#include <string_view>

namespace walrus::protocol::kafka {

enum class ApiKey : std::int16_t {
    kProduce = 0,
    kFetch = 1,
    kListOffsets = 2,
    kMetadata = 3,
    kOffsetCommit = 8,
    kOffsetFetch = 9,
    kFindCoordinator = 10,
    kJoinGroup = 11,
    kHeartbeat = 12,
    kLeaveGroup = 13,
    kSyncGroup = 14,
    kDescribeGroups = 15,
    kListGroups = 16,
    kSaslHandshake = 17,
    kApiVersions = 18,
    kCreateTopics = 19,
    kDeleteTopics = 20,
    kDeleteRecords = 21,
    kInitProducerId = 22,
    kOffsetForLeaderEpoch = 23,
    kAddPartitionsToTxn = 24,
    kAddOffsetsToTxn = 25,
    kEndTxn = 26,
    kWriteTxnMarkers = 27,
    kTxnOffsetCommit = 28,
    kDescribeAcls = 29,
    kCreateAcls = 30,
    kDeleteAcls = 31,
    kDescribeConfigs = 32,
    kAlterConfigs = 33,
    kAlterReplicaLogDirs = 34,
    kDescribeLogDirs = 35,
    kSaslAuthenticate = 36,
    kCreatePartitions = 37,
    kDeleteGroups = 42,
    kElectLeaders = 43,
    kIncrementalAlterConfigs = 44,
    kAlterPartitionReassignments = 45,
    kListPartitionReassignments = 46,
    kOffsetDelete = 47,
    kDescribeClientQuotas = 48,
    kAlterClientQuotas = 49,
    kDescribeUserScramCredentials = 50,
    kAlterUserScramCredentials = 51,
    kDescribeQuorum = 55,
    kDescribeCluster = 60,
    kDescribeProducers = 61,
    kDescribeTransactions = 65,
    kListTransactions = 66,
    kConsumerGroupHeartbeat = 68,
    kConsumerGroupDescribe = 69,
    kListConfigResources = 74,
    kDescribeTopicPartitions = 75,
    kShareGroupHeartbeat = 76,
    kShareGroupDescribe = 77,
    kShareFetch = 78,
    kShareAcknowledge = 79,
    kDescribeShareGroupOffsets = 90,
    kAlterShareGroupOffsets = 91,
    kDeleteShareGroupOffsets = 92,
};

// No version: there is none.
inline constexpr std::int16_t kNeverFlexible = 32767;

// The versions, both ends included as Kafka has it, that these codecs read and write: up to the
// last that Kafka 4.4 offers.  They begin at 0 because librdkafka switches features off that are
// not offered from the start; whether an old version is also served (Produce before 3 carries other
// batches) is the server's matter.
struct Api {
    ApiKey key;
    std::string_view name;
    std::int16_t max_version;
    std::int16_t first_flexible = kNeverFlexible;  // From here on: compact types and tagged fields.
    std::int16_t min_version = 0;  // Kafka has withdrawn the early versions of some APIs.

    constexpr bool has_version(std::int16_t version) const {
        return version >= min_version && version <= max_version;
    }
    constexpr bool is_flexible(std::int16_t version) const { return version >= first_flexible; }
};

inline constexpr std::array kApis = {
    Api{ApiKey::kProduce, "Produce", 13, 9},
    Api{ApiKey::kFetch, "Fetch", 18, 12},
    Api{ApiKey::kListOffsets, "ListOffsets", 11, 6},
    Api{ApiKey::kMetadata, "Metadata", 13, 9},
    Api{ApiKey::kOffsetCommit, "OffsetCommit", 10, 8},
    Api{ApiKey::kOffsetFetch, "OffsetFetch", 10, 6},
    Api{ApiKey::kFindCoordinator, "FindCoordinator", 6, 3},
    Api{ApiKey::kJoinGroup, "JoinGroup", 9, 6},
    Api{ApiKey::kHeartbeat, "Heartbeat", 4, 4},
    Api{ApiKey::kLeaveGroup, "LeaveGroup", 5, 4},
    Api{ApiKey::kSyncGroup, "SyncGroup", 5, 4},
    Api{ApiKey::kDescribeGroups, "DescribeGroups", 6, 5},
    Api{ApiKey::kListGroups, "ListGroups", 5, 3},
    Api{ApiKey::kSaslHandshake, "SaslHandshake", 1},
    Api{ApiKey::kApiVersions, "ApiVersions", 5, 3},
    Api{ApiKey::kCreateTopics, "CreateTopics", 7, 5},
    Api{ApiKey::kDeleteTopics, "DeleteTopics", 6, 4},
    Api{ApiKey::kDeleteRecords, "DeleteRecords", 2, 2},
    Api{ApiKey::kInitProducerId, "InitProducerId", 5, 2},
    Api{ApiKey::kOffsetForLeaderEpoch, "OffsetForLeaderEpoch", 4, 4},
    Api{ApiKey::kAddPartitionsToTxn, "AddPartitionsToTxn", 5, 3},
    Api{ApiKey::kAddOffsetsToTxn, "AddOffsetsToTxn", 4, 3},
    Api{ApiKey::kEndTxn, "EndTxn", 5, 3},
    Api{ApiKey::kWriteTxnMarkers, "WriteTxnMarkers", 2, 1},
    Api{ApiKey::kTxnOffsetCommit, "TxnOffsetCommit", 6, 3},
    Api{ApiKey::kDescribeAcls, "DescribeAcls", 3, 2},
    Api{ApiKey::kCreateAcls, "CreateAcls", 3, 2},
    Api{ApiKey::kDeleteAcls, "DeleteAcls", 3, 2},
    Api{ApiKey::kDescribeConfigs, "DescribeConfigs", 4, 4},
    Api{ApiKey::kAlterConfigs, "AlterConfigs", 2, 2},
    Api{ApiKey::kAlterReplicaLogDirs, "AlterReplicaLogDirs", 2, 2},
    Api{ApiKey::kDescribeLogDirs, "DescribeLogDirs", 5, 2},
    Api{ApiKey::kSaslAuthenticate, "SaslAuthenticate", 2, 2},
    Api{ApiKey::kCreatePartitions, "CreatePartitions", 3, 2},
    Api{ApiKey::kDeleteGroups, "DeleteGroups", 3, 2},
    Api{ApiKey::kElectLeaders, "ElectLeaders", 2, 2},
    Api{ApiKey::kIncrementalAlterConfigs, "IncrementalAlterConfigs", 1, 1},
    Api{ApiKey::kAlterPartitionReassignments, "AlterPartitionReassignments", 1, 0},
    Api{ApiKey::kListPartitionReassignments, "ListPartitionReassignments", 0, 0},
    Api{ApiKey::kOffsetDelete, "OffsetDelete", 0},
    Api{ApiKey::kDescribeClientQuotas, "DescribeClientQuotas", 1, 1},
    Api{ApiKey::kAlterClientQuotas, "AlterClientQuotas", 1, 1},
    Api{ApiKey::kDescribeUserScramCredentials, "DescribeUserScramCredentials", 0, 0},
    Api{ApiKey::kAlterUserScramCredentials, "AlterUserScramCredentials", 0, 0},
    Api{ApiKey::kDescribeQuorum, "DescribeQuorum", 2, 0},
    Api{ApiKey::kDescribeCluster, "DescribeCluster", 2, 0},
    Api{ApiKey::kDescribeProducers, "DescribeProducers", 0, 0},
    Api{ApiKey::kDescribeTransactions, "DescribeTransactions", 0, 0},
    Api{ApiKey::kListTransactions, "ListTransactions", 2, 0},
    Api{ApiKey::kConsumerGroupHeartbeat, "ConsumerGroupHeartbeat", 1, 0},
    Api{ApiKey::kConsumerGroupDescribe, "ConsumerGroupDescribe", 1, 0},
    Api{ApiKey::kListConfigResources, "ListConfigResources", 1, 0},
    Api{ApiKey::kDescribeTopicPartitions, "DescribeTopicPartitions", 0, 0},
    Api{ApiKey::kShareGroupHeartbeat, "ShareGroupHeartbeat", 1, 0, 1},
    Api{ApiKey::kShareGroupDescribe, "ShareGroupDescribe", 1, 0, 1},
    Api{ApiKey::kShareFetch, "ShareFetch", 2, 0, 1},
    Api{ApiKey::kShareAcknowledge, "ShareAcknowledge", 2, 0, 1},
    Api{ApiKey::kDescribeShareGroupOffsets, "DescribeShareGroupOffsets", 1, 0},
    Api{ApiKey::kAlterShareGroupOffsets, "AlterShareGroupOffsets", 0, 0},
    Api{ApiKey::kDeleteShareGroupOffsets, "DeleteShareGroupOffsets", 0, 0},
};

// Null when the key is none of ours.
constexpr const Api* find_api(std::int16_t key) {
    for (const Api& api : kApis)
        if (static_cast<std::int16_t>(api.key) == key) return &api;
    return nullptr;
}

// Of a key of ours.
constexpr const Api& api_of(ApiKey key) {
    return *find_api(static_cast<std::int16_t>(key));
}

}  // namespace walrus::protocol::kafka
