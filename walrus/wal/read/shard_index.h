// ShardIndex: finds a topic's offsets in all files of a shard, and stores the indexes of closed
// files.
#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <mutex>
#include <optional>
#include <span>
#include <string>

#include "walrus/wal/catalog/topic_catalog.h"
#include "walrus/wal/catalog/volume_finder.h"
#include "walrus/wal/left_file.h"
#include "walrus/wal/read/log_index.h"
#include "walrus/wal/topic_table.h"
#include "walrus/wal/write/log_writer.h"

namespace walrus::wal {

struct RecoveredLog;

// A pass over all topics releases the writer's lock after this many.
inline constexpr std::size_t kTopicsPerSlice = 1024;

// Thread-safe.  The arguments of the constructor must outlive it.
class ShardIndex {
public:
    ShardIndex(const Options& options, LogFiles& files, LogWriter& writer, TopicTable& table,
               TopicCatalog& catalog);
    // Takes the indexes that recovery has built.  `file_epoch` is that of the last file's header.
    void start(RecoveredLog& recovered, std::uint32_t file_epoch);

    // --- with the writer's lock ---

    // Returns the index of the file that is being written.
    IndexBuilder& current() { return *builder_; }
    // Closes the current index, because the writer has entered the next file.
    void enter_next_file(std::uint64_t wall_ms);
    // Returns true if the volume must be neither deleted nor rewritten yet.
    bool is_needed_for_recovery(const Volume& volume) const;
    bool has_index_to_store() const;
    // Stores the indexes of the closed files that are completely written.
    void store_closed_indexes(MutexLock& lock);
    // Allows another attempt after the catalog could not be written.
    void retry_catalog() { catalog_failed_ = false; }

    // --- without the writer's lock ---

    // Finds where about `bytes` of the topic are stored from `offset` on.
    Status locate(std::uint32_t topic_id, Offset offset, std::uint64_t bytes, Stretches& out);
    // Does the same without I/O.  kBusy: an index file would have to be read.
    Status locate_in_memory(std::uint32_t topic_id, Offset offset, std::uint64_t bytes,
                            Stretches& out);
    // Returns the index of a closed volume.  A missing or corrupt index is rebuilt.
    Result<std::shared_ptr<const FileIndex>> index_of(std::uint64_t number, bool cache = true);
    // Returns all volumes before the file that is being written.
    Volumes closed_volumes();
    // Returns the position of the first volume that ends behind the topic's offset, or their count.
    Result<std::size_t> find_volume(std::span<const Volume> left, std::uint32_t topic_id,
                                    Offset offset);
    // Returns nothing for a deleted topic.
    std::optional<Offset> log_start_of(std::uint32_t topic_id);
    // A failure is only logged, because the index can be rebuilt.
    void store_index(const FileIndex& index);
    IndexCache& cache() { return index_cache_; }

private:
    // Returns false if the offset was written before the log had a catalog.
    Result<bool> locate_by_catalog(const Volumes& volumes, std::uint32_t topic_id, Offset offset,
                                   std::uint64_t bytes, Stretches& out);
    // Stores the sparse index of a durable file, adds the file to the catalog, and drops the topics
    // from the table that have not changed since.
    Status commit_to_catalog(const FileIndex& index);

    const Options& options_;
    LogFiles& files_;
    LogWriter& writer_;
    TopicCatalog& catalog_;
    IndexCache index_cache_;
    VolumeFinder finder_;
    std::mutex committing_mutex_;  // One file is added to the catalog at a time.
    std::mutex storing_mutex_;     // One index file is written at a time.

    // Guarded by the writer's lock.
    TopicTable& table_;
    std::unique_ptr<IndexBuilder> builder_;
    std::uint32_t file_epoch_ = 0;
    std::map<std::uint64_t, std::shared_ptr<LeftFile>> unstored_;  // Closed files, by number.
    bool catalog_failed_ = false;
};

}  // namespace walrus::wal
