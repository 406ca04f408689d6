#include "walrus/wal/rewrite/sorted_writer.h"

#include <algorithm>
#include <array>
#include <cstring>
#include <utility>

#include "walrus/base/crc32c.h"
#include "walrus/base/defect.h"

namespace walrus::wal {
namespace {

// One write at most: an append that comes meanwhile waits for no more.
constexpr std::uint64_t kWritePiece = 1 << 20;

}  // namespace

SortedWriter::SortedWriter(LogFiles::NewSorted file, const LogFilesConfig& config, OnWrite on_write)
    : number_(file.number),
      file_size_(config.file_size),
      base_(Lsn{file.number * config.file_size}),
      shard_(config.shard),
      epoch_(static_cast<std::uint32_t>(config.random->next())),
      file_(std::move(file.file)),
      on_write_(std::move(on_write)),
      buffer_(kWritePiece),
      index_(file.number) {
    encode_file_header({number_, file_size_, shard_, epoch_}, buffer_.data());
    position_ = buffered_ = kFileHeaderSize;
}

Status SortedWriter::flush() {
    if (on_write_)
        on_write_(base_ + written_, buffer_.span().first(buffered_), buffered_ < kWritePiece);
    if (buffered_ == 0) return {};
    WALRUS_RETURN_IF_ERROR(file_->write_at(buffer_.span().first(buffered_), position_ - buffered_,
                                           env::Durability::kNone));
    written_ += buffered_;
    buffered_ = 0;
    return {};
}

Status SortedWriter::put(Bytes bytes) {
    while (!bytes.empty()) {
        const std::size_t n = std::min<std::size_t>(bytes.size(), kWritePiece - buffered_);
        std::memcpy(buffer_.data() + buffered_, bytes.data(), n);
        bytes = bytes.subspan(n);
        buffered_ += n;
        position_ += n;
        if (buffered_ == kWritePiece) WALRUS_RETURN_IF_ERROR(flush());
    }
    return {};
}

Status SortedWriter::pad_to(std::uint64_t position) {
    static constexpr std::array<std::byte, env::kBlockSize> kZeros{};
    return put(Bytes{kZeros}.first(position - position_));
}

Status SortedWriter::put_full(FrameHeader header, Bytes body) {
    header.epoch = epoch_;
    header.lsn = lsn();
    header.body_length = static_cast<std::uint32_t>(body.size());
    const std::uint64_t end = position_ + full_frame_size(body.size());
    // The seal has to fit behind it.
    if (end + kFullHeaderSize > file_size_)
        return Error{Errc::kTooLarge, "the rewritten file would be larger than a WAL file"};
    std::byte encoded[kFullHeaderSize];
    encode_full_header(header, encoded);
    WALRUS_RETURN_IF_ERROR(put(encoded));
    WALRUS_RETURN_IF_ERROR(put(body));
    return pad_to(end);
}

Status SortedWriter::add(const SortedFrame& frame) {
    const Lsn begin = lsn();
    const bool is_short = run_ && run_->topic_id == frame.topic_id &&
                          run_->offset == frame.first_offset && frame.record_count == 1 &&
                          !frame.opaque && frame.body.size() <= kMaxShortLength &&
                          position_ - anchor_ < kAnchorInterval;
    if (is_short) {
        const auto length = static_cast<std::uint32_t>(frame.body.size());
        const std::uint64_t end = position_ + short_frame_size(length);
        if (end + kFullHeaderSize > file_size_)
            return Error{Errc::kTooLarge, "the rewritten file would be larger than a WAL file"};
        std::byte encoded[kShortHeaderSize];
        encode_short_header(kShortDataMark, {epoch_, begin, frame.topic_id, frame.first_offset},
                            length, frame.body_crc, encoded);
        WALRUS_RETURN_IF_ERROR(put(encoded));
        WALRUS_RETURN_IF_ERROR(put(frame.body));
        WALRUS_RETURN_IF_ERROR(pad_to(end));
    } else {
        FrameHeader header;
        header.type = FrameType::kBatch;
        header.flags = frame.opaque ? kBatchOpaque : 0;
        header.record_count = frame.record_count;
        header.first_offset = frame.first_offset;
        header.topic_id = frame.topic_id;
        header.body_crc = frame.body_crc;
        anchor_ = position_;
        WALRUS_RETURN_IF_ERROR(put_full(header, frame.body));
    }
    run_ = ShortContext{epoch_, lsn(), frame.topic_id, frame.first_offset + frame.record_count};
    index_.add(chains_[frame.topic_id],
               {frame.topic_id, frame.first_offset, begin, lsn(), is_short, frame.record_count});
    return {};
}

Result<std::shared_ptr<const FileIndex>> SortedWriter::finish(const TopicTable* topics,
                                                              std::uint64_t left_wall_ms) {
    Status status;
    const auto emit = [&](std::uint8_t flags, std::uint32_t count, Bytes body) {
        FrameHeader header;
        header.type = FrameType::kControl;
        header.control = ControlKind::kSnapshot;
        header.flags = flags;
        header.record_count = count;
        header.first_offset = Offset{topics == nullptr ? 0 : topics->next_id()};
        header.body_crc = crc32c(body);
        if (status) status = put_full(header, body);
    };
    if (topics == nullptr)
        TopicTable::write_empty_snapshot(left_wall_ms, emit);
    else
        topics->write_snapshot(left_wall_ms, emit);
    WALRUS_RETURN_IF_ERROR(status);
    FrameHeader seal;
    seal.type = FrameType::kSeal;
    seal.epoch = epoch_;
    seal.lsn = lsn();
    std::byte encoded[kFullHeaderSize];
    encode_full_header(seal, encoded);
    WALRUS_RETURN_IF_ERROR(put(encoded));
    WALRUS_RETURN_IF_ERROR(pad_to(align_up(position_, env::kBlockSize)));
    WALRUS_RETURN_IF_ERROR(flush());
    if (!mutant_on(Defect::kSortedUnsynced)) WALRUS_RETURN_IF_ERROR(file_->sync_data());
    file_.reset();
    if (topics == nullptr) return std::move(index_).finish_sparse(epoch_, left_wall_ms);
    return std::move(index_).finish(epoch_, left_wall_ms, topics->index_topics());
}

}  // namespace walrus::wal
