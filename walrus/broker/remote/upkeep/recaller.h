// Recaller: copies records from the bucket to the disks, if their topic's configs want them there.
//
// These are restored records, those of a topic that has left tiered storage, and those whose
// replicas were lost.  The copy becomes the partition's compaction output (spec/compaction.md).
#pragma once

#include <map>

#include "walrus/broker/cancel_scope.h"
#include "walrus/broker/core.h"
#include "walrus/broker/remote/bucket.h"

namespace walrus::broker {

// It copies one partition at a time.  Used on the main loop.  `core` must outlive it.
class Recaller {
public:
    explicit Recaller(MainCore& core) : core_(core) {}

    // A pass visits each partition that this broker leads.  Its end starts the copies.
    void visit(const cluster::Topic& partition, const BucketClaim& claim);
    void end_pass();

    std::size_t waiting_partitions() const { return waiting_.size(); }
    std::uint64_t waiting_bytes() const;

private:
    struct Recall {
        Offset end = {};
        std::uint64_t size_bytes = 0;
        cluster::Index config_version = 0;
        std::uint64_t backoff_ms = 0;
        std::uint64_t retry_at_ms = 0;
    };

    void start_next();
    // Fails if the copy would take more than half of the spare space of a replica.
    Status check_space(const cluster::Topic& partition, std::uint64_t size_bytes) const;
    std::uint64_t rate_of(const cluster::Topic& partition) const;
    void finish(cluster::TopicId id, const Status& status);

    MainCore& core_;
    std::map<cluster::TopicId, Recall> found_;  // The running pass collects these.
    std::map<cluster::TopicId, Recall> waiting_;
    cluster::TopicId next_ = 0;
    bool is_copying_ = false;
    CancelScope scope_;
};

}  // namespace walrus::broker
