#include "walrus/broker/transactions/transaction.h"

#include <algorithm>
#include <ranges>
#include <tuple>
#include <utility>

#include "walrus/broker/mutants.h"
#include "walrus/broker/notes.h"
#include "walrus/cluster/member/partition_host.h"
#include "walrus/cluster/metadata/metadata_fields.h"

namespace walrus::broker {
namespace {

constexpr std::uint8_t kTransactionVersion = 1;
constexpr std::uint8_t kTransactionWithGroups = 2;
// Its offsets have the fields that commands of this version give them.
constexpr std::uint8_t kOffsetsAsOfCommands = 4;

bool speaks_as(const Transactor& who, cluster::ProducerId producer, std::uint16_t epoch) {
    return producer != 0 && std::cmp_equal(who.producer, producer) && who.epoch == epoch;
}

template <class T>
void add_sorted(std::vector<T>& values, const std::vector<T>& more) {
    values.insert(values.end(), more.begin(), more.end());
    std::ranges::sort(values);
    values.erase(std::ranges::unique(values).begin(), values.end());
}

}  // namespace

template <class Io>
void header_fields(Io& io, wire::Like<Io, Transaction>& v) {
    io(v.producer, v.epoch, v.asked_as, v.asked_with, v.state, v.timeout_ms, v.began_ms);
}
template <class Io>
void fields(Io& io, wire::Like<Io, Transaction>& v) {
    header_fields(io, v);
    io(v.partitions, v.offsets);
}

std::string_view transaction_state_name(TransactionState state) {
    switch (state) {
        case TransactionState::kEmpty: break;
        case TransactionState::kOngoing: return "Ongoing";
        case TransactionState::kCommitting: return "PrepareCommit";
        case TransactionState::kAborting: return "PrepareAbort";
        case TransactionState::kCommitted: return "CompleteCommit";
        case TransactionState::kAborted: return "CompleteAbort";
    }
    return "Empty";
}

bool Transaction::has(cluster::TopicId partition) const {
    return std::ranges::binary_search(partitions, partition);
}

Participants Transaction::participants() const {
    Participants all{partitions, groups.value_or(std::vector<std::string>())};
    std::vector<std::string> with_offsets;
    for (const cluster::CursorCommit& offset : offsets) with_offsets.push_back(offset.consumer);
    add_sorted(all.groups, with_offsets);
    std::erase(all.groups, "");  // A client may add it, but it can have no offsets.
    return all;
}

std::uint64_t Transaction::time_left_ms(std::uint64_t wall_ms) const {
    return timeout_ms - std::min(wall_ms - std::min(wall_ms, began_ms), timeout_ms);
}

ErrorCode Transaction::check(const Transactor& who) const {
    if (producer == 0 || !std::cmp_equal(who.producer, producer))
        return ErrorCode::kInvalidProducerIdMapping;
    if (mutant_on(Mutant::kOldEpochAccepted)) return ErrorCode::kNone;
    return who.epoch == epoch && epoch <= kLastEpoch ? ErrorCode::kNone
                                                     : ErrorCode::kProducerFenced;
}

ErrorCode Transaction::init(const Transactor& who, std::uint64_t new_timeout_ms,
                            cluster::ProducerId fresh, std::uint64_t wall_ms) {
    const bool goes_on = who.producer > 0 && producer != 0;
    const bool asks_again = speaks_as(who, asked_as, asked_with);
    if (goes_on && !asks_again && !speaks_as(who, producer, epoch))
        return ErrorCode::kProducerFenced;
    if (is_decided()) return ErrorCode::kConcurrentTransactions;
    if (asks_again && epoch <= kLastEpoch) {
        if (state == TransactionState::kAborted) state = TransactionState::kEmpty;
        return ErrorCode::kNone;
    }

    if (state == TransactionState::kOngoing)
        fence();
    else if (needs_producer())
        *this = {.producer = fresh};
    else
        *this = {.producer = producer, .epoch = static_cast<std::uint16_t>(epoch + 1)};
    timeout_ms = new_timeout_ms;
    began_ms = wall_ms;
    if (who.producer > 0) {
        asked_as = static_cast<cluster::ProducerId>(who.producer);
        asked_with = static_cast<std::uint16_t>(who.epoch);
    }
    return is_decided() ? ErrorCode::kConcurrentTransactions : ErrorCode::kNone;
}

ErrorCode Transaction::add(const Transactor& who, const Participants& more, std::uint64_t wall_ms) {
    if (const ErrorCode error = check(who); error != ErrorCode::kNone) return error;
    if (is_decided()) return ErrorCode::kConcurrentTransactions;
    if (std::exchange(state, TransactionState::kOngoing) != TransactionState::kOngoing) {
        began_ms = wall_ms;
        groups.emplace();
    }
    asked_as = 0;  // It has heard the answer.
    add_sorted(partitions, more.partitions);
    if (groups) add_sorted(*groups, more.groups);
    return ErrorCode::kNone;
}

ErrorCode Transaction::add_offsets(const Transactor& who,
                                   const std::vector<cluster::CursorCommit>& more) {
    if (const ErrorCode error = check(who); error != ErrorCode::kNone) return error;
    if (state != TransactionState::kOngoing) return ErrorCode::kInvalidTxnState;
    for (const cluster::CursorCommit& commit : more)
        if (groups && !std::ranges::binary_search(*groups, commit.consumer))
            return ErrorCode::kInvalidTxnState;
    const auto place = [](const cluster::CursorCommit& commit) {
        return std::tie(commit.consumer, commit.topic);
    };
    offsets.insert(offsets.begin(), more.rbegin(), more.rend());  // The first of equals stays.
    std::ranges::stable_sort(offsets, {}, place);
    offsets.erase(std::ranges::unique(offsets, {}, place).begin(), offsets.end());
    return ErrorCode::kNone;
}

ErrorCode Transaction::join_group(const Transactor& who, const std::string& group) {
    // Without a list of groups, an offset in no partition gets the group its marker.
    if (!groups) return add_offsets(who, {{.consumer = group}});
    if (const ErrorCode error = add_offsets(who, {}); error != ErrorCode::kNone) return error;
    return std::ranges::binary_search(*groups, group) ? ErrorCode::kNone
                                                      : ErrorCode::kInvalidTxnState;
}

ErrorCode Transaction::end(const Transactor& who, bool commits) {
    using enum TransactionState;
    // After a restart, Flink repeats a commit of end_epoch() with an older version of EndTxn.
    if (commits && (state == kCommitting || state == kCommitted) &&
        speaks_as(who, asked_as, asked_with))
        return ErrorCode::kNone;
    if (const ErrorCode error = check(who); error != ErrorCode::kNone) return error;
    const TransactionState decided = commits ? kCommitting : kAborting;
    if (state == kOngoing) state = decided;
    const bool is_so = state == decided || state == (commits ? kCommitted : kAborted);
    return is_so ? ErrorCode::kNone : ErrorCode::kInvalidTxnState;
}

ErrorCode Transaction::end_epoch(const Transactor& who, bool commits) {
    using enum TransactionState;
    const TransactionState decided = commits ? kCommitting : kAborting;
    if (speaks_as(who, asked_as, asked_with) && state != kEmpty) {
        const bool is_retry = state == decided || state == (commits ? kCommitted : kAborted);
        if (is_retry) return ErrorCode::kNone;
        return commits ? ErrorCode::kProducerFenced : ErrorCode::kInvalidTxnState;
    }
    if (const ErrorCode error = check(who); error != ErrorCode::kNone) return error;
    if (is_decided()) return ErrorCode::kConcurrentTransactions;
    if (commits && state != kOngoing) return ErrorCode::kInvalidTxnState;
    state = decided;
    bump_epoch();
    return ErrorCode::kNone;
}

ErrorCode Transaction::renew(const Transactor& who, cluster::ProducerId fresh) {
    if (!speaks_as(who, asked_as, asked_with)) return ErrorCode::kProducerFenced;
    if (epoch > kLastEpoch) {
        producer = fresh;
        epoch = 0;
    }
    return ErrorCode::kNone;
}

void Transaction::bump_epoch() {
    asked_as = producer;
    asked_with = epoch++;
}

void Transaction::time_out() {
    state = TransactionState::kAborting;
    bump_epoch();
}

void Transaction::fence() {
    state = TransactionState::kAborting;
    ++epoch;
}

std::vector<cluster::CursorCommit> Transaction::finish(std::uint64_t wall_ms) {
    const bool commits = state == TransactionState::kCommitting;
    state = commits ? TransactionState::kCommitted : TransactionState::kAborted;
    began_ms = wall_ms;
    partitions.clear();
    groups.reset();
    serial = 0;
    if (!commits && !mutant_on(Mutant::kAbortCommitsOffsets)) offsets.clear();
    return std::exchange(offsets, {});
}

std::string encode(const Transaction& transaction) {
    std::string bytes;
    wire::Writer writer(bytes, kOffsetsAsOfCommands);
    if (transaction.groups)
        writer(kTransactionWithGroups, transaction, *transaction.groups);
    else
        writer(kTransactionVersion, transaction);
    return bytes;
}

std::optional<Transaction> decode_transaction(std::string_view bytes) {
    wire::Reader reader(as_bytes(bytes), kOffsetsAsOfCommands);
    std::uint8_t version = 0;
    Transaction found;
    reader(version, found);
    if (version == kTransactionWithGroups) reader(found.groups.emplace());
    const bool is_known = version == kTransactionVersion || version == kTransactionWithGroups;
    if (!is_known || !reader.done()) return std::nullopt;
    return found;
}

Transaction find_transaction(const cluster::ClusterState& state, std::string_view name) {
    return decode_transaction(state.note(transaction_note(name)).text).value_or(Transaction());
}

Transaction decode_for_partition(std::string_view bytes, cluster::TopicId partition) {
    wire::Reader reader(as_bytes(bytes), kOffsetsAsOfCommands);
    std::uint8_t version = 0;
    std::uint32_t count = 0;
    Transaction found;
    reader(version);
    header_fields(reader, found);
    reader(count);
    if ((version != kTransactionVersion && version != kTransactionWithGroups) || !reader.ok() ||
        reader.left() / sizeof partition < count)
        return {};
    const std::byte* const ids = as_bytes(bytes).last(reader.left()).data();
    if (std::ranges::binary_search(
            std::views::iota(0U, count), partition, {}, [ids](std::size_t i) {
                return load_le<cluster::TopicId>(ids + i * sizeof(cluster::TopicId));
            }))
        found.partitions = {partition};
    return found;
}

Transaction transaction_of(const member::PartitionHost& host, cluster::ProducerId producer,
                           cluster::TopicId partition) {
    const member::LockedNotes notes = host.lock_notes();
    const std::string& name = notes.note(producer_note(producer)).text;
    return decode_for_partition(notes.note(transaction_note(name)).text, partition);
}

}  // namespace walrus::broker
