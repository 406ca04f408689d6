// What tools ask about consumer groups, and change of them.
#pragma once

#include "walrus/protocol/kafka/api.h"
#include "walrus/protocol/kafka/error_code.h"
#include "walrus/protocol/kafka/wire.h"

namespace walrus::protocol::kafka {

struct DescribeGroupsRequest {
    static constexpr ApiKey kKey = ApiKey::kDescribeGroups;
    std::vector<std::string> groups = {};
    bool include_authorized_operations = false;

    static void fields(auto& io, auto& m) {
        io(m.groups);
        if (io.version() >= 3) io(m.include_authorized_operations);
    }
};

struct DescribedMember {
    std::string member_id = {};
    std::optional<std::string> group_instance_id = {};
    std::string client_id = {};
    std::string client_host = {};
    Bytes metadata = {};
    Bytes assignment = {};

    static void fields(auto& io, auto& m) {
        io(m.member_id);
        if (io.version() >= 4) io(m.group_instance_id);
        io(m.client_id, m.client_host, m.metadata, m.assignment);
    }
};

struct DescribedGroup {
    ErrorCode error = ErrorCode::kNone;
    std::optional<std::string> error_message = {};
    std::string group_id = {};
    std::string state = {};
    std::string protocol_type = {};
    std::string protocol_data = {};
    std::vector<DescribedMember> members = {};
    std::int32_t authorized_operations = kNoAuthorizedOperations;

    static void fields(auto& io, auto& m) {
        io(m.error);
        if (io.version() >= 6) io(m.error_message);
        io(m.group_id, m.state, m.protocol_type, m.protocol_data, m.members);
        if (io.version() >= 3) io(m.authorized_operations);
    }
};

struct DescribeGroupsResponse {
    static constexpr ApiKey kKey = ApiKey::kDescribeGroups;
    std::int32_t throttle_time_ms = 0;
    std::vector<DescribedGroup> groups = {};

    static void fields(auto& io, auto& m) {
        if (io.version() >= 1) io(m.throttle_time_ms);
        io(m.groups);
    }
};

struct ListGroupsRequest {
    static constexpr ApiKey kKey = ApiKey::kListGroups;
    std::vector<std::string> states_filter = {};  // None: all; so the types.
    std::vector<std::string> types_filter = {};

    static void fields(auto& io, auto& m) {
        if (io.version() >= 4) io(m.states_filter);
        if (io.version() >= 5) io(m.types_filter);
    }
};

struct ListedGroup {
    std::string group_id = {};
    std::string protocol_type = {};
    std::string state = {};
    std::string type = {};  // "classic", or one of those that servers assign to.

    static void fields(auto& io, auto& m) {
        io(m.group_id, m.protocol_type);
        if (io.version() >= 4) io(m.state);
        if (io.version() >= 5) io(m.type);
    }
};

struct ListGroupsResponse {
    static constexpr ApiKey kKey = ApiKey::kListGroups;
    std::int32_t throttle_time_ms = 0;
    ErrorCode error = ErrorCode::kNone;
    std::vector<ListedGroup> groups = {};

    static void fields(auto& io, auto& m) {
        if (io.version() >= 1) io(m.throttle_time_ms);
        io(m.error, m.groups);
    }
};

struct DeleteGroupsRequest {
    static constexpr ApiKey kKey = ApiKey::kDeleteGroups;
    std::vector<std::string> group_ids = {};

    static void fields(auto& io, auto& m) { io(m.group_ids); }
};

struct DeletedGroup {
    std::string group_id = {};
    ErrorCode error = ErrorCode::kNone;
    std::optional<std::string> error_message = {};

    static void fields(auto& io, auto& m) {
        io(m.group_id, m.error);
        if (io.version() >= 3) io(m.error_message);
    }
};

struct DeleteGroupsResponse {
    static constexpr ApiKey kKey = ApiKey::kDeleteGroups;
    std::int32_t throttle_time_ms = 0;
    std::vector<DeletedGroup> results = {};

    static void fields(auto& io, auto& m) { io(m.throttle_time_ms, m.results); }
};

struct OffsetDeletePartition {
    std::int32_t index = 0;

    static void fields(auto& io, auto& m) { io(m.index); }
};

struct OffsetDeleteTopic {
    std::string name = {};
    std::vector<OffsetDeletePartition> partitions = {};

    static void fields(auto& io, auto& m) { io(m.name, m.partitions); }
};

struct OffsetDeleteRequest {
    static constexpr ApiKey kKey = ApiKey::kOffsetDelete;
    std::string group_id = {};
    std::vector<OffsetDeleteTopic> topics = {};

    static void fields(auto& io, auto& m) { io(m.group_id, m.topics); }
};

struct DeletedOffset {
    std::int32_t index = 0;
    ErrorCode error = ErrorCode::kNone;

    static void fields(auto& io, auto& m) { io(m.index, m.error); }
};

struct DeletedOffsetsOfTopic {
    std::string name = {};
    std::vector<DeletedOffset> partitions = {};

    static void fields(auto& io, auto& m) { io(m.name, m.partitions); }
};

struct OffsetDeleteResponse {
    static constexpr ApiKey kKey = ApiKey::kOffsetDelete;
    ErrorCode error = ErrorCode::kNone;  // Of all of it.
    std::int32_t throttle_time_ms = 0;
    std::vector<DeletedOffsetsOfTopic> topics = {};

    static void fields(auto& io, auto& m) { io(m.error, m.throttle_time_ms, m.topics); }
};

}  // namespace walrus::protocol::kafka
