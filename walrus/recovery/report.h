// What a recovery keeps and what it gives up.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

namespace walrus::recovery {

// The offsets [begin, end) of a partition, which consumers will skip.
struct LostRange {
    std::string topic = {};
    std::int32_t partition = 0;
    std::uint64_t begin = 0;
    std::uint64_t end = 0;
    // False: the range follows a survivor's replica of an open segment, which may be complete.
    bool is_certain = false;

    bool operator==(const LostRange&) const = default;
};

// Appends a range, or merges it into the last one.
inline void add_range(std::vector<LostRange>& ranges, const LostRange& range) {
    LostRange* const last = ranges.empty() ? nullptr : &ranges.back();
    if (last != nullptr && last->topic == range.topic && last->partition == range.partition &&
        last->end == range.begin && last->is_certain == range.is_certain)
        last->end = range.end;
    else
        ranges.push_back(range);
}

struct Report {
    std::vector<std::uint64_t> survivors = {};
    std::vector<std::uint64_t> lost_brokers = {};
    std::uint64_t partitions = 0;
    std::uint64_t kept_bytes = 0;
    std::vector<LostRange> losses = {};
    // No survivor has the next three kinds of ranges, which were uploaded to the object store.
    std::vector<LostRange> in_object_store = {};  // Their objects were read, and are intact.
    std::vector<LostRange> damaged = {};          // Their objects are missing or corrupt.
    std::vector<LostRange> unverified = {};       // The object store could not be read.
    std::string object_store_error = {};          // The cause of `unverified`.
    std::uint64_t lowered_min_in_sync = 0;        // These two count partitions.
    std::uint64_t cleared_assignments = 0;
    std::uint64_t aborted_transactions = 0;
    // The coordinator logs have further open transactions, if any, and abort them at their start.
    bool has_uncounted_transactions = false;
    // If coordinator logs are lost, their groups get the offsets of a checkpoint that is at least
    // this recent.  It is 0 if no log is lost, or if the cluster has no checkpoint.
    std::uint64_t offsets_checkpoint_ms = 0;
    // Some lost records were uploaded after an open transaction that the metadata does not list, so
    // only a restore can read them.
    bool has_losses_in_checkpoints = false;
};

}  // namespace walrus::recovery
