// ListOffsets, OffsetForLeaderEpoch, DeleteRecords, DescribeLogDirs: where a log begins and ends,
// and what it takes.
#pragma once

#include "walrus/protocol/kafka/api.h"
#include "walrus/protocol/kafka/error_code.h"
#include "walrus/protocol/kafka/wire.h"

namespace walrus::protocol::kafka {

// Walrus's own timestamp, for backups: the end of what is compacted.
inline constexpr std::int64_t kCompactedEnd = -1000;

struct ListOffsetsPartition {
    std::int32_t index = 0;
    std::int32_t current_leader_epoch = -1;
    // Milliseconds; -1 the end of the log, -2 its start, -3 the record with the latest time; -4 and
    // -5 the start of what is not, and the end of what is, on another tier.
    std::int64_t timestamp = 0;
    std::int32_t max_offsets = 1;

    static void fields(auto& io, auto& m) {
        io(m.index);
        if (io.version() >= 4) io(m.current_leader_epoch);
        io(m.timestamp);
        if (io.version() == 0) io(m.max_offsets);
    }
};

struct ListOffsetsTopic {
    std::string name = {};
    std::vector<ListOffsetsPartition> partitions = {};

    static void fields(auto& io, auto& m) { io(m.name, m.partitions); }
};

struct ListOffsetsRequest {
    static constexpr ApiKey kKey = ApiKey::kListOffsets;
    std::int32_t replica_id = -1;
    std::int8_t isolation_level = 0;
    std::vector<ListOffsetsTopic> topics = {};
    std::int32_t timeout_ms = 0;

    static void fields(auto& io, auto& m) {
        io(m.replica_id);
        if (io.version() >= 2) io(m.isolation_level);
        io(m.topics);
        if (io.version() >= 10) io(m.timeout_ms);
    }
};

struct ListOffsetsPartitionResponse {
    std::int32_t index = 0;
    ErrorCode error = ErrorCode::kNone;
    std::vector<std::int64_t> old_style_offsets = {};
    std::int64_t timestamp = -1;
    std::int64_t offset = -1;
    std::int32_t leader_epoch = -1;

    static void fields(auto& io, auto& m) {
        io(m.index, m.error);
        if (io.version() == 0) io(m.old_style_offsets);
        if (io.version() >= 1) io(m.timestamp, m.offset);
        if (io.version() >= 4) io(m.leader_epoch);
    }
};

struct ListOffsetsTopicResponse {
    std::string name = {};
    std::vector<ListOffsetsPartitionResponse> partitions = {};

    static void fields(auto& io, auto& m) { io(m.name, m.partitions); }
};

struct ListOffsetsResponse {
    static constexpr ApiKey kKey = ApiKey::kListOffsets;
    std::int32_t throttle_time_ms = 0;
    std::vector<ListOffsetsTopicResponse> topics = {};

    static void fields(auto& io, auto& m) {
        if (io.version() >= 2) io(m.throttle_time_ms);
        io(m.topics);
    }
};

struct EpochPartition {
    std::int32_t index = 0;
    std::int32_t current_leader_epoch = -1;
    std::int32_t leader_epoch = 0;

    static void fields(auto& io, auto& m) {
        io(m.index);
        if (io.version() >= 2) io(m.current_leader_epoch);
        io(m.leader_epoch);
    }
};

struct EpochTopic {
    std::string name = {};
    std::vector<EpochPartition> partitions = {};

    static void fields(auto& io, auto& m) { io(m.name, m.partitions); }
};

struct OffsetForLeaderEpochRequest {
    static constexpr ApiKey kKey = ApiKey::kOffsetForLeaderEpoch;
    std::int32_t replica_id = -2;  // -2: a client.
    std::vector<EpochTopic> topics = {};

    static void fields(auto& io, auto& m) {
        if (io.version() >= 3) io(m.replica_id);
        io(m.topics);
    }
};

struct EpochEndOffset {
    ErrorCode error = ErrorCode::kNone;
    std::int32_t index = 0;
    std::int32_t leader_epoch = -1;
    std::int64_t end_offset = -1;

