// Uses the input twice.  As stored transaction state, it must encode back to the same bytes if it
// decodes.  As a sequence of operations by three producers that share a transactional id, it must
// not break fencing or atomicity in the state machine or in the ledgers of two partitions.
#include <algorithm>
#include <array>
#include <cstdint>
#include <map>
#include <set>
#include <utility>

#include "walrus/base/assert.h"
#include "walrus/broker/transactions/transaction.h"

namespace walrus::broker {
namespace {

using cluster::ProducerStamp;

// Short enough that no ledger forgets an abort.
constexpr std::size_t kMaxOperations = 1'000;

// Plays the coordinator and the partition leaders, and remembers what the producers were promised.
class Model {
public:
    // The low four bits select the operation, and the high four bits are its arguments.
    void step(std::uint8_t byte) {
        Transactor& who = producers_[(byte >> 4 & 3) % producers_.size()];
        const bool flag = (byte & 0x40) != 0;
        const cluster::TopicId partition = byte >> 7;
        const Transaction before = state_;
        ++now_ms_;
        switch (byte & 15) {
            case 0: init(who, flag); break;
            case 1: init(who, flag, false); break;
            case 2:
            case 3: add(who, {.partitions = {partition}}); break;
            case 4: add(who, {.groups = {flag ? "g" : "h"}}); break;
            case 5: add_offset(who, flag ? "g" : "h", partition); break;
            case 6:
            case 7: append(who, partition); break;
            case 8:
            case 9: end(who, flag); break;
            case 10:
            case 11: write_marker(partition); break;
            case 12: finish(); break;
            case 13: time_out(); break;
            case 14: evict(); break;
            default: skip_epochs(); break;
        }
        check_state(before);
    }

    // Finishes the last transaction, and compares what consumers would read with the promises.
    void check_logs() {
        time_out();
        write_marker(0);
        write_marker(1);
        finish();
        for (const Log& log : logs_) {
            const records::TransactionLedger& ledger = log.table.transactions();
            WALRUS_ASSERT(ledger.stable_end(log.end) == log.end);
            for (const Record& record : log.records)
                WALRUS_ASSERT(records::is_committed(record.stamp, record.offset, ledger.aborted) ==
                              committed_.contains(record.transaction));
            const auto decoded = records::ProducerTable::decode(as_bytes(log.table.encode()));
            WALRUS_ASSERT(decoded && *decoded == log.table);
        }
    }

private:
    struct Record {
        ProducerStamp stamp;
        Offset offset;
        std::uint64_t transaction = 0;
    };
    struct Log {
        records::ProducerTable table;
        std::vector<Record> records;
        Offset end;
    };

    // Only the producer that was initialized last, and was not fenced since, may change anything.
    void expect_owner(const Transactor& who) const {
        WALRUS_ASSERT(owner_ && owner_->producer == who.producer && owner_->epoch == who.epoch);
    }

