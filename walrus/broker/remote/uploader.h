// Uploader: brings the remote logs of the partitions that this broker leads up to date.
//
// A periodic pass finds the sealed segments of tiered topics, offloads what is uploaded, and
// applies size retention.  The controller adds goals for its checkpoints.
#pragma once

#include <deque>
#include <map>
#include <memory>
#include <set>

#include "walrus/broker/partition/partition_view.h"
#include "walrus/broker/remote/bucket.h"
#include "walrus/broker/remote/object_filler.h"
#include "walrus/broker/remote/offloader.h"
#include "walrus/broker/remote/remote_context.h"
#include "walrus/broker/remote/upkeep/recaller.h"
#include "walrus/broker/text/records.h"

namespace walrus::broker {

// Used on the main loop.  `core` must outlive it.
class Uploader {
public:
    Uploader(MainCore& core, FindPartition find);

    // Continues the work that is due.  Without a claim, only retention is applied.
    void tick(std::optional<BucketClaim> claim);
    // Replaces the partition's goal.  resume() starts the upload.
    void set_goal(cluster::TopicId id, UploadGoal goal);
    // Starts the next object, if one is needed and allowed.
    void resume();

    // These two bracket the cut of a checkpoint.  From then until the compacted partitions have
    // reached their goals, no compaction starts.  The hold ends with the pin, but not before a
    // minute has passed.
    void begin_cut();
    void end_cut();

    std::uint64_t lag_bytes() const { return lag_bytes_; }
    std::size_t waiting_partitions() const { return queued_.size() + uploading_.size(); }
    const Recaller& recaller() const { return recaller_; }
    void close();

private:
    // Returns nothing unless this broker leads the partition and knows its last stable offset.
    std::optional<LedPartition> view_of(cluster::TopicId id) const;
    std::optional<UploadRange> plan(const LedPartition& partition) const;
    // Queues the partition if it needs an upload, and drops a goal that needs none.
    void consider(cluster::TopicId id);
    void drop_goal(cluster::TopicId id);
    void update_compaction_hold();

    void continue_pass();
    void visit(const cluster::Topic& topic);
    // Offloads the segments that are due, and rolls over an open segment that is older than the
    // local retention.
    void apply_local_retention(const LedPartition& partition, const TieringRules& rules);
    // Returns true if the bucket was recently found to be this cluster's.  Starts a check, which
    // calls resume(), if that is not so.
    bool is_owner();

    // Returns the next task of the class that is being filled.
    std::optional<UploadTask> next_task();
    void upload(FilledObject object);
    void finish(const std::vector<cluster::TopicId>& partitions, Result<cluster::ObjectId> object);
    void note_result(const Status& status);

    MainCore& core_;
    RemoteContext& remote_;
    const FindPartition find_;
    std::optional<BucketClaim> claim_;
    std::map<cluster::TopicId, UploadGoal> goals_;
    std::set<cluster::TopicId> compacted_goals_;
    std::uint32_t running_cuts_ = 0;
    std::uint64_t hold_until_ms_ = 0;
    std::map<std::uint32_t, std::deque<cluster::TopicId>> queues_;  // By retention class.
    std::uint32_t filled_class_ = 0;  // The class of the latest object.
    std::set<cluster::TopicId> queued_;
    std::set<cluster::TopicId> uploading_;
    Recaller recaller_;
    Offloader offloader_;
    std::shared_ptr<ObjectFiller> filler_;  // Only one object is filled at a time.
    std::uint32_t running_uploads_ = 0;

    std::optional<cluster::TopicId> pass_next_;  // It is set during a pass.
    cluster::Index pin_ = 0;                     // A pass follows the end of each pin.
    std::uint64_t next_pass_ms_ = 0;
    std::uint64_t pass_lag_bytes_ = 0;
    std::uint64_t lag_bytes_ = 0;

    bool is_checking_owner_ = false;
    std::uint64_t owner_until_ms_ = 0;
    std::uint64_t backoff_ms_ = 0;
    std::uint64_t retry_at_ms_ = 0;
    member::Jobs jobs_;
};

}  // namespace walrus::broker