    static void fields(auto& io, auto& m) {
        io(m.error, m.index);
        if (io.version() >= 1) io(m.leader_epoch);
        io(m.end_offset);
    }
};

struct EpochTopicResponse {
    std::string name = {};
    std::vector<EpochEndOffset> partitions = {};

    static void fields(auto& io, auto& m) { io(m.name, m.partitions); }
};

struct OffsetForLeaderEpochResponse {
    static constexpr ApiKey kKey = ApiKey::kOffsetForLeaderEpoch;
    std::int32_t throttle_time_ms = 0;
    std::vector<EpochTopicResponse> topics = {};

    static void fields(auto& io, auto& m) {
        if (io.version() >= 2) io(m.throttle_time_ms);
        io(m.topics);
    }
};

struct DeleteRecordsPartition {
    std::int32_t index = 0;
    std::int64_t offset = 0;  // The first to keep; -1: none below the high watermark is kept.

    static void fields(auto& io, auto& m) { io(m.index, m.offset); }
};

struct DeleteRecordsTopic {
    std::string name = {};
    std::vector<DeleteRecordsPartition> partitions = {};

    static void fields(auto& io, auto& m) { io(m.name, m.partitions); }
};

struct DeleteRecordsRequest {
    static constexpr ApiKey kKey = ApiKey::kDeleteRecords;
    std::vector<DeleteRecordsTopic> topics = {};
    std::int32_t timeout_ms = 0;

    static void fields(auto& io, auto& m) { io(m.topics, m.timeout_ms); }
};

struct DeleteRecordsPartitionResponse {
    std::int32_t index = 0;
    std::int64_t low_watermark = -1;
    ErrorCode error = ErrorCode::kNone;

    static void fields(auto& io, auto& m) { io(m.index, m.low_watermark, m.error); }
};

struct DeleteRecordsTopicResponse {
    std::string name = {};
    std::vector<DeleteRecordsPartitionResponse> partitions = {};

    static void fields(auto& io, auto& m) { io(m.name, m.partitions); }
};

struct DeleteRecordsResponse {
    static constexpr ApiKey kKey = ApiKey::kDeleteRecords;
    std::int32_t throttle_time_ms = 0;
    std::vector<DeleteRecordsTopicResponse> topics = {};

    static void fields(auto& io, auto& m) { io(m.throttle_time_ms, m.topics); }
};

using LogDirTopic = TopicPartitions;

struct DescribeLogDirsRequest {
    static constexpr ApiKey kKey = ApiKey::kDescribeLogDirs;
    std::optional<std::vector<LogDirTopic>> topics = {};  // Nothing: all.

    static void fields(auto& io, auto& m) { io(m.topics); }
};

struct LogDirPartition {
    std::int32_t index = 0;
    std::int64_t size_bytes = 0;
    std::int64_t offset_lag =
        0;                   // Behind the high watermark, or, where it is to go, the log's end.
    bool is_future = false;  // It moves here from another directory.

    static void fields(auto& io, auto& m) { io(m.index, m.size_bytes, m.offset_lag, m.is_future); }
};

struct DescribedLogDirTopic {
    std::string name = {};
    std::vector<LogDirPartition> partitions = {};

    static void fields(auto& io, auto& m) { io(m.name, m.partitions); }
};

struct DescribedLogDir {
    ErrorCode error = ErrorCode::kNone;
    std::string path = {};
    std::vector<DescribedLogDirTopic> topics = {};
    std::int64_t total_bytes = -1;  // These two: of its disk; -1: not known.
    std::int64_t usable_bytes = -1;
    bool is_cordoned = false;

    static void fields(auto& io, auto& m) {
        io(m.error, m.path, m.topics);
        if (io.version() >= 4) io(m.total_bytes, m.usable_bytes);
        if (io.version() >= 5) io(m.is_cordoned);
    }
};

struct DescribeLogDirsResponse {
    static constexpr ApiKey kKey = ApiKey::kDescribeLogDirs;
    std::int32_t throttle_time_ms = 0;
    ErrorCode error = ErrorCode::kNone;
    std::vector<DescribedLogDir> directories = {};

    static void fields(auto& io, auto& m) {
        io(m.throttle_time_ms);
        if (io.version() >= 3) io(m.error);
        io(m.directories);
    }
};

}  // namespace walrus::protocol::kafka
