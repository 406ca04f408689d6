// The format of a checkpoint (spec/object_storage.md).  Pure.
//
// A checkpoint is a list of entries.  Its manifest holds the last of them, and names the parts that
// hold the others.  The manifest is written last, so a checkpoint is complete once it exists.
#pragma once

#include <map>
#include <string>
#include <variant>
#include <vector>

#include "walrus/broker/remote/bucket.h"

namespace walrus::broker {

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

struct Manifest {
    CheckpointId id = 0;
    std::uint64_t wall_ms = 0;  // When the cut began.
    cluster::TopicId next_topic = 0;
    cluster::ProducerId next_producer = 0;
    std::vector<CheckpointPart> parts = {};
    std::string entries = {};
};

void append_entry(std::string& out, const CheckpointEntry& entry);
// kCorruption.
Result<std::vector<CheckpointEntry>> decode_entries(std::string_view bytes);
std::string encode(const Manifest& manifest);
// kCorruption, kUnsupported.
Result<Manifest> decode_manifest(std::string_view bytes);

}  // namespace walrus::broker
