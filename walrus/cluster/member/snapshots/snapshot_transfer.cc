#include "walrus/cluster/member/snapshots/snapshot_transfer.h"

#include <fmt/format.h>

#include <algorithm>
#include <string>

#include "walrus/base/log.h"
#include "walrus/cluster/metadata/snapshot_codec.h"

namespace walrus::member {
namespace {

// A transfer counts as finished after this time without a read.  The time covers the follower's
// decoding, after which the follower needs the entries that follow the snapshot.
constexpr std::uint64_t kTransferIdleTicks = 200;
// Syncing and decoding a snapshot counts as progress while it could still reach this rate, which is
// about 2.5 MB/s.  A hung disk is therefore noticed.
constexpr std::uint64_t kLoadBytesPerTick = 128 << 10;

}  // namespace

Result<cluster::ClusterState> load_snapshot(const raft_storage::Storage& store,
                                            const raft_storage::SnapshotFile& file) {
    const Result<raft_storage::SnapshotReader> reader = store.open_snapshot(file);
    if (!reader) return reader.error();
    return cluster::ClusterState::restore(
        cluster::decode_snapshot([&](std::uint64_t position, std::uint64_t max_bytes) {
            return reader->read_body(position, max_bytes);
        }));
}

// --- the leader ---

void SnapshotSender::read_chunk(const raft::SnapshotRead& read) {
    std::erase_if(waiting_, [&](const raft::SnapshotRead& other) { return other.to == read.to; });
    waiting_.push_back(read);
    start_next();
}

void SnapshotSender::tick() {
    if (open_ == nullptr || is_reading_ || ++idle_ticks_ < kTransferIdleTicks) return;
    // If the file was removed meanwhile, closing it frees its blocks, which takes long.
    parts_.jobs.discard(std::exchange(open_, nullptr));
}

void SnapshotSender::start_next() {
    while (!is_reading_ && !waiting_.empty()) {
        const raft::SnapshotRead read = waiting_.front();
        waiting_.pop_front();
        const raft_storage::SnapshotFile file = parts_.store.snapshot();
        if (file.serial == 0 || file.meta.index != read.snapshot_index) {
            parts_.raft.chunk_unavailable(read);
            continue;
        }
        if (std::exchange(logged_[read.to], file.meta.index) != file.meta.index)
            log(LogLevel::kInfo,
                fmt::format("sending the metadata snapshot at index {} ({} bytes) to broker {}",
                            file.meta.index, file.size_bytes, read.to));
        if (open_ == nullptr) open_ = std::make_shared<OpenFile>();
        is_reading_ = true;
        idle_ticks_ = 0;
        parts_.jobs.run(
            [&store = parts_.store, file, read, open = open_] {
                return read_from(store, file, read, *open);
            },
            [this, read, serial = file.serial](Result<raft_storage::SnapshotBytes> bytes) {
                is_reading_ = false;
                if (bytes) {
                    parts_.raft.provide_chunk(read, std::move(bytes->data), bytes->done);
                } else if (serial != parts_.store.snapshot().serial) {
                    parts_.raft.chunk_unavailable(read);
                } else {
                    parts_.fail(bytes.error());
                }
                start_next();
                parts_.wake();
            });
    }
}

Result<raft_storage::SnapshotBytes> SnapshotSender::read_from(
    const raft_storage::Storage& store, const raft_storage::SnapshotFile& file,
    const raft::SnapshotRead& read, OpenFile& open) {
    if (!open.reader || open.serial != file.serial) {
        Result<raft_storage::SnapshotReader> reader = store.open_snapshot(file);
        if (!reader) return std::move(reader).error();
        open.serial = file.serial;
        open.reader = *std::move(reader);
    }
    Result<std::string> bytes = open.reader->read_file(read.offset, read.max_bytes);
    if (!bytes) return std::move(bytes).error();
    const bool done = read.offset + bytes->size() >= file.size_bytes;
    return raft_storage::SnapshotBytes{Payload(*std::move(bytes)), done};
}

// --- the follower ---

Status SnapshotLoader::receive(const raft::SnapshotPiece& piece) {
    Status status;
    if (piece.offset == 0) {
        if (std::exchange(logged_index_, piece.meta.index) != piece.meta.index)
            log(LogLevel::kInfo,
                fmt::format("receiving the metadata snapshot at index {} from the controller, "
                            "because this broker has applied the metadata log only up to index {}",
                            piece.meta.index, parts_.raft.log().applied_index()));
        // A receiver's destructor removes its unfinished file, which may be large.
        if (receiver_ != nullptr) parts_.jobs.discard(std::exchange(receiver_, nullptr));
        auto receiver = parts_.store.receive_snapshot(piece.meta);
        if (receiver) {
            receiver_ = std::make_shared<raft_storage::SnapshotReceiver>(*std::move(receiver));
        } else {
            status = receiver.error();
        }
    }
    if (receiver_ != nullptr) status = receiver_->append(as_bytes(piece.data.text()));
    if (!status) {
        receiver_.reset();
        if (status.error().code != Errc::kNoSpace) return status;
    }
    if (receiver_ != nullptr) {
        received_bytes_ = piece.offset + piece.data.size();
        progress_ticks_ = 1 + (piece.done ? received_bytes_ / kLoadBytesPerTick : 0);
    }
    if (piece.done) finish(piece.meta);
    return {};
}

bool SnapshotLoader::take_progress() {
    if (progress_ticks_ == 0) return false;
    --progress_ticks_;
    return true;
}

void SnapshotLoader::finish(const raft::SnapshotMeta& meta) {
    if (receiver_ == nullptr) return parts_.raft.snapshot_received(meta, false);
    parts_.jobs.run(
        [&store = parts_.store, receiver = std::exchange(receiver_, nullptr)]() -> Result<Loaded> {
            Result<raft_storage::SnapshotFile> file = receiver->finish();
            if (!file) return std::move(file).error();
            return Loaded{*file, load_snapshot(store, *file)};
        },
        [this, meta](Result<Loaded> loaded) {
            report(meta, std::move(loaded));
            parts_.wake();
        });
}

void SnapshotLoader::report(const raft::SnapshotMeta& meta, Result<Loaded> loaded) {
    progress_ticks_ = 0;
    if (!loaded) {
        const Errc code = loaded.error().code;
        const bool is_retriable =
            code == Errc::kCorruption || code == Errc::kClosed || code == Errc::kNoSpace;
        if (!is_retriable) parts_.fail(loaded.error());
        return parts_.raft.snapshot_received(meta, false);
    }
    // The file is intact, so the leader would send the same undecodable state again.
    if (!loaded->state) return parts_.fail(loaded->state.error());
    parts_.store.adopt(loaded->file);
    const raft::Index before = parts_.raft.log().snapshot().index;
    parts_.raft.snapshot_received(meta, true);
    std::optional<cluster::ClusterState> state = *std::move(loaded->state);
    if (parts_.raft.log().snapshot().index != before) std::swap(state, state_);
    if (state) parts_.jobs.discard(std::move(state));
}

cluster::ClusterState SnapshotLoader::take_state() {
    WALRUS_ASSERT(state_.has_value());
    cluster::ClusterState state = *std::move(state_);
    state_.reset();
    log(LogLevel::kInfo, fmt::format("installed the metadata snapshot at index {} ({} bytes)",
                                     parts_.raft.log().snapshot().index, received_bytes_));
    return state;
}

}  // namespace walrus::member
