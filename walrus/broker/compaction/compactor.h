// Compactor: looks at the partitions that this node leads, compacts those that are due one after
// the other, and deletes companions that nobody needs.
#pragma once

#include <memory>
#include <vector>

#include "walrus/broker/compaction/compaction.h"

namespace walrus::broker {

// On the loop.  `core` outlives it.
class Compactor {
public:
    explicit Compactor(Core& core) : core_(core) {}
    ~Compactor() { close(); }

    // The next look is an interval away.
    void wait();
    void close();
    // Copies the partition's committed records before `end` into a new output, beside the
    // compactions of other partitions.  kBusy: that is not possible now.
    void copy(cluster::TopicId id, Offset end, std::uint64_t bytes_per_second, StatusCallback done);

private:
    void begin_pass();
    void go_on();
    // False: there is nothing to do for it.
    bool begin(const cluster::Topic& topic);
    // Returns the compaction that is due, if any, and rolls the open segment over when
    // max.compaction.lag.ms requires it.
    std::optional<CompactionPlan> plan_due_compaction(const cluster::Topic& topic, Offset stable);
    bool is_under_way(const cluster::Topic& topic) const;
    // Applies retention.bytes to a copy, and frees its segments whose records are deleted.
    void trim_copy(const cluster::Topic& topic);
    void delete_unused();

    Core& core_;
    std::uint64_t sweep_at_ms_ = 0;  // For delete_unused().
    net::TimerId timer_ = 0;
    cluster::TopicId next_ = 0;  // This pass has yet to visit the partitions with lower ids.
    bool has_backlog_ = false;   // A compaction of this pass has ended early.
    std::shared_ptr<Compaction> running_;
    std::shared_ptr<Compaction> copy_;
    cluster::TopicId copied_ = 0;  // The partition of `copy_`.
};

}  // namespace walrus::broker
