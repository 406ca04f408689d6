#include "walrus/records/producer_table.h"

#include <algorithm>
#include <iterator>
#include <utility>

#include "walrus/base/wire.h"

namespace walrus::records {
namespace {

constexpr std::uint8_t kTableVersion = 1;
constexpr std::uint8_t kTableWithTransactions = 2;
constexpr std::uint8_t kTableWithIdleTimes = 3;
constexpr std::uint32_t kSequences = std::uint32_t{1} << 31;

std::uint32_t sequence_after(std::uint32_t first, std::uint32_t records) {
    return (first + records) % kSequences;
}

// `sequence` lies in the half circle before `next`.
bool is_before(std::uint32_t sequence, std::uint32_t next) {
    const std::uint32_t distance = (next - sequence) % kSequences;
    return distance != 0 && distance < kSequences / 2;
}

}  // namespace

// Found by the codec through the types' namespace.
template <class Io>
void fields(Io& io, wire::Like<Io, ProducerTable::Remembered>& v) {
    io(v.first_sequence, v.records, v.offset);
}
template <class Io>
void fields(Io& io, wire::Like<Io, ProducerTable::Producer>& v) {
    io(v.epoch, v.next_sequence, v.window);
    if (io.version() >= kTableWithIdleTimes) io(v.idle_since_ms);
}

template <class Io>
void fields(Io& io, wire::Like<Io, AbortedRange>& v) {
    io(v.producer, v.first, v.marker);
}

struct StoredTable {
    std::map<ProducerId, ProducerTable::Producer> producers;
    TransactionLedger transactions;
};

template <class Io>
void fields(Io& io, wire::Like<Io, StoredTable>& v) {
    io(v.producers);
    if (io.version() >= kTableWithTransactions)
        io(v.transactions.open, v.transactions.aborted, v.transactions.known_from);
}

ProducerTable::Check ProducerTable::check(const ProducerStamp& stamp, std::uint32_t records) const {
    if (stamp.id == 0 || stamp.is_marker()) return {Verdict::kNew, {}};
    if (stamp.first_sequence >= kSequences) return {Verdict::kOutOfOrder, {}};
    const auto found = producers_.find(stamp.id);
    const bool is_first = stamp.first_sequence == 0;
    if (found == producers_.end())
        return {is_first ? Verdict::kNew : Verdict::kUnknownProducer, {}};
    if (stamp.bare_epoch() > found->second.epoch)
        return {is_first ? Verdict::kNew : Verdict::kOutOfOrder, {}};
    const Producer& producer = found->second;
    if (stamp.bare_epoch() < producer.epoch) return {Verdict::kFenced, {}};
    if (stamp.first_sequence == producer.next_sequence) return {Verdict::kNew, {}};
    for (const Remembered& batch : producer.window) {
        if (batch.first_sequence == stamp.first_sequence && batch.records == records) {
            return {Verdict::kDuplicate, batch.offset};
        }
    }
    // A window that is not full has forgotten nothing: what is before it was never appended.  So a
    // first batch that was refused, and overtaken by those in flight with it, is not called one.
    const bool forgets = producer.window.size() == kWindow;
    const bool older = is_before(stamp.first_sequence, producer.window.front().first_sequence);
    return {forgets && older ? Verdict::kForgottenDuplicate : Verdict::kOutOfOrder, {}};
}

void ProducerTable::record(const ProducerStamp& stamp, std::uint32_t records, Offset offset) {
    if (stamp.id == 0) return;
    if (stamp.is_transactional()) {
        transactions_.record(stamp, offset);
        if (transactions_.aborted.size() > kMaxAborts)
            transactions_.forget_before(transactions_.aborted.front().marker + 1);
    }
    if (stamp.is_marker()) {
        if (const auto found = producers_.find(stamp.id); found != producers_.end())
            found->second.idle_since_ms = 0;
        return;
    }
    Producer& producer = producers_[stamp.id];
    // A leader appends a batch out of sequence only after it has forgotten the producer.  A replica
    // that kept the old window could later take a new batch for a duplicate.
    if (producer.epoch != stamp.bare_epoch() || producer.next_sequence != stamp.first_sequence)
        producer.window.clear();
    producer.idle_since_ms = 0;
    producer.epoch = stamp.bare_epoch();
    producer.next_sequence = sequence_after(stamp.first_sequence, records);
    producer.window.push_back({stamp.first_sequence, records, offset});
    if (producer.window.size() > kWindow) producer.window.erase(producer.window.begin());
}

void ProducerTable::expire(std::uint64_t wall_ms, std::uint64_t expiration_ms,
                           Offset committed_end) {
    for (auto at = producers_.begin(); at != producers_.end();) {
        auto& [id, producer] = *at;
        if (producer.idle_since_ms == 0 && producer.window.back().offset < committed_end)
            producer.idle_since_ms = wall_ms;
        const bool has_expired = producer.idle_since_ms != 0 && wall_ms > producer.idle_since_ms &&
                                 wall_ms - producer.idle_since_ms >= expiration_ms &&
                                 !transactions_.open.contains(id);
        at = has_expired ? producers_.erase(at) : std::next(at);
    }
}

void ProducerTable::copy_expiry(const ProducerTable& leader) {
    for (auto at = producers_.begin(); at != producers_.end();) {
        auto& [id, producer] = *at;
        const auto known = leader.producers_.find(id);
        const bool is_known = known != leader.producers_.end();
        if (is_known && known->second.window.back() == producer.window.back())
            producer.idle_since_ms = known->second.idle_since_ms;
        at = is_known || transactions_.open.contains(id) ? std::next(at) : producers_.erase(at);
    }
}

std::string ProducerTable::encode() const {
    const auto is_timed = [](const auto& entry) { return entry.second.idle_since_ms != 0; };
    if (std::ranges::any_of(producers_, is_timed))
        return wire::encode(kTableWithIdleTimes, StoredTable{producers_, transactions_});
    if (transactions_ == TransactionLedger()) return wire::encode(kTableVersion, producers_);
    return wire::encode(kTableWithTransactions, StoredTable{producers_, transactions_});
}

Result<ProducerTable> ProducerTable::decode(Bytes bytes) {
    auto stored =
        wire::decode<StoredTable>(kTableVersion, kTableWithIdleTimes, bytes, "producer table");
    if (!stored) return std::move(stored).error();
    if (!std::ranges::is_sorted(stored->transactions.aborted, {}, &AbortedRange::marker))
        return Error{Errc::kCorruption, "producer table: aborts are out of order"};
    for (const auto& [id, producer] : stored->producers) {
        const bool sound = id != 0 && !producer.window.empty() &&
                           producer.window.size() <= kWindow && producer.next_sequence < kSequences;
        if (!sound) return Error{Errc::kCorruption, "producer table: impossible entry"};
    }
    ProducerTable table;
    table.producers_ = std::move(stored->producers);
    table.transactions_ = std::move(stored->transactions);
    return table;
}

}  // namespace walrus::records
