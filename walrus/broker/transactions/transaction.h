// Transaction: what is kept of a transactional id, and the rules by which that changes.  Pure.
//
//   kEmpty -add-> kOngoing -end-> kCommitting -markers are written-> kCommitted -add-> kOngoing ...
//                          -end, init, time-> kAborting   ->   kAborted
#pragma once

#include <set>

#include "walrus/broker/transactions/transaction_types.h"
#include "walrus/cluster/metadata/cluster_state.h"
#include "walrus/cluster/metadata/command.h"

namespace walrus::member {
class PartitionHost;
}  // namespace walrus::member

namespace walrus::broker {

enum class TransactionState : std::uint8_t {
    kEmpty,
    kOngoing,
    kCommitting,
    kAborting,
    kCommitted,
    kAborted
};
constexpr TransactionState last_of(TransactionState) {
    return TransactionState::kAborted;
}
std::string_view transaction_state_name(TransactionState state);

// What AddPartitionsToTxn and AddOffsetsToTxn add to a transaction.
struct Participants {
    std::vector<cluster::TopicId> partitions = {};
    std::vector<std::string> groups = {};

    bool operator==(const Participants&) const = default;
};

// What the transaction coordinators report to a backup or a cut.
struct CommitActivity {
    // kConcurrentTransactions: a commit is in progress.  kCoordinatorNotAvailable: see
    // `missing_logs`.  kNotCoordinator: the broker that was asked is not the controller.
    ErrorCode error = ErrorCode::kNone;
    std::uint64_t stamp = 0;  // No transaction has committed between two results with equal stamps.
    std::vector<Participants> committing = {};  // The commits in progress, if they were requested.
    std::set<std::uint32_t> missing_logs = {};  // The other fields leave these logs out.
};

struct Transaction {
    // The one above it is kept for fencing.
    static constexpr std::uint16_t kLastEpoch = 32'766;

    cluster::ProducerId producer = 0;  // 0: the name is not known.
    std::uint16_t epoch = 0;
    // What the producer was when it asked for the present epoch: it may ask again.  0: another did.
    cluster::ProducerId asked_as = 0;
    std::uint16_t asked_with = 0;
    TransactionState state = TransactionState::kEmpty;
    std::uint64_t timeout_ms = 0;
    // Wall-clock time at which the unfinished transaction began.  Without an unfinished transaction
    // it is the time of the last init() or finish(), from which the id's expiration is counted.
    std::uint64_t began_ms = 0;
    std::vector<cluster::TopicId> partitions = {};  // Ascending.
    // The pending offsets, ascending by group and partition.  The `generation` of each is the
    // metadata index at which the coordinator accepted it, or 0 if an earlier release did.
    std::vector<cluster::CursorCommit> offsets = {};
    // The consumer groups that were added, ascending.  Not set for a transaction that began before
    // cluster version 2, which accepts offsets of any group.
    std::optional<std::vector<std::string>> groups = {};
    // It tells an unfinished transaction from all others of its producer.  Only a coordinator log
    // stores it, and encode() leaves it out.
    std::uint64_t serial = 0;

    bool is_decided() const {
        return state == TransactionState::kCommitting || state == TransactionState::kAborting;
    }
    bool is_unfinished() const { return state == TransactionState::kOngoing || is_decided(); }
    bool has(cluster::TopicId partition) const;
    // Returns the partitions and the groups that need a marker.
    Participants participants() const;
    // Returns the time until the unfinished transaction times out.
    std::uint64_t time_left_ms(std::uint64_t wall_ms) const;
    // Returns true if the partition may append a transactional batch with this producer epoch.
    bool accepts_batch(cluster::TopicId partition, std::uint16_t batch_epoch) const {
        return state == TransactionState::kOngoing && batch_epoch == epoch && has(partition);
    }

    // init() has to be given a `fresh` producer id.
    bool needs_producer() const { return producer == 0 || epoch >= kLastEpoch; }
    // The next five methods implement the TransactionCoordinator methods of the same names.
    // kConcurrentTransactions: the request must be repeated after finish().
    ErrorCode init(const Transactor& who, std::uint64_t new_timeout_ms, cluster::ProducerId fresh,
                   std::uint64_t wall_ms);
    ErrorCode add(const Transactor& who, const Participants& more, std::uint64_t wall_ms);
    ErrorCode add_offsets(const Transactor& who, const std::vector<cluster::CursorCommit>& more);
    ErrorCode join_group(const Transactor& who, const std::string& group);
    ErrorCode end(const Transactor& who, bool commits);
    // Like end(), but also bumps the epoch, so that no delayed request reaches the next
    // transaction. An abort succeeds even if no transaction is open.
    ErrorCode end_epoch(const Transactor& who, bool commits);
    // Replaces a producer id whose last epoch `who` has ended with end_epoch().
    ErrorCode renew(const Transactor& who, cluster::ProducerId fresh);
    // Like fence(), but the producer can continue after it has aborted with end_epoch().
    void time_out();
    // Aborts what is ongoing, and its producer cannot go on.
    void fence();
    // Every partition has its marker.  Returns the offsets that count from now on.
    std::vector<cluster::CursorCommit> finish(std::uint64_t wall_ms);

    bool operator==(const Transaction&) const = default;

private:
    ErrorCode check(const Transactor& who) const;
    // Moves to the next epoch, which the producer of the current epoch may claim.
    void bump_epoch();
};

std::string encode(const Transaction& transaction);
// Returns nothing if the bytes are not exactly one transaction in a known format.
std::optional<Transaction> decode_transaction(std::string_view bytes);
// As the metadata has it; without a producer when it has none.
Transaction find_transaction(const cluster::ClusterState& state, std::string_view name);
// Returns the producer's transaction without its offsets and groups, and with no partition except
// `partition`.  The cost does not grow with the transaction, so it suits every batch and marker.
Transaction transaction_of(const member::PartitionHost& host, cluster::ProducerId producer,
                           cluster::TopicId partition = 0);
// Does the same for the bytes of a transaction.
Transaction decode_for_partition(std::string_view bytes, cluster::TopicId partition);

}  // namespace walrus::broker
