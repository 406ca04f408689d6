// CheckpointWriter: takes one checkpoint.
//
//   check the bucket -> pin -> cut -> wait for the uploads -> write the parts -> the manifest
//
// A restore sees nothing before the last step, so the writer may fail or be killed anywhere.
#pragma once

#include <functional>
#include <memory>
#include <optional>

#include "walrus/broker/cancel_scope.h"
#include "walrus/broker/remote/cluster_cut.h"
#include "walrus/broker/remote/remote_context.h"
#include "walrus/broker/remote/tiering_plan.h"

namespace walrus::broker {

// The metadata entries through which every broker knows about checkpoints.
inline constexpr const char* kCheckpointProgressNote = "cluster/object-store/progress";
inline constexpr const char* kCheckpointRequestNote = "cluster/object-store/request";
// If the last checkpoint is partial, this entry has the number of incomplete partitions, a space
// and a description.
inline constexpr const char* kPartialCheckpointNote = "cluster/object-store/partial";

struct LastCheckpoint {
    CheckpointId id = 0;
    std::uint64_t wall_ms = 0;
};
// Parses cluster::kLastCheckpointNote, or an entry with a copy of its text.
std::optional<LastCheckpoint> last_checkpoint(
    const cluster::ClusterData& data, const std::string& entry = cluster::kLastCheckpointNote);

// Used on the controller's main loop.  It stops silently when it is destroyed.
class CheckpointWriter : public std::enable_shared_from_this<CheckpointWriter> {
public:
    struct Parts {
        MainCore& core;
        TransactionCoordinator& transactions;
        member::Jobs& jobs;
        BucketClaim claim;
        std::string cluster_id;    // As clients see it.
        bool must_finish = false;  // See ClusterCut.
    };
    CheckpointWriter(Parts parts, StatusCallback done);

    void start();
    // Must be called after each change of a partition or of a compaction output.  A later check
    // could miss an unclean seal, because the leader soon replaces the segment by a copy from the
    // bucket.
    void note_losses(const cluster::Topic& stored);

private:
    // Runs a blocking call of the store, and then `then`.
    void run(std::function<Status()> work, std::function<void()> then);
    void set_notes(std::vector<cluster::Note> notes, std::function<void(cluster::Index)> then);
    void cut();
    // Adds the pending partitions whose uploads are complete, one slice at a time.
    void collect(cluster::TopicId next);
    // A topic enters the checkpoint with all of its partitions, or not at all.
    struct PendingTopic {
        std::size_t unfinished = 0;
        bool is_deleted = false;
        std::string entries;
        std::uint64_t partitions = 0;
        std::uint64_t size_bytes = 0;
        std::vector<IncompletePartition> incomplete;
    };
    // Returns true if the partition is finished.
    Result<bool> add_partition(CutEntry& entry, PendingTopic& whole);
    // Returns true if the checkpoint keeps waiting for an upload.  Otherwise it notes why the
    // partition is incomplete.
    bool awaits_upload(CutEntry& entry, const LedPartition& view);
    void write_partition(CutEntry& entry, PendingTopic& whole);
    void add_topic(PendingTopic whole);
    void begin_round();
    void end_round();
    void add_notes(const std::string& next);
    // Uploads the buffered entries as a part if they are many, and then calls `then`.
    void flush(std::function<void()> then);
    void write_manifest();
    void end(const Status& status);

    const Parts parts_;
    MainCore& core_;
    RemoteContext& remote_;
    StatusCallback done_;
    Manifest manifest_;
    std::shared_ptr<ClusterCut> cut_;
    CutEntries pending_;
    std::map<cluster::TopicId, PendingTopic> topics_;  // By their first partitions.
    std::size_t partitions_ = 0;
    std::map<cluster::NodeId, UploadCall> reminders_;  // The current round collects them.
    std::uint64_t remind_at_ms_ = 0;
    std::uint64_t announce_at_ms_ = 0;
    std::string announced_;
    std::uint64_t uploaded_sum_ = 0;  // The uploaded ends of the pending partitions in this round.
    std::uint64_t earlier_uploaded_sum_ = 0;
    std::uint64_t progress_ms_ = 0;  // When that sum has last changed.
    std::map<cluster::TopicId, std::uint64_t> offline_since_ms_;
    std::set<std::pair<cluster::TopicId, cluster::ObjectId>> damaged_;
    // The first offset of each partition that was lost during this attempt, and before its upload.
    std::map<cluster::TopicId, Offset> first_losses_;
    CancelScope scope_{*this};
};

}  // namespace walrus::broker
