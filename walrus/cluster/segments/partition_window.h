// PartitionWindow: limits how many partitions are in one kind of operation at a time.
//
// A failover or a graceful shutdown concerns tens of thousands of partitions.  Started at once,
// their commands and messages would hold the event loops of all brokers for seconds.
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <set>

#include "walrus/cluster/metadata/types.h"

namespace walrus::cluster {

class PartitionWindow {
public:
    // A partition loses its place after `timeout_ticks`, so that stuck ones do not block the rest.
    PartitionWindow(std::size_t size, std::uint64_t timeout_ticks)
        : size_(size), timeout_ticks_(timeout_ticks) {}

    // Returns true if the partition is in the window now.  Otherwise it waits for admit_next().
    bool request(TopicId id);
    // Lets a partition that is not in the window wait for admit_next().
    void enqueue(TopicId id) { waiting_.insert(id); }
    // Moves a waiting partition into the window and returns it, if there is space.
    std::optional<TopicId> admit_next();
    // Removes the partition from the window and from those that wait.
    void leave(TopicId id);
    void tick();

    bool contains(TopicId id) const { return admitted_.contains(id); }
    // Returns the partitions in the window, each with the tick at which it was admitted.
    const std::map<TopicId, std::uint64_t>& admitted() const { return admitted_; }

private:
    std::size_t size_;
    std::uint64_t timeout_ticks_;
    std::uint64_t ticks_ = 0;
    std::map<TopicId, std::uint64_t> admitted_;
    std::set<TopicId> waiting_;
    TopicId last_admitted_ = 0;  // Partitions take turns by id, so that none starves.
};

}  // namespace walrus::cluster
