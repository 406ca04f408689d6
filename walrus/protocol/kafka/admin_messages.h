// CreateTopics, DeleteTopics, CreatePartitions.
#pragma once

#include "walrus/protocol/kafka/api.h"
#include "walrus/protocol/kafka/error_code.h"
#include "walrus/protocol/kafka/wire.h"

namespace walrus::protocol::kafka {

struct CreateTopicAssignment {
    std::int32_t partition_index = 0;
    std::vector<std::int32_t> broker_ids = {};

    static void fields(auto& io, auto& m) { io(m.partition_index, m.broker_ids); }
};

struct CreateTopicConfig {
    std::string name = {};
    std::optional<std::string> value = {};

    static void fields(auto& io, auto& m) { io(m.name, m.value); }
};

struct CreatableTopic {
    std::string name = {};
    std::int32_t num_partitions = -1;  // -1 (version 4): as the server has it; so the factor.
    std::int16_t replication_factor = -1;
    std::vector<CreateTopicAssignment> assignments = {};
    std::vector<CreateTopicConfig> configs = {};

    static void fields(auto& io, auto& m) {
        io(m.name, m.num_partitions, m.replication_factor, m.assignments, m.configs);
    }
};

struct CreateTopicsRequest {
    static constexpr ApiKey kKey = ApiKey::kCreateTopics;
    std::vector<CreatableTopic> topics = {};
    std::int32_t timeout_ms = 0;
    bool validate_only = false;

    static void fields(auto& io, auto& m) {
        io(m.topics, m.timeout_ms);
        if (io.version() >= 1) io(m.validate_only);
    }
};

struct CreatedTopicConfig {
    std::string name = {};
    std::optional<std::string> value = {};
    bool is_read_only = false;
    std::int8_t source = -1;  // As in DescribedConfig.
    bool is_sensitive = false;

    static void fields(auto& io, auto& m) {
        io(m.name, m.value, m.is_read_only, m.source, m.is_sensitive);
    }
};

struct CreateTopicResult {
    std::string name = {};
    ErrorCode error = ErrorCode::kNone;
    std::optional<std::string> error_message = {};
    Uuid id = {};
    std::int32_t num_partitions = -1;  // These three: of what was made.
    std::int16_t replication_factor = -1;
    std::optional<std::vector<CreatedTopicConfig>> configs = {};
    ErrorCode config_error = ErrorCode::kNone;  // Why those three are missing.  A tagged field.

    void write_tags(auto& writer) const {
        writer.uvarint(config_error == ErrorCode::kNone ? 0 : 1);
        if (config_error != ErrorCode::kNone) writer.tagged(0, config_error);
    }

    static void fields(auto& io, auto& m) {
        io(m.name);
        if (io.version() >= 7) io(m.id);
        io(m.error);
        if (io.version() >= 1) io(m.error_message);
        if (io.version() >= 5) io(m.num_partitions, m.replication_factor, m.configs);
    }
};

struct CreateTopicsResponse {
    static constexpr ApiKey kKey = ApiKey::kCreateTopics;
    std::int32_t throttle_time_ms = 0;
    std::vector<CreateTopicResult> topics = {};

    static void fields(auto& io, auto& m) {
        if (io.version() >= 2) io(m.throttle_time_ms);
        io(m.topics);
    }
};

struct DeletableTopic {
    std::string name = {};  // "": the id says which.
    Uuid id = {};

    static void fields(auto& io, auto& m) {
        io.nullable(m.name);
        io(m.id);
    }
};

struct DeleteTopicsRequest {
    static constexpr ApiKey kKey = ApiKey::kDeleteTopics;
    std::vector<std::string> topic_names = {};  // Before version 6,
    std::vector<DeletableTopic> topics = {};    // and from then on.
    std::int32_t timeout_ms = 0;

    static void fields(auto& io, auto& m) {
        if (io.version() <= 5) io(m.topic_names);
        if (io.version() >= 6) io(m.topics);
        io(m.timeout_ms);
    }
};

struct DeleteTopicResult {
    std::string name = {};  // "" (version 6): the id is of no topic.
    ErrorCode error = ErrorCode::kNone;
    std::optional<std::string> error_message = {};
    Uuid id = {};

    static void fields(auto& io, auto& m) {
        if (io.version() <= 5) io(m.name);
        if (io.version() >= 6) io.nullable(m.name);
        if (io.version() >= 6) io(m.id);
        io(m.error);
        if (io.version() >= 5) io(m.error_message);
    }
};

struct DeleteTopicsResponse {
    static constexpr ApiKey kKey = ApiKey::kDeleteTopics;
    std::int32_t throttle_time_ms = 0;
    std::vector<DeleteTopicResult> topics = {};

    static void fields(auto& io, auto& m) {
        if (io.version() >= 1) io(m.throttle_time_ms);
        io(m.topics);
    }
};

struct CreatePartitionsAssignment {
    std::vector<std::int32_t> broker_ids = {};

    static void fields(auto& io, auto& m) { io(m.broker_ids); }
};

struct CreatePartitionsTopic {
    std::string name = {};
    std::int32_t count = 0;  // Of all, the old ones included.
    std::optional<std::vector<CreatePartitionsAssignment>> assignments = {};  // Of the new ones.

    static void fields(auto& io, auto& m) { io(m.name, m.count, m.assignments); }
};

struct CreatePartitionsRequest {
    static constexpr ApiKey kKey = ApiKey::kCreatePartitions;
    std::vector<CreatePartitionsTopic> topics = {};
    std::int32_t timeout_ms = 0;
    bool validate_only = false;

    static void fields(auto& io, auto& m) { io(m.topics, m.timeout_ms, m.validate_only); }
};

struct CreatePartitionsResult {
    std::string name = {};
    ErrorCode error = ErrorCode::kNone;
    std::optional<std::string> error_message = {};

    static void fields(auto& io, auto& m) { io(m.name, m.error, m.error_message); }
};

struct CreatePartitionsResponse {
    static constexpr ApiKey kKey = ApiKey::kCreatePartitions;
    std::int32_t throttle_time_ms = 0;
    std::vector<CreatePartitionsResult> results = {};

    static void fields(auto& io, auto& m) { io(m.throttle_time_ms, m.results); }
};

}  // namespace walrus::protocol::kafka
