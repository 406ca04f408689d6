// The names of what brokers keep as notes of the metadata (cluster/metadata/command.h).
#pragma once

#include <cstdint>
#include <string>
#include <string_view>

namespace walrus::broker {

// What clients are told as the cluster's id; without it that is the number of the cluster.
inline constexpr const char* kClusterIdNote = "cluster/id";

// The image of a group (broker/groups/group_image.h).
inline constexpr std::string_view kGroupNotes = "group/";
inline std::string group_note(std::string_view group) {
    return std::string(kGroupNotes).append(group);
}

// A part of a large group's metadata (broker/groups/kept_groups.h).
inline constexpr std::string_view kGroupChunkNotes = "group-chunk/";
// An unfinished operation on a group (broker/groups/group_operations.h).  These entries do not use
// the budget of the groups, so that a group can be deleted when that budget is exhausted.
inline constexpr std::string_view kGroupOperationNotes = "cluster/group-operation/";
inline constexpr std::string_view kGroupOperationChunkNotes = "cluster/group-operation-chunk/";

// A transactional id and what it is doing (broker/transactions/transaction.h).
inline constexpr std::string_view kTransactionNotes = "transaction/";
inline std::string transaction_note(std::string_view name) {
    return std::string(kTransactionNotes).append(name);
}

// The transactional id that has this producer id.
inline std::string producer_note(std::uint64_t producer) {
    return "producer/" + std::to_string(producer);
}

// Exists while the transactional id has an unfinished transaction (open_transaction_index.h).
inline constexpr std::string_view kOpenTransactionNotes = "transaction-open/";
inline std::string open_transaction_note(std::string_view name) {
    return std::string(kOpenTransactionNotes).append(name);
}
// Exists once every unfinished transaction has such a note.
inline constexpr const char* kOpenTransactionsIndexedNote = "cluster/transactions/indexed";

// Written by each node that begins to coordinate transactions; its version fences the one before.
inline constexpr const char* kTransactionReignNote = "cluster/transactions";

// Written by each recovery from survivors.  The transactions that were open then must be aborted.
inline constexpr const char* kRecoveryNote = "cluster/transactions/recovered";

// Users, ACLs and quotas (spec/access.md).
inline constexpr const char* kAccessNote = "cluster/access";
inline constexpr const char* kAccessPageNotes = "cluster/access/";

// What a node advertises at its further listeners: a line "NAME HOST:PORT" for each.
inline std::string listeners_note(std::int32_t node) {
    return "listeners/" + std::to_string(node);
}

// What was set for a broker or a group (node/kafka/kept_configs.h); `type` is Kafka's number.
inline std::string configs_note(int type, std::string_view name) {
    return "configs/" + std::to_string(type) + "/" + std::string(name);
}

}  // namespace walrus::broker
