// What nodes ask each other on behalf of clients, and the answers: their bytes.
//
//   u8 version (1), u8 kind, fields.  Little-endian; texts and lists have u32 counts.
//
// What decodes encodes to the same bytes.  Another version is refused: kUnsupported.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <variant>
#include <vector>

#include "walrus/base/result.h"
#include "walrus/broker/transactions/transaction.h"
#include "walrus/broker/types.h"
#include "walrus/cluster/member/member.h"
#include "walrus/records/batch.h"

namespace walrus::broker {

// Append the batch, if you lead the topic.  Its preamble is not sent.
struct AppendCall {
    cluster::TopicId topic = 0;
    cluster::Batch batch = {};

    bool operator==(const AppendCall&) const = default;
};
// The next record of the shared cursor, if you lead the topic.
struct GetCall {
    cluster::TopicId topic = 0;

    bool operator==(const GetCall&) const = default;
};
// Batches of your own copies.
struct ReadCall {
    cluster::TopicId topic = 0;
    Offset from = {};
    std::uint64_t max_bytes = 0;

    bool operator==(const ReadCall&) const = default;
};
// End the producer's transaction as the command at `decided` says, if you lead the topic.  Answered
// as an append.
struct MarkCall {
    cluster::TopicId topic = 0;
    cluster::ProducerId producer = 0;
    cluster::Index decided = 0;

    bool operator==(const MarkCall&) const = default;
};
// Add these partitions to the producer's transaction, if you are the coordinator.  It gets
// the response of an append.
struct AddPartitionsCall {
    cluster::ProducerId producer = 0;
    std::uint16_t epoch = 0;
    std::vector<cluster::TopicId> partitions = {};

    bool operator==(const AddPartitionsCall&) const = default;
};
// Return the high watermarks of those partitions that you lead.
struct HighWatermarksCall {
    std::vector<cluster::TopicId> partitions = {};

    bool operator==(const HighWatermarksCall&) const = default;
};

// Where a partition ends in a checkpoint.
struct PartitionCut {
    cluster::TopicId topic = 0;
    cluster::SegmentNumber segment = 0;  // The leader's open segment.
    // `aborted` has all aborted and open transactions of the offsets from here to `end`.
    Offset stable = {};
    Offset end = {};
    std::vector<records::AbortedRange> aborted = {};

    bool operator==(const PartitionCut&) const = default;
};
// Report the ends of those partitions that you lead in at least this segment, and upload their
// records up to there.
struct CutCall {
    std::vector<cluster::SegmentKey> partitions = {};

    bool operator==(const CutCall&) const = default;
};
// Upload the records of these partitions up to their cuts.  The response is an empty CutAnswer.
struct UploadCall {
    std::vector<PartitionCut> goals = {};

    bool operator==(const UploadCall&) const = default;
};

// Like MarkCall, for several partitions.
struct MarkersCall {
    std::vector<cluster::TopicId> partitions = {};
    cluster::ProducerId producer = 0;
    cluster::Index decided = 0;

    bool operator==(const MarkersCall&) const = default;
};

// Report how much of the metadata log each broker has, if you are the controller.
struct QuorumCall {
    bool operator==(const QuorumCall&) const = default;
};

// Report where these partitions end, if you are the process `boot`.  The sender's metadata has each
// segment as the partition's last, with that process as its leader.  It is sent to other brokers
// from cluster version 9 on.
struct PartitionEndsCall {
    cluster::BootId boot = 0;
    std::vector<cluster::SegmentKey> segments = {};

    bool operator==(const PartitionEndsCall&) const = default;
};

// One step on the state of a share group in a partition (share/state_service.h).
struct ShareStateRequest {
    enum class Action : std::uint8_t {
        kRead,
        kFence,  // Reads the state, and rejects all further writes of the generation.
        kWrite,
    };

    Action action = Action::kRead;
    std::string name = {};          // The name of the state's metadata entry.
    cluster::Index generation = 0;  // The version of that entry.
    std::uint64_t revision = 0;     // It orders the writes of one generation.
    std::string state = {};

    bool operator==(const ShareStateRequest&) const = default;
};
// Carry out these requests, if you lead the coordinator log.  It needs Feature::kCoordinatorLogs.
struct ShareStatesCall {
    cluster::TopicId log = 0;
    std::vector<ShareStateRequest> requests = {};

