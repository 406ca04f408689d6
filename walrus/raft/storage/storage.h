// Storage: what a Raft node must not forget, on the engine's log.
//
//   submit(Ready) -> records -> one frame of the engine's log (class disk) -> durable_batch()
//   snapshots     -> a file of their own, durable before the log names it
//
// Format and recovery: walrus/spec/raft_storage.md.  How Raft uses it: walrus/raft/raft.h.
#pragma once

#include <cstdint>
#include <deque>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "walrus/base/result.h"
#include "walrus/raft/ready.h"
#include "walrus/raft/storage/ack_queue.h"
#include "walrus/raft/storage/record.h"
#include "walrus/raft/storage/snapshot_file.h"
#include "walrus/raft/storage/stored_state.h"
#include "walrus/wal/wal.h"

namespace walrus::raft_storage {

struct Options {
    std::string directory;      // Of this store alone.
    std::uint64_t cluster = 0;  // Drawn when the cluster was made; never 0.
    raft::NodeId node = raft::kNobody;
    // Of one file of the engine's log; four to six of them exist, and a ring of the same size.
    std::uint64_t file_size_bytes = 16 << 20;
    wal::Backend backend = wal::Backend::kAuto;
    wal::Threading threading = wal::Threading::kBackground;
    // Called when a write became durable or the store failed: by the engine's thread, or inside
    // submit() and flush().  Must not block or call the store, but for durable_batch().
    std::function<void()> on_progress;
    // Runs a cleanup that may take long, such as removing a large snapshot, on another thread.  It
    // may drop the cleanup, and must not run it after close() or destruction.
    // Null: cleanups run in place.
    std::function<void(std::function<void()>)> run_cleanup;

    // The seams; null means the real one.  They must outlive the store.
    env::Env* env = nullptr;
    Clock* clock = nullptr;
    Random* random = nullptr;
    bool sparse_files = false;  // See wal::Options.
};

// A piece of a snapshot file for another node.
struct SnapshotBytes {
    Payload data;
    bool done = false;  // Nothing follows.
};

// What the state machine of a new group begins with, as its snapshot at `index`.  0: empty.
struct FirstState {
    raft::Index index = 0;
    std::string_view snapshot = {};
};

// One thread, but for durable_batch().
//
// Failure: after the first failed write everything fails with kPoisoned, nothing more becomes
// durable, and the node must stop; the next open() decides what survived.  kNoSpace is no such
// failure: nothing was promised, and the same call may be made again when space has returned.
class Storage {
public:
    // Makes the store of a new node: with the first members of a new cluster, or empty for a node
    // that will join one.  Draws the disk id.  A crash leaves a store or nothing.
    // kAlreadyExists: there is a store, or what is left of one; nothing was changed.
    static Status format(const Options& options, const raft::ConfState& first_conf,
                         const FirstState& first_state = {});

    // Recovers, counts the opening and returns when that is durable.  Removes what crashes left.
    // It also succeeds on a full disk, and writes then fail with kNoSpace until there is space.
    // kNotFound: there is no store; a node that lost its disk must come back as another node.
    // kInvalidArgument: it belongs to another cluster or node.  kBusy: it is open elsewhere.
    // kCorruption: what was promised is damaged; the node must be replaced, not repaired.
    static Result<std::unique_ptr<Storage>> open(Options options);

    // Stops; what was submitted and is not durable may be lost, as in a crash.
    ~Storage();
    // Makes everything durable and stops.  Later calls fail.
    Status close();

    const Identity& identity() const { return state_.identity(); }
    // How often the store was opened, this time included.  Read ids made from it never repeat.
    std::uint64_t boot() const { return uncounted_boot_.value_or(state_.boot()); }
    // For Raft::open().  The state machine starts from open_snapshot(), or empty at index 0.
    raft::Restored restored() const { return state_.restored(); }
    // For raft::Options::max_payload_bytes.
    std::uint64_t max_payload_bytes() const { return options_.file_size_bytes / 8; }
    // While this is set, checkpoints are frequent enough for a short log to stay within two files.
    void set_low_on_space(bool is_low) { is_low_on_space_ = is_low; }
    bool is_low_on_space() const { return is_low_on_space_; }
    // Returns the free disk space that the next snapshot and the checkpoint of a start need.
    std::uint64_t needed_free_bytes() const;

    // Returns true if submit() and save() will neither write a checkpoint nor wait for earlier
    // writes.  Otherwise it writes one slice of the checkpoint, if the disk has caught up, and must
    // be called again after Options::on_progress.  Only a caller that must not block needs it.
    // kNoSpace: call it again when space has returned.
    Result<bool> prepare_write();
    bool is_writing_checkpoint() const { return checkpoint_.has_value(); }
    // Takes what a Ready wants persisted; batches come in order, each once.  Returns before it is
    // durable.  What fits one frame (an eighth of a file, and more) is written whole or not at all.
    // A batch that keeps no promise (not must_sync) counts as durable with the one before it, and
    // reaches the disk with the next.
    // kNoSpace: submit the same Ready again, before any other.  kTooLarge: an entry is above
    // max_payload_bytes(); nothing was written.
    Status submit(const raft::Ready& ready);
    // All batches up to it are durable; for Raft::persisted().  Any thread.
    std::uint64_t durable_batch() const;
    // Waits until every submitted batch is durable.  With Threading::kInline nothing becomes
    // durable otherwise.
    Status flush();
    // kPoisoned after a failure.
    Status status() const;
    wal::Stats log_stats() const { return wal_->stats(); }

