// WriterFence: of the clusters that run on copies of the same disks, lets only one write.
//
// Such clusters have the same claim, and use the same Raft indexes for different objects.  Their
// histories can part only at an election, so each Raft term begins a new writer epoch, which the
// bucket records.  The argument is in spec/object_storage.md.
#pragma once

#include <cstdint>
#include <functional>

#include "walrus/broker/cancel_scope.h"
#include "walrus/broker/core.h"
#include "walrus/broker/remote/bucket.h"
#include "walrus/broker/remote/remote_context.h"

namespace walrus::broker {

// Used on the main loop of every broker.  `core` and `jobs` must outlive it.
class WriterFence {
public:
    WriterFence(MainCore& core, member::Jobs& jobs);

    // Returns true if `claim` has the writer epoch of the current Raft term, or if the cluster
    // version is below 9.  Otherwise, it works towards that epoch.  This run must be registered.
    bool tick(const BucketClaim& claim);
    // Begins the next epoch within the current term, which fences a clone that is starting.
    void renew(const BucketClaim& claim);
    // Begins the next epoch without any check, for a location that no other cluster has used.
    void start_over(const BucketClaim& claim);
    // Returns the failure of the latest attempt to begin the epoch of this term.
    const Status& status() const { return status_; }
    void close() { scope_.cancel(); }

private:
    // The highest Raft indexes in the names of one generation.
    struct HighestIndexes {
        cluster::Index object = 0;
        cluster::Index checkpoint = 0;
    };

    // Lets a later run of this broker notice that its data directory is a copy.
    void record_directory();
    bool is_directory_copied() const;
    // Returns the highest indexes that this cluster can have used.
    HighestIndexes own_indexes() const;
    // Looks for the original in the bucket, and challenges it.  Continues with begin_epoch().
    void look_for_original();
    // Checks that no other cluster has begun an epoch, and commits the next one.
    void begin_epoch();
    // Replaces `claim_` in the metadata, unless it has changed there, and ends the attempt.
    void commit(const BucketClaim& next);
    void commit_as_clone();
    void end_attempt(const Status& status);

    MainCore& core_;
    RemoteContext& remote_;
    member::Jobs& jobs_;
    // When the data directory was created, or 0 if that is unknown.
    const std::uint64_t directory_birth_ns_;
    // The running attempt belongs to this claim and this term.
    BucketClaim claim_;
    cluster::Index claim_version_ = 0;
    std::uint64_t term_ = 0;
    std::uint64_t next_attempt_ms_ = 0;  // It is UINT64_MAX during an attempt.
    // This run has been part of the cluster in one of its epochs, so the cluster is no new clone.
    bool has_seen_epoch_ = false;
    bool is_recording_directory_ = false;
    Status status_;
    CancelScope scope_;
};

}  // namespace walrus::broker
