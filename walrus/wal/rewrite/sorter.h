// Sorter: writes what is kept of some volumes of a log once more, by topic, into a sorted file.
//
// It reads them from their beginning, as much as `memory_bytes` hold at a time, and puts the frames
// of each such part in the order of their topics: one pass over the data, and runs that are as long
// as the part is large.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <unordered_map>
#include <vector>

#include "walrus/base/result.h"
#include "walrus/wal/log_files.h"
#include "walrus/wal/read/log_reader.h"
#include "walrus/wal/rewrite/sorted_writer.h"
#include "walrus/wal/topic_table.h"

namespace walrus::wal {

struct SortJob {
    // Adjacent.
    Volumes sources;
    // Those of them that have anything to keep.
    std::vector<std::uint64_t> to_read;
    // The topics that are kept, with their ends as of the last source.  What ends at or before a
    // topic's log start is left out.
    TopicTable topics;
    // Replaces `topics` if the sources have sparse indexes.  It maps the id of each topic that is
    // kept to its IndexTopic::previous_distance in the new file.
    std::optional<std::unordered_map<std::uint32_t, std::uint64_t>> links;
    std::uint64_t left_wall_ms = 0;  // When the last source was left.
    std::uint64_t memory_bytes = 0;
    std::uint64_t source_bytes = 0;  // What the sources take on the disk.
    SortedWriter::OnWrite on_write;
    CopyCached copy_cached;  // It is empty if the log has no read cache.
};

// Used by one thread at a time; `files` and the scratch buffer `memory` must outlive it.
class Sorter {
public:
    static Result<std::unique_ptr<Sorter>> begin(LogFiles& files, SortJob job,
                                                 std::vector<std::byte>& memory);

    const SortJob& job() const { return job_; }
    std::uint64_t number() const { return writer_.number(); }
    std::uint64_t written_bytes() const { return writer_.written_bytes(); }
    std::uint64_t read_bytes() const { return reader_.bytes_read(); }
    // Reads or writes about a MiB.  True: the file is whole and durable.
    // kCorruption: a source is damaged.  kTooLarge: what is kept does not fit into one file.
    // kNotFound: retention has deleted a source.
    Result<bool> step();
    // After the last step.
    std::shared_ptr<const FileIndex> index() const { return index_; }

private:
    struct Item {
        SortedFrame frame;        // Its body is in memory_,
        std::uint64_t begin = 0;  // from here on.
        std::uint64_t size = 0;
    };

    Sorter(LogFiles& files, LogFiles::NewSorted file, SortJob job, std::vector<std::byte>& memory);
    Status read_some();
    Status write_some();
    bool is_live(const FrameHeader& batch) const;
    Status keep(const Frame& frame);
    bool is_full() const {
        return memory_.size() + items_.size() * sizeof(Item) >= job_.memory_bytes;
    }

    LogFiles& files_;
    const SortJob job_;
    SortedWriter writer_;
    LogReader reader_;
    std::size_t source_ = 0;  // Of job_.to_read.
    bool entered_ = false;
    std::vector<std::byte>& memory_;
    std::vector<Item> items_;
    std::size_t next_ = 0;  // To be written.
    bool writing_ = false;
    std::shared_ptr<const FileIndex> index_;
};

}  // namespace walrus::wal
