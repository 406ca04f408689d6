// Offloader: deletes local segments after it has read their records back from the bucket.
//
// It then checks that the cluster still owns the bucket, because a restored cluster can delete what
// this one has uploaded after the restore.  A corrupt or missing extent is uploaded again.
#pragma once

#include <map>
#include <set>

#include "walrus/broker/core.h"
#include "walrus/broker/remote/bucket.h"
#include "walrus/broker/remote/remote_context.h"

namespace walrus::broker {

// Used on the main loop.  `core` must outlive it.
class Offloader {
public:
    explicit Offloader(Core& core)
        : core_(core),
          remote_(*core.options.remote),
          jobs_(core.loop, remote_.options().run_download) {}

    // Queues a command.  One that fails is dropped, so the caller must add it again.
    void add(const cluster::OffloadSegments& command);
    // Starts the queued work.  Without a claim, nothing is offloaded.
    void resume(std::optional<BucketClaim> claim);
    // Forgets a failure if nothing is left to offload.
    void end_pass();
    void close() { jobs_.stop(); }

private:
    struct Offload {
        cluster::OffloadSegments command = {};
        Offset from = {};
        Offset to = {};
        std::vector<cluster::Extent> extents = {};
        Status status = {};
        cluster::Extent failed = {};  // The extent to which an error in `status` refers.
    };

    // Removes the offloads of one job from the queue.
    std::vector<Offload> take_batch();
    // Sets the status of each offload.  It blocks.
    static std::vector<Offload> verify(RemoteContext& remote, const BucketClaim& claim,
                                       std::vector<Offload> batch);
    // Proposes the offload, or has a damaged extent uploaded again.
    void finish(const Offload& offload);

    Core& core_;
    RemoteContext& remote_;
    std::optional<BucketClaim> claim_;
    std::map<cluster::TopicId, cluster::OffloadSegments> queued_;
    std::set<cluster::TopicId> verifying_;
    cluster::TopicId next_ = 0;  // The partitions take turns.
    std::uint32_t running_jobs_ = 0;
    member::Jobs jobs_;
};

}  // namespace walrus::broker
