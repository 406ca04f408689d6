// What one simulated power cut discarded on one node.
//
// Paths are relative to the node's data directory, which is ".".  A time that ends in `ago_ns` is
// counted back from the moment at which the node was killed.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

namespace walrus::harness {

// The last sync of a file or a directory.  A sync of a part of a file counts too.
struct SyncState {
    std::optional<std::uint64_t> ago_ns = {};  // It is absent if there never was a sync.
    bool was_interrupted = false;              // A later sync was in progress at the power cut.
};

struct ByteRange {
    std::uint64_t begin = 0;
    std::uint64_t end = 0;
};

// A file whose content or size was not durable.
struct UnsyncedFile {
    std::string path = {};
    std::uint64_t size_before = 0;
    std::uint64_t size_after = 0;
    std::vector<ByteRange> discarded = {};  // In ascending order, without overlaps.
    bool had_failed_sync = false;           // Some of the bytes belonged to a sync that failed.
    bool was_removed = false;  // It had lost its name, or another file had replaced it.
    SyncState sync = {};

    std::uint64_t discarded_bytes() const;
};

// A change to a directory that the power cut reverted.
struct RevertedChange {
    std::string operation = {};  // "create", "mkdir", "remove", "rename" or "exchange".
    std::string path = {};
    std::string new_path = {};  // Set for "rename" and "exchange".
    std::uint64_t ago_ns = 0;
    std::string directory = {};  // A sync of this directory would have made the change durable.
    SyncState directory_sync = {};
    bool is_kept_by_ext4 = false;  // Only the disk model posix reverts this change.
};

// Records [sequence, sequence + count) of a writer.
struct SequenceRange {
    std::uint32_t writer = 0;
    std::uint64_t sequence = 0;
    std::uint64_t count = 0;
};

// The records that were found in a file before the power cut, and not at its path afterwards.
struct DiscardedRecords {
    std::string path = {};
    std::vector<SequenceRange> records = {};
};

struct PowerCutRecord {
    std::uint32_t fault = 0;
    std::string node = {};
    std::uint64_t at_ns = 0;
    std::uint64_t torn_bytes = 0;       // The size of a sector that could survive, or 0.
    std::uint64_t surviving_bytes = 0;  // Unsynced bytes that survived in such sectors.
    std::vector<UnsyncedFile> files = {};
    std::vector<RevertedChange> changes = {};  // Oldest first.

    std::vector<DiscardedRecords> discarded_records = {};
    // The file with the newest record before the power cut.  It is empty if no record was found.
    std::string newest_file = {};
    SyncState newest_file_sync = {};
    // The directory in the bundle that has before.tar and after.tar, or else why there is none.
    std::string disk_states = {};
    std::string why_no_disk_states = {};

    // Returns a sentence such as "3 files lost 8 KiB that were not synced, ...".
    std::string summary() const;
};

// Returns one line of JSON, which is also the history's line "power-cut".
std::string encode_power_cut(const PowerCutRecord& cut);
// Returns nothing if `line` is not such a line.
std::optional<PowerCutRecord> decode_power_cut(std::string_view line);

}  // namespace walrus::harness
