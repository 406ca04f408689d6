// What a Broker (broker.h) is told and tells.
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "walrus/base/bytes.h"
#include "walrus/base/result.h"
#include "walrus/base/strong.h"
#include "walrus/records/transaction_ledger.h"

namespace walrus::records {
struct CheckedBatch;
}

namespace walrus::broker {

using BrokerId = std::int32_t;                // A node, as Kafka's clients know it.
using TopicUuid = std::array<std::byte, 16>;  // A topic, the same (topic_uuids.h); zeros: none.

inline constexpr std::int32_t kNoClientEpoch = -1;

// When an append is answered.  The class is the topic's, or weaker if the client asked for less.
enum class Acks : std::uint8_t {
    kLeader,  // When the leader has it in its log, in the topic's class.
    kAll,     // When the topic's durability policy is satisfied.
};

struct AppendOptions {
    Acks acks = Acks::kAll;
    // A transactional batch adds its partition to the producer's transaction (KIP-890).
    bool adds_partition = false;
    // The result of records::check_batch() for these bytes, if the caller already has it.
    const records::CheckedBatch* checked = nullptr;
    // If it is not empty, the producer of a transactional batch must belong to this id.
    std::string_view transactional_id = {};
};

// Key and value as Kafka names them ("flush.messages", "retention.ms"); validated by the broker.
struct ConfigEntry {
    std::string name;
    std::string value;
    bool is_default = false;  // The broker's own, not set for this topic.
};

struct TopicSpec {
    std::string name;  // 1 to 249 of [a-zA-Z0-9._-], not "." or "..".
    std::uint32_t partitions = 1;
    std::uint32_t replication_factor = 0;  // 0: what the broker thinks best.
    std::vector<ConfigEntry> configs = {};
    // The nodes of the last so many partitions, as in Assignment.
    std::vector<std::vector<BrokerId>> assignments = {};
    bool is_text_topic = false;  // A client of the text protocol creates it.
    // Only descriptions set this.  The replication factor follows the default as brokers join.
    bool has_target_factor = false;
};

// What shall be different about a topic.
struct TopicChange {
    std::vector<ConfigEntry> configs = {};  // is_default: goes back to it; not named: stays.
    std::uint32_t partitions = 0;           // So many from now on, more than there are; 0: as now.
    bool validate_only = false;
    std::vector<std::vector<BrokerId>> assignments = {};  // Of the new partitions, or none.
    // If `configs` depend on the topic's current values, this computes them again for each attempt.
    std::function<std::vector<ConfigEntry>()> derive_configs = {};
};

// A stretch of a partition that had one leader.
struct SegmentInfo {
    std::uint64_t number = 0;  // From 1 on.
    std::uint64_t epoch = 0;   // Of its leader's reign.
    std::string state = {};    // "open", "sealing", "sealed".
    BrokerId leader = -1;
    std::vector<BrokerId> replicas = {};
    Offset base_offset = {};
    std::uint64_t records = 0;       // These two: of a sealed one.
    std::uint64_t lost_records = 0;  // Given up; their offsets stay unused.
};

struct PartitionInfo {
    std::int32_t index = 0;
    BrokerId leader = -1;           // -1: none at present.
    std::int32_t leader_epoch = 0;  // Rises with every segment.
    // What Kafka's clients are told for it, who look for the leader anew whenever it rises: the
    // same as long as that stays.  -1: not known, and then they compare none.  Nothing is lost with
    // it, where no offset is ever given to another record.
    std::int32_t client_epoch = kNoClientEpoch;
    // These three lists are defined in partition/replica_status.h.
    std::vector<BrokerId> replicas = {};
    std::vector<BrokerId> in_sync = {};
    std::vector<BrokerId> offline = {};
    Offset log_start_offset = {};
    // On a broker that is not the leader, these two may be too low.  See partition/end_reader.h.
    Offset high_watermark = {};                     // One past the last readable.
    Offset log_end_offset = {};                     // One past the last appended.
    std::vector<SegmentInfo> segments = {};         // Of a cluster, and of describe() alone.
    std::optional<Offset> last_stable_offset = {};  // The leader knows it.
    Offset compacted_end = {};
    std::uint64_t stored_bytes = 0;  // In this broker's replicas, including the open segment.
    Offset local_start_offset = {};  // Only object storage has the offsets before it.
    // The end of what is uploaded, for a topic with remote storage.
    std::optional<Offset> tiered_end = {};
    std::uint64_t config_version = 0;  // It changes with the partition's config.
};

// Where this broker stores a partition.  Data directories are named by their index in log.dirs.
struct ReplicaDirectory {
    std::optional<std::uint32_t> current = 0;  // It is empty if that directory is offline.
    std::optional<std::uint32_t> future = {};  // The replicas are moving there.
    // The move still has to copy this much.  They are empty until the move has begun.
    std::optional<std::uint64_t> remaining_bytes = {};
    std::optional<std::uint64_t> remaining_records = {};
};

struct TopicDescription {
    TopicSpec spec;  // `configs` holds every known name, defaults included.
    std::vector<PartitionInfo> partitions;
};

struct BrokerAddress {
    BrokerId id = -1;
    std::string kafka_host = {};
    std::uint16_t kafka_port = 0;
    std::optional<std::string> rack = {};
    bool is_fenced = false;      // The broker is down.
    bool is_in_metadata = true;  // A Metadata response lists it.
    bool is_draining = false;    // The broker gets no new replicas.
};

// Returns the address of a broker that advertises "HOST:PORT" or "[HOST]:PORT".
BrokerAddress broker_address(BrokerId id, std::string_view text);

// The leader of a partition, for a client that has reached another broker.
struct CurrentLeader {
    BrokerAddress address = {};
    std::int32_t epoch = kNoClientEpoch;
    std::string listeners = {};  // The text of the broker's listeners_note().
};

// The log on which the nodes of a cluster agree about everything but records.
struct MetadataLogInfo {
    std::uint64_t term = 0;
    std::uint64_t commit_index = 0;
    std::uint64_t applied_index = 0;
    std::vector<BrokerId> voters = {};
    std::vector<BrokerId> learners = {};
    std::vector<std::pair<BrokerId, std::string>> addresses = {};  // Of all nodes, among peers.
    // How far each node has the log, itself included; only the leader knows.
    std::vector<std::pair<BrokerId, std::uint64_t>> replicated = {};
};

struct ClusterDescription {
    std::string cluster_id = {};
    BrokerId controller = -1;
    BrokerId self = -1;
    std::vector<BrokerAddress> brokers = {};       // All that have not been removed.
    std::optional<MetadataLogInfo> metadata = {};  // Nothing: one machine.
};

// What became of an append.
enum class AppendOutcome : std::uint8_t {
    kAppended,
    kDuplicate,           // Of an idempotent producer, appended before; `base_offset` says where.
    kForgottenDuplicate,  // Older than what is remembered; it was appended once.
    kOutOfOrderSequence,  // An earlier batch of the producer is missing.
    kUnknownProducer,     // Not told any more; nodes of earlier releases know it by its place here.
    kProducerFenced,      // A newer incarnation of the producer has written.
    kFailed,              // See `status`.
    kNotInTransaction,    // Its producer has no open transaction with this partition.
    // A record's timestamp is outside the topic's limits.  It is never sent between brokers.
    kInvalidTimestamp,
    // No transactional id has the producer id.  Brokers send kNotInTransaction to each other.
    kInvalidProducerIdMapping,
};

struct AppendResult {
    AppendOutcome outcome = AppendOutcome::kFailed;
    // Of kFailed.  kCorruption: the CRC differs; kInvalidArgument: not a batch a client may send;
    // kTooLarge: max.message.bytes; kNotFound; kNotLeader; kNoSpace: refused, nothing was written;
    // kResourceExhausted; kPoisoned, kIo: the log is broken; kTimeout, kClosed: outcome unknown.
    Status status = {};
    Offset base_offset = {};
    Offset log_start_offset = {};
    std::int64_t append_time_ms = -1;  // Of the records, if the topic keeps its own time.
    std::vector<std::int32_t> refused_records = {};  // By their places in the batch; the first few.
};

// Called exactly once, on the broker's loop, perhaps before append() returns.
struct AppendCallback {
    void (*function)(void* context, const AppendResult& result) = nullptr;
    void* context = nullptr;
};

// Where a consumer should read.  Without a preferred replica, it stays with this broker.
struct ReadRoute {
    BrokerId preferred_replica = -1;
    BrokerId leader = -1;  // -1 if this broker is the leader, or if there is none.
};

struct FollowerRead {
    bool is_read_committed = false;
    // The follower must know of all records that the leader could serve at this Loop::now_ms().
    std::uint64_t since_ms = 0;
};

// The end of a partition whose followers have acknowledged records that the leader is still
// writing.  The leader cannot read those records yet, but a consumer must learn that they exist.
struct AcknowledgedEnd {
    Offset high_watermark = {};
    Offset stable = {};
};

struct ReadableOffsets {
    Offset log_start = {};
    Offset high_watermark = {};
    std::optional<Offset> stable = {};  // Only a leader that has loaded its producers knows it.
    std::uint64_t open_bytes = 0;       // The size of this broker's replica of the open segment.
    std::optional<AcknowledgedEnd> acknowledged = {};  // Set only if it exceeds `high_watermark`.
};

// Consecutive pages of one TailCache.  The positions count the bytes of all pages that it has had.
struct CachedPages {
    const void* cache = nullptr;
    std::uint64_t begin = 0;
    std::uint64_t end = 0;
};

// A run of whole batches, placed (base offset and leader epoch are right), ready to be sent.
struct FetchedBatches {
    Status status = {};  // kOutOfRange, kNotFound, kNotLeader, kCorruption, kIo.
    Offset log_start_offset;
    Offset high_watermark;
    std::vector<Bytes> pieces = {};          // In order; the first holds the asked offset.
    Offset end = {};                         // One past their last record; of none: 0.
    std::shared_ptr<const void> owner = {};  // Keeps the pieces alive.
    std::uint64_t size_bytes = 0;            // Of the pieces together.
    // Where the first open transaction begins.  Nothing: at the high watermark.
    std::optional<Offset> last_stable_offset = {};
    // Of fetch_committed(): what a reader has to leave out of these batches.
    std::vector<records::AbortedRange> aborted = {};
    bool is_compacted = false;           // Markers are gone, too.
    bool has_gaps = false;               // Some batch covers offsets for which it has no record.
    std::int64_t last_timestamp_ms = 0;  // The maximum timestamp of the last batch, if it is known.
    bool is_copy = false;                // `owner` keeps exactly `size_bytes` alive.
    CachedPages pages = {};  // If it names a cache, `owner` keeps at most these pages alive.
    std::optional<AcknowledgedEnd> acknowledged = {};  // Set only if it exceeds `high_watermark`.
};
using FetchCallback = std::function<void(FetchedBatches)>;
using StatusCallback = std::function<void(Status)>;
using EpochCallback = std::function<void(std::int32_t)>;
using OffsetCallback = std::function<void(Result<Offset>)>;

// What a partition remembers of an idempotent producer.
struct ProducerInfo {
    std::int64_t id = -1;
    std::int32_t epoch = -1;
    std::int32_t last_sequence = -1;
    std::optional<Offset> transaction_from = {};  // Of one that is open.
    Offset last_batch_offset = {};  // Base offset of the last batch that the producer appended.
};

using ProducersCallback = std::function<void(Result<std::vector<ProducerInfo>>)>;

// Where an operator wants a partition, and what is missing for that.
struct Assignment {
    std::vector<BrokerId> nodes = {};     // The leader first.  None: wherever the cluster likes.
    std::vector<BrokerId> adding = {};    // Do not have all of it yet.
    std::vector<BrokerId> removing = {};  // Still have some of it.
    bool is_moving = false;
};

// A record that was found by its time.
struct TimedOffset {
    Offset offset;  // Or the end of what was looked at: everything before it is older.
    std::optional<std::int64_t> timestamp_ms = {};  // Nothing: there is no such record.

