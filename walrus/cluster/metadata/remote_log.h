// What the metadata knows about records in object storage, from cluster version 6 on.
//
// An extent is a range of one partition's offsets, stored in one piece of one object.  A
// partition's remote log is a list of adjacent extents.  It starts at or before the log start
// offset, and usually overlaps the local segments.  The rules are in spec/object_storage.md.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "walrus/cluster/metadata/metadata.h"
#include "walrus/records/transaction_ledger.h"

namespace walrus::cluster {

// The top 16 bits are a generation, which rises with each restore.  The others are the index of the
// command that reserved the object.
using ObjectId = std::uint64_t;
inline constexpr unsigned kObjectIndexBits = 48;
inline constexpr std::uint32_t kLastGeneration = 0xFFFF;

constexpr ObjectId make_object_id(std::uint32_t generation, Index index) {
    return std::uint64_t{generation} << kObjectIndexBits | index;
}
constexpr std::uint32_t generation_of(ObjectId id) {
    return static_cast<std::uint32_t>(id >> kObjectIndexBits);
}
constexpr Index index_of(ObjectId id) {
    return id & ((std::uint64_t{1} << kObjectIndexBits) - 1);
}

struct Extent {
    Offset base = {};
    Offset end = {};
    ObjectId object = 0;
    std::uint32_t position = 0;  // The batches start here, and the extent's index follows them.
    std::uint32_t batch_bytes = 0;
    std::uint32_t index_bytes = 0;
    std::uint32_t leader_epoch = 0;  // That of the first batch.
    std::uint64_t latest_ms = 0;     // The latest timestamp of its batches, in two's complement.
    std::uint64_t uploaded_ms = 0;
    // The extent lay below the last stable offset, so its index lists all aborted transactions.
    // Other extents are read only after RemoteLog::aborted has received their transactions.
    bool is_stable = true;
    // The partition id in the extent's index, if the extent was restored into another partition.
    TopicId origin = 0;
    // The CRC-32C of the index, which has those of the batches.  It tells this extent from other
    // records under the same key.  It is 0, and not checked, for uploads below cluster version 9.
    std::uint32_t checksum = 0;

    std::uint64_t size_bytes() const { return std::uint64_t{batch_bytes} + index_bytes; }
    bool operator==(const Extent&) const = default;
};

struct RemoteLog {
    // By base offset.  It is never empty, and no stable extent follows an unstable one.
    SnapshotMap<std::uint64_t, Extent> extents = {};
    TopicId compaction_output = 0;  // The one that the partition had at the last upload.
    Offset compacted_end = {};      // Records up to here may have replaced missing earlier ones.
    // Restores, recoveries and unclean seals have found these transactions aborted, or have aborted
    // them.  They are sorted by their markers.
    std::vector<records::AbortedRange> aborted = {};
    // The aborted and the open transactions of the unstable extents, if they are known.  It needs
    // cluster version 9.
    std::optional<records::TransactionLedger> unstable_transactions = {};

    Offset end() const { return extents.rbegin()->second.end; }
    // Returns the end of the stable extents, or the base of the log if there are none.
    Offset stable_end() const;
    // Returns the extent that contains `offset`, or null.
    const Extent* find(Offset offset) const;

    bool operator==(const RemoteLog&) const = default;
};

struct StoredObject {
    std::uint32_t size_bytes = 0;  // It is 0 until the upload is committed.
    std::uint32_t live_bytes = 0;  // The size of the extents that are in it.
    // The index of the command since which no extent is in it, or else 0.  Only the restore of a
    // topic undoes a release.
    Index released = 0;

    bool is_reserved() const { return live_bytes == 0 && released == 0; }
    bool operator==(const StoredObject&) const = default;
};

struct ObjectTotals {
    std::uint64_t size_bytes = 0;
    std::uint64_t released = 0;  // The number of objects that wait for their deletion.

    bool operator==(const ObjectTotals&) const = default;
};

// A topic that is being restored from a checkpoint.  Clients do not see it yet.
struct TopicRestore {
    ObjectId checkpoint = 0;
    std::string source = {};  // The name of the topic in the checkpoint.
    bool with_groups = false;
    std::uint32_t leader_epoch = 0;  // The new partitions begin with it.

    bool operator==(const TopicRestore&) const = default;
};
inline constexpr std::size_t kMaxTopicRestores = 64;
inline constexpr std::size_t kMaxProducerStateBytes = 32 << 10;

// This metadata entry has the name and the time of the last checkpoint.
inline constexpr const char* kLastCheckpointNote = "cluster/object-store/checkpoint";
// The controller writes this metadata entry after it has found a checkpoint deleted, and before it
// deletes that checkpoint's objects.
inline constexpr const char* kCleanupFenceNote = "cluster/object-store/cleanup";

// The key of TopicConfig::settings that lets a partition keep its history only in object storage.
inline constexpr const char* kRemoteStorageConfig = "remote.storage.enable";
bool has_remote_storage(const TopicConfig& config);

}  // namespace walrus::cluster
