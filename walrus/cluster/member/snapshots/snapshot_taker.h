// SnapshotTaker: decides when the metadata needs a snapshot, writes it, and shortens the Raft log.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <utility>

#include "walrus/cluster/member/snapshots/snapshot_parts.h"
#include "walrus/cluster/metadata/snapshot_codec.h"

namespace walrus::member {

// The event loop encodes one slice of the state, a job appends the slice to the file, and the two
// alternate until the state is written.  Commands are applied in between.  Used on the loop only.
// spec/metadata.md gives the schedule and the reasons for this design.
class SnapshotTaker {
public:
    // `min_entries` is the usual number of applied entries between two snapshots of a small state.
    SnapshotTaker(SnapshotParts parts, std::uint64_t min_entries)
        : parts_(std::move(parts)), min_entries_(min_entries) {}

    void tick() { ++ticks_; }
    void note_applied(const raft::Entry& entry) { log_bytes_ += raft::cost_bytes(entry); }
    // Records that a step of a failover was applied.  The snapshot of a large state is postponed
    // while such steps follow each other, because clients wait for the rest of them.
    void note_failover();
    // Abandons the snapshot in progress, because another broker's snapshot replaces the state.
    void note_installed();
    // Takes the next step, if there is one.  `data` reflects the log up to Raft's applied index.
    // A new snapshot is postponed while `is_sending`, because it would restart that transfer.
    // A full disk is not an error; the step is retried later.
    Status work(const cluster::ClusterData& data, bool is_sending);
    // Returns false while new proposals must wait for a snapshot, because the log would outgrow a
    // nearly full disk.  It still returns true about once a second, so that deletions get through.
    bool admit_proposals(bool is_sending);

    std::uint64_t snapshots_taken() const { return snapshots_taken_; }

private:
    struct Attempt {
        std::uint64_t log_bytes = 0;  // The part of log_bytes_ that the snapshot covers.
        std::unique_ptr<cluster::SnapshotEncoder> encoder;
        std::shared_ptr<raft_storage::SnapshotWriter> writer;
        std::optional<raft_storage::SnapshotFile> file;  // Set when the file is durable.
    };

    bool is_due(bool is_sending) const;
    // Creates the file and captures the state.
    Status begin(const cluster::ClusterData& data);
    // Encodes a slice and starts the job that writes it.  The last job also syncs the file.
    void write_slice();
    // Records the finished snapshot in the store and drops the entries that it replaces.
    Status save();
    // Returns how many entries up to `index` stay in the log, for followers that lag behind.
    std::uint64_t trailing_entries(raft::Index index, std::uint64_t snapshot_bytes) const;
    void abandon();
    // Schedules a retry and returns success if the disk is full.  Returns other errors.
    Status retry_if_full(const Error& error);

    const SnapshotParts parts_;
    const std::uint64_t min_entries_;
    std::optional<Attempt> attempt_;
    bool is_writing_ = false;      // A job is running, possibly for an abandoned attempt.
    std::uint64_t log_bytes_ = 0;  // The size of the applied entries after the last snapshot.
    std::uint64_t ticks_ = 0;
    std::uint64_t retry_tick_ = 0;
    std::uint64_t failover_end_tick_ = 0;
    std::uint64_t next_admission_tick_ = 0;
    std::uint64_t snapshots_taken_ = 0;
};

}  // namespace walrus::member
