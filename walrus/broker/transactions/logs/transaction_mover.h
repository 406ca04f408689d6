// TransactionMover: moves transactional ids from the metadata into the coordinator logs.
//
// No request waits for it, because any change of an id copies the id first.  An id leaves the
// metadata only when the transaction that it had there has finished, because the groups' logs take
// that transaction's offsets from the metadata.  See walrus/spec/coordinators.md.
#pragma once

#include <array>
#include <cstdint>
#include <string>
#include <vector>

#include "walrus/broker/cancel_scope.h"
#include "walrus/broker/core.h"

namespace walrus::broker {

// Used on the main loop.  `core` and `transactions` must outlive it.
class TransactionMover {
public:
    TransactionMover(MainCore& core, LoggedTransactions& transactions)
        : core_(core), transactions_(transactions) {}

    // Moves the ids of a log that this broker has loaded, until stop().
    void start(std::uint32_t log) { move_after(log, "", false); }
    void stop(std::uint32_t log);
    // Returns true if the log has every id of its own that the metadata has.
    bool has_copied_all(std::uint32_t log) const { return logs_.at(log).has_copied_all; }
    // Deletes the entry through which brokers find the log of a producer id from the metadata.
    void forget_producer(cluster::ProducerId producer);

private:
    struct Log {
        bool has_copied_all = false;
        CancelScope scope;
    };
    struct Slice;

    // Copies the next slice of ids.  `has_leftovers`: an earlier slice has left ids behind.
    void move_after(std::uint32_t log, const std::string& after, bool has_leftovers);
    // Deletes the copied ids of the slice from the metadata, and continues with the next slice.
    void delete_copied(std::uint32_t log, const Slice& slice);
    void delete_producers();

    MainCore& core_;
    LoggedTransactions& transactions_;
    std::array<Log, cluster::kCoordinatorLogs + 1> logs_;  // By number.
    std::vector<cluster::ProducerId> forgotten_;
    bool is_deleting_producers_ = false;
};

}  // namespace walrus::broker
