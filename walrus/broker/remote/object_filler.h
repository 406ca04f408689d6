// ObjectFiller: reads partitions as a consumer would, and packs their batches into one object.
#pragma once

#include <functional>
#include <memory>
#include <optional>

#include "walrus/broker/partition/partition_view.h"
#include "walrus/broker/remote/object_format.h"
#include "walrus/broker/remote/tiering_plan.h"
#include "walrus/cluster/member/jobs.h"

namespace walrus::broker {

struct UploadTask {
    std::shared_ptr<ClusterPartitionView> partition;
    std::string name;  // As the metadata names the partition.
    UploadRange range;
    cluster::RemoteAppend append;  // The filler adds the extents and their transactions.
};

struct FilledObject {
    std::string bytes = {};
    cluster::CommitObject command = {};             // It has no appends if nothing could be read.
    std::vector<cluster::TopicId> partitions = {};  // Those of all tasks.
    Status status = {};                             // The last error that is no leader change.
};

// Used on the main loop.  `jobs` verifies and copies the batches.  It stops silently when it is
// destroyed.
class ObjectFiller : public std::enable_shared_from_this<ObjectFiller> {
public:
    // Returns the next task, or nothing if no other is waiting.
    using NextTask = std::function<std::optional<UploadTask>()>;

    ObjectFiller(Core& core, member::Jobs& jobs, std::uint64_t object_bytes, NextTask next,
                 std::function<void(FilledObject)> done);

    void start(UploadTask task);

private:
    // Takes another task if the object has much space left, and otherwise completes the object.
    void continue_object();
    void read();
    void on_read(FetchedBatches batches);
    // `end` is the offset after the last batch that was added.
    void on_packed(const Result<Offset>& end);
    void end_extent();
    void end_task();

    Core& core_;
    member::Jobs& jobs_;
    const std::uint64_t object_bytes_;
    const NextTask next_;
    const std::function<void(FilledObject)> done_;
    const std::shared_ptr<ObjectBuilder> builder_;  // The loop leaves it alone during a job.
    FilledObject filled_;
    std::optional<UploadTask> task_;
    Offset position_;
    bool is_stable_ = true;
    // The transactions of the task's unstable extents.  The loop leaves them alone during a job.
    std::shared_ptr<records::TransactionLedger> transactions_;
    std::size_t listed_transactions_ = 0;  // The number of transactions in `filled_.command`.
};

}  // namespace walrus::broker
