// A request for a transactional id, as its coordinator runs it in a log or in the metadata.
#pragma once

#include <cstdint>
#include <functional>
#include <string>
#include <vector>

#include "walrus/broker/transactions/pending_offsets.h"
#include "walrus/broker/transactions/transaction.h"
#include "walrus/net/seldom.h"

namespace walrus::broker {

inline constexpr std::uint64_t kCoordinatorTickMs = 250;
// A request waits at most this long for the markers of a decided transaction.
inline constexpr std::uint64_t kMarkersMs = 1'000;
// Unfinished transactions that are loaded, checked or polled in one event-loop iteration.
inline constexpr std::size_t kSliceTransactions = 256;

// Receives the producer id and epoch that the transactional id has after the request.
using TransactorCallback = std::function<void(ErrorCode, const Transactor&)>;

struct TransactionRequest {
    // Changes the state and returns the response.  It can run several times.  `fresh` is a new
    // producer id if the request takes one and the state needs one.
    std::function<ErrorCode(Transaction&, cluster::ProducerId fresh)> rule =
        [](Transaction&, cluster::ProducerId) { return ErrorCode::kNone; };
    TransactorCallback done = [](ErrorCode, const Transactor&) {};
    bool takes_producer = false;
    bool commits = false;
    bool adds = false;           // It can make the transaction too large.
    bool awaits_markers = true;  // If the transaction is decided, the response waits for them.
    std::uint64_t arrived_ms = 0;

    // Only the metadata needs these two.
    std::vector<PendingOffsets::Key> offsets = {};  // The offsets that the request adds.
    bool is_accepted = false;  // It has succeeded, and its response waits for the markers.
};

inline Transactor transactor_of(const std::string& name, const Transaction& transaction) {
    return {name, static_cast<std::int64_t>(transaction.producer),
            static_cast<std::int16_t>(transaction.epoch)};
}

// Aborts an open transaction that has timed out, and logs that if `log_limiter` allows it.
void abort_for_timeout(const std::string& name, Transaction& transaction, net::Seldom& log_limiter,
                       std::uint64_t now_ms);
// Returns the log line for an abort at the request of an admin client.
std::string describe_forced_abort(const std::string& name, cluster::ProducerId producer);

}  // namespace walrus::broker
