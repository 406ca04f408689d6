// LoggedTransactions: coordinates the transactional ids of the coordinator logs that this broker
// leads.  The protocol and its invariants are in walrus/spec/transactions.md.
#pragma once

#include <array>
#include <cstdint>
#include <deque>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "walrus/broker/call_codec.h"
#include "walrus/broker/cancel_scope.h"
#include "walrus/broker/core.h"
#include "walrus/broker/transactions/check_queue.h"
#include "walrus/broker/transactions/commit_hold.h"
#include "walrus/broker/transactions/logs/logged_ids.h"
#include "walrus/broker/transactions/logs/transaction_entries.h"
#include "walrus/broker/transactions/logs/transaction_mover.h"
#include "walrus/broker/transactions/transaction_request.h"
#include "walrus/net/seldom.h"

namespace walrus::broker {

// Used on the main loop, once the cluster has coordinator logs.  `core` must outlive it.
class LoggedTransactions {
public:
    explicit LoggedTransactions(MainCore& core);

    // Applies the request's rule in the next batch of the id's log, and responds when the batch is
    // durable.  kNotCoordinator: this broker does not lead the log, or the outcome is unknown.
    void submit(const std::string& name, TransactionRequest request);
    // Changes the log's hold as the call says, and reports the commits after a round of the log.
    void hold_commits(const CommitHoldCall& call,
                      std::function<void(const CommitHoldAnswer&)> done);

    // These find nothing in a log that this broker has not loaded.
    LoggedTransaction find(const std::string& name) const;
    std::string_view name_of(cluster::ProducerId producer) const;
    // Returns up to `limit` ids that follow `after`, ordered by their log and then by their name.
    std::vector<std::string> names_after(std::string_view after, std::size_t limit,
                                         bool only_unfinished) const;
    // Returns true if names_after() knows all ids of the logs that this broker leads.
    bool knows_all_ids() const;
    void add_to(TransactionStats& stats) const;

    // --- CoordinatorHooks ---
    void entry_changed(std::uint32_t log, std::string_view key, int growth);
    void loaded(std::uint32_t log);
    void unloaded(std::uint32_t log);
    // Fails the requests that wait for markers or for the end of a hold.
    void close();

private:
    // A request, and what the last run of its rule has found.
    struct Job {
        enum class Outcome : std::uint8_t { kApplied, kHeld, kNeedsProducer };

        std::string name;
        std::uint32_t log = 0;
        TransactionRequest request;
        cluster::ProducerId fresh = 0;
        bool was_held = false;
        Outcome outcome = Outcome::kApplied;
        ErrorCode error = ErrorCode::kNone;
        Transaction after = {};
        cluster::ProducerId former_producer = 0;
        bool has_new_entries = false;  // The log did not have the id with this producer id.
    };
    using SharedJob = std::shared_ptr<Job>;

    struct Unfinished {
        enum class Stage : std::uint8_t {
            kOpen,
            kSendingMarkers,
            kMarked,  // All markers are stored.  The id's next batch finishes the transaction.
        };

        std::uint64_t serial = 0;
        std::uint64_t deadline_ms = 0;  // When the transaction times out, by the loop's clock.
        Stage stage = Stage::kOpen;
        bool commits = false;
        std::size_t markers_left = 0;
        std::vector<SharedJob> waiters = {};  // They wait for the markers, oldest first.
    };
    struct Marked {
        std::string name;
        std::uint64_t serial = 0;
        std::uint64_t due_ms = 0;  // A batch finishes it then, unless a request has done so.
    };
    struct Log {
        std::map<std::string, Unfinished, std::less<>> unfinished;
        bool has_found_all = false;  // `unfinished` is complete.
        // An unclean seal may have lost changes of the transactions up to this serial.
        std::uint64_t lost_serial = 0;
        std::uint64_t commit_stamp = 0;  // No commit was decided from this offset on.
        CommitHold hold;
        std::vector<SharedJob> held;
        CancelScope scope;  // unloaded() restarts it.
    };

    // --- requests ---
    void run(const SharedJob& job);
    // Is the job's operation on the log.
    void apply(Job& job, CoordinatorState& state);
    void on_stored(const SharedJob& job, const Status& status);
    void allocate_producer(const SharedJob& job);
    // Returns false at the memory limit for a new id, and a quarter above it for an existing one.
    bool has_memory(const std::string& name, bool is_new);
    // Resumes the commits that a hold has delayed, unless the hold still lasts.
    void release_commits(Log& log);

    // --- the state of an id ---
    // Returns the id's state in the metadata, for an id that its log does not have.
    LoggedTransaction unmoved(const std::string& name) const;
    // Returns true for an open transaction whose records or additions may have been lost.
    bool is_damaged(const Log& log, const LoggedTransaction& logged) const;
    // Finishes the transaction if all its markers are stored.
    void finish_if_marked(const Log& log, const std::string& name, Transaction& transaction) const;

    // --- unfinished transactions ---
    // Examines one slice of a newly loaded log, and schedules the next slice.
    void find_unfinished(std::uint32_t number, const std::string& first_key);
    void take_over(std::uint32_t number, const std::string& name, const LoggedTransaction& logged);
    // Starts whatever the id's durable state needs.  Returns null if its transaction is finished.
    Unfinished* follow(std::uint32_t number, const std::string& name,
                       const Transaction& transaction);
    void start_markers(std::uint32_t number, const std::string& name, const Transaction& decided);
    void on_markers(std::uint32_t number, const std::string& name, std::size_t count);
    // Stores the end of the marked transactions that no request has finished.
    void finish_marked();
    void finish_soon(const std::string& name, std::uint64_t serial);
    void tick();
    void check_memory();
    // Aborts the id's transaction if it has timed out, and responds to overdue requests.
    void check_timeouts(const std::string& name);

    MainCore& core_;
    std::array<Log, cluster::kCoordinatorLogs + 1> logs_;  // By number.
    CheckQueue checks_;
    std::deque<Marked> marked_;  // The oldest first.  finish_marked() is scheduled if there is any.
    TransactionMover mover_;
    LoggedIds ids_;
    // The memory of the metadata and of this broker's logs, as of the last tick.
    std::uint64_t used_bytes_ = 0;
    std::uint64_t limit_bytes_ = UINT64_MAX;
    bool is_ticking_ = false;
    net::Seldom log_limiter_;
};

}  // namespace walrus::broker
