// ElectLeaders and reassignments: which nodes have a partition, and which one leads it.
#pragma once

#include "walrus/protocol/kafka/api.h"
#include "walrus/protocol/kafka/error_code.h"
#include "walrus/protocol/kafka/wire.h"

namespace walrus::protocol::kafka {

struct PartitionOutcome {
    std::int32_t index = 0;
    ErrorCode error = ErrorCode::kNone;
    std::optional<std::string> error_message = {};

    static void fields(auto& io, auto& m) { io(m.index, m.error, m.error_message); }
};

struct TopicOutcomes {
    std::string name = {};
    std::vector<PartitionOutcome> partitions = {};

    static void fields(auto& io, auto& m) { io(m.name, m.partitions); }
};

// Type 0: the preferred node; 1: any, also one that lacks records.  No topics: all.
struct ElectLeadersRequest {
    static constexpr ApiKey kKey = ApiKey::kElectLeaders;
    std::int8_t election_type = 0;
    std::optional<std::vector<TopicPartitions>> topics = {};
    std::int32_t timeout_ms = 0;

    static void fields(auto& io, auto& m) {
        if (io.version() >= 1) io(m.election_type);
        io(m.topics, m.timeout_ms);
    }
};

struct ElectLeadersResponse {
    static constexpr ApiKey kKey = ApiKey::kElectLeaders;
    std::int32_t throttle_time_ms = 0;
    ErrorCode error = ErrorCode::kNone;
    std::vector<TopicOutcomes> topics = {};

    static void fields(auto& io, auto& m) {
        io(m.throttle_time_ms);
        if (io.version() >= 1) io(m.error);
        io(m.topics);
    }
};

// No replicas: what is under way is cancelled.
struct ReassignedPartition {
    std::int32_t index = 0;
    std::optional<std::vector<std::int32_t>> replicas = {};

    static void fields(auto& io, auto& m) { io(m.index, m.replicas); }
};

struct ReassignedTopic {
    std::string name = {};
    std::vector<ReassignedPartition> partitions = {};

    static void fields(auto& io, auto& m) { io(m.name, m.partitions); }
};

struct AlterPartitionReassignmentsRequest {
    static constexpr ApiKey kKey = ApiKey::kAlterPartitionReassignments;
    std::int32_t timeout_ms = 0;
    bool may_change_factor = true;
    std::vector<ReassignedTopic> topics = {};

    static void fields(auto& io, auto& m) {
        io(m.timeout_ms);
        if (io.version() >= 1) io(m.may_change_factor);
        io(m.topics);
    }
};

struct AlterPartitionReassignmentsResponse {
    static constexpr ApiKey kKey = ApiKey::kAlterPartitionReassignments;
    std::int32_t throttle_time_ms = 0;
    bool may_change_factor = true;
    ErrorCode error = ErrorCode::kNone;
    std::optional<std::string> error_message = {};
    std::vector<TopicOutcomes> topics = {};

    static void fields(auto& io, auto& m) {
        io(m.throttle_time_ms);
        if (io.version() >= 1) io(m.may_change_factor);
        io(m.error, m.error_message, m.topics);
    }
};

struct ListPartitionReassignmentsRequest {
    static constexpr ApiKey kKey = ApiKey::kListPartitionReassignments;
    std::int32_t timeout_ms = 0;
    std::optional<std::vector<TopicPartitions>> topics = {};

    static void fields(auto& io, auto& m) { io(m.timeout_ms, m.topics); }
};

struct MovingPartition {
    std::int32_t index = 0;
    std::vector<std::int32_t> replicas = {};
    std::vector<std::int32_t> adding = {};
    std::vector<std::int32_t> removing = {};

    static void fields(auto& io, auto& m) { io(m.index, m.replicas, m.adding, m.removing); }
};

struct MovingTopic {
    std::string name = {};
    std::vector<MovingPartition> partitions = {};

    static void fields(auto& io, auto& m) { io(m.name, m.partitions); }
};

struct ListPartitionReassignmentsResponse {
    static constexpr ApiKey kKey = ApiKey::kListPartitionReassignments;
    std::int32_t throttle_time_ms = 0;
    ErrorCode error = ErrorCode::kNone;
    std::optional<std::string> error_message = {};
    std::vector<MovingTopic> topics = {};

    static void fields(auto& io, auto& m) {
        io(m.throttle_time_ms, m.error, m.error_message, m.topics);
    }
};

}  // namespace walrus::protocol::kafka
