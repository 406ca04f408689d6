// TransactionCoordinator: commits records in several partitions and offsets of consumer groups
// atomically.  The protocol and its invariants are in walrus/spec/transactions.md.
//
// This class turns requests into rules, and LoggedTransactions runs them in the coordinator logs.
//
// Until the cluster has those logs, the controller is the coordinator, with the private part of
// this class.  It decides each request with a command of the metadata log (cluster::Settle) that
// names its coordinator epoch, so a replaced coordinator decides nothing.  When the outcome of a
// command is unknown, it begins a new epoch, which fences that command.
#pragma once

#include <list>
#include <map>
#include <memory>
#include <set>

#include "walrus/broker/cancel_scope.h"
#include "walrus/broker/transactions/check_queue.h"
#include "walrus/broker/transactions/commit_hold.h"
#include "walrus/broker/transactions/open_transaction_index.h"
#include "walrus/broker/transactions/pending_offsets.h"
#include "walrus/broker/transactions/transaction.h"
#include "walrus/broker/transactions/transaction_request.h"
#include "walrus/broker/transactions/transactional_ids.h"
#include "walrus/net/seldom.h"

namespace walrus::broker {

struct LoggedTransaction;
struct MainCore;

// Used on the event loop.  `core` must outlive it.  The requests of one transactional id take
// effect in order, and are durable when their callback reports success.
class TransactionCoordinator {
public:
    using Done = TransactorCallback;
    using Places = std::set<std::pair<std::string, std::int32_t>>;  // Topics and partitions.
    using Stamped = std::function<void(ErrorCode, std::uint64_t stamp)>;

    explicit TransactionCoordinator(MainCore& core);

    // Starts over after this broker became the controller, ceased to be it, or was closed, and
    // after the handover to the logs.  Requests that wait for the metadata get a retriable error.
    void reset();
    // Returns kNone if this broker coordinates the id, and otherwise the error for a client.
    ErrorCode ownership(const std::string& name) const;

    // --- producers ---

    // Fences the id's previous producer and aborts its open transaction.
    void init(const Transactor& who, std::int64_t timeout_ms, Done done);
    // Begins a transaction unless one is open, and allows it to write to these partitions.
    void add(const Transactor& who, const std::vector<TopicPartition>& places, Done done);
    // Begins a transaction unless one is open, and allows it to commit offsets of this group.
    void add_group(const Transactor& who, const std::string& group, Done done);
    // Adds offsets that take effect when the open transaction commits.  kInvalidTxnState: no
    // transaction is open, or the group was not added to it.  `adds_group` does add_group() first.
    void add_offsets(const Transactor& who, const std::string& group,
                     const std::vector<OffsetCommit>& offsets, Done done, bool adds_group = false);
    // Takes the place of add_offsets() once the groups are in coordinator logs, which hold the
    // offsets.  `done` receives the transaction's serial.
    void join_group(const Transactor& who, const std::string& group, bool adds_group, Stamped done);
    // Commits or aborts the open transaction.
    void end(const Transactor& who, bool commits, Done done);

    // --- transaction.version 2 (KIP-890) ---

    // Like end(), but `done` receives a new producer epoch for the next transaction.
    void end_epoch(const Transactor& who, bool commits, Done done);
    // Like add(), for a broker that has received a producer's first batches for these partitions.
    // Coordinator logs get a TransactionStateCall instead.
    void add_for_producer(cluster::ProducerId producer, std::uint16_t epoch,
                          std::vector<cluster::TopicId> partitions, Done done);

    // --- the offset store ---

    // Returns true while this broker is the coordinator but does not know the pending offsets yet.
    bool is_loading() const { return is_coordinator() && stage_ == Stage::kLoading; }
    // Calls `done` when loading ends.  kNotLeader: loading was interrupted.
    void when_loaded(StatusCallback done) { load_waiters_.push_back(std::move(done)); }
    const PendingOffsets& pending_offsets() const { return pending_; }
    // Removes the pending offsets of these groups and partitions from their transactions, and
    // stores `commits` with the last removal.  kNotLeader: the coordinator has changed.  kTimeout:
    // the outcome is unknown.
    void supersede_offsets(std::set<PendingOffsets::Key> keys,
                           std::vector<cluster::CursorCommit> commits, StatusCallback done);
    // Returns the partitions in which a transaction may still change the group's offsets, or
    // nothing while that is unknown.
    std::optional<Places> unstable(const std::string& group) const;

    // --- administration ---

    // On the controller, delays all commits of the cluster for `hold_ms` from now, so that a backup
    // sees only whole transactions.  0 ends the delay, and no value leaves it unchanged.
    void hold_commits(std::optional<std::uint64_t> hold_ms,
                      std::function<void(const CommitActivity&)> done, bool lists_commits = false);
    // Delays commits for `hold_ms` from now, independently of hold_commits(), so that the frequent
    // cuts of a standby never end the hold of a backup.  0 ends the delay.
    void hold_commits_briefly(std::uint64_t hold_ms);
    TransactionStats stats() const;
    // Aborts the open transactions whose records an unclean seal has aborted in this partition, so
    // that their producers cannot commit.
    void partition_changed(const cluster::Topic& partition);

