#include "walrus/wal/recovery/recovery.h"

#include <algorithm>
#include <cstring>
#include <iterator>
#include <optional>
#include <unordered_map>

#include "walrus/base/aligned_buffer.h"
#include "walrus/base/log.h"

namespace walrus::wal {
namespace {

// The end of the log, to be written where it belongs: frames that only the ring had, and what the
// log files may have in caches only.
class TailCopy {
public:
    TailCopy(LogFiles& files, LogWindow& window) : files_(files), window_(window) {}

    // Adds a frame; from the first one that came from the ring on, all are kept.
    Status add(const LogReader& reader, const Frame& frame) {
        if (!frame.is_short) durable_ = std::max(durable_, frame.header.durable_upto);
        if (pieces_.empty() && !reader.from_ring()) return {};
        const Lsn lsn = frame.header.lsn;
        if (pieces_.empty() || pieces_.back().end() != lsn)
            WALRUS_RETURN_IF_ERROR(begin_piece(lsn));
        const Bytes raw = frame.header.type == FrameType::kSeal
                              ? reader.raw().first(kFullHeaderSize)
                              : reader.raw();
        std::vector<std::byte>& bytes = pieces_.back().bytes;
        bytes.insert(bytes.end(), raw.begin(), raw.end());
        return {};
    }

    // After a write-back that failed, a page cache holds what the disk does not, as if it were
    // clean: it can be read, and no sync makes it durable.  So all is written again that no frame
    // says was durable.  A direct file is not read from that cache.
    Status add_doubtful(std::uint64_t first_file, Lsn end) {
        if (files_.config().direct) return {};
        const Lsn from = std::max(durable_, files_.base(first_file) + kFileHeaderSize);
        const Lsn upto =
            pieces_.empty() ? Lsn{align_up(end.value, env::kBlockSize)} : pieces_.front().begin;
        std::vector<UnwrittenTail::Piece> doubtful;
        for (Lsn at{align_down(from.value, env::kBlockSize)}; at < upto;) {
            const std::uint64_t number = files_.number_of(at);
            const Lsn stop = std::min(upto, files_.base(number + 1));
            doubtful.push_back({at, {}});
            WALRUS_RETURN_IF_ERROR(read_files(doubtful.back(), stop));
            at = stop == upto ? upto : stop + kFileHeaderSize;
        }
        pieces_.insert(pieces_.begin(), std::make_move_iterator(doubtful.begin()),
                       std::make_move_iterator(doubtful.end()));
        return {};
    }

    // Writes what was kept.  The files stay open, so that who syncs them hears of every failure.
    Status write() {
        for (UnwrittenTail::Piece& piece : pieces_)
            piece.bytes.resize(align_up(piece.bytes.size(), env::kBlockSize));
        for (const UnwrittenTail::Piece& piece : pieces_) {
            const AlignedBuffer copy(piece.bytes.size());
            std::memcpy(copy.data(), piece.bytes.data(), piece.bytes.size());
            Result<std::shared_ptr<LogFile>> file = files_.open_file(files_.number_of(piece.begin));
            if (!file) return std::move(file).error();
            written_.push_back(*std::move(file));
            WALRUS_RETURN_IF_ERROR(written_.back()->file->write_at(
                copy.span(), piece.begin.value % files_.config().file_size,
                env::Durability::kNone));
        }
        return {};
    }

    UnwrittenTail take() && { return {std::move(pieces_)}; }

private:
    Status begin_piece(Lsn lsn) {
        UnwrittenTail::Piece piece{Lsn{align_down(lsn.value, env::kBlockSize)}, {}};
        if (piece.begin != lsn) WALRUS_RETURN_IF_ERROR(read_files(piece, lsn));
        pieces_.push_back(std::move(piece));
        return {};
    }

    // Adds what the piece's file has up to `stop`.
    Status read_files(UnwrittenTail::Piece& piece, Lsn stop) {
        while (piece.end() < stop) {
            const Result<Bytes> got = window_.fetch(piece.end(), 1);
            if (!got) return got.error();
            if (got->empty()) return Error{Errc::kCorruption, "log file shorter than its frames"};
            const Bytes taken = got->first(std::min(got->size(), stop - piece.end()));
            piece.bytes.insert(piece.bytes.end(), taken.begin(), taken.end());
        }
        return {};
    }

