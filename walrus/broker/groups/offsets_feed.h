// OffsetsFeed: what groups have committed, as Kafka's records in kOffsetsTopic, for monitors of lag
// that read it there.
//
// The metadata has the offsets; this only shows them.  The leader of the topic's partition 0 writes
// what has changed once a second, and everything when it begins to lead.  It visits the groups in
// slices, and reads the offsets only of groups that have changed.
#pragma once

#include <map>

#include "walrus/broker/partition/partition_view.h"

namespace walrus::broker {

// On the loop.  Keeps itself alive until the topic or the broker is gone.
class OffsetsFeed : public std::enable_shared_from_this<OffsetsFeed> {
public:
    OffsetsFeed(Core& core, const OffsetStore& offsets,
                std::weak_ptr<ClusterPartitionView> partition)
        : core_(core), offsets_(offsets), partition_(std::move(partition)) {}

    void wait();

private:
    // What has been written, or waits in `unsent_`, for one group.
    struct Known {
        // The group's entry in the index as of the last comparison.
        cluster::Index changed = 0;
        std::size_t partitions = 0;
        std::map<std::string, std::size_t> value_hashes = {};  // By the key of the record.
    };

    // Compares the next slice of groups with what is known about them.
    void look();
    // Frees a slice of `known_` on a broker that no longer leads the partition.
    void forget();
    // Queues a record for each changed or deleted offset of the group.  Returns the offsets read.
    std::size_t compare(const std::string& group, Known& known);
    void send();

    Core& core_;
    const OffsetStore& offsets_;
    const std::weak_ptr<ClusterPartitionView> partition_;
    std::string group_;  // The group that the round has reached, or "" between rounds.
    bool is_forgetting_ = false;
    std::map<std::string, Known> known_;
    std::map<std::string, std::string> unsent_;  // Values by key.  "" is a tombstone.
};

}  // namespace walrus::broker
