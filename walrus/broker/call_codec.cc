#include "walrus/broker/call_codec.h"

#include "walrus/base/wire.h"
#include "walrus/cluster/metadata/metadata_fields.h"

// wire.h finds these by the namespaces of what they describe.
namespace walrus {

template <class Io>
void fields(Io& io, wire::Like<Io, Error>& error) {
    io(error.code, error.message);
}

namespace broker {
constexpr AppendOutcome last_of(AppendOutcome) {
    return AppendOutcome::kNotInTransaction;
}
}  // namespace broker

namespace member {
template <class Io>
void fields(Io& io, wire::Like<Io, ReadBatch>& batch) {
    io(batch.offset, batch.records, batch.segment, batch.data);
}
}  // namespace member

namespace broker {

using wire::Like;
using wire::Reader;
using wire::Writer;

template <class Io>
void fields(Io& io, Like<Io, AppendCall>& call) {
    io(call.topic, call.batch.records, call.batch.producer.id, call.batch.producer.epoch,
       call.batch.producer.first_sequence, call.batch.data);
}
template <class Io>
void fields(Io& io, Like<Io, GetCall>& call) {
    io(call.topic);
}
template <class Io>
void fields(Io& io, Like<Io, ReadCall>& call) {
    io(call.topic, call.from, call.max_bytes);
}

template <class Io>
void fields(Io& io, Like<Io, MarkCall>& call) {
    io(call.topic, call.producer, call.decided);
}
template <class Io>
void fields(Io& io, Like<Io, AddPartitionsCall>& call) {
    io(call.producer, call.epoch, call.partitions);
}
template <class Io>
void fields(Io& io, Like<Io, AppendAnswer>& answer) {
    io(answer.outcome, answer.error, answer.base_offset);
}
template <class Io>
void fields(Io& io, Like<Io, GetAnswer>& answer) {
    io(answer.error, answer.value);
}
template <class Io>
void fields(Io& io, Like<Io, ReadAnswer>& answer) {
    io(answer.error, answer.batches);
}
template <class Io>
void fields(Io& io, Like<Io, HighWatermarksCall>& call) {
    io(call.partitions);
}
template <class Io>
void fields(Io& io, Like<Io, HighWatermarksAnswer>& answer) {
    io(answer.offsets);
}
template <class Io>
void fields(Io& io, Like<Io, PartitionCut>& cut) {
    io(cut.topic, cut.segment, cut.stable, cut.end, cut.aborted);
}
template <class Io>
void fields(Io& io, Like<Io, CutCall>& call) {
    io(call.partitions);
}
template <class Io>
void fields(Io& io, Like<Io, UploadCall>& call) {
    io(call.goals);
}
template <class Io>
void fields(Io& io, Like<Io, CutAnswer>& answer) {
    io(answer.error, answer.cuts);
}
template <class Io>
void fields(Io& io, Like<Io, MarkersCall>& call) {
    io(call.partitions, call.producer, call.decided);
}
template <class Io>
void fields(Io& io, Like<Io, MarkersAnswer>& answer) {
    io(answer.written);
}
template <class Io>
void fields(Io&, Like<Io, QuorumCall>&) {}
template <class Io>
void fields(Io& io, Like<Io, QuorumAnswer>& answer) {
    io(answer.replicated);
}
template <class Io>
void fields(Io& io, Like<Io, PartitionEndsCall>& call) {
    io(call.boot, call.segments);
}
template <class Io>
void fields(Io& io, Like<Io, LeaderEnd>& end) {
    io(end.high_watermark, end.size_bytes);
}
template <class Io>
void fields(Io& io, Like<Io, PartitionEndsAnswer>& answer) {
    io(answer.ends);
}
constexpr ShareStateRequest::Action last_of(ShareStateRequest::Action) {
    return ShareStateRequest::Action::kWrite;
}
template <class Io>
void fields(Io& io, Like<Io, ShareStateRequest>& request) {
    io(request.action, request.name, request.generation, request.revision, request.state);
}
template <class Io>
void fields(Io& io, Like<Io, ShareStatesCall>& call) {
    io(call.log, call.requests);
}
template <class Io>
void fields(Io& io, Like<Io, ShareStatesAnswer>& answer) {
    io(answer.error, answer.states);
}
template <class Io>
void fields(Io& io, Like<Io, TrafficCall>& call) {
    io(call.query);
}
template <class Io>
void fields(Io& io, Like<Io, TrafficAnswer>& answer) {
    io(answer.report);
}
template <class Io>
void fields(Io& io, Like<Io, JoinTransactionCall>& call) {
    io(call.transactional_id, call.producer, call.epoch, call.group, call.adds_group);
}
template <class Io>
void fields(Io& io, Like<Io, GroupMarkerCall>& call) {
    io(call.group, call.producer, call.began, call.commits);
}
template <class Io>
void fields(Io& io, Like<Io, OffsetPageCall>& call) {
    io(call.log, call.prefix, call.first_key);
}
template <class Io>
void fields(Io& io, Like<Io, SlowestOffsetsCall>& call) {
    io(call.log, call.applied_index, call.partitions);
}
template <class Io>
void fields(Io& io, Like<Io, JoinTransactionAnswer>& answer) {
    io(answer.error_code, answer.began);
}
template <class Io>
void fields(Io& io, Like<Io, OffsetPageAnswer>& answer) {
    io(answer.error, answer.entries, answer.next_key);
}
template <class Io>
void fields(Io& io, Like<Io, SlowestOffsetsAnswer>& answer) {
    io(answer.error, answer.positions);
}
template <class Io>
void fields(Io& io, Like<Io, DecidedMarkersCall>& call) {
    io(call.partitions, call.marker.producer, call.marker.epoch, call.marker.serial,
       call.marker.commits);
}
constexpr TransactionStateCall::Action last_of(TransactionStateCall::Action) {
    return TransactionStateCall::Action::kAbort;
}
template <class Io>
void fields(Io& io, Like<Io, TransactionStateCall>& call) {
    io(call.action, call.producer, call.epoch, call.transactional_id, call.partitions,
       call.is_routed);
}
template <class Io>
void fields(Io& io, Like<Io, TransactionStateAnswer>& answer) {
    io(answer.error_code, answer.transactional_id, answer.epoch, answer.state, answer.serial,
       answer.partitions);
}
template <class Io>
void fields(Io& io, Like<Io, CommitHoldCall>& call) {
    io(call.log, call.hold_ms, call.is_brief, call.lists_commits);
}
template <class Io>
void fields(Io& io, Like<Io, Participants>& participants) {
    io(participants.partitions, participants.groups);
}
template <class Io>
void fields(Io& io, Like<Io, CommitHoldAnswer>& answer) {
    io(answer.error_code, answer.stamp, answer.committing);
}

namespace {

constexpr std::uint8_t kVersion = 1;

enum class AnswerKind : std::uint8_t {
    kAppend,
    kGet,
    kRead,
    kHighWatermarks,
    kCut,
    kMarkers,
    kQuorum,
    kPartitionEnds,
    kShareStates,
    kTraffic,
    kJoinTransaction,
    kOffsetPage,
    kSlowestOffsets,
    kTransactionState,
    kCommitHold
};
constexpr AnswerKind last_of(AnswerKind) {
    return AnswerKind::kCommitHold;
}

template <class Answer>
std::string encode(AnswerKind kind, const Answer& answer) {
    std::string bytes;
    Writer writer(bytes);
    writer(kVersion, kind, answer);
    return bytes;
}

// Reads the version; what follows is up to the caller.
Status begin(Reader& reader) {
    std::uint8_t version = 0;
    reader(version);
    if (!reader.ok()) return Error{Errc::kCorruption, "call: empty"};
    if (version != kVersion)
        return Error{Errc::kUnsupported, "call: version " + std::to_string(version) + ", this is " +
                                             std::to_string(kVersion)};
    return {};
}

template <class Answer>
Result<Answer> decode(AnswerKind kind, std::string_view bytes) {
    Reader reader(as_bytes(bytes));
    WALRUS_RETURN_IF_ERROR(begin(reader));
    AnswerKind found{};
    Answer answer;
    reader(found);
    if (found == kind) reader(answer);
    if (found != kind || !reader.done())
        return Error{Errc::kCorruption, "call: its answer is malformed"};
    return answer;
}

}  // namespace

std::string encode_call(const Call& call) {
    std::string bytes;
    Writer writer(bytes);
    writer(kVersion, call);
    return bytes;
}

Result<Call> decode_call(std::string_view bytes) {
    Reader reader(as_bytes(bytes));
    WALRUS_RETURN_IF_ERROR(begin(reader));
    Call call;
    reader(call);
    if (!reader.done()) return Error{Errc::kCorruption, "call: malformed"};
    const auto* append = std::get_if<AppendCall>(&call);
    if (append != nullptr && append->batch.records == 0)
        return Error{Errc::kCorruption, "call: a batch without records"};
    return call;
}

std::string encode_answer(const AppendAnswer& answer) {
    return encode(AnswerKind::kAppend, answer);
}
std::string encode_answer(const GetAnswer& answer) {
    return encode(AnswerKind::kGet, answer);
}
std::string encode_answer(const ReadAnswer& answer) {
    return encode(AnswerKind::kRead, answer);
}
std::string encode_answer(const HighWatermarksAnswer& answer) {
    return encode(AnswerKind::kHighWatermarks, answer);
}
std::string encode_answer(const CutAnswer& answer) {
    return encode(AnswerKind::kCut, answer);
}
std::string encode_answer(const MarkersAnswer& answer) {
    return encode(AnswerKind::kMarkers, answer);
}
std::string encode_answer(const QuorumAnswer& answer) {
    return encode(AnswerKind::kQuorum, answer);
}
std::string encode_answer(const PartitionEndsAnswer& answer) {
    return encode(AnswerKind::kPartitionEnds, answer);
}
std::string encode_answer(const ShareStatesAnswer& answer) {
    return encode(AnswerKind::kShareStates, answer);
}
std::string encode_answer(const TrafficAnswer& answer) {
    return encode(AnswerKind::kTraffic, answer);
}
std::string encode_answer(const JoinTransactionAnswer& answer) {
    return encode(AnswerKind::kJoinTransaction, answer);
}
std::string encode_answer(const OffsetPageAnswer& answer) {
    return encode(AnswerKind::kOffsetPage, answer);
}
std::string encode_answer(const SlowestOffsetsAnswer& answer) {
    return encode(AnswerKind::kSlowestOffsets, answer);
}
std::string encode_answer(const TransactionStateAnswer& answer) {
    return encode(AnswerKind::kTransactionState, answer);
}
std::string encode_answer(const CommitHoldAnswer& answer) {
    return encode(AnswerKind::kCommitHold, answer);
}

Result<AppendAnswer> decode_append_answer(std::string_view bytes) {
    return decode<AppendAnswer>(AnswerKind::kAppend, bytes);
}
Result<GetAnswer> decode_get_answer(std::string_view bytes) {
    return decode<GetAnswer>(AnswerKind::kGet, bytes);
}
Result<ReadAnswer> decode_read_answer(std::string_view bytes) {
    return decode<ReadAnswer>(AnswerKind::kRead, bytes);
}
Result<HighWatermarksAnswer> decode_high_watermarks_answer(std::string_view bytes) {
    return decode<HighWatermarksAnswer>(AnswerKind::kHighWatermarks, bytes);
}
Result<CutAnswer> decode_cut_answer(std::string_view bytes) {
    return decode<CutAnswer>(AnswerKind::kCut, bytes);
}
Result<MarkersAnswer> decode_markers_answer(std::string_view bytes) {
    return decode<MarkersAnswer>(AnswerKind::kMarkers, bytes);
}
Result<QuorumAnswer> decode_quorum_answer(std::string_view bytes) {
    return decode<QuorumAnswer>(AnswerKind::kQuorum, bytes);
}
Result<PartitionEndsAnswer> decode_partition_ends_answer(std::string_view bytes) {
    return decode<PartitionEndsAnswer>(AnswerKind::kPartitionEnds, bytes);
}
Result<ShareStatesAnswer> decode_share_states_answer(std::string_view bytes) {
    return decode<ShareStatesAnswer>(AnswerKind::kShareStates, bytes);
}
Result<TrafficAnswer> decode_traffic_answer(std::string_view bytes) {
    return decode<TrafficAnswer>(AnswerKind::kTraffic, bytes);
}
Result<JoinTransactionAnswer> decode_join_transaction_answer(std::string_view bytes) {
    return decode<JoinTransactionAnswer>(AnswerKind::kJoinTransaction, bytes);
}
Result<OffsetPageAnswer> decode_offset_page_answer(std::string_view bytes) {
    return decode<OffsetPageAnswer>(AnswerKind::kOffsetPage, bytes);
}
Result<SlowestOffsetsAnswer> decode_slowest_offsets_answer(std::string_view bytes) {
    return decode<SlowestOffsetsAnswer>(AnswerKind::kSlowestOffsets, bytes);
}
Result<TransactionStateAnswer> decode_transaction_state_answer(std::string_view bytes) {
    return decode<TransactionStateAnswer>(AnswerKind::kTransactionState, bytes);
}
Result<CommitHoldAnswer> decode_commit_hold_answer(std::string_view bytes) {
    return decode<CommitHoldAnswer>(AnswerKind::kCommitHold, bytes);
}

}  // namespace broker
}  // namespace walrus
