// WritePipeline: cuts the staged bytes into write requests, and tracks them until they complete.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <vector>

#include "walrus/base/ring_queue.h"
#include "walrus/env/env.h"
#include "walrus/wal/log_files.h"

namespace walrus::wal {

// One write request.  It never crosses the end of a file.
struct WritePiece {
    Lsn begin;
    Lsn end;
    Lsn next_begin;
    std::uint64_t group = 0;  // The commit group that ends with this piece, or 0.
    // When a synced write of the largest size was started.  Other writes are not timed.
    std::optional<std::uint64_t> started_ns;
    bool done = false;
    bool refused = false;  // The disk had no space for it.
    std::shared_ptr<LogFile> file;
    env::IoRequest request;
};

// It does no I/O.  All methods need the writer's lock.
class WritePipeline {
public:
    // A larger commit group is written in several requests, which become durable one by one.
    static constexpr std::uint64_t kMaxPiece = 1 << 20;

    // A position at which a piece has to end.
    struct Boundary {
        Lsn end;
        Lsn next_begin;  // After a file switch, this is behind the header of the next file.
        std::uint64_t group = 0;
    };

    void start(Lsn begin) { submitted_ = begin; }
    // Returns where the next piece begins.
    Lsn submitted() const { return submitted_; }
    bool has_boundary() const { return !boundaries_.empty(); }
    void add_boundary(const Boundary& boundary) { boundaries_.push_back(boundary); }
    std::size_t in_flight() const { return in_flight_.size(); }
    bool is_idle() const { return in_flight_.empty(); }

    // Puts the next piece in flight.  It ends at or before the first boundary, or `end` if there is
    // none.
    WritePiece& cut(Lsn end);
    WritePiece& piece_of(const env::IoRequest& request);
    // Removes the oldest piece if it is done and was not refused.  The result is valid until the
    // next cut().
    const WritePiece* retire();
    // Drops the file handles of the unused pieces.  Call it after a file switch, because a rarely
    // used piece would otherwise keep an old file from being recycled, and its space from being
    // freed.
    void release_files() {
        for (const auto& piece : free_pieces_) piece->file.reset();
    }
    // If the oldest piece was refused and all pieces are done, this makes cut() repeat all of them.
    void take_back_refused();
    // Waits for the requests that are still in `queue`, and drops all pieces.
    void abandon(env::IoQueue& queue);

private:
    Lsn submitted_;
    RingQueue<Boundary> boundaries_;
    RingQueue<std::unique_ptr<WritePiece>> in_flight_;  // In log order.
    std::vector<std::unique_ptr<WritePiece>> free_pieces_;
};

}  // namespace walrus::wal
