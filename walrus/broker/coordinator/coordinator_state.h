// CoordinatorState: the keys and values of one coordinator log, and the records that store them.
// Pure.  The format is in walrus/spec/coordinators.md.
#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <ranges>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "walrus/base/result.h"
#include "walrus/base/strong.h"

namespace walrus::broker {

// The changes of one round, which are atomic.
struct CoordinatorBatch {
    // The batch is void at any other offset, because its author has then missed a batch.
    Offset offset = {};
    // Replaying from this offset up to this batch gives the whole state.
    Offset load_from = {};
    std::map<std::string, std::string> changes = {};  // An empty value deletes its key.

    bool operator==(const CoordinatorBatch&) const = default;
};

// Returns the records of a batch, which take consecutive offsets.  A large batch has several.
// `earlier_load_from` is that of the previous batch.
std::vector<std::string> encode(const CoordinatorBatch& batch, Offset earlier_load_from);
// Returns where loading must begin if the log ends with this record, or nothing if the record is
// void.  Fails with kCorruption.
Result<std::optional<Offset>> load_from_of(std::string_view record, Offset offset);

// Operations stop joining a batch at this size, and a snapshot adds about as much.
inline constexpr std::size_t kCoordinatorBatchBytes = 16 << 10;
// A larger batch is stored in fragments of this size, which fit into the smallest WAL files.
inline constexpr std::size_t kCoordinatorFragmentBytes = 64 << 10;

// Operations see the changes of their round.  All other readers see only committed changes.  If a
// batch may not have been stored, the owner must discard the state and replay the log.
class CoordinatorState {
public:
    using Entries = std::map<std::string, std::string, std::less<>>;
    // Learns of each committed change.  `growth` is 1 for a new key, and -1 for a deleted key.
    using Observer = std::function<void(std::string_view key, int growth)>;

    explicit CoordinatorState(Observer observer = {}) : observer_(std::move(observer)) {}

    // --- for operations ---

    // Returns "" if there is no such key.  The result is valid until the key changes.
    std::string_view get(const std::string& key) const;
    // Returns the keys that begin with `prefix`, in ascending order.
    std::vector<std::string> keys(const std::string& prefix) const;
    // Returns false if no key begins with `prefix`.  It may overlook this round's deletions.
    bool has_key(const std::string& prefix) const;
    // Changes the key in the next batch.  An empty value deletes the key.
    void put(std::string key, std::string value);

    // --- the committed state ---

    const Entries& entries() const { return entries_; }
    // Returns "" if there is no such key.
    std::string_view get_committed(std::string_view key) const {
        const auto found = entries_.find(key);
        return found == entries_.end() ? std::string_view() : found->second;
    }
    // Returns the entries from `first_key` on whose keys begin with `prefix`.
    auto committed(std::string prefix, std::string_view first_key = {}) const {
        const auto first = entries_.lower_bound(std::max<std::string_view>(prefix, first_key));
        return std::ranges::subrange(first, entries_.end()) |
               std::views::take_while([prefix = std::move(prefix)](const auto& entry) {
                   return entry.first.starts_with(prefix);
               });
    }
    std::uint64_t size_bytes() const { return size_bytes_; }
    Offset load_from() const { return load_from_; }

    // --- for the owner ---

    // Applies the record that is stored at `offset`, unless it is void.  Fails with kCorruption.
    Status replay(std::string_view record, Offset offset);

    std::size_t changed_bytes() const { return changed_bytes_; }
    bool is_writing_snapshot() const { return snapshot_.has_value(); }
    // Returns the records with the changes since the last call, for the offsets from `offset` on.
    // Once the log has grown to a multiple of the state, the batches also carry a snapshot, one
    // slice each.  Returns no record if there is nothing to store.
    std::vector<std::string> take_records(Offset offset);
    // Applies the changes of the last take_records().  No operation may run between the two calls.
    void commit();

private:
    // A pass that writes every key again, between the changes.
    struct Snapshot {
        Offset start = {};
        std::string next_key = {};
        std::uint64_t log_bytes = 0;  // The size of the batches from `start` on.
    };
    // The replayed fragments of a batch whose last fragment is still missing.
    struct Fragments {
        Offset first = {};
        Offset next = {};
        std::string bytes = {};
    };

    void apply(CoordinatorBatch batch);
    Status replay_batch(std::string_view bytes, Offset offset);
    // Adds the next slice of the snapshot to the changes.  Returns true if it is the last one.
    bool add_snapshot_slice();

    Observer observer_;
    Entries entries_;
    std::uint64_t size_bytes_ = 0;
    std::map<std::string, std::string> changes_;
    std::size_t changed_bytes_ = 0;
    CoordinatorBatch in_flight_;
    Fragments fragments_;
    Offset load_from_;
    std::uint64_t log_bytes_ = 0;  // The size of the batches from `load_from_` on.
    std::optional<Snapshot> snapshot_;
};

}  // namespace walrus::broker