    bool operator==(const TimedOffset&) const = default;
};
using TimeCallback = std::function<void(Result<TimedOffset>)>;

// The wall clock of a retention check, and the timestamp before which records have expired.
struct ExpiryTimes {
    std::int64_t now_ms = 0;
    std::int64_t expired_before_ms = 0;
};

// Where a reader of a group goes on in one partition.
struct CommittedOffset {
    // Perhaps no position: clients commit negative numbers, too (-1 for the end, -2 for the
    // beginning), and get them back.  Here they are above every position, as client_offset() of
    // them is below 0.
    Offset offset;
    std::int32_t leader_epoch = -1;  // -1: not known.
    std::string metadata = {};       // The client's own.
    std::uint64_t commit_time_ms = 0;
    // When the offset expires, if its commit asked for a retention time.  Otherwise 0.
    std::uint64_t expire_time_ms = 0;
};

struct TopicPartition {
    std::string topic;
    std::int32_t partition = 0;
};

// As the client gave it.
constexpr std::int64_t client_offset(Offset offset) {
    return static_cast<std::int64_t>(offset.value);
}

struct OffsetCommit {
    std::string topic;
    std::int32_t partition = 0;
    CommittedOffset committed = {};
};

struct GroupOffset {
    std::string group;
    OffsetCommit commit = {};
};

}  // namespace walrus::broker