    // Aborts the producer's open transaction in a partition that this broker leads; see
    // force_abort().  The name in `who` is ignored.
    void abort_in_partition(const Transactor& who, const TopicPartition& place,
                            std::function<void(ErrorCode)> done);
    // Returns up to `limit` ids of this broker that follow `after` in a fixed order.  With
    // `only_unfinished`, it may skip the ids that have no unfinished transaction.
    std::vector<std::string> names_after(std::string_view after, std::size_t limit,
                                         bool only_unfinished = false) const;
    // Returns false while names_after() lacks ids that this broker is still loading.
    bool knows_all_ids() const;
    // These two find only the ids that this broker coordinates.
    std::optional<TransactionDescription> describe(const std::string& name) const;
    // Returns the transactional id of a producer id, or "" if there is none.
    std::string_view name_of(std::int64_t producer) const;

private:
    // kUnused: the cluster has never had a transactional id, so no epoch was claimed.
    enum class Stage : std::uint8_t { kLoading, kUnused, kRunning };
    enum class StoreResult : std::uint8_t { kStored, kConflict, kNoSpace, kTooLarge };

    using Request = TransactionRequest;
    // A transactional id with an unfinished transaction or with requests.
    struct Active {
        Transaction stored = {};
        cluster::Index version = 0;  // The version of the metadata entry that `stored` reflects.
        std::list<Request> requests = {};
        bool is_busy = false;  // It waits for a command, for markers or for an eviction.
        std::size_t markers_left = 0;
        std::uint64_t deadline_ms = 0;  // When the open transaction times out, by the loop's clock.
    };

    // Returns true if this broker coordinates in the metadata.
    bool is_coordinator() const;
    // Returns the id's durable state, from its log or from the metadata.
    LoggedTransaction find(const std::string& name) const;
    // Fences earlier coordinators, and then loads the unfinished transactions.
    void claim_epoch();
    // Loads one slice of the OpenTransactionIndex, and schedules the next slice.
    void load_open_transactions(const std::string& after);
    // Counts one slice of all ids, and schedules the next slice.  Without a complete index, this is
    // also how the unfinished transactions are found.
    void load_ids();
    // Takes over an unfinished transaction of an earlier coordinator.
    void load_transaction(const std::string& name);
    // Ends the loading stage and resumes everything that has waited for it.
    void finish_loading(Stage stage);

    // Returns the id's entry in `active_`, which is created from the metadata if necessary.
    Active& activate(const std::string& name);
    // Reads the id's state again if the metadata has another version of it.
    void refresh(const std::string& name, Active& active);
    // Replaces the cached state, and updates the deadline, the counts and the pending offsets.
    void set_stored(const std::string& name, Active& active, Transaction stored);
    // Records the offsets of `stored` and of the id's queued requests as pending.
    void index_offsets(const std::string& name, const Transaction& stored);

    // Passes the request to the id's log, or queues it behind the id's earlier requests.
    void submit(const std::string& name, Request request);
    // Submits a request that adds partitions or groups to the transaction.
    void add_participants(const Transactor& who, Participants more, Done done);
    // Starts the id's next step unless one is in flight.  Deactivates an id with nothing to do.
    void advance(const std::string& name);
    // Resumes the commits that hold_commits() has delayed, unless the hold still lasts.
    void release_commits();
    // Obtains a producer id for the first request, after waiting for space if the id is new.
    void allocate_producer(const std::string& name);
    // Applies the first request's rule and stores the result.
    void run(const std::string& name, cluster::ProducerId fresh);
    // Responds to the first request and continues with the next.
    void respond(const std::string& name, ErrorCode error);
    // Stores the id's next state, together with the entries and offsets in `command`.
    void store(const std::string& name, Transaction next, cluster::Settle command,
               std::function<void(StoreResult)> then);

    // Sends the markers of a decided transaction to its partitions.
    void start_markers(const std::string& name, Active& active);
    // Counts markers, and finishes the transaction after the last one.
    void on_markers(const std::string& name, std::size_t count);
    // Stores the end of a transaction that has all its markers, and applies its offsets.
    void finish(const std::string& name);

    // Periodically checks timeouts and expiration for as long as this epoch lasts.  One call
    // examines a bounded number of ids.
    void tick();
    // Rereads the next slice of active ids in turn, because any broker can store a forced abort.
    void poll_metadata();
    // Schedules the id's next check_timeouts(), if it needs one, for `earliest_ms` or later.
    void schedule_check(const std::string& name, std::uint64_t earliest_ms = 0);
    // Aborts the id's transaction if it has timed out, and responds to overdue requests.
    void check_timeouts(const std::string& name);
    // Schedules remove_ids() if ids must expire or be evicted and no removal is in flight.
    void start_removal();
    // Deletes one slice of expired or evicted ids from the metadata.
    void remove_ids();
    // Accounts for a slice, and resumes the requests that have waited for space.
    void end_removal(const std::vector<TransactionalIds::Removal>& removals, bool was_applied);

    MainCore& core_;
    Stage stage_ = Stage::kLoading;
    cluster::Index epoch_ = 0;        // The version of kTransactionReignNote.
    cluster::Index last_commit_ = 0;  // The index of the command that decided the last commit.
    CommitHold hold_;
    std::set<std::string> held_;  // The ids whose commit waits for the hold.
    std::map<std::string, Active> active_;
    std::uint64_t committing_ = 0;  // The number of active ids in the state kCommitting.
    CheckQueue checks_;
    std::string last_polled_;
    OpenTransactionIndex open_index_;
    PendingOffsets pending_;
    TransactionalIds ids_;
    bool is_removing_ = false;
    std::vector<std::string> space_waiters_;
    std::vector<StatusCallback> load_waiters_;
    TransactionStats counters_;
    net::Seldom log_limiter_;
    CancelScope scope_;  // reset() restarts it.
};

}  // namespace walrus::broker
