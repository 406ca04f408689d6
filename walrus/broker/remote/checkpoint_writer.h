// CheckpointWriter: takes one checkpoint.
//
//   check the bucket -> cut -> wait for each partition's upload -> write the parts -> the manifest
//
// A restore sees nothing before the last step, so the writer may fail or be killed anywhere.
#pragma once

#include <functional>
#include <memory>
#include <optional>

#include "walrus/broker/cancel_scope.h"
#include "walrus/broker/remote/cluster_cut.h"
#include "walrus/broker/remote/remote_context.h"

namespace walrus::broker {

// The metadata entries through which every broker knows about checkpoints.
inline constexpr const char* kLastCheckpointNote = "cluster/object-store/checkpoint";
inline constexpr const char* kCheckpointProgressNote = "cluster/object-store/progress";
inline constexpr const char* kCheckpointRequestNote = "cluster/object-store/request";

struct LastCheckpoint {
    CheckpointId id = 0;
    std::uint64_t wall_ms = 0;
};
std::optional<LastCheckpoint> last_checkpoint(const cluster::ClusterState& state);

// Used on the controller's main loop.  It stops silently when it is destroyed.
class CheckpointWriter : public std::enable_shared_from_this<CheckpointWriter> {
public:
    struct Parts {
        MainCore& core;
        TransactionCoordinator& transactions;
        member::Jobs& jobs;
        BucketClaim claim;
        std::string cluster_id;  // As clients see it.
    };
    CheckpointWriter(Parts parts, StatusCallback done);

    void start();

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
    };
    // Returns true if the partition is finished.
    Result<bool> add_partition(CutEntry& entry, PendingTopic& whole);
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
    CancelScope scope_{*this};
};

}  // namespace walrus::broker
