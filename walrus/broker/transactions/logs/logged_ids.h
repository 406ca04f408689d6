// LoggedIds: counts the transactional ids in the coordinator logs that this broker leads, and
// deletes those that expire or must be evicted.  It holds 16 bytes per id.
#pragma once

#include <array>
#include <cstdint>
#include <deque>
#include <functional>
#include <queue>
#include <string>
#include <string_view>

#include "walrus/broker/core.h"
#include "walrus/broker/transactions/transaction.h"
#include "walrus/broker/transactions/transactional_ids.h"
#include "walrus/net/seldom.h"

namespace walrus::broker {

// Used on the main loop.  `core` must outlive it.
class LoggedIds {
public:
    // `on_removed` receives the producer id of each deleted id.
    LoggedIds(MainCore& core, std::function<void(cluster::ProducerId)> on_removed);

    // Counts a new id if `growth` is 1, and a deleted one if it is -1.
    void entry_changed(std::uint32_t log, std::string_view name, int growth);
    // Makes an id a candidate for removal.  It must be called for each producer id of a log.
    void enlist(std::uint32_t log, const Transaction& transaction);
    void unloaded(std::uint32_t log) { logs_.at(log) = {}; }

    // Returns false if the new id `name` must be rejected, because all ids are in use.  Otherwise
    // it starts the evictions that the id needs.
    bool make_space(const std::string& name);
    // Starts to delete one slice of ids that have expired or exceed a limit, least recently used
    // first.  The next slice follows when that one is stored.
    void remove_due() { remove_slice(false); }
    // Adds the numbers of ids and of removals.
    void add_to(TransactionStats& stats) const;

private:
    using Candidate = TransactionalIds::Candidate;
    struct Log {
        IdUsage stored = {};
        IdUsage removing = {};  // The part of `stored` whose deletion is in flight.
        std::priority_queue<Candidate, std::deque<Candidate>, std::greater<>> oldest_first = {};
    };

    // Returns the ids that are not being deleted.
    IdUsage usage() const;
    // Returns the log with the least recently used candidate, or 0 if there is none.
    std::uint32_t oldest_log() const;
    void remove_slice(bool needs_space);
    // Deletes the id unless a request uses it first.
    void remove(std::uint32_t log, const std::string& name, const Transaction& idle,
                bool is_expired);

    MainCore& core_;
    const IdLimits limits_;
    const std::function<void(cluster::ProducerId)> on_removed_;
    std::array<Log, cluster::kCoordinatorLogs + 1> logs_;  // By number.
    std::size_t running_removals_ = 0;
    TransactionStats counters_;
    net::Seldom log_limiter_;
};

}  // namespace walrus::broker
