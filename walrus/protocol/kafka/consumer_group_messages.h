// Groups whose partitions the server assigns (group.protocol=consumer).
#pragma once

#include "walrus/protocol/kafka/api.h"
#include "walrus/protocol/kafka/error_code.h"
#include "walrus/protocol/kafka/wire.h"

namespace walrus::protocol::kafka {

struct HeldTopic {
    Uuid id = {};
    std::vector<std::int32_t> partitions = {};

    static void fields(auto& io, auto& m) { io(m.id, m.partitions); }
};

// What is nothing, or -1, is as it was in the member's last one.
struct ConsumerGroupHeartbeatRequest {
    static constexpr ApiKey kKey = ApiKey::kConsumerGroupHeartbeat;
    std::string group_id = {};
    std::string member_id = {};
    std::int32_t member_epoch = 0;
    std::optional<std::string> instance_id = {};
    std::optional<std::string> rack_id = {};
    std::int32_t rebalance_timeout_ms = -1;
    std::optional<std::vector<std::string>> topics = {};
    std::optional<std::string> pattern = {};
    std::optional<std::string> assignor = {};
    std::optional<std::vector<HeldTopic>> owned = {};

    static void fields(auto& io, auto& m) {
        io(m.group_id, m.member_id, m.member_epoch, m.instance_id, m.rack_id,
           m.rebalance_timeout_ms, m.topics);
        if (io.version() >= 1) io(m.pattern);
        io(m.assignor, m.owned);
    }
};

struct HeldTopics {
    std::vector<HeldTopic> topics = {};

    static void fields(auto& io, auto& m) { io(m.topics); }
};

struct ConsumerGroupHeartbeatResponse {
    static constexpr ApiKey kKey = ApiKey::kConsumerGroupHeartbeat;
    std::int32_t throttle_time_ms = 0;
    ErrorCode error = ErrorCode::kNone;
    std::optional<std::string> error_message = {};
    std::optional<std::string> member_id = {};
    std::int32_t member_epoch = 0;
    std::int32_t heartbeat_interval_ms = 0;
    std::optional<HeldTopics> assignment = {};

    static void fields(auto& io, auto& m) {
        io(m.throttle_time_ms, m.error, m.error_message, m.member_id, m.member_epoch,
           m.heartbeat_interval_ms, m.assignment);
    }
};

struct ConsumerGroupDescribeRequest {
    static constexpr ApiKey kKey = ApiKey::kConsumerGroupDescribe;
    std::vector<std::string> group_ids = {};
    bool include_authorized_operations = false;

    static void fields(auto& io, auto& m) { io(m.group_ids, m.include_authorized_operations); }
};

struct NamedHeldTopic {
    Uuid id = {};
    std::string name = {};
    std::vector<std::int32_t> partitions = {};

    static void fields(auto& io, auto& m) { io(m.id, m.name, m.partitions); }
};

struct NamedHeldTopics {
    std::vector<NamedHeldTopic> topics = {};

    static void fields(auto& io, auto& m) { io(m.topics); }
};

struct DescribedConsumer {
    std::string member_id = {};
    std::optional<std::string> instance_id = {};
    std::optional<std::string> rack_id = {};
    std::int32_t member_epoch = 0;
    std::string client_id = {};
    std::string client_host = {};
    std::vector<std::string> topics = {};
    std::optional<std::string> pattern = {};
    NamedHeldTopics assignment = {};
    NamedHeldTopics target = {};
    std::int8_t member_type = 1;

    static void fields(auto& io, auto& m) {
        io(m.member_id, m.instance_id, m.rack_id, m.member_epoch, m.client_id, m.client_host,
           m.topics, m.pattern, m.assignment, m.target);
        if (io.version() >= 1) io(m.member_type);
    }
};

struct DescribedConsumerGroup {
    ErrorCode error = ErrorCode::kNone;
    std::optional<std::string> error_message = {};
    std::string group_id = {};
    std::string state = {};
    std::int32_t group_epoch = 0;
    std::int32_t assignment_epoch = 0;
    std::string assignor = {};
    std::vector<DescribedConsumer> members = {};
    std::int32_t authorized_operations = kNoAuthorizedOperations;

    static void fields(auto& io, auto& m) {
        io(m.error, m.error_message, m.group_id, m.state, m.group_epoch, m.assignment_epoch,
           m.assignor, m.members, m.authorized_operations);
    }
};

struct ConsumerGroupDescribeResponse {
    static constexpr ApiKey kKey = ApiKey::kConsumerGroupDescribe;
    std::int32_t throttle_time_ms = 0;
    std::vector<DescribedConsumerGroup> groups = {};

    static void fields(auto& io, auto& m) { io(m.throttle_time_ms, m.groups); }
};

}  // namespace walrus::protocol::kafka
