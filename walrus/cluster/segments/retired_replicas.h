// RetiredReplicas: the old replicas of a broker, at a few dozen bytes each.
//
// A replica that holds all of its sealed segment only serves reads, and needs no state machine for
// that.  SegmentNode keeps it here, and makes a Replica of it again when a message concerns it.
#pragma once

#include <cstdint>
#include <map>
#include <span>
#include <vector>

#include "walrus/cluster/segments/replica.h"

namespace walrus::cluster {

class RetiredReplicas {
public:
    struct Entry {
        SegmentNumber segment = 0;
        Epoch promised = {};
        Mark end = {};
        std::uint64_t last_ticket = 0;
        bool lossy = false;
    };

    // `restored` is sorted by key.
    explicit RetiredReplicas(std::span<const RetiredReplica> restored);

    void add(TopicId topic, const Entry& entry);
    // Removes the entries of the segments in [first, end).
    void erase(TopicId topic, SegmentNumber first, SegmentNumber end);

    // Returns null if there is no such entry.  Results are valid until the next change.
    const Entry* find(const SegmentKey& key) const;
    // Returns the partition's entries in the order of their segments.
    std::span<const Entry> of(TopicId topic) const;
    // Returns the lowest partition id from `first` on that has entries, or 0 if there is none.
    TopicId next_partition(TopicId first) const;

private:
    std::map<TopicId, std::vector<Entry>> entries_;  // No vector is empty.
};

}  // namespace walrus::cluster
