// DescribeTopicPartitions, DescribeQuorum, AlterReplicaLogDirs: where partitions and metadata lie.
#pragma once

#include "walrus/protocol/kafka/cluster_messages.h"

namespace walrus::protocol::kafka {

struct PagedName {
    std::string name = {};

    static void fields(auto& io, auto& m) { io(m.name); }
};

// The first partition of a page.
struct PageCursor {
    std::string topic = {};
    std::int32_t partition = 0;

    static void fields(auto& io, auto& m) { io(m.topic, m.partition); }
};

struct PagedPartition {
    ErrorCode error = ErrorCode::kNone;
    std::int32_t index = 0;
    std::int32_t leader_id = -1;
    std::int32_t leader_epoch = -1;
    std::vector<std::int32_t> replica_nodes = {};
    std::vector<std::int32_t> isr_nodes = {};
    std::optional<std::vector<std::int32_t>> eligible_leaders = {};
    std::optional<std::vector<std::int32_t>> last_eligible_leaders = {};
    std::vector<std::int32_t> offline_replicas = {};

    static void fields(auto& io, auto& m) {
        io(m.error, m.index, m.leader_id, m.leader_epoch, m.replica_nodes, m.isr_nodes,
           m.eligible_leaders, m.last_eligible_leaders, m.offline_replicas);
    }
};

struct PagedTopic {
    ErrorCode error = ErrorCode::kNone;
    std::optional<std::string> name = {};
    Uuid id = {};
    bool is_internal = false;
    std::vector<PagedPartition> partitions = {};
    std::int32_t authorized_operations = kNoAuthorizedOperations;

    static void fields(auto& io, auto& m) {
        io(m.error, m.name, m.id, m.is_internal, m.partitions, m.authorized_operations);
    }
};

struct DescribeTopicPartitionsRequest {
    static constexpr ApiKey kKey = ApiKey::kDescribeTopicPartitions;
    std::vector<PagedName> topics = {};
    std::int32_t most_partitions = 2000;
    std::optional<PageCursor> cursor = {};

    static void fields(auto& io, auto& m) { io(m.topics, m.most_partitions, m.cursor); }
};

struct DescribeTopicPartitionsResponse {
    static constexpr ApiKey kKey = ApiKey::kDescribeTopicPartitions;
    std::int32_t throttle_time_ms = 0;
    std::vector<PagedTopic> topics = {};
    std::optional<PageCursor> next = {};

    static void fields(auto& io, auto& m) { io(m.throttle_time_ms, m.topics, m.next); }
};

struct QuorumIndex {
    std::int32_t index = 0;

    static void fields(auto& io, auto& m) { io(m.index); }
};

struct AskedQuorum {
    std::string name = {};
    std::vector<QuorumIndex> partitions = {};

    static void fields(auto& io, auto& m) { io(m.name, m.partitions); }
};

// -1: not known.
struct QuorumMember {
    std::int32_t id = 0;
    Uuid directory = {};
    std::int64_t end_offset = -1;
    std::int64_t fetched_ms = -1;
    std::int64_t caught_up_ms = -1;

    static void fields(auto& io, auto& m) {
        io(m.id);
        if (io.version() >= 2) io(m.directory);
        io(m.end_offset);
        if (io.version() >= 1) io(m.fetched_ms, m.caught_up_ms);
    }
};

struct QuorumPartition {
    std::int32_t index = 0;
    ErrorCode error = ErrorCode::kNone;
    std::optional<std::string> error_message = {};
    std::int32_t leader_id = -1;
    std::int32_t leader_epoch = 0;
    std::int64_t high_watermark = 0;
    std::vector<QuorumMember> voters = {};
    std::vector<QuorumMember> observers = {};

    static void fields(auto& io, auto& m) {
        io(m.index, m.error);
        if (io.version() >= 2) io(m.error_message);
        io(m.leader_id, m.leader_epoch, m.high_watermark, m.voters, m.observers);
    }
};

struct QuorumTopic {
    std::string name = {};
    std::vector<QuorumPartition> partitions = {};

    static void fields(auto& io, auto& m) { io(m.name, m.partitions); }
};

struct QuorumListener {
    std::string name = {};
    std::string host = {};
    std::uint16_t port = 0;

    static void fields(auto& io, auto& m) { io(m.name, m.host, m.port); }
};

struct QuorumNode {
    std::int32_t id = 0;
    std::vector<QuorumListener> listeners = {};

    static void fields(auto& io, auto& m) { io(m.id, m.listeners); }
};

struct DescribeQuorumRequest {
    static constexpr ApiKey kKey = ApiKey::kDescribeQuorum;
    std::vector<AskedQuorum> topics = {};

    static void fields(auto& io, auto& m) { io(m.topics); }
};

struct DescribeQuorumResponse {
    static constexpr ApiKey kKey = ApiKey::kDescribeQuorum;
    ErrorCode error = ErrorCode::kNone;
    std::optional<std::string> error_message = {};
    std::vector<QuorumTopic> topics = {};
    std::vector<QuorumNode> nodes = {};

    static void fields(auto& io, auto& m) {
        io(m.error);
        if (io.version() >= 2) io(m.error_message);
        io(m.topics);
        if (io.version() >= 2) io(m.nodes);
    }
};

struct WantedLogDir {
    std::string path = {};
    std::vector<TopicPartitions> topics = {};

    static void fields(auto& io, auto& m) { io(m.path, m.topics); }
};

struct MovedReplica {
    std::int32_t index = 0;
    ErrorCode error = ErrorCode::kNone;

    static void fields(auto& io, auto& m) { io(m.index, m.error); }
};

struct MovedReplicas {
    std::string name = {};
    std::vector<MovedReplica> partitions = {};

    static void fields(auto& io, auto& m) { io(m.name, m.partitions); }
};

struct AlterReplicaLogDirsRequest {
    static constexpr ApiKey kKey = ApiKey::kAlterReplicaLogDirs;
    std::vector<WantedLogDir> directories = {};

    static void fields(auto& io, auto& m) { io(m.directories); }
};

struct AlterReplicaLogDirsResponse {
    static constexpr ApiKey kKey = ApiKey::kAlterReplicaLogDirs;
    std::int32_t throttle_time_ms = 0;
    std::vector<MovedReplicas> topics = {};

    static void fields(auto& io, auto& m) { io(m.throttle_time_ms, m.topics); }
};

}  // namespace walrus::protocol::kafka
