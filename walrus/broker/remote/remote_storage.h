// RemoteStorage: runs a broker's uploads and, on the controller, the checkpoints and the cleanup.
#pragma once

#include <functional>
#include <memory>
#include <optional>
#include <string>

#include "walrus/broker/partition/partition_view.h"
#include "walrus/broker/remote/checkpoint_writer.h"
#include "walrus/broker/remote/cleaner.h"
#include "walrus/broker/remote/location_check.h"
#include "walrus/broker/remote/offset_refill.h"
#include "walrus/broker/remote/remote_status.h"
#include "walrus/broker/remote/topic_restorer.h"
#include "walrus/broker/remote/uploader.h"
#include "walrus/broker/remote/writer_fence.h"

namespace walrus::broker {

class BucketScrubber;
class ReplicaDiscarder;
class HistoryLoader;
class Rewriter;

// Used on the main loop.  The references must outlive it, and `core` must have an object store.
class RemoteStorage {
public:
    RemoteStorage(MainCore& core, TransactionCoordinator& transactions, TopicAdmin& topics,
                  FindPartition find, std::function<std::string()> cluster_id);

    void start() { tick(); }
    // Waits for the running calls of the store, so the caller should cancel those first.
    void close();
    void controller_changed();
    void partition_changed(const cluster::Topic& stored) {
        if (checkpoint_ != nullptr) checkpoint_->note_losses(stored);
    }

    // The requests of the controller.
    void serve(const CutCall& call, std::function<void(std::string)> respond);
    void serve(const UploadCall& call);

    MainCore& core() const { return core_; }
    RemoteStatus status() const;
    // Asks the controller for a checkpoint.  Reports an index that only the ids of checkpoints
    // that begin later exceed.  kInvalidArgument: this cluster takes no checkpoints.
    void request_checkpoint(std::function<void(Result<cluster::Index>)> done);
    // Starts again in a location that no cluster has claimed, and has all local records uploaded.
    void reinitialize(const StatusCallback& done);
    // Makes a fenced cluster the owner of the bucket again, and fences the other cluster.
    void take_back(const StatusCallback& done);
    // Deletes the checkpoints of earlier generations, and reports their number.
    void release_earlier(const std::function<void(Result<std::size_t>)>& done);
    // See topic_restorer.h.
    void restore_topic(TopicRestoreRequest request, RestoredTopicCallback done);
    // Tests the bucket, and reports a warning or "".
    void check(std::function<void(Result<std::string>)> done);

private:
    void tick();
    bool is_read_only() const;
    // Returns the claim if this broker may write to the bucket under it.
    std::optional<BucketClaim> own_claim() const;
    // Claims the first generation, or the next one after a recovery from a lost majority.
    void claim_bucket();
    // Lets a restore or a clone see that this cluster is running.
    void poll_challenge(const BucketClaim& claim);
    // Shows a failure as the progress of the next checkpoint.
    void publish_failure(const Error& error);
    // Commits a metadata entry.  `done` gets kClosed if the broker has been closed since.
    void commit_note(cluster::Note note, const StatusCallback& done);
    // Runs the tasks of the controller.
    void tick_controller(const BucketClaim& claim);
    // Ends a pin that no checkpoint needs, or that keeps a nearly full disk from freeing space.
    void release_pin();
    bool is_checkpoint_due() const;
    void on_checkpoint(const Status& status);
    // Delays the next claim or checkpoint, for longer after each failure.
    void back_off(const Status& status);

    MainCore& core_;
    RemoteContext& remote_;
    TransactionCoordinator& transactions_;
    TopicAdmin& topics_;
    const std::function<std::string()> cluster_id_;
    Uploader uploader_;
    LocationCheck location_;
    std::optional<BucketClaim> writing_claim_;  // The checkpoint and the cleaner work under it.
    std::uint64_t next_challenge_poll_ms_ = 0;
    member::Jobs jobs_;
    member::Jobs checks_;
    WriterFence fence_;
    OffsetRefill refill_;
    bool is_claiming_ = false;
    std::shared_ptr<CheckpointWriter> checkpoint_;
    std::shared_ptr<Cleaner> cleaner_;
    std::shared_ptr<Rewriter> rewriter_;
    std::shared_ptr<BucketScrubber> scrubber_;
    std::shared_ptr<ReplicaDiscarder> discarder_;
    std::shared_ptr<HistoryLoader> history_loader_;
    bool is_releasing_pin_ = false;
    std::optional<std::uint64_t>
        voided_since_ms_;  // Every attempt of a checkpoint has failed since.
    std::uint64_t backoff_ms_ = 0;
    std::uint64_t retry_at_ms_ = 0;
    std::uint64_t checks_started_ = 0;
};

}  // namespace walrus::broker
