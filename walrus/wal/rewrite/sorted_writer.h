// SortedWriter: the frames of a sorted file, one after another, and their index.
//
// The file is a log file but for its order and its size: header, batch frames by topic, the table
// of the topics as they were when the last log file that it stands for was left, a seal
// (spec/wal_format.md).
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <unordered_map>

#include "walrus/base/aligned_buffer.h"
#include "walrus/base/result.h"
#include "walrus/wal/frame.h"
#include "walrus/wal/log_files.h"
#include "walrus/wal/read/log_index.h"
#include "walrus/wal/topic_table.h"

namespace walrus::wal {

// A batch frame that was found right, wherever it stood.
struct SortedFrame {
    std::uint32_t topic_id = 0;
    std::uint32_t record_count = 0;
    Offset first_offset;
    std::uint32_t body_crc = 0;
    bool opaque = false;
    Bytes body;
};

// Used by one thread.
class SortedWriter {
public:
    // Receives the file in order, in parts of 1 MiB and a last part that is shorter or empty.
    using OnWrite = std::function<void(Lsn lsn, Bytes bytes, bool is_last)>;

    // Of a file without contents.
    SortedWriter(LogFiles::NewSorted file, const LogFilesConfig& config, OnWrite on_write = {});

    std::uint64_t number() const { return number_; }
    std::uint64_t written_bytes() const { return written_; }  // Handed to the disk.
    // Frames of a topic in order of their offsets, without other topics between them where that
    // can be.  kTooLarge: the file is full; it is of no use then.
    Status add(const SortedFrame& frame);
    // Writes the rest, whole and durable, and returns the index.  Without `topics`, the file ends
    // with an empty snapshot and its index is sparse.
    Result<std::shared_ptr<const FileIndex>> finish(const TopicTable* topics,
                                                    std::uint64_t left_wall_ms);

private:
    Lsn lsn() const { return base_ + position_; }
    Status put(Bytes bytes);
    Status pad_to(std::uint64_t position);
    Status put_full(FrameHeader header, Bytes body);
    Status flush();

    const std::uint64_t number_;
    const std::uint64_t file_size_;
    const Lsn base_;
    const std::uint32_t shard_;
    const std::uint32_t epoch_;
    std::unique_ptr<env::File> file_;
    const OnWrite on_write_;
    AlignedBuffer buffer_;
    std::uint64_t buffered_ = 0;
    std::uint64_t position_ = 0;
    std::uint64_t written_ = 0;
    std::optional<ShortContext> run_;  // What a short header would continue,
    std::uint64_t anchor_ = 0;         // and where the last full header is.
    IndexBuilder index_;
    std::unordered_map<std::uint32_t, IndexBuilder::Chain> chains_;
};

}  // namespace walrus::wal