    LogFiles& files_;
    LogWindow& window_;
    Lsn durable_;  // Everything before it was, says a frame.
    std::vector<UnwrittenTail::Piece> pieces_;
    std::vector<std::shared_ptr<LogFile>> written_;
};

// What may stand before the end of a file's snapshot: parts of it, and what an opening leaves that
// found it torn.
bool may_precede_snapshot(const Frame& frame) {
    const FrameHeader& header = frame.header;
    return header.type == FrameType::kPad ||
           (header.type == FrameType::kControl &&
            (header.control == ControlKind::kSnapshot || header.control == ControlKind::kReign));
}

// What the first frames of a file say, if they are a whole snapshot.
std::optional<Lsn> snapshot_durable_upto(LogFiles& files, std::uint64_t number) {
    LogReader reader(files, nullptr);
    reader.seek_file(number);
    TopicTable table;
    Lsn durable;
    while (!table.complete()) {
        Frame frame;
        const Result<LogReader::Next> next = reader.next(frame);
        if (!next || *next == LogReader::Next::kEnd) return std::nullopt;
        if (!may_precede_snapshot(frame) || !table.apply(frame)) return std::nullopt;
        durable = std::max(durable, frame.header.durable_upto);
    }
    if (table.is_partial()) return std::nullopt;
    return durable;
}

// The newest file that is known to begin at or below the durable mark; the first file otherwise.
std::uint64_t scan_start(LogFiles& files) {
    Lsn durable;
    for (std::uint64_t number = files.last(); number > files.first(); --number) {
        const std::optional<Lsn> upto = snapshot_durable_upto(files, number);
        if (!upto) continue;
        durable = std::max(durable, *upto);
        if (files.base(number) <= durable) return number;
    }
    return files.first();
}

// Follows the frames and keeps what they mean.
class Replay {
public:
    Replay(LogFiles& files, RecoveredLog& out, Clock& clock)
        : files_(files), out_(out), clock_(clock) {}

    Status apply(const Frame& frame) {
        const std::uint64_t number = files_.number_of(frame.header.lsn);
        WALRUS_RETURN_IF_ERROR(enter(number));
        WALRUS_RETURN_IF_ERROR(out_.table.apply(frame));
        if (frame.header.type == FrameType::kControl &&
            frame.header.control == ControlKind::kSnapshot &&
            (frame.header.flags & kSnapshotLast) != 0)
            snapshot_file_ = number;
        if (frame.header.type == FrameType::kBatch)
            out_.builder->add(out_.table.find(frame.header.topic_id)->chain, indexed(frame));
        return {};
    }

    // `number` is the last file whose snapshot was found whole.
    bool has_snapshot(std::uint64_t number) const { return snapshot_file_ == number; }

