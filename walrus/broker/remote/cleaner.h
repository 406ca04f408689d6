// Cleaner: deletes what neither the metadata nor a retained checkpoint needs.
//
//   expire checkpoints -> fence topic restores -> scan the objects -> delete -> sweep orphans
//
// Its safety rests on Raft indexes and on the order of its requests, not on clocks.  The argument
// is in spec/object_storage.md.
#pragma once

#include <functional>
#include <map>
#include <memory>
#include <set>
#include <vector>

#include "walrus/broker/cancel_scope.h"
#include "walrus/broker/core.h"
#include "walrus/broker/remote/bucket.h"
#include "walrus/broker/remote/remote_context.h"
#include "walrus/broker/remote/upkeep/checkpoint_expiry.h"

namespace walrus::broker {

// This metadata entry has the number of checkpoints of earlier generations, unless it is 0.
inline constexpr const char* kEarlierCheckpointsNote = "cluster/object-store/earlier";

// Used on the controller's main loop, for one term.  It stops silently when it is destroyed.
class Cleaner : public std::enable_shared_from_this<Cleaner> {
public:
    Cleaner(Core& core, member::Jobs& jobs, const BucketClaim& claim)
        : core_(core), remote_(*core.options.remote), jobs_(jobs), claim_(claim) {}

    // Starts a pass if one is due.
    void tick();
    // Returns true once a pass has compared the bucket with the metadata.
    bool has_swept() const { return has_swept_; }
    // Returns the lowest id of an object that may be deleted once it is unused.
    cluster::ObjectId first_deletable() const {
        return cluster::make_object_id(keeps_older_generations_ ? claim_.generation : 0, 0);
    }

private:
    // Keeps restores of topics from using the deleted checkpoints, and then starts the scan.
    void on_checkpoints_expired(KeptCheckpoints kept);
    void begin_scan();
    bool is_due(cluster::ObjectId id, const cluster::StoredObject& object) const;
    // Visits one slice of the object table, and deletes the objects in it that are due.
    void scan(cluster::ObjectId next);
    void watch_reservation(cluster::ObjectId id);
    // Lists one page of the bucket, and deletes the objects in it that the metadata does not know.
    void sweep(const std::string& after);
    // Notes the objects that belong on this page of the listing, and are not on it.
    void find_missing(const objectstore::Listing& page);
    // Reports the missing objects, and has their records uploaded again if they are still local.
    void replace_missing();
    // Deletes the test objects that interrupted checks have left since before the previous sweep.
    void sweep_probes();
    bool is_orphan(const std::string& name) const;
    void remove(std::vector<std::string> keys, std::function<void()> then);
    void end_pass(const Status& status);

    Core& core_;
    RemoteContext& remote_;
    member::Jobs& jobs_;
    const BucketClaim claim_;
    bool is_running_ = false;
    bool has_swept_ = false;
    std::uint64_t next_pass_ms_ = 0;
    std::uint64_t passes_until_sweep_ = 0;
    cluster::Index previous_pass_index_ = 0;
    cluster::Index horizon_ = 0;  // No read needs an object that was released before this index.
    bool keeps_older_generations_ = true;
    // When each reservation was first seen.  The scan moves those that remain to the second map.
    std::map<cluster::ObjectId, std::uint64_t> earlier_reservations_;
    std::map<cluster::ObjectId, std::uint64_t> reservations_;
    KeptCheckpoints kept_;
    bool needs_fence_ = true;
    cluster::ObjectId next_listed_ = 0;  // The sweep has checked the objects before this one.
    std::set<cluster::ObjectId> missing_;
    std::vector<std::string> earlier_probes_;
    Status pass_status_;  // A failure that does not end the pass.
    CancelScope scope_{*this};
};

}  // namespace walrus::broker
