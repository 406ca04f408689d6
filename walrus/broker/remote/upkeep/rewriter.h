// Rewriter: replaces objects that are mostly unused, or that have deleted records for too long.
//
//   measure the remote logs -> select objects -> find their extents -> rewrite them
//
// Three passes in each erasure deadline search for deleted records.  An object is rewritten when
// two of them have found it, because retention often deletes the whole object in between.
#pragma once

#include <map>
#include <memory>
#include <set>

#include "walrus/broker/cancel_scope.h"
#include "walrus/broker/remote/bucket.h"
#include "walrus/broker/remote/upkeep/object_rewrite.h"

namespace walrus::broker {

// This metadata entry has the time at which the last successful erasure pass began.
inline constexpr const char* kErasureNote = "cluster/object-store/erasure";

// Used on the controller's main loop, for one term.  It stops silently when it is destroyed.
class Rewriter : public std::enable_shared_from_this<Rewriter> {
public:
    Rewriter(Core& core, member::Jobs& jobs, const BucketClaim& claim)
        : core_(core), remote_(*core.options.remote), jobs_(jobs), claim_(claim) {}

    // Starts a pass if one is due.  It leaves the objects before `first` alone.
    void tick(cluster::ObjectId first);

private:
    using Visit = void (Rewriter::*)(const cluster::Topic&, const cluster::Extent&);
    struct Usage {
        std::uint64_t bytes = 0;  // The live extents and their footer entries.
        bool is_suspect = false;  // An extent may have deleted records, or may be shared.
    };

    bool is_erasure_due() const;
    // Visits the extents from this partition and offset on, in slices, and then calls `then`.
    void walk(cluster::TopicId partition, std::uint64_t offset, Visit visit,
              const std::function<void()>& then);
    void measure(const cluster::Topic& partition, const cluster::Extent& extent);
    // Visits one slice of the object table.
    void select(cluster::ObjectId next);
    void collect(const cluster::Topic& partition, const cluster::Extent& extent);
    // Removes the extents for one new object from the selection.
    std::vector<RewriteSource> take_sources();
    void rewrite_next();
    void commit(RewrittenObject object);
    void end_pass(const Status& status);

    Core& core_;
    RemoteContext& remote_;
    member::Jobs& jobs_;
    const BucketClaim claim_;
    bool is_running_ = false;
    std::uint64_t next_pass_ms_ = 0;
    std::uint64_t next_erasure_ms_ = 0;
    std::uint64_t erasure_began_ms_ = 0;  // It is 0 if the pass seeks only sparse objects.
    std::map<cluster::ObjectId, Usage> usage_;
    // The objects that the last erasure pass has found, if this broker ran it, and those of this
    // pass.
    std::optional<std::set<cluster::ObjectId>> found_before_;
    std::set<cluster::ObjectId> found_;
    std::map<cluster::ObjectId, RewriteSource> selected_;
    Status pass_status_;  // A failure that does not end the pass.
    CancelScope scope_{*this};
};

}  // namespace walrus::broker
