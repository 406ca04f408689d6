// Which volumes of a log are worth writing once more, by topic.  Pure.
#pragma once

#include <cstdint>
#include <functional>
#include <optional>
#include <vector>

#include "walrus/wal/format.h"
#include "walrus/wal/read/log_index.h"

namespace walrus::wal {

// How a volume that was left is used.
struct VolumeUse {
    std::uint64_t size_bytes =
        0;  // What it takes: a log file all of its size, a sorted one its data.
    std::uint64_t live_bytes = 0;     // Of records that are kept, about.
    bool mixed = false;               // Who reads one of its topics moves about in it.
    bool alone = false;               // Nearly all that was ever in it is of one topic.
    std::uint64_t deleted_bytes = 0;  // The size of the deleted records, without any padding.
    bool has_large_index = false;     // The index cache could hold only a few such indexes.
    bool is_in_demand = false;        // Readers have paid for its rewrite (rewrite_demand.h).
    bool is_mostly_padding = false;   // It is alone, and its flushes were far smaller than a block.
};

// The topic's log start; nullopt: it does not exist any more.
using LogStart = std::function<std::optional<Offset>(std::uint32_t topic_id)>;

// `before`: the index of the volume before it; null: there is none.
// `file_size`: of a log file; 0: it is a sorted one.
VolumeUse use_of(const FileIndex& index, const FileIndex* before, std::uint64_t file_size,
                 const LogStart& log_start);

struct SortChoice {
    std::size_t begin = 0;  // Positions of adjacent volumes, [begin, end).
    std::size_t end = 0;
    std::uint64_t waiting_bytes = 0;  // Live ones of all volumes that are worth it.
    std::uint64_t backlog_bytes = 0;  // The size of those that do not merely serve readers.

    bool empty() const { return begin == end; }
};

// The first volumes that give back space, or are better to read afterwards.  `uses` are those of
// `volumes`; one that has none must stay as it is.
// - An interleaved file stays unless it is in demand or has a large index.
// - A log file that is mostly one topic's is left to that topic's retention, unless it is mostly
//   padding and `is_disk_full`.
// - A half dead file waits while the log as a whole wastes little space, unless `is_disk_full`.
// - With `is_disk_full`, a few deleted records are enough, and the emptiest such file goes first.
// - What fits into one file with its neighbours is written together with them.
// - Files before `catalog_from` have another kind of index, and are not joined with later files.
SortChoice choose_volumes(const std::vector<Volume>& volumes,
                          const std::vector<std::optional<VolumeUse>>& uses,
                          std::uint64_t file_size, bool space_only, std::uint64_t catalog_from = 0,
                          bool is_disk_full = false);

}  // namespace walrus::wal