    bool operator==(const ShareStatesCall&) const = default;
};

// Report the traffic of your clients.  node/traffic/reports.h encodes the query and the report.  It
// is sent to other brokers from cluster version 9 on.
struct TrafficCall {
    std::string query = {};

    bool operator==(const TrafficCall&) const = default;
};

// The next four are served in groups/logs/group_calls.h.  They need Feature::kCoordinatorLogs.

// Report the serial of the producer's open transaction if that has the group, and if you are the
// transaction coordinator.
struct JoinTransactionCall {
    std::string transactional_id = {};
    cluster::ProducerId producer = 0;
    std::uint16_t epoch = 0;
    std::string group = {};
    bool adds_group = false;  // Begin a transaction if necessary, and add the group to it.

    bool operator==(const JoinTransactionCall&) const = default;
};
// End the transaction's pending offsets, if you coordinate the group.  It gets the response of an
// append.
struct GroupMarkerCall {
    std::string group = {};
    cluster::ProducerId producer = 0;
    cluster::Index began = 0;
    bool commits = false;

    bool operator==(const GroupMarkerCall&) const = default;
};
// Return some of the entries that begin with `prefix`, if you lead the log with this number.
struct OffsetPageCall {
    std::uint32_t log = 0;
    std::string prefix = {};
    std::string first_key = {};

    bool operator==(const OffsetPageCall&) const = default;
};
// Once you have applied `applied_index`, report the lowest offsets that the log's groups have in
// these partitions.
struct SlowestOffsetsCall {
    std::uint32_t log = 0;
    cluster::Index applied_index = 0;
    std::vector<cluster::TopicId> partitions = {};  // They ascend.

    bool operator==(const SlowestOffsetsCall&) const = default;
};

// The next three need coordinator logs.

// The end of one transaction.
struct Marker {
    cluster::ProducerId producer = 0;
    std::uint16_t epoch = 0;
    std::uint64_t serial = 0;
    bool commits = false;

    bool operator==(const Marker&) const = default;
};
// Append the marker to those partitions that you lead.  The response is a MarkersAnswer.
struct DecidedMarkersCall {
    std::vector<cluster::TopicId> partitions = {};
    Marker marker = {};

    bool operator==(const DecidedMarkersCall&) const = default;
};
// Report the producer's transaction to the leader of these partitions.
struct TransactionStateCall {
    enum class Action : std::uint8_t {
        kRead,
        kAdd,    // First add the partitions, and begin a transaction if necessary.
        kAbort,  // First abort the open transaction if it has one of the partitions.
    };

    Action action = Action::kRead;
    cluster::ProducerId producer = 0;
    std::uint16_t epoch = 0;
    std::string transactional_id = {};  // If it is not empty, it must have this producer id.
    std::vector<cluster::TopicId> partitions = {};  // They ascend.
    bool is_routed = false;  // If it is false, pass the call on to the coordinator.

    bool operator==(const TransactionStateCall&) const = default;
};
// Change the log's CommitHold if `hold_ms` is set, and report the log's commits, if you lead it.
struct CommitHoldCall {
    std::uint32_t log = 0;
    std::optional<std::uint64_t> hold_ms = {};
    bool is_brief = false;
    bool lists_commits = false;

