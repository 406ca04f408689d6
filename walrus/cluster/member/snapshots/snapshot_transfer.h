// The two ends of the transfer of a metadata snapshot to a follower that is far behind.
//
// Jobs read, verify and decode the file, so the event loop only handles one chunk at a time.  Both
// classes are used on the loop only.
#pragma once

#include <cstdint>
#include <deque>
#include <map>
#include <memory>
#include <optional>
#include <utility>

#include "walrus/cluster/member/snapshots/snapshot_parts.h"
#include "walrus/cluster/metadata/cluster_state.h"

namespace walrus::member {

// Verifies and decodes a stored snapshot.  Blocks, and may be called from any thread.
Result<cluster::ClusterState> load_snapshot(const raft_storage::Storage& store,
                                            const raft_storage::SnapshotFile& file);

// The leader's end.
class SnapshotSender {
public:
    explicit SnapshotSender(SnapshotParts parts) : parts_(std::move(parts)) {}

    // Reads the chunk and passes it to Raft, usually after this call has returned.
    void read_chunk(const raft::SnapshotRead& read);
    // Closes the file when no follower has asked for a chunk for a while.
    void tick();
    bool is_sending() const { return open_ != nullptr; }

private:
    // Only the running job uses it.
    struct OpenFile {
        std::uint64_t serial = 0;
        std::optional<raft_storage::SnapshotReader> reader;
    };

    // Starts the job for the first waiting read, unless a job is running.
    void start_next();
    static Result<raft_storage::SnapshotBytes> read_from(const raft_storage::Storage& store,
                                                         const raft_storage::SnapshotFile& file,
                                                         const raft::SnapshotRead& read,
                                                         OpenFile& open);

    const SnapshotParts parts_;
    std::deque<raft::SnapshotRead> waiting_;  // At most one for each follower.
    std::shared_ptr<OpenFile> open_;
    bool is_reading_ = false;
    std::uint64_t idle_ticks_ = 0;
    std::map<raft::NodeId, raft::Index> logged_;  // The last snapshot logged for each follower.
};

// The follower's end.  Raft hears of a complete snapshot only after it is durable and decoded.
class SnapshotLoader {
public:
    explicit SnapshotLoader(SnapshotParts parts) : parts_(std::move(parts)) {}

    // Stores a chunk.  If the disk is full, the leader is asked to start again.
    Status receive(const raft::SnapshotPiece& piece);
    // Returns true if a transfer has advanced since the last call.  It is called once in each tick.
    bool take_progress();
    // Returns the state of the snapshot that Ready::install names.
    cluster::ClusterState take_state();

private:
    struct Loaded {
        raft_storage::SnapshotFile file;
        Result<cluster::ClusterState> state;
    };

    // Starts the job that syncs and decodes the complete file.
    void finish(const raft::SnapshotMeta& meta);
    // Reports the outcome of that job to Raft.
    void report(const raft::SnapshotMeta& meta, Result<Loaded> loaded);

    const SnapshotParts parts_;
    std::shared_ptr<raft_storage::SnapshotReceiver> receiver_;
    std::optional<cluster::ClusterState> state_;  // Accepted by Raft, and not installed yet.
    raft::Index logged_index_ = 0;
    std::uint64_t received_bytes_ = 0;
    // The transfer counts as advancing for this many more ticks.
    std::uint64_t progress_ticks_ = 0;
};

}  // namespace walrus::member
