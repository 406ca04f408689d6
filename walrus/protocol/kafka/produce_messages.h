// Produce and InitProducerId.  From version 13 of Produce on a topic is named by its id.
#pragma once

#include "walrus/protocol/kafka/api.h"
#include "walrus/protocol/kafka/error_code.h"
#include "walrus/protocol/kafka/wire.h"

namespace walrus::protocol::kafka {

struct ProducePartition {
    std::int32_t index = 0;
    std::optional<Bytes> records = {};  // One record batch.

    static void fields(auto& io, auto& m) { io(m.index, m.records); }
};

struct ProduceTopic {
    std::string name = {};
    std::vector<ProducePartition> partitions = {};
    Uuid id = {};

    static void fields(auto& io, auto& m) {
        if (io.version() <= 12) io(m.name);
        if (io.version() >= 13) io(m.id);
        io(m.partitions);
    }
};

struct ProduceRequest {
    static constexpr ApiKey kKey = ApiKey::kProduce;
    std::optional<std::string> transactional_id = {};
    std::int16_t acks = 0;  // 0: no response; 1: the leader has it; -1: as the topic promises.
    std::int32_t timeout_ms = 0;
    std::vector<ProduceTopic> topics = {};

    static void fields(auto& io, auto& m) {
        if (io.version() >= 3) io(m.transactional_id);
        io(m.acks, m.timeout_ms, m.topics);
    }
};

struct RecordError {
    std::int32_t index = 0;  // Of the record in its batch.
    std::optional<std::string> message = {};

    static void fields(auto& io, auto& m) { io(m.index, m.message); }
};

struct ProducePartitionResponse {
    std::int32_t index = 0;
    ErrorCode error = ErrorCode::kNone;
    std::int64_t base_offset = -1;
    std::int64_t log_append_time_ms = -1;  // -1: the times of the producer were kept.
    std::int64_t log_start_offset = -1;
    std::vector<RecordError> record_errors = {};
    std::optional<std::string> error_message = {};
    LeaderHint current_leader = {};  // From version 10.

    static void fields(auto& io, auto& m) {
        io(m.index, m.error, m.base_offset);
        if (io.version() >= 2) io(m.log_append_time_ms);
        if (io.version() >= 5) io(m.log_start_offset);
        if (io.version() >= 8) io(m.record_errors, m.error_message);
    }
    void write_tags(Writer& out) const {
        out.optional_tag(current_leader.id >= 0, 0, current_leader);
    }
};

struct ProduceTopicResponse {
    std::string name = {};
    std::vector<ProducePartitionResponse> partitions = {};
    Uuid id = {};

    static void fields(auto& io, auto& m) {
        if (io.version() <= 12) io(m.name);
        if (io.version() >= 13) io(m.id);
        io(m.partitions);
    }
};

struct ProduceResponse {
    static constexpr ApiKey kKey = ApiKey::kProduce;
    std::vector<ProduceTopicResponse> topics = {};
    std::int32_t throttle_time_ms = 0;
    std::vector<LeaderEndpoint> endpoints = {};  // The brokers that the leader hints name.

    static void fields(auto& io, auto& m) {
        io(m.topics);
        if (io.version() >= 1) io(m.throttle_time_ms);
    }
    void write_tags(Writer& out) const { out.optional_tag(!endpoints.empty(), 0, endpoints); }
};

struct InitProducerIdRequest {
    static constexpr ApiKey kKey = ApiKey::kInitProducerId;
    std::optional<std::string> transactional_id = {};
    std::int32_t transaction_timeout_ms = 0;
    std::int64_t producer_id = -1;  // What the producer had until now.
    std::int16_t producer_epoch = -1;

    static void fields(auto& io, auto& m) {
        io(m.transactional_id, m.transaction_timeout_ms);
        if (io.version() >= 3) io(m.producer_id, m.producer_epoch);
    }
};

struct InitProducerIdResponse {
    static constexpr ApiKey kKey = ApiKey::kInitProducerId;
    std::int32_t throttle_time_ms = 0;
    ErrorCode error = ErrorCode::kNone;
    std::int64_t producer_id = -1;
    std::int16_t producer_epoch = -1;

    static void fields(auto& io, auto& m) {
        io(m.throttle_time_ms, m.error, m.producer_id, m.producer_epoch);
    }
};

}  // namespace walrus::protocol::kafka
