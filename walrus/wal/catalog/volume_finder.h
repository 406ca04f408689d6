// VolumeFinder: finds the file that holds an offset of a topic in a log of format 3.
//
// The index of such a file lists only the topics that have records in it, and names the previous
// file of each.  A search starts at a waypoint of the catalog and follows these links backwards.
#pragma once

#include <cstdint>
#include <deque>
#include <functional>
#include <memory>
#include <mutex>
#include <optional>
#include <vector>

#include "walrus/base/result.h"
#include "walrus/wal/catalog/topic_catalog.h"
#include "walrus/wal/format.h"
#include "walrus/wal/read/log_index.h"

namespace walrus::wal {

// Thread-safe.  `catalog` must outlive it.
class VolumeFinder {
public:
    using LoadIndex = std::function<Result<std::shared_ptr<const FileIndex>>(std::uint64_t number)>;

    VolumeFinder(const TopicCatalog& catalog, LoadIndex load)
        : catalog_(catalog), load_(std::move(load)) {}

    // Returns the index of the volume that holds `offset`, which must not be in a file that the
    // catalog lacks.  Returns null if the offset was written before the log had a catalog.
    // kNotFound: the topic was deleted, or `volumes` is out of date.
    Result<std::shared_ptr<const FileIndex>> find(const std::vector<Volume>& volumes,
                                                  std::uint32_t topic_id, Offset offset);

private:
    // The offsets [begin, end) of a topic are in the volume that stands for this WAL file.
    struct Step {
        std::uint64_t file = 0;
        Offset begin;
        Offset end;
    };
    struct Search {
        std::uint32_t topic_id = 0;
        std::vector<Step> steps;
    };

    // Returns the file of an offset that a recent search has passed.  A sequential reader would
    // otherwise repeat the search for every file.
    std::optional<std::uint64_t> recall(std::uint32_t topic_id, Offset offset);
    void remember(Search search);

    const TopicCatalog& catalog_;
    const LoadIndex load_;
    std::mutex mutex_;
    std::deque<Search> searches_;  // The most recent one is first.
};

}  // namespace walrus::wal
