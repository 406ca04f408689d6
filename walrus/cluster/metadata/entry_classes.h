// The classes of metadata entries, which follow from the beginnings of their names.
#pragma once

#include <array>
#include <cstdint>
#include <string_view>

namespace walrus::cluster {

// The budget that an entry is charged to (note_budget.h).
enum class NoteKind : std::uint8_t { kTransactions, kCluster, kShareGroups, kGroups };

struct EntryClass {
    enum Flags : std::uint8_t {
        kInShards = 1,       // Every shard has a copy.
        kInCheckpoints = 2,  // A restore from the object store brings the entry back.
        kUnlisted = 4,       // The entry needs a row of its own.  The simulator checks that.
    };

    std::string_view prefix;
    NoteKind budget;
    int flags = 0;

    constexpr bool has(Flags flag) const { return (flags & flag) != 0; }
};

// The first matching row applies.  Budgets decide the outcome of commands, so a name's budget may
// change only with a new cluster version.
inline constexpr auto kEntryClasses = [] {
    using enum NoteKind;
    using enum EntryClass::Flags;
    return std::to_array<EntryClass>({
        {"transaction/", kTransactions},
        {"transaction-open/", kTransactions},
        {"producer/", kTransactions},
        {"group", kGroups},
        {"share-state/", kShareGroups},  // A checkpoint writes it together with its partition.
        {"share-members/", kShareGroups},
        {"share-group/", kShareGroups, kInShards | kInCheckpoints},
        {"share-use/", kShareGroups, kInShards},
        {"share-drain/", kShareGroups, kInShards},
        {"share-", kShareGroups, kInShards | kUnlisted},
        {"configs/", kGroups, kInShards | kInCheckpoints},
        {"listeners/", kCluster, kInShards},
        {"cluster/access", kCluster, kInCheckpoints},
        {"cluster/id", kCluster, kInShards | kInCheckpoints},
        {"cluster/origin", kCluster, kInShards | kInCheckpoints},
        {"cluster/balance/", kCluster},
        {"cluster/decommission/", kCluster, kInShards},
        {"cluster/group-logs", kCluster},
        {"cluster/group-operation", kCluster, kInShards},
        {"cluster/lost-offsets/", kCluster},
        {"cluster/lowered-", kCluster, kInShards},
        {"cluster/memory/", kCluster},
        {"cluster/object-store", kCluster, kInShards},
        {"cluster/rack/", kCluster, kInShards},
        {"cluster/read-floor/", kCluster},
        {"cluster/topic-defaults", kCluster, kInShards},
        {"cluster/transactions", kCluster, kInShards},
        {"cluster/version", kCluster, kInShards},
        {"cluster/", kCluster, kInShards | kInCheckpoints | kUnlisted},
        {"", kGroups, kInShards | kInCheckpoints | kUnlisted},
    });
}();

constexpr const EntryClass& class_of_entry(std::string_view name) {
    for (const EntryClass& row : kEntryClasses)
        if (name.starts_with(row.prefix)) return row;
    return kEntryClasses.back();
}

}  // namespace walrus::cluster
