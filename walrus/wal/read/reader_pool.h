// ReaderPool: keeps recently used TopicReaders, so that a sequential read keeps its read-ahead.
#pragma once

#include <cstdint>
#include <memory>
#include <mutex>
#include <vector>

#include "walrus/wal/read/buffer_pool.h"
#include "walrus/wal/read/topic_reader.h"

namespace walrus::wal {

// Thread-safe.  `files`, `writer` and what `config` points to must outlive it.
class ReaderPool {
public:
    ReaderPool(const FetchConfig& config, std::uint64_t read_ahead_bytes, LogFiles& files,
               LogWriter& writer);

    // Returns an idle reader that is positioned at `from`, or a new one.  `fresh` forces a new one.
    std::unique_ptr<TopicReader> take(std::uint32_t topic_id, Offset from, bool fresh);
    void put(std::unique_ptr<TopicReader> reader);
    // Frees the readers and their buffers if nothing has been read since the previous call.
    void free_if_idle();
    // Destroys the readers that are not in use.
    void clear();

private:
    const FetchConfig config_;
    const std::uint64_t read_ahead_bytes_;
    LogFiles& files_;
    LogWriter& writer_;
    const std::shared_ptr<BufferPool> buffers_;
    std::mutex mutex_;
    std::vector<std::unique_ptr<TopicReader>> readers_;  // The most recently used one is last.
    bool has_returned_reader_ = false;                   // Since the last free_if_idle().
};

}  // namespace walrus::wal
