// The format of a checkpoint (spec/object_storage.md).  Pure.
//
// A checkpoint is a list of entries.  Its manifest holds the last of them, and names the parts that
// hold the others.  The manifest is written last, so a checkpoint exists once it does.
#pragma once

#include <map>
#include <string>
#include <variant>
#include <vector>

#include "walrus/broker/remote/bucket.h"

namespace walrus::broker {

// Checkpoints have format 2 at cluster version 8, and format 3 after it.  Format 1 is only read.
inline constexpr std::uint8_t kCheckpointFormat2 = 2;
inline constexpr std::uint8_t kCheckpointFormat3 = 3;

struct CheckpointExtent {
    cluster::Extent extent = {};
    std::uint32_t object_bytes = 0;
};

struct CheckpointPartition {
    cluster::TopicId id = 0;
    std::string name = {};
    cluster::TopicConfig config = {};
    std::uint32_t leader_epoch = 0;
    Offset start = {};
    Offset end = {};
    std::vector<CheckpointExtent> extents = {};  // They cover the offsets, and may reach further.
    Offset compacted_end = {};
    // The aborted transactions that the extents may not list, and those that are open at `end`.
    std::vector<records::AbortedRange> aborted = {};
    std::map<std::string, cluster::Cursor> cursors = {};
    std::string incomplete_reason = {};  // It is empty for a complete partition.  Format 2.
};

struct CheckpointNote {
    std::string name = {};
    std::string text = {};
};

using CheckpointEntry = std::variant<CheckpointPartition, CheckpointNote>;

struct CheckpointPart {
    std::uint64_t size_bytes = 0;
    std::uint32_t crc = 0;
};

struct IncompletePartition {
    std::string name = {};  // As the metadata names the partition.
    std::string reason = {};
};
inline constexpr std::size_t kListedIncompletePartitions = 100;
// Returns a text for operators that names the first few of `count` partitions.
std::string describe_incomplete(std::uint64_t count,
                                const std::vector<IncompletePartition>& listed);

struct Manifest {
    CheckpointId id = 0;
    std::uint64_t wall_ms = 0;  // When the cut began.
    cluster::TopicId next_topic = 0;
    cluster::ProducerId next_producer = 0;
    std::vector<CheckpointPart> parts = {};
    std::string entries = {};
    std::uint8_t version = 1;      // The format.  The remaining fields need format 2.
    cluster::Index end_index = 0;  // The checkpoint has no object that was reserved later.
    std::uint64_t partition_count = 0;
    std::uint64_t size_bytes = 0;        // The size of its extents.
    std::uint64_t incomplete_count = 0;  // The checkpoint is partial unless this is 0.
    std::vector<IncompletePartition> incomplete = {};  // The first of those partitions.
};

void append_entry(std::string& out, const CheckpointEntry& entry, std::uint8_t version = 1);
// kCorruption.
Result<std::vector<CheckpointEntry>> decode_entries(std::string_view bytes,
                                                    std::uint8_t version = 1);
std::string encode(const Manifest& manifest);
// kCorruption, kUnsupported.
Result<Manifest> decode_manifest(std::string_view bytes);

}  // namespace walrus::broker
