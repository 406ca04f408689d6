// What transactional producers say to their coordinator, and what tools ask about them.
#pragma once

#include "walrus/protocol/kafka/offset_messages.h"

namespace walrus::protocol::kafka {

struct AddedTransaction {
    std::string transactional_id = {};
    std::int64_t producer_id = -1;
    std::int16_t producer_epoch = -1;
    bool verify_only = false;
    std::vector<TopicPartitions> topics = {};

    static void fields(auto& io, auto& m) {
        io(m.transactional_id, m.producer_id, m.producer_epoch);
        if (io.version() >= 4) io(m.verify_only);
        io(m.topics);
    }
};

struct AddPartitionsToTxnRequest {
    static constexpr ApiKey kKey = ApiKey::kAddPartitionsToTxn;
    AddedTransaction transaction = {};
    std::vector<AddedTransaction> transactions = {};  // From version 4 on, instead of the one.

    static void fields(auto& io, auto& m) {
        if (io.version() <= 3) AddedTransaction::fields(io, m.transaction);
        if (io.version() >= 4) io(m.transactions);
    }
};

struct AddedTransactionResult {
    std::string transactional_id = {};
    std::vector<OffsetCommitTopicResponse> topics = {};

    static void fields(auto& io, auto& m) { io(m.transactional_id, m.topics); }
};

struct AddPartitionsToTxnResponse {
    static constexpr ApiKey kKey = ApiKey::kAddPartitionsToTxn;
    std::int32_t throttle_time_ms = 0;
    ErrorCode error = ErrorCode::kNone;
    std::vector<AddedTransactionResult> transactions = {};
    std::vector<OffsetCommitTopicResponse> topics = {};

    static void fields(auto& io, auto& m) {
        io(m.throttle_time_ms);
        if (io.version() >= 4) io(m.error, m.transactions);
        if (io.version() <= 3) io(m.topics);
    }
};

struct AddOffsetsToTxnRequest {
    static constexpr ApiKey kKey = ApiKey::kAddOffsetsToTxn;
    std::string transactional_id = {};
    std::int64_t producer_id = -1;
    std::int16_t producer_epoch = -1;
    std::string group_id = {};

    static void fields(auto& io, auto& m) {
        io(m.transactional_id, m.producer_id, m.producer_epoch, m.group_id);
    }
};

struct AddOffsetsToTxnResponse {
    static constexpr ApiKey kKey = ApiKey::kAddOffsetsToTxn;
    std::int32_t throttle_time_ms = 0;
    ErrorCode error = ErrorCode::kNone;

    static void fields(auto& io, auto& m) { io(m.throttle_time_ms, m.error); }
};

struct EndTxnRequest {
    static constexpr ApiKey kKey = ApiKey::kEndTxn;
    std::string transactional_id = {};
    std::int64_t producer_id = -1;
    std::int16_t producer_epoch = -1;
    bool commits = false;

    static void fields(auto& io, auto& m) {
        io(m.transactional_id, m.producer_id, m.producer_epoch, m.commits);
    }
};

struct EndTxnResponse {
    static constexpr ApiKey kKey = ApiKey::kEndTxn;
    std::int32_t throttle_time_ms = 0;
    ErrorCode error = ErrorCode::kNone;
    std::int64_t producer_id = -1;  // For the next transaction.
    std::int16_t producer_epoch = -1;

    static void fields(auto& io, auto& m) {
        io(m.throttle_time_ms, m.error);
        if (io.version() >= 5) io(m.producer_id, m.producer_epoch);
    }
};

struct TxnMarker {
    std::int64_t producer_id = -1;
    std::int16_t producer_epoch = -1;
    bool commits = false;
    std::vector<TopicPartitions> topics = {};
    std::int32_t coordinator_epoch = -1;
    std::int8_t transaction_version = 0;

    static void fields(auto& io, auto& m) {
        io(m.producer_id, m.producer_epoch, m.commits, m.topics, m.coordinator_epoch);
        if (io.version() >= 2) io(m.transaction_version);
    }
};

struct WriteTxnMarkersRequest {
    static constexpr ApiKey kKey = ApiKey::kWriteTxnMarkers;
    std::vector<TxnMarker> markers = {};

    static void fields(auto& io, auto& m) { io(m.markers); }
};

struct TxnMarkerResult {
    std::int64_t producer_id = -1;
    std::vector<OffsetCommitTopicResponse> topics = {};

    static void fields(auto& io, auto& m) { io(m.producer_id, m.topics); }
};

struct WriteTxnMarkersResponse {
    static constexpr ApiKey kKey = ApiKey::kWriteTxnMarkers;
    std::vector<TxnMarkerResult> markers = {};

    static void fields(auto& io, auto& m) { io(m.markers); }
};

struct TxnOffsetCommitPartition {
    std::int32_t index = 0;
    std::int64_t committed_offset = 0;
    std::int32_t leader_epoch = -1;
    std::optional<std::string> metadata = {};

    static void fields(auto& io, auto& m) {
        io(m.index, m.committed_offset);
        if (io.version() >= 2) io(m.leader_epoch);
        io(m.metadata);
    }
};

// From this version on, TxnOffsetCommit identifies a topic by its id (KIP-1319).
inline constexpr std::int16_t kTxnOffsetsByTopicId = 6;

struct TxnOffsetCommitTopic {
    std::string name = {};
    std::vector<TxnOffsetCommitPartition> partitions = {};
    Uuid id = {};

