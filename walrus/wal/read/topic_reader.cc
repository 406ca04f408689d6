#include "walrus/wal/read/topic_reader.h"

#include <algorithm>

#include "walrus/base/crc32c.h"
#include "walrus/wal/read/cached_chunk.h"

namespace walrus::wal {
namespace {

// Returns true if the only record of a frame of this size certainly exceeds the limit.
bool exceeds_limit(std::uint64_t frame_bytes, const RecordBatch& out, const ReadLimit& limit) {
    constexpr std::uint64_t kFramingBytes = 256;  // A frame adds less than this to one record.
    return out.data_bytes() + frame_bytes - std::min(frame_bytes, kFramingBytes) > limit.max_bytes;
}

}  // namespace

TopicReader::TopicReader(FetchConfig config, LogFiles& files, LogWriter& writer,
                         std::shared_ptr<BufferPool> pool, std::uint32_t topic_id)
    : files_(files),
      fetcher_(config, files, writer, std::move(pool), topic_id),
      topic_id_(topic_id) {}

Error TopicReader::damaged() const {
    const Lsn lsn = cursor_.lsn();
    fetcher_.evict_cached(lsn);
    return {Errc::kCorruption, files_.path_of(files_.number_of(lsn)) + " at " +
                                   std::to_string(lsn.value % files_.config().file_size) +
                                   " (lsn " + std::to_string(lsn.value) + "): corrupt frame"};
}

// Goes to the full frame that the index names, which must hold what it says.
Status TopicReader::enter(const Stretch& stretch, Offset from) {
    next_.reset();
    cursor_ = FrameCursor(stretch.lsn, 0, files_.config().file_size);
    const Result<FetchedBytes> head = fetcher_.fetch(stretch.lsn, kFullHeaderSize);
    if (!head) return head.error();
    if (head->bytes.size() < kFullHeaderSize) return damaged();
    const std::optional<FrameHeader> header = decode_full_header(head->bytes.data());
    if (!header || header->lsn != stretch.lsn || header->topic_id != topic_id_ ||
        header->first_offset > from)
        return damaged();
    cursor_ = FrameCursor(stretch.lsn, header->epoch, files_.config().file_size);
    next_ = from;
    return {};
}

// The frame at the cursor, which does not move.  False: the log ends here.
Result<bool> TopicReader::next_frame(Frame& frame) {
    if (cursor_.at_file_start()) {
        const Result<std::shared_ptr<LogFile>> file =
            files_.open_file(files_.number_of(cursor_.lsn()));
        if (!file) return file.error();
        cursor_.enter_file((*file)->epoch);
    }
    std::uint64_t needed = kShortHeaderSize;
    for (;;) {
        Result<FetchedBytes> fetched = fetcher_.fetch(cursor_.lsn(), needed);
        if (!fetched) return fetched.error();
        if (fetched->bytes.empty()) return false;
        const std::uint64_t had = fetched->bytes.size();
        const FrameStatus status = cursor_.parse(fetched->bytes, frame, needed, false);
        if (status == FrameStatus::kInvalid) return damaged();
        if (status == FrameStatus::kNeedMore) {
            if (had >= needed) return damaged();
            const Result<FetchedBytes> more = fetcher_.fetch(cursor_.lsn(), needed);
            if (!more) return more.error();
            if (more->bytes.size() < needed) return damaged();
            continue;
        }
        owner_ = std::move(fetched->owner);
        is_cached_ = fetched->is_cached;
        return true;
    }
}

// Among the frames of many topics, each small frame could keep a whole read buffer alive.  So a
// batch holds a few buffers and one more for every so many bytes.  Further frames are copied.
// So is a small part of a very large frame, which lies in a buffer of its own.
Bytes TopicReader::hold_part(const Frame& frame, Bytes part, RecordBatch& out) {
    constexpr std::uint64_t kFreeBuffers = 4;
    constexpr std::uint64_t kBytesPerBuffer = 128 << 10;
    constexpr std::uint64_t kMaxUnusedBytes = 1 << 20;
    if (owner_.get() == held_) return part;
    const bool is_worth_holding =
        frame.body.size() - part.size() <= kMaxUnusedBytes &&
        held_buffers_ < kFreeBuffers + (out.data_bytes() + part.size()) / kBytesPerBuffer;
    if (is_cached_ || is_worth_holding) {
        out.hold(owner_);
        held_ = owner_.get();
        held_buffers_ += is_cached_ ? 0 : 1;
        return part;
    }
    const auto copy = std::make_shared_for_overwrite<std::byte[]>(part.size());
    std::ranges::copy(part, copy.get());
    out.hold(copy);
    return {copy.get(), part.size()};
}

// Adds the frame's records from next_ on.  `full`: the limit was reached.
Status TopicReader::take(const Frame& frame, const ReadLimit& limit, RecordBatch& out, bool& full) {
    const FrameHeader& header = frame.header;
    // The checksum of a frame that will not be returned can wait for the next read.
    full = !out.empty() && header.record_count == 1 && exceeds_limit(frame.body.size(), out, limit);
    if (full) {
        owner_.reset();
        return {};
    }
    if (!frame.is_short && checked_ != header.lsn) {
        const bool is_intact =
            is_cached_ ? CachedChunk::of(owner_.get()).verify(frame.body, header.body_crc)
                       : crc32c(frame.body) == header.body_crc;
        if (!is_intact) return damaged();
        checked_ = header.lsn;
    }
    const Result<BatchBody> body = BatchBody::parse(frame);
    if (!body) return body.error();
    if (*next_ < header.first_offset) return damaged();
    const bool opaque = is_opaque(header);
    const auto skip = static_cast<std::uint32_t>(opaque ? 0 : *next_ - header.first_offset);
    std::optional<Bytes> held;  // Starts with the next record.
    body->for_each(skip, [&](std::uint32_t, Bytes record) {
        full = *next_ >= limit.end || out.size() >= limit.max_records ||
               (!out.empty() && out.data_bytes() + record.size() > limit.max_bytes);
        if (full) return false;
        if (!held) {
            const Bytes rest(record.data(), std::to_address(frame.body.end()));
            const std::uint64_t wanted = std::max<std::uint64_t>(
                record.size(), limit.max_records == 1 ? 0 : limit.max_bytes);
            held = hold_part(frame, rest.first(std::min<std::uint64_t>(rest.size(), wanted)), out);
        }
        const Offset offset = opaque ? header.first_offset : *next_;
        const std::uint32_t count = opaque ? header.record_count : 1;
        out.add(offset, held->first(record.size()), count);
        held = held->subspan(record.size());
        next_ = offset + count;
        return true;
    });
    owner_.reset();  // An idle reader must not keep a large frame alive.
    return {};
}

// Before every frame, so that only the index leads to one.
void TopicReader::forget_place() {
    cursor_ = FrameCursor(Lsn{}, 0, files_.config().file_size);
    ahead_.clear();
}

// Finds the stretch of next_, with those behind it while less than `wanted` bytes are known of.
Status TopicReader::locate_next(const LocateFrame& locate, std::uint64_t wanted) {
    if (here_ + 1 < ahead_.size() && ahead_[here_ + 1].offset == *next_) {
        ++here_;
        return {};
    }
    fetcher_.aim({}, 0);  // It looks at ahead_.
    here_ = 0;
    return locate(topic_id_, *next_, wanted, ahead_);
}

// Goes to where the topic's next frames are by the index, unless the cursor is there already.
Status TopicReader::go_on(const LocateFrame& locate, const ReadLimit& limit,
                          std::uint64_t taken_bytes) {
    const std::uint64_t wanted = limit.max_records == 1 ? 0 : limit.max_bytes - taken_bytes;
    WALRUS_RETURN_IF_ERROR(locate_next(locate, wanted));
    const Stretch& stretch = ahead_[here_];
    stretch_end_ = stretch.end;
    fetcher_.aim(std::span(ahead_).subspan(here_), wanted);
    const bool same_file = files_.number_of(stretch.lsn) == files_.number_of(cursor_.lsn());
    if (!same_file || stretch.lsn > cursor_.lsn()) return enter(stretch, *next_);
    // The index knows of nothing further on: what is there is found by walking.
    if (is_stretch_over()) {
        stretch_end_.reset();
        fetcher_.aim({}, 0);
    }
    return {};
}

bool TopicReader::is_next_too_large(const RecordBatch& out, const ReadLimit& limit) const {
    if (here_ + 1 >= ahead_.size()) return false;
    const Stretch& next = ahead_[here_ + 1];
    if (next.offset != *next_ || !next.has_one_record) return false;
    return exceeds_limit(*next.end - next.lsn, out, limit);
}

Status TopicReader::read(Offset from, const ReadLimit& limit, const LocateFrame& locate,
                         RecordBatch& out) {
    held_ = nullptr;
    held_buffers_ = 0;
    fetcher_.set_memory_only(limit.memory_only);
    if (from >= limit.end) return {};
    if (next_ != from) {
        forget_place();
        next_ = from;
        if (const Status entered = go_on(locate, limit, 0); !entered) {
            next_.reset();
            return entered;
        }
    }
    bool moved = false;
    std::uint64_t passed = 0;  // Bytes of other topics since the last frame of this one.
    // The first record may exceed the limit.  The frame after it is then not read at all.
    while (*next_ < limit.end && out.size() < limit.max_records &&
           out.data_bytes() <= limit.max_bytes) {
        // Among many topics the next frame of this one may be far away: the index knows where.
        if (is_stretch_over() || passed >= kAnchorInterval) {
            passed = 0;
            WALRUS_RETURN_IF_ERROR(
                go_on(locate, limit, std::min(out.data_bytes(), limit.max_bytes)));
        }
        Frame frame;
        const Result<bool> there = next_frame(frame);
        if (!there && there.error().code == Errc::kBusy) return there.error();
        if (!there && there.error().code == Errc::kNotFound && !moved) {
            moved = true;  // The file was sorted: what it had is in another one.
            forget_place();
            if (go_on(locate, limit, std::min(out.data_bytes(), limit.max_bytes))) continue;
        }
        if (!there || !*there) {
            next_.reset();
            if (!there) return there.error();
            return Error{Errc::kIo, "log: ends before its high watermark"};
        }
        const FrameHeader& header = frame.header;
        const bool ours = header.type == FrameType::kBatch && header.topic_id == topic_id_ &&
                          header.first_offset + header.record_count > *next_;
        if (ours) {
            bool full = false;
            if (Status status = take(frame, limit, out, full); !status) {
                next_.reset();
                return status;
            }
            if (full) return {};
        }
        cursor_.advance(frame);
        passed = ours ? 0 : passed + frame.size;
        if (ours && is_stretch_over() && is_next_too_large(out, limit)) break;
    }
    return {};
}

}  // namespace walrus::wal
