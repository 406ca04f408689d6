// The requests that the coordinator of a share group serves (KIP-932).
#pragma once

#include "walrus/protocol/kafka/consumer_group_messages.h"

namespace walrus::protocol::kafka {

// An absent field is unchanged since the last heartbeat.
struct ShareGroupHeartbeatRequest {
    static constexpr ApiKey kKey = ApiKey::kShareGroupHeartbeat;
    std::string group_id = {};
    std::string member_id = {};
    std::int32_t member_epoch = 0;
    std::optional<std::string> rack_id = {};
    std::optional<std::vector<std::string>> topics = {};

    static void fields(auto& io, auto& m) {
        io(m.group_id, m.member_id, m.member_epoch, m.rack_id, m.topics);
    }
};

struct ShareGroupHeartbeatResponse {
    static constexpr ApiKey kKey = ApiKey::kShareGroupHeartbeat;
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

struct ShareGroupDescribeRequest {
    static constexpr ApiKey kKey = ApiKey::kShareGroupDescribe;
    std::vector<std::string> group_ids = {};
    bool include_authorized_operations = false;

    static void fields(auto& io, auto& m) { io(m.group_ids, m.include_authorized_operations); }
};

struct DescribedShareMember {
    std::string member_id = {};
    std::optional<std::string> rack_id = {};
    std::int32_t member_epoch = 0;
    std::string client_id = {};
    std::string client_host = {};
    std::vector<std::string> topics = {};
    NamedHeldTopics assignment = {};

    static void fields(auto& io, auto& m) {
        io(m.member_id, m.rack_id, m.member_epoch, m.client_id, m.client_host, m.topics,
           m.assignment);
    }
};

struct DescribedShareGroup {
    ErrorCode error = ErrorCode::kNone;
    std::optional<std::string> error_message = {};
    std::string group_id = {};
    std::string state = {};
    std::int32_t group_epoch = 0;
    std::int32_t assignment_epoch = 0;
    std::string assignor = {};
    std::vector<DescribedShareMember> members = {};
    std::int32_t authorized_operations = kNoAuthorizedOperations;

    static void fields(auto& io, auto& m) {
        io(m.error, m.error_message, m.group_id, m.state, m.group_epoch, m.assignment_epoch,
           m.assignor, m.members, m.authorized_operations);
    }
};

struct ShareGroupDescribeResponse {
    static constexpr ApiKey kKey = ApiKey::kShareGroupDescribe;
    std::int32_t throttle_time_ms = 0;
    std::vector<DescribedShareGroup> groups = {};

    static void fields(auto& io, auto& m) { io(m.throttle_time_ms, m.groups); }
};

// Without topics, it asks for all partitions of the group.
struct ShareOffsetsQuery {
    std::string group_id = {};
    std::optional<std::vector<TopicPartitions>> topics = {};

    static void fields(auto& io, auto& m) { io(m.group_id, m.topics); }
};

struct DescribeShareGroupOffsetsRequest {
    static constexpr ApiKey kKey = ApiKey::kDescribeShareGroupOffsets;
    std::vector<ShareOffsetsQuery> groups = {};

    static void fields(auto& io, auto& m) { io(m.groups); }
};

struct SharePartitionOffset {
    std::int32_t index = 0;
    std::int64_t start_offset = -1;
    std::int32_t leader_epoch = 0;
    std::int64_t lag = -1;
    ErrorCode error = ErrorCode::kNone;
    std::optional<std::string> error_message = {};

    static void fields(auto& io, auto& m) {
        io(m.index, m.start_offset, m.leader_epoch);
        if (io.version() >= 1) io(m.lag);
        io(m.error, m.error_message);
    }
};

struct ShareTopicOffsets {
    std::string name = {};
    Uuid id = {};
    std::vector<SharePartitionOffset> partitions = {};

    static void fields(auto& io, auto& m) { io(m.name, m.id, m.partitions); }
};

struct ShareGroupOffsets {
    std::string group_id = {};
    std::vector<ShareTopicOffsets> topics = {};
    ErrorCode error = ErrorCode::kNone;
    std::optional<std::string> error_message = {};

    static void fields(auto& io, auto& m) { io(m.group_id, m.topics, m.error, m.error_message); }
};

struct DescribeShareGroupOffsetsResponse {
    static constexpr ApiKey kKey = ApiKey::kDescribeShareGroupOffsets;
    std::int32_t throttle_time_ms = 0;
    std::vector<ShareGroupOffsets> groups = {};

    static void fields(auto& io, auto& m) { io(m.throttle_time_ms, m.groups); }
};

struct NewShareOffset {
    std::int32_t index = 0;
    std::int64_t start_offset = 0;

    static void fields(auto& io, auto& m) { io(m.index, m.start_offset); }
};

struct NewShareOffsets {
    std::string name = {};
    std::vector<NewShareOffset> partitions = {};

    static void fields(auto& io, auto& m) { io(m.name, m.partitions); }
};

struct AlterShareGroupOffsetsRequest {
    static constexpr ApiKey kKey = ApiKey::kAlterShareGroupOffsets;
    std::string group_id = {};
    std::vector<NewShareOffsets> topics = {};

    static void fields(auto& io, auto& m) { io(m.group_id, m.topics); }
};

struct AlteredSharePartition {
    std::int32_t index = 0;
    ErrorCode error = ErrorCode::kNone;
    std::optional<std::string> error_message = {};

    static void fields(auto& io, auto& m) { io(m.index, m.error, m.error_message); }
};

struct AlteredShareTopic {
    std::string name = {};
    Uuid id = {};
    std::vector<AlteredSharePartition> partitions = {};

    static void fields(auto& io, auto& m) { io(m.name, m.id, m.partitions); }
};

struct AlterShareGroupOffsetsResponse {
    static constexpr ApiKey kKey = ApiKey::kAlterShareGroupOffsets;
    std::int32_t throttle_time_ms = 0;
    ErrorCode error = ErrorCode::kNone;
    std::optional<std::string> error_message = {};
    std::vector<AlteredShareTopic> topics = {};

    static void fields(auto& io, auto& m) {
        io(m.throttle_time_ms, m.error, m.error_message, m.topics);
    }
};

struct ShareTopicName {
    std::string name = {};

    static void fields(auto& io, auto& m) { io(m.name); }
};

struct DeleteShareGroupOffsetsRequest {
    static constexpr ApiKey kKey = ApiKey::kDeleteShareGroupOffsets;
    std::string group_id = {};
    std::vector<ShareTopicName> topics = {};

    static void fields(auto& io, auto& m) { io(m.group_id, m.topics); }
};

struct DeletedShareTopic {
    std::string name = {};
    Uuid id = {};
    ErrorCode error = ErrorCode::kNone;
    std::optional<std::string> error_message = {};

    static void fields(auto& io, auto& m) { io(m.name, m.id, m.error, m.error_message); }
};

struct DeleteShareGroupOffsetsResponse {
    static constexpr ApiKey kKey = ApiKey::kDeleteShareGroupOffsets;
    std::int32_t throttle_time_ms = 0;
    ErrorCode error = ErrorCode::kNone;
    std::optional<std::string> error_message = {};
    std::vector<DeletedShareTopic> topics = {};

    static void fields(auto& io, auto& m) {
        io(m.throttle_time_ms, m.error, m.error_message, m.topics);
    }
};

}  // namespace walrus::protocol::kafka