    static void fields(auto& io, auto& m) { topic_fields(io, m, kTxnOffsetsByTopicId); }
};

struct TxnOffsetCommitRequest {
    static constexpr ApiKey kKey = ApiKey::kTxnOffsetCommit;
    std::string transactional_id = {};
    std::string group_id = {};
    std::int64_t producer_id = -1;
    std::int16_t producer_epoch = -1;
    std::int32_t generation_id = -1;
    std::string member_id = {};
    std::optional<std::string> group_instance_id = {};
    std::vector<TxnOffsetCommitTopic> topics = {};

    static void fields(auto& io, auto& m) {
        io(m.transactional_id, m.group_id, m.producer_id, m.producer_epoch);
        if (io.version() >= 3) io(m.generation_id, m.member_id, m.group_instance_id);
        io(m.topics);
    }
};

struct TxnOffsetCommitTopicResponse {
    std::string name = {};
    std::vector<OffsetCommitPartitionResponse> partitions = {};
    Uuid id = {};

    static void fields(auto& io, auto& m) { topic_fields(io, m, kTxnOffsetsByTopicId); }
};

struct TxnOffsetCommitResponse {
    static constexpr ApiKey kKey = ApiKey::kTxnOffsetCommit;
    std::int32_t throttle_time_ms = 0;
    std::vector<TxnOffsetCommitTopicResponse> topics = {};

    static void fields(auto& io, auto& m) { io(m.throttle_time_ms, m.topics); }
};

struct DescribeProducersRequest {
    static constexpr ApiKey kKey = ApiKey::kDescribeProducers;
    std::vector<TopicPartitions> topics = {};

    static void fields(auto& io, auto& m) { io(m.topics); }
};

struct ActiveProducer {
    std::int64_t id = -1;
    std::int32_t epoch = -1;
    std::int32_t last_sequence = -1;
    std::int64_t last_timestamp = -1;
    std::int32_t coordinator_epoch = -1;
    std::int64_t transaction_from = -1;

    static void fields(auto& io, auto& m) {
        io(m.id, m.epoch, m.last_sequence, m.last_timestamp, m.coordinator_epoch,
           m.transaction_from);
    }
};

struct PartitionProducers {
    std::int32_t index = 0;
    ErrorCode error = ErrorCode::kNone;
    std::optional<std::string> error_message = {};
    std::vector<ActiveProducer> producers = {};

    static void fields(auto& io, auto& m) { io(m.index, m.error, m.error_message, m.producers); }
};

struct TopicProducers {
    std::string name = {};
    std::vector<PartitionProducers> partitions = {};

    static void fields(auto& io, auto& m) { io(m.name, m.partitions); }
};

struct DescribeProducersResponse {
    static constexpr ApiKey kKey = ApiKey::kDescribeProducers;
    std::int32_t throttle_time_ms = 0;
    std::vector<TopicProducers> topics = {};

    static void fields(auto& io, auto& m) { io(m.throttle_time_ms, m.topics); }
};

struct DescribeTransactionsRequest {
    static constexpr ApiKey kKey = ApiKey::kDescribeTransactions;
    std::vector<std::string> transactional_ids = {};

    static void fields(auto& io, auto& m) { io(m.transactional_ids); }
};

struct DescribedTransaction {
    ErrorCode error = ErrorCode::kNone;
    std::string transactional_id = {};
    std::string state = {};
    std::int32_t timeout_ms = 0;
    std::int64_t began_ms = -1;
    std::int64_t producer_id = -1;
    std::int16_t producer_epoch = -1;
    std::vector<TopicPartitions> topics = {};

    static void fields(auto& io, auto& m) {
        io(m.error, m.transactional_id, m.state, m.timeout_ms, m.began_ms, m.producer_id,
           m.producer_epoch, m.topics);
    }
};

struct DescribeTransactionsResponse {
    static constexpr ApiKey kKey = ApiKey::kDescribeTransactions;
    std::int32_t throttle_time_ms = 0;
    std::vector<DescribedTransaction> transactions = {};

    static void fields(auto& io, auto& m) { io(m.throttle_time_ms, m.transactions); }
};

// Walrus's own, for backups: each is asked for as the only state (walrus/spec/backup.md).
inline constexpr const char* kHoldCommits = "walrus.hold";
inline constexpr const char* kReleaseCommits = "walrus.release";

// An empty filter passes everything.
struct ListTransactionsRequest {
    static constexpr ApiKey kKey = ApiKey::kListTransactions;
    std::vector<std::string> states = {};
    std::vector<std::int64_t> producer_ids = {};
    std::int64_t longer_than_ms = -1;
    std::optional<std::string> pattern = {};

    static void fields(auto& io, auto& m) {
        io(m.states, m.producer_ids);
        if (io.version() >= 1) io(m.longer_than_ms);
        if (io.version() >= 2) io(m.pattern);
    }
};

struct ListedTransaction {
    std::string transactional_id = {};
    std::int64_t producer_id = -1;
    std::string state = {};

    static void fields(auto& io, auto& m) { io(m.transactional_id, m.producer_id, m.state); }
};

struct ListTransactionsResponse {
    static constexpr ApiKey kKey = ApiKey::kListTransactions;
    std::int32_t throttle_time_ms = 0;
    ErrorCode error = ErrorCode::kNone;
    std::vector<std::string> unknown_states = {};
    std::vector<ListedTransaction> transactions = {};

    static void fields(auto& io, auto& m) {
        io(m.throttle_time_ms, m.error, m.unknown_states, m.transactions);
    }
};

}  // namespace walrus::protocol::kafka
