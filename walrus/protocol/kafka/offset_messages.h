// OffsetCommit and OffsetFetch: how far a group has read.
#pragma once

#include "walrus/protocol/kafka/api.h"
#include "walrus/protocol/kafka/error_code.h"
#include "walrus/protocol/kafka/wire.h"

namespace walrus::protocol::kafka {

// From this version on, OffsetCommit and OffsetFetch identify a topic by its id.
inline constexpr std::int16_t kOffsetsByTopicId = 10;

// Encodes or decodes a topic's name or id, and then its partitions.
void topic_fields(auto& io, auto& topic, std::int16_t first_version_with_id) {
    if (io.version() < first_version_with_id) return io(topic.name, topic.partitions);
    io(topic.id, topic.partitions);
}

struct OffsetCommitPartition {
    std::int32_t index = 0;
    std::int64_t committed_offset = 0;
    std::int32_t leader_epoch = -1;
    std::int64_t commit_timestamp = -1;
    std::optional<std::string> metadata = {};

    static void fields(auto& io, auto& m) {
        io(m.index, m.committed_offset);
        if (io.version() >= 6) io(m.leader_epoch);
        if (io.version() == 1) io(m.commit_timestamp);
        io(m.metadata);
    }
};

struct OffsetCommitTopic {
    std::string name = {};
    std::vector<OffsetCommitPartition> partitions = {};
    Uuid id = {};

    static void fields(auto& io, auto& m) { topic_fields(io, m, kOffsetsByTopicId); }
};

struct OffsetCommitRequest {
    static constexpr ApiKey kKey = ApiKey::kOffsetCommit;
    std::string group_id = {};
    std::int32_t generation_id = -1;
    std::string member_id = {};
    std::optional<std::string> group_instance_id = {};
    std::int64_t retention_time_ms = -1;
    std::vector<OffsetCommitTopic> topics = {};

    static void fields(auto& io, auto& m) {
        io(m.group_id);
        if (io.version() >= 1) io(m.generation_id, m.member_id);
        if (io.version() >= 7) io(m.group_instance_id);
        if (io.version() >= 2 && io.version() <= 4) io(m.retention_time_ms);
        io(m.topics);
    }
};

struct OffsetCommitPartitionResponse {
    std::int32_t index = 0;
    ErrorCode error = ErrorCode::kNone;

    static void fields(auto& io, auto& m) { io(m.index, m.error); }
};

struct OffsetCommitTopicResponse {
    std::string name = {};
    std::vector<OffsetCommitPartitionResponse> partitions = {};
    Uuid id = {};

    static void fields(auto& io, auto& m) { topic_fields(io, m, kOffsetsByTopicId); }
};

struct OffsetCommitResponse {
    static constexpr ApiKey kKey = ApiKey::kOffsetCommit;
    std::int32_t throttle_time_ms = 0;
    std::vector<OffsetCommitTopicResponse> topics = {};

    static void fields(auto& io, auto& m) {
        if (io.version() >= 3) io(m.throttle_time_ms);
        io(m.topics);
    }
};

struct OffsetFetchTopic {
    std::string name = {};
    std::vector<std::int32_t> partitions = {};
    Uuid id = {};

    static void fields(auto& io, auto& m) { topic_fields(io, m, kOffsetsByTopicId); }
};

struct OffsetFetchGroup {
    std::string group_id = {};
    std::optional<std::vector<OffsetFetchTopic>> topics = {};
    std::optional<std::string> member_id = {};  // These two: of groups that servers assign to.
    std::int32_t member_epoch = -1;

    static void fields(auto& io, auto& m) {
        io(m.group_id);
        if (io.version() >= 9) io(m.member_id, m.member_epoch);
        io(m.topics);
    }
};

struct OffsetFetchRequest {
    static constexpr ApiKey kKey = ApiKey::kOffsetFetch;
    std::string group_id = {};
    std::optional<std::vector<OffsetFetchTopic>> topics =
        {};                                     // Nothing (from version 2 on): all of the group.
    std::vector<OffsetFetchGroup> groups = {};  // From version 8 on, instead of the one.
    bool require_stable = false;                // Not while a transaction may still change them.

    static void fields(auto& io, auto& m) {
        if (io.version() <= 7) io(m.group_id, m.topics);
        if (io.version() >= 8) io(m.groups);
        if (io.version() >= 7) io(m.require_stable);
    }
};

struct OffsetFetchPartitionResponse {
    std::int32_t index = 0;
    std::int64_t committed_offset = -1;  // -1: none.
    std::int32_t leader_epoch = -1;
    std::optional<std::string> metadata = {};
    ErrorCode error = ErrorCode::kNone;

    static void fields(auto& io, auto& m) {
        io(m.index, m.committed_offset);
        if (io.version() >= 5) io(m.leader_epoch);
        io(m.metadata, m.error);
    }
};

struct OffsetFetchTopicResponse {
    std::string name = {};
    std::vector<OffsetFetchPartitionResponse> partitions = {};
    Uuid id = {};

    static void fields(auto& io, auto& m) { topic_fields(io, m, kOffsetsByTopicId); }
};

struct OffsetFetchGroupResponse {
    std::string group_id = {};
    std::vector<OffsetFetchTopicResponse> topics = {};
    ErrorCode error = ErrorCode::kNone;

    static void fields(auto& io, auto& m) { io(m.group_id, m.topics, m.error); }
};

struct OffsetFetchResponse {
    static constexpr ApiKey kKey = ApiKey::kOffsetFetch;
    std::int32_t throttle_time_ms = 0;
    std::vector<OffsetFetchTopicResponse> topics = {};
    ErrorCode error = ErrorCode::kNone;
    std::vector<OffsetFetchGroupResponse> groups = {};  // From version 8 on, instead of the one.

    static void fields(auto& io, auto& m) {
        if (io.version() >= 3) io(m.throttle_time_ms);
        if (io.version() >= 8) return io(m.groups);
        io(m.topics);
        if (io.version() >= 2) io(m.error);
    }
};

}  // namespace walrus::protocol::kafka
