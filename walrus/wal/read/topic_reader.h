// TopicReader: reads one topic in offset order, remembering where it stands so that a sequential
// reader needs the index only once.
#pragma once

#include <cstdint>
#include <functional>
#include <optional>

#include "walrus/base/result.h"
#include "walrus/wal/frame.h"
#include "walrus/wal/read/log_fetcher.h"
#include "walrus/wal/read/log_index.h"
#include "walrus/wal/record.h"

namespace walrus::wal {

// How much a read may return: at least one record if there is any.
struct ReadLimit {
    Offset end;  // Records from here on are not returned.
    std::uint64_t max_bytes = ~std::uint64_t{0};
    std::uint64_t max_records = ~std::uint64_t{0};  // An opaque batch is one.
    bool memory_only = false;                       // kBusy instead of reading a file.
};

// Finds where the topic's frames go on from one at or before an offset: at least one stretch, and
// more while they hold fewer than `bytes`.
using LocateFrame = std::function<Status(std::uint32_t topic_id, Offset offset, std::uint64_t bytes,
                                         Stretches& out)>;

// Used by one thread at a time.
class TopicReader {
public:
    TopicReader(FetchConfig config, LogFiles& files, LogWriter& writer,
                std::shared_ptr<BufferPool> pool, std::uint32_t topic_id);

    std::uint32_t topic_id() const { return topic_id_; }
    std::uint64_t buffered_bytes() const { return fetcher_.buffered_bytes(); }
    Lsn lsn() const { return cursor_.lsn(); }  // After an error, this is where the read failed.
    // The offset that continues without the index.
    std::optional<Offset> position() const { return next_; }

    // Adds records from `from` on to `out`; an opaque batch that holds `from` is added whole.
    // kCorruption: a frame is damaged; the message says
    // where, and nothing at or past it was added.
    Status read(Offset from, const ReadLimit& limit, const LocateFrame& locate, RecordBatch& out);

private:
    Status enter(const Stretch& stretch, Offset from);
    void forget_place();
    Status locate_next(const LocateFrame& locate, std::uint64_t wanted);
    Status go_on(const LocateFrame& locate, const ReadLimit& limit, std::uint64_t taken_bytes);
    bool is_stretch_over() const { return stretch_end_ && cursor_.lsn() >= *stretch_end_; }
    Result<bool> next_frame(Frame& frame);
    Status take(const Frame& frame, const ReadLimit& limit, RecordBatch& out, bool& full);
    // Makes `out` keep `part` of the frame's body alive.  Returns `part`, or the copy that it
    // keeps.
    Bytes hold_part(const Frame& frame, Bytes part, RecordBatch& out);
    Error damaged() const;
    // Returns true if the index shows that the next record exceeds the limit, which saves a read.
    bool is_next_too_large(const RecordBatch& out, const ReadLimit& limit) const;

    LogFiles& files_;
    LogFetcher fetcher_;
    const std::uint32_t topic_id_;
    std::optional<Offset> next_;
    FrameCursor cursor_{Lsn{}, 0, 1};
    Stretches ahead_;       // What the index said last.
    std::size_t here_ = 0;  // The one of them where the cursor is.
    // Up to here the frames are worth walking through; none: nobody knows.
    std::optional<Lsn> stretch_end_;
    std::shared_ptr<const void> owner_;  // Of the last frame's bytes.
    bool is_cached_ = false;             // That owner belongs to the read cache.
    const void* held_ = nullptr;         // Already held by the batch being filled.
    std::uint64_t held_buffers_ = 0;     // By that batch.
    std::optional<Lsn> checked_;         // A frame whose body was found right already.
};

}  // namespace walrus::wal