    void init(Transactor& who, bool restarts, bool receives_response = true) {
        if (restarts) who = {};
        const Transaction before = state_;
        const ErrorCode error = state_.init(who, 1'000, ++last_producer_, now_ms_);
        if (error == ErrorCode::kProducerFenced) WALRUS_ASSERT(state_ == before);
        if (state_ != before) owner_.reset();
        if (error != ErrorCode::kNone) return;
        WALRUS_ASSERT(!state_.is_unfinished() && state_.epoch <= Transaction::kLastEpoch);
        owner_ = {"", static_cast<std::int64_t>(state_.producer),
                  static_cast<std::int16_t>(state_.epoch)};
        if (receives_response) who = *owner_;
    }

    // Returns true if the request has succeeded.  A failed request must change nothing.
    bool request(const Transactor& who, const auto& rule) {
        const Transaction before = state_;
        if (rule() != ErrorCode::kNone) {
            WALRUS_ASSERT(state_ == before);
            return false;
        }
        expect_owner(who);
        return true;
    }

    void add(const Transactor& who, const Participants& more) {
        const bool begins = !state_.is_unfinished();
        if (!request(who, [&] { return state_.add(who, more, now_ms_); })) return;
        if (begins) ++transaction_;
        groups_.insert(more.groups.begin(), more.groups.end());
    }

    void add_offset(const Transactor& who, const std::string& group, cluster::TopicId partition) {
        const cluster::CursorCommit commit{partition, group, now_ms_, Offset{now_ms_}};
        if (!request(who, [&] { return state_.add_offsets(who, {commit}); })) return;
        WALRUS_ASSERT(groups_.contains(group));
        offsets_.insert_or_assign({group, partition}, commit);
    }

    void end(const Transactor& who, bool commits) {
        const bool decides = state_.state == TransactionState::kOngoing;
        if (!request(who, [&] { return state_.end(who, commits); })) return;
        if (decides && commits) committed_.insert(transaction_);
        WALRUS_ASSERT(committed_.contains(transaction_) == commits);
    }

    void append(const Transactor& who, cluster::TopicId partition) {
        if (!std::cmp_equal(who.producer, state_.producer) ||
            !state_.accepts_batch(partition, static_cast<std::uint16_t>(who.epoch)))
            return;
        expect_owner(who);
        Log& log = logs_[partition];
        log.records.push_back({write(log, 0), Offset{log.end.value - 1}, transaction_});
        WALRUS_ASSERT(log.table.transactions().stable_end(log.end) < log.end);
    }

    // A marker may be written more than once, as it is after a coordinator failover.
    void write_marker(cluster::TopicId partition) {
        if (!state_.is_decided() || !state_.has(partition)) return;
        const bool commits = state_.state == TransactionState::kCommitting;
        write(logs_[partition],
              commits ? ProducerStamp::kCommitMarker : ProducerStamp::kAbortMarker);
        marked_.insert(partition);
    }

    ProducerStamp write(Log& log, std::uint32_t sequence) const {
        const auto epoch = static_cast<std::uint16_t>(state_.epoch | ProducerStamp::kTransactional);
        const ProducerStamp stamp{state_.producer, epoch, sequence};
        log.table.record(stamp, 1, log.end);
        log.end = log.end + 1;
        return stamp;
    }

    void finish() {
        if (!state_.is_decided() || marked_.size() < state_.partitions.size()) return;
        std::vector<cluster::CursorCommit> expected;
        if (committed_.contains(transaction_))
            for (const auto& [key, commit] : offsets_) expected.push_back(commit);
        WALRUS_ASSERT(state_.finish(now_ms_) == expected);
        offsets_.clear();
        groups_.clear();
        marked_.clear();
    }

    void time_out() {
        if (state_.state != TransactionState::kOngoing) return;
        state_.fence();
        owner_.reset();
    }

    void evict() {
        if (state_.is_unfinished()) return;
        state_ = {};
        owner_.reset();
    }

    // Stands for thousands of inits by other producers, which use up the epochs.
    void skip_epochs() {
        constexpr std::uint16_t kLateEpoch = Transaction::kLastEpoch - 2;
        if (state_.producer == 0 || state_.is_unfinished() || state_.epoch >= kLateEpoch) return;
        state_ = {.producer = state_.producer, .epoch = kLateEpoch};
        owner_.reset();
    }

    void check_state(const Transaction& before) const {
        WALRUS_ASSERT(decode_transaction(encode(state_)) == state_);
        WALRUS_ASSERT(state_.epoch < ProducerStamp::kTransactional);
        WALRUS_ASSERT(state_.producer != before.producer || state_.epoch >= before.epoch);
        WALRUS_ASSERT(state_.producer == before.producer || !before.is_unfinished());
        WALRUS_ASSERT(std::ranges::is_sorted(state_.partitions));
        if (before.is_decided() && state_.is_unfinished()) WALRUS_ASSERT(state_ == before);
        if (state_.is_unfinished()) return;
        WALRUS_ASSERT(state_.partitions.empty() && state_.offsets.empty() && !state_.groups);
        for (const Log& log : logs_) WALRUS_ASSERT(log.table.transactions().open.empty());
    }

    Transaction state_;
    std::array<Log, 2> logs_;
    std::array<Transactor, 3> producers_;
    std::optional<Transactor> owner_;
    cluster::ProducerId last_producer_ = 0;
    std::uint64_t now_ms_ = 0;
    std::set<std::uint64_t> committed_;  // The numbers of the committed transactions.

    // The current transaction.
    std::uint64_t transaction_ = 0;
    std::set<std::string> groups_;
    std::map<std::pair<std::string, cluster::TopicId>, cluster::CursorCommit> offsets_;
    std::set<cluster::TopicId> marked_;
};

}  // namespace
}  // namespace walrus::broker

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
    using namespace walrus::broker;
    const std::string_view input(reinterpret_cast<const char*>(data), size);
    if (const auto stored = decode_transaction(input)) WALRUS_ASSERT(encode(*stored) == input);

    Model model;
    for (std::size_t i = 0; i < std::min(size, kMaxOperations); ++i) model.step(data[i]);
    model.check_logs();
    return 0;
}
