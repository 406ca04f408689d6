// The entries in which a coordinator log stores consumer groups, and the operations on them.  Pure.
// The format and the rules are in walrus/spec/consumer_groups.md.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "walrus/broker/coordinator/coordinator_state.h"
#include "walrus/broker/types.h"
#include "walrus/cluster/metadata/types.h"

namespace walrus::broker {

// The first byte of a key.
enum class GroupEntryKind : char {
    kImage = 'g',
    kOffset = 'o',
    kPending = 'p',
    kTransaction = 't'
};

// This key exists once the log has the offsets that transactions held in the metadata.
inline constexpr const char* kPendingImportedKey = "m";

// Names one transaction of a producer.
struct TransactionSerial {
    cluster::ProducerId producer = 0;
    std::uint64_t began = 0;  // It is Transaction::serial.

    bool operator==(const TransactionSerial&) const = default;
};

struct PartitionOffset {
    cluster::TopicId partition = 0;
    CommittedOffset committed = {};
};

// Returns what all keys of this kind and group begin with.  Prefixes sort like their groups.
std::string group_prefix(GroupEntryKind kind, std::string_view group);
// Returns the prefix of a key of any kind, or "" if the key belongs to no consumer group.
std::string_view group_prefix_of(std::string_view key);
std::string group_of(std::string_view prefix);
// Returns the key of the partition's entry, or the prefix of its pending offsets.
std::string partition_key(std::string_view prefix, cluster::TopicId partition);
// Requires the key of an offset or of a pending offset.
cluster::TopicId partition_of(std::string_view key);
// Requires the key of a pending offset or of a transaction.
TransactionSerial transaction_of_key(std::string_view key);

std::string encode_offset(const CommittedOffset& committed);
CommittedOffset decode_offset(std::string_view value);

// --- operations ---

// Stores the offsets, and keeps the pending offsets.
void import_offsets(CoordinatorState& log, std::string_view group,
                    std::span<const PartitionOffset> offsets);
// Stores the offsets that were committed after those that the log has.  They get the commit time
// `wall_ms`, so that they do not expire before the group's members return.
void refill_offsets(CoordinatorState& log, std::string_view group,
                    std::span<const PartitionOffset> offsets, std::uint64_t wall_ms);
// Stores the offsets, and discards the pending offsets of their partitions.
void commit_offsets(CoordinatorState& log, std::string_view group,
                    std::span<const PartitionOffset> offsets);
// Deletes the offsets and the pending offsets of these partitions.
void delete_offsets(CoordinatorState& log, std::string_view group,
                    std::span<const cluster::TopicId> partitions);
// Deletes the offsets that are unchanged and have no pending offset.  Returns their number.
std::size_t delete_expired_offsets(CoordinatorState& log, std::string_view group,
                                   std::span<const PartitionOffset> offsets);
void delete_group(CoordinatorState& log, std::string_view group);

// Stores offsets that take effect when the transaction commits.  Without an `order`, each comes
// after all pending offsets of its partition.
void add_pending_offsets(CoordinatorState& log, std::string_view group,
                         const TransactionSerial& transaction,
                         std::span<const PartitionOffset> offsets,
                         std::optional<std::uint64_t> order = {});
// Removes the transaction's pending offsets.  A commit stores them, discards the earlier pending
// offsets of their partitions, and returns them.  A repetition has no effect.
std::vector<PartitionOffset> end_pending_offsets(CoordinatorState& log, std::string_view group,
                                                 const TransactionSerial& transaction,
                                                 bool commits);

// An empty `image` deletes the group's metadata.
void replace_image(CoordinatorState& log, std::string_view group, std::string image);
void append_to_image(CoordinatorState& log, std::string_view group, std::string bytes);

// --- reading the committed state ---

// Returns true if the transaction has added offsets to the group, and has stored no marker.
bool has_pending_transaction(const CoordinatorState& log, std::string_view group,
                             const TransactionSerial& transaction);
std::string read_image(const CoordinatorState& log, std::string_view group);
// Returns the lowest committed or pending offset in each of these ascending partitions that has
// one.  An offset that names no record counts as 0.
std::map<cluster::TopicId, Offset> slowest_offsets(const CoordinatorState& log,
                                                   std::span<const cluster::TopicId> partitions);
// Returns the position that a committed offset protects from walrus.reclaim.read.
inline Offset protected_position(Offset committed) {
    return client_offset(committed) < 0 ? Offset() : committed;
}

}  // namespace walrus::broker