    // Closes the index of the previous file, unless the replay is in file `number` already.
    Status enter(std::uint64_t number) {
        if (out_.builder != nullptr && out_.builder->number() == number) return {};
        if (out_.builder != nullptr) {
            const Result<std::shared_ptr<LogFile>> file = files_.open_file(out_.builder->number());
            if (!file) return file.error();
            out_.left.push_back(out_.table.finish_index(std::move(*out_.builder), (*file)->epoch,
                                                        clock_.wall_ms()));
        }
        out_.builder = std::make_unique<IndexBuilder>(number);
        out_.table.enter_file(number);
        return {};
    }

private:
    LogFiles& files_;
    RecoveredLog& out_;
    Clock& clock_;
    std::uint64_t snapshot_file_ = ~std::uint64_t{0};  // None.
};

}  // namespace

Status check_tail(LogFiles& files, LogReader& reader) {
    const Result<std::optional<Lsn>> proof = reader.find_proof();
    if (!proof) return proof.error();
    if (!*proof) return {};
    const Lsn at = reader.lsn();
    const std::uint64_t number = files.number_of(at);
    return Error{Errc::kCorruption,
                 env::join_path(files.config().directory, log_file_name(number)) + " at " +
                     std::to_string(at.value % files.config().file_size) + " (lsn " +
                     std::to_string(at.value) + "): no valid frame, but the frame at lsn " +
                     std::to_string((*proof)->value) +
                     " proves that acknowledged data was here; see `walrus-wal repair --help`"};
}

Result<FormerRing> map_former_ring(env::Env& env, const std::string& path) {
    FormerRing former;
    env::OpenFlags flags;
    flags.read_only = true;
    const Result<std::unique_ptr<env::File>> file = env.open(path, flags);
    if (!file && file.error().code == Errc::kNotFound) return former;
    if (!file) return file.error();
    const Result<std::uint64_t> size = (*file)->size();
    if (!size) return size.error();
    former.file_size = *size;
    if (*size == 0 || *size % env::kBlockSize != 0) return former;
    Result<std::unique_ptr<env::MappedRing>> ring = env.map_ring(path, *size);
    if (!ring) return std::move(ring).error();
    former.ring = *std::move(ring);
    return former;
}

Status check_catalog(const LogFiles& files, const TopicCatalog& catalog) {
    const std::uint64_t next = catalog.next_file();
    if (catalog.empty() || (!files.empty() && files.first() <= next && next <= files.last()))
        return {};
    return Error{Errc::kCorruption, catalog.path() +
                                        ": the topic catalog is valid only up to the WAL file " +
                                        log_file_name(next) +
                                        ", which does not exist; restore the log from a replica"};
}

Result<RecoveredLog> recover(LogFiles& files, env::MappedRing* ring, Clock& clock,
                             const TopicCatalog* catalog) {
    RecoveredLog out;
    if (catalog != nullptr) {
        WALRUS_RETURN_IF_ERROR(check_catalog(files, *catalog));
        out.table.attach(*catalog);
    }
    if (files.empty()) {
        out.needs_snapshot = true;
        return out;
    }
    LogReader reader(files, ring);
    LogWindow window(files);
    TailCopy tail(files, window);
    Replay replay(files, out, clock);
    const std::uint64_t first_scanned =
        out.table.uses_catalog() ? catalog->next_file() : scan_start(files);
    reader.seek_file(first_scanned);
    for (;;) {
        Frame frame;
        const Result<LogReader::Next> next = reader.next(frame);
        if (!next) return next.error();
        if (*next == LogReader::Next::kEnd) break;
        WALRUS_RETURN_IF_ERROR(replay.apply(frame));
        WALRUS_RETURN_IF_ERROR(tail.add(reader, frame));
    }
    WALRUS_RETURN_IF_ERROR(check_tail(files, reader));
    out.end = reader.lsn();
    out.epoch = reader.epoch();
    out.scanned_bytes = reader.bytes_read();
    if (out.table.is_partial())
        return Error{Errc::kCorruption,
                     files.config().directory + ": the topic catalog is missing or corrupt"};
    if (!out.table.complete() && files.first() != 0)
        return Error{Errc::kCorruption,
                     files.config().directory + ": no WAL file begins with a complete topic table"};

    WALRUS_RETURN_IF_ERROR(tail.add_doubtful(first_scanned, out.end));
    const Status written = tail.write();
    if (!written && written.error().code != Errc::kNoSpace) return written.error();
    const bool behind_file = out.end.value % files.config().file_size == 0 && out.end.value > 0;
    const std::uint64_t end_file = files.number_of(out.end) - (behind_file ? 1 : 0);
    // Behind a file the next one will be entered, which brings a snapshot by itself.
    out.needs_snapshot = !behind_file && !replay.has_snapshot(end_file);
    for (std::uint64_t number = first_scanned; number <= end_file; ++number) {
        const Result<std::shared_ptr<LogFile>> file = files.open_file(number);
        if (!file) return file.error();
        WALRUS_RETURN_IF_ERROR((*file)->file->sync_data());
    }
    if (!written) out.unwritten = std::move(tail).take();
    if (files.last() > end_file) WALRUS_RETURN_IF_ERROR(files.discard_from(end_file + 1));
    WALRUS_RETURN_IF_ERROR(replay.enter(end_file));
    return out;
}

namespace {

// A sorted file ends with the table of its topics.
Result<std::shared_ptr<const FileIndex>> rebuild_sorted_index(LogFiles& files,
                                                              std::uint64_t number) {
    LogReader reader(files, nullptr);
    reader.seek_file(number);
    TopicTable table;
    IndexBuilder builder(number);
    std::unordered_map<std::uint32_t, IndexBuilder::Chain> chains;
    do {
        Frame frame;
        const Result<LogReader::Next> next = reader.next(frame);
        if (!next) return next.error();
        if (*next == LogReader::Next::kEnd)
            return Error{Errc::kCorruption,
                         files.path_of(number) + " at " +
                             std::to_string(reader.lsn().value % files.config().file_size) +
                             ": no valid frame before the file's end"};
        if (frame.header.type == FrameType::kBatch)
            builder.add(chains[frame.header.topic_id], indexed(frame));
        else
            WALRUS_RETURN_IF_ERROR(table.apply(frame));
    } while (files.number_of(reader.lsn()) == number);
    const Result<std::shared_ptr<LogFile>> file = files.open_file(number);
    if (!file) return file.error();
    return table.finish_index(std::move(builder), (*file)->epoch, table.entered_wall_ms());
}

}  // namespace

Result<std::shared_ptr<const FileIndex>> rebuild_index(LogFiles& files, std::uint64_t number,
                                                       std::uint64_t left_wall_ms) {
    if (files.is_sorted(number)) return rebuild_sorted_index(files, number);
    LogReader reader(files, nullptr);
    reader.seek_file(number);
    TopicTable table;
    IndexBuilder builder(number);
    for (;;) {
        Frame frame;
        const Result<LogReader::Next> next = reader.next(frame);
        if (!next) return next.error();
        if (*next == LogReader::Next::kEnd) break;
        WALRUS_RETURN_IF_ERROR(table.apply(frame));
        if (frame.header.type == FrameType::kBatch)
            builder.add(table.find(frame.header.topic_id)->chain, indexed(frame));
        if (files.number_of(reader.lsn()) != number) {
            const Result<std::shared_ptr<LogFile>> file = files.open_file(number);
            if (!file) return file.error();
            return table.finish_index(std::move(builder), (*file)->epoch, left_wall_ms);
        }
    }
    // It may have been recycled while it was read.
    if (const Result<std::shared_ptr<LogFile>> file = files.open_file(number); !file)
        return file.error();
    return Error{Errc::kCorruption,
                 env::join_path(files.config().directory, log_file_name(number)) + " at " +
                     std::to_string(reader.lsn().value % files.config().file_size) +
                     ": no valid frame before the file's end"};
}

}  // namespace walrus::wal