    bool operator==(const CommitHoldCall&) const = default;
};

using Call =
    std::variant<AppendCall, GetCall, ReadCall, MarkCall, AddPartitionsCall, HighWatermarksCall,
                 CutCall, UploadCall, MarkersCall, QuorumCall, PartitionEndsCall, ShareStatesCall,
                 TrafficCall, JoinTransactionCall, GroupMarkerCall, OffsetPageCall,
                 SlowestOffsetsCall, DecidedMarkersCall, TransactionStateCall, CommitHoldCall>;

struct AppendAnswer {
    AppendOutcome outcome = AppendOutcome::kFailed;
    std::optional<Error> error = {};  // Of kFailed.
    Offset base_offset = {};
};
struct GetAnswer {
    std::optional<Error> error = {};
    std::optional<std::string> value = {};
};
struct ReadAnswer {
    std::optional<Error> error = {};
    std::vector<member::ReadBatch> batches = {};
};
struct HighWatermarksAnswer {
    std::map<cluster::TopicId, Offset> offsets = {};
};
struct CutAnswer {
    std::optional<Error> error = {};
    std::vector<PartitionCut> cuts = {};
};
struct MarkersAnswer {
    std::vector<cluster::TopicId> written = {};  // The other markers may still be written.
};
struct QuorumAnswer {
    std::map<cluster::NodeId, cluster::Index> replicated = {};
};
struct LeaderEnd {
    Offset high_watermark = {};
    std::uint64_t size_bytes = 0;
};
struct PartitionEndsAnswer {
    // Zeros mean that the segment has no records.  A partition whose end is unknown has no entry.
    std::map<cluster::TopicId, LeaderEnd> ends = {};
};
struct ShareStatesAnswer {
    std::optional<Error> error = {};
    std::vector<std::optional<std::string>> states = {};  // One result for each request.
};
struct TrafficAnswer {
    std::string report = {};
};
struct JoinTransactionAnswer {
    std::uint16_t error_code = 0;  // It is one of Kafka's.
    cluster::Index began = 0;
};
struct OffsetPageAnswer {
    std::optional<Error> error = {};
    std::map<std::string, std::string> entries = {};
    std::string next_key = {};  // It is empty after the last page.
};
struct SlowestOffsetsAnswer {
    std::optional<Error> error = {};
    std::map<cluster::TopicId, Offset> positions = {};
};
struct TransactionStateAnswer {
    std::uint16_t error_code = 0;       // It is one of Kafka's.
    std::string transactional_id = {};  // It is empty unless the producer id was found.
    std::uint16_t epoch = 0;
    TransactionState state = TransactionState::kEmpty;
    std::uint64_t serial = 0;                       // It is 0 without an unfinished transaction.
    std::vector<cluster::TopicId> partitions = {};  // Those of the call that the transaction has.

    // Returns false if the coordinator could not be asked, or could not store the change.
    bool is_conclusive() const {
        const auto error = static_cast<ErrorCode>(error_code);
        return error != ErrorCode::kNotCoordinator &&
               error != ErrorCode::kInvalidCommitOffsetSize &&
               error != ErrorCode::kCoordinatorLoadInProgress &&
               error != ErrorCode::kCoordinatorNotAvailable;
    }
};
struct CommitHoldAnswer {
    std::uint16_t error_code = 0;  // The fields are those of CommitActivity.
    std::uint64_t stamp = 0;
    std::vector<Participants> committing = {};
};

std::string encode_call(const Call& call);
Result<Call> decode_call(std::string_view bytes);

std::string encode_answer(const AppendAnswer& answer);
std::string encode_answer(const GetAnswer& answer);
std::string encode_answer(const ReadAnswer& answer);
std::string encode_answer(const HighWatermarksAnswer& answer);
std::string encode_answer(const CutAnswer& answer);
std::string encode_answer(const MarkersAnswer& answer);
std::string encode_answer(const QuorumAnswer& answer);
std::string encode_answer(const PartitionEndsAnswer& answer);
std::string encode_answer(const ShareStatesAnswer& answer);
std::string encode_answer(const TrafficAnswer& answer);
std::string encode_answer(const JoinTransactionAnswer& answer);
std::string encode_answer(const OffsetPageAnswer& answer);
std::string encode_answer(const SlowestOffsetsAnswer& answer);
std::string encode_answer(const TransactionStateAnswer& answer);
std::string encode_answer(const CommitHoldAnswer& answer);
// kCorruption, kUnsupported: what came is no such answer.
Result<AppendAnswer> decode_append_answer(std::string_view bytes);
Result<GetAnswer> decode_get_answer(std::string_view bytes);
Result<ReadAnswer> decode_read_answer(std::string_view bytes);
Result<HighWatermarksAnswer> decode_high_watermarks_answer(std::string_view bytes);
Result<CutAnswer> decode_cut_answer(std::string_view bytes);
Result<MarkersAnswer> decode_markers_answer(std::string_view bytes);
Result<QuorumAnswer> decode_quorum_answer(std::string_view bytes);
Result<PartitionEndsAnswer> decode_partition_ends_answer(std::string_view bytes);
Result<ShareStatesAnswer> decode_share_states_answer(std::string_view bytes);
Result<TrafficAnswer> decode_traffic_answer(std::string_view bytes);
Result<JoinTransactionAnswer> decode_join_transaction_answer(std::string_view bytes);
Result<OffsetPageAnswer> decode_offset_page_answer(std::string_view bytes);
Result<SlowestOffsetsAnswer> decode_slowest_offsets_answer(std::string_view bytes);
Result<TransactionStateAnswer> decode_transaction_state_answer(std::string_view bytes);
Result<CommitHoldAnswer> decode_commit_hold_answer(std::string_view bytes);

}  // namespace walrus::broker
