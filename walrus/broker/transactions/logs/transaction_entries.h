// The entries in which a coordinator log stores transactional ids.  Pure.  The format is in
// walrus/spec/transactions.md.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "walrus/broker/coordinator/coordinator_state.h"
#include "walrus/broker/transactions/transaction.h"

namespace walrus::broker {

inline constexpr std::string_view kTransactionalIdKeys = "x";

// A transaction's serial is this number plus the log offset at which it began.  A transaction that
// began in the metadata has a lower serial.
inline constexpr std::uint64_t kFirstLoggedSerial = std::uint64_t{1} << 62;

struct LoggedTransaction {
    Transaction transaction = {};
    cluster::Index changed = 0;   // The coordinator's applied index at the last change.
    cluster::Index recovery = 0;  // The version of kRecoveryNote at that time.

    bool operator==(const LoggedTransaction&) const = default;
};

// Returns a producer id that names its coordinator log.  `unique` comes from the metadata.
cluster::ProducerId logged_producer_id(cluster::ProducerId unique, std::uint32_t log);
// Returns nothing if the producer id does not come from logged_producer_id().
std::optional<std::uint32_t> log_in_producer_id(cluster::ProducerId producer);

std::string transactional_id_key(std::string_view name);
std::string transactional_producer_key(cluster::ProducerId producer);
// Returns the size of the two entries of an id without an unfinished transaction.
std::uint64_t logged_id_bytes(std::string_view name);

std::string encode(const LoggedTransaction& logged);
// Returns an id without a producer if `value` is empty or malformed.
LoggedTransaction decode_logged_transaction(std::string_view value);

// Replaces the id's state.  `old_producer` is the producer id that the log has for it, or 0.  An
// empty `value` and a `producer` of 0 delete the id.
void put_transactional_id(CoordinatorState& log, const std::string& name,
                          cluster::ProducerId old_producer, cluster::ProducerId producer,
                          std::string value);

}  // namespace walrus::broker