    // The state machine's snapshot at `meta`: write it with the writer, in any thread.
    Result<SnapshotWriter> create_snapshot(const raft::SnapshotMeta& meta);
    // Takes a finished one over, after Raft::snapshot_saved(); `first_kept` is the base_index() of
    // Raft's log then.  One that is not newer than what is stored is removed.
    Status save(const SnapshotFile& file, raft::Index first_kept);
    // Another node's snapshot: write its bytes with the receiver, in any thread.
    Result<SnapshotReceiver> receive_snapshot(const raft::SnapshotMeta& meta);
    // Takes a finished one over, before Raft::snapshot_received(): an install may name it.
    void adopt(const SnapshotFile& file);

    // Describes the newest snapshot.  Its serial is 0 if there is none yet.
    const SnapshotFile& snapshot() const { return state_.snapshot(); }
    // The newest snapshot.  kNotFound: there is none yet.
    Result<SnapshotReader> open_snapshot() const { return open_snapshot(state_.snapshot()); }
    // One that was finished: the state machine reads it before Raft's install is submitted.
    // Reads the whole file to verify it.  May be called from any thread.
    Result<SnapshotReader> open_snapshot(const SnapshotFile& file) const;
    // For Raft::provide_chunk().  kNotFound: it is not the newest any more.
    Result<SnapshotBytes> read_snapshot(const raft::SnapshotRead& read);

private:
    // What must wait until a frame is durable.
    struct Chore {
        std::uint64_t frame = 0;
        std::uint64_t remove_serial = 0;  // Of a snapshot file; 0: none.
        std::optional<Offset> new_head;   // The log begins here.
    };

    // A checkpoint that is partly written.
    struct Checkpoint {
        std::uint64_t boot = 0;
        std::size_t next_record = 0;
        std::optional<Offset> begin = {};  // Of its first frame.
    };
    struct SentFrame {
        std::uint64_t number = 0;
        std::uint64_t size_bytes = 0;
    };

    explicit Storage(Options options);

    // --- opening ---
    Result<SnapshotFile> write_first(const raft::ConfState& conf, const FirstState& state) const;
    Status open_log();
    Status replay();
    Status check_identity() const;
    Status check_snapshot() const;
    Status remove_leftovers();
    Status begin_boot();

    // --- writing ---
    Status note(Status status);
    Status write(const raft::Ready& ready);
    Status install(const raft::SnapshotMeta& meta);
    // Adds a record to the frame that is being built, and to the state.
    Status emit(Record record);
    // Sends the frame; with it everything up to `batch` is complete.
    Status send_frame(std::uint64_t batch);
    // Begins or continues a checkpoint, and stops once it has written `max_bytes`.
    Status write_checkpoint(std::uint64_t boot, std::uint64_t max_bytes = ~std::uint64_t{0});
    // Returns the size of the frames that are not durable yet.
    std::uint64_t bytes_in_flight();
    void clean_up(std::function<void()> cleanup) const;
    void free_obsolete_entries();
    bool checkpoint_due() const;
    void retire_superseded();
    Status do_chores();
    Status move_head(Offset to);
    void remove_snapshot(std::uint64_t serial);
    SnapshotPlace new_place();

    const Options options_;
    StoredState state_;
    AckQueue acks_;
    std::optional<Error> failed_;
    std::optional<raft::HardState> deferred_;  // Of batches that keep no promise.
    std::uint64_t accepted_batch_ = 0;
    std::uint64_t snapshots_made_ = 0;
    std::vector<SnapshotFile> adopted_;  // Received, not installed; oldest first.
    std::optional<SnapshotReader> reader_;
    std::uint64_t reader_serial_ = 0;

    std::vector<std::string> frame_;  // Encoded records.
    std::uint64_t frame_bytes_ = 0;
    std::uint64_t last_frame_ = 0;
    Offset frame_offset_;             // Of the last frame's first record.
    Lsn end_;                         // Of the last frame.
    Lsn checkpoint_start_;            // The end of the log before the latest checkpoint.
    Lsn checkpoint_end_;              // Of the last checkpoint.
    bool checkpoint_needed_ = false;  // state_ is ahead of the log.
    // A random number stands in for the boot number if the disk was too full to store the next one.
    std::optional<std::uint64_t> uncounted_boot_;
    bool is_low_on_space_ = false;
    std::vector<std::uint64_t> superseded_;  // Snapshot files that the log may still name.
    std::deque<Chore> chores_;
    std::optional<Checkpoint> checkpoint_;
    std::deque<SentFrame> in_flight_;
    std::uint64_t in_flight_bytes_ = 0;
    std::unique_ptr<wal::Wal> wal_;  // Last: its threads call acks_.
};

}  // namespace walrus::raft_storage
