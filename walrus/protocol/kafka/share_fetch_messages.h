// ShareFetch and ShareAcknowledge, which a partition's leader serves (KIP-932).
#pragma once

#include "walrus/protocol/kafka/consumer_group_messages.h"

namespace walrus::protocol::kafka {

inline constexpr std::int32_t kOpensShareSession = 0;
inline constexpr std::int32_t kClosesShareSession = -1;

enum class AcknowledgeType : std::int8_t { kGap, kAccept, kRelease, kReject, kRenew };
enum class ShareAcquireMode : std::int8_t { kBatchOptimized, kRecordLimit };

// It has one type for all of its offsets, or one for each.
struct AcknowledgementBatch {
    std::int64_t first_offset = 0;
    std::int64_t last_offset = 0;
    std::vector<AcknowledgeType> types = {};

    static void fields(auto& io, auto& m) { io(m.first_offset, m.last_offset, m.types); }
};

struct ShareRequestPartition {
    std::int32_t index = 0;
    std::vector<AcknowledgementBatch> acknowledgements = {};

    static void fields(auto& io, auto& m) { io(m.index, m.acknowledgements); }
};

struct ShareRequestTopic {
    Uuid id = {};
    std::vector<ShareRequestPartition> partitions = {};

    static void fields(auto& io, auto& m) { io(m.id, m.partitions); }
};

struct ShareFetchRequest {
    static constexpr ApiKey kKey = ApiKey::kShareFetch;
    std::optional<std::string> group_id = {};
    std::optional<std::string> member_id = {};
    std::int32_t session_epoch = 0;
    std::int32_t max_wait_ms = 0;
    std::int32_t min_bytes = 0;
    std::int32_t max_bytes = 0;
    std::int32_t max_records = 0;
    std::int32_t batch_size = 0;
    ShareAcquireMode acquire_mode = ShareAcquireMode::kBatchOptimized;
    bool is_renewal = false;
    std::vector<ShareRequestTopic> topics = {};
    std::vector<HeldTopic> forgotten = {};

    static void fields(auto& io, auto& m) {
        io(m.group_id, m.member_id, m.session_epoch, m.max_wait_ms, m.min_bytes, m.max_bytes,
           m.max_records, m.batch_size);
        if (io.version() >= 2) io(m.acquire_mode, m.is_renewal);
        io(m.topics, m.forgotten);
    }
};

struct ShareLeader {
    std::int32_t id = 0;
    std::int32_t epoch = 0;

    static void fields(auto& io, auto& m) { io(m.id, m.epoch); }
};

struct AcquiredRecords {
    std::int64_t first_offset = 0;
    std::int64_t last_offset = 0;
    std::int16_t delivery_count = 0;

    static void fields(auto& io, auto& m) { io(m.first_offset, m.last_offset, m.delivery_count); }
};

struct ShareFetchPartition {
    std::int32_t index = 0;
    ErrorCode error = ErrorCode::kNone;
    std::optional<std::string> error_message = {};
    ErrorCode acknowledge_error = ErrorCode::kNone;
    std::optional<std::string> acknowledge_error_message = {};
    ShareLeader leader = {};
    Bytes records = {};
    std::vector<AcquiredRecords> acquired = {};

    static void fields(auto& io, auto& m) {
        io(m.index, m.error, m.error_message, m.acknowledge_error, m.acknowledge_error_message,
           m.leader, m.records, m.acquired);
    }
};

struct ShareFetchTopic {
    Uuid id = {};
    std::vector<ShareFetchPartition> partitions = {};

    static void fields(auto& io, auto& m) { io(m.id, m.partitions); }
};

struct ShareFetchResponse {
    static constexpr ApiKey kKey = ApiKey::kShareFetch;
    std::int32_t throttle_time_ms = 0;
    ErrorCode error = ErrorCode::kNone;
    std::optional<std::string> error_message = {};
    std::int32_t lock_timeout_ms = 0;
    std::vector<ShareFetchTopic> topics = {};
    std::vector<LeaderEndpoint> endpoints = {};

    static void fields(auto& io, auto& m) {
        io(m.throttle_time_ms, m.error, m.error_message, m.lock_timeout_ms, m.topics, m.endpoints);
    }
};

struct ShareAcknowledgeRequest {
    static constexpr ApiKey kKey = ApiKey::kShareAcknowledge;
    std::optional<std::string> group_id = {};
    std::optional<std::string> member_id = {};
    std::int32_t session_epoch = 0;
    bool is_renewal = false;
    std::vector<ShareRequestTopic> topics = {};

    static void fields(auto& io, auto& m) {
        io(m.group_id, m.member_id, m.session_epoch);
        if (io.version() >= 2) io(m.is_renewal);
        io(m.topics);
    }
};

struct ShareAcknowledgePartition {
    std::int32_t index = 0;
    ErrorCode error = ErrorCode::kNone;
    std::optional<std::string> error_message = {};
    ShareLeader leader = {};

    static void fields(auto& io, auto& m) { io(m.index, m.error, m.error_message, m.leader); }
};

struct ShareAcknowledgeTopic {
    Uuid id = {};
    std::vector<ShareAcknowledgePartition> partitions = {};

    static void fields(auto& io, auto& m) { io(m.id, m.partitions); }
};

struct ShareAcknowledgeResponse {
    static constexpr ApiKey kKey = ApiKey::kShareAcknowledge;
    std::int32_t throttle_time_ms = 0;
    ErrorCode error = ErrorCode::kNone;
    std::optional<std::string> error_message = {};
    std::int32_t lock_timeout_ms = 0;
    std::vector<ShareAcknowledgeTopic> topics = {};
    std::vector<LeaderEndpoint> endpoints = {};

    static void fields(auto& io, auto& m) {
        io(m.throttle_time_ms, m.error, m.error_message);
        if (io.version() >= 2) io(m.lock_timeout_ms);
        io(m.topics, m.endpoints);
    }
};

}  // namespace walrus::protocol::kafka
