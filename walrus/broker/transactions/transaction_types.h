// The values that callers exchange with the TransactionCoordinator.
//
// Error codes are Kafka's, as with consumer groups, because they decide what a client does next.
#pragma once

#include "walrus/broker/groups/group_types.h"
#include "walrus/broker/types.h"

namespace walrus::broker {

// The identity under which a transactional producer sends a request.
struct Transactor {
    std::string name = {};       // The transactional id.
    std::int64_t producer = -1;  // The producer id; -1 before InitProducerId.
    std::int16_t epoch = -1;     // The producer epoch; -1 before InitProducerId.
};

// A TxnOffsetCommit request.
struct TransactionalCommit {
    Transactor who = {};
    std::string group = {};
    std::vector<OffsetCommit> offsets = {};
    bool adds_group = false;
    // Checks the group's member again if the commit had to wait before it is ordered in the group.
    std::function<ErrorCode()> check_member = {};
    std::function<void(ErrorCode)> done = {};
};

struct TransactionDescription {
    Transactor who = {};
    std::string_view state = {};  // Kafka's name of the state, such as "Ongoing".
    std::uint64_t timeout_ms = 0;
    std::optional<std::uint64_t> began_ms = {};  // Set only while the transaction is unfinished.
    std::vector<TopicPartition> partitions = {};
};

// The gauges describe the ids that this broker coordinates.  The counters count what it has done
// since it started.
struct TransactionStats {
    std::uint64_t ids = 0;
    std::uint64_t id_limit = 0;
    std::uint64_t id_bytes = 0;
    std::uint64_t id_limit_bytes = 0;
    std::uint64_t open_transactions = 0;
    std::uint64_t evictions = 0;
    std::uint64_t expirations = 0;
    std::uint64_t rejections = 0;  // Requests for a new id that found no id to evict.
};

}  // namespace walrus::broker
