// OffsetsFeed: what groups have committed, as Kafka's records in kOffsetsTopic, for monitors of lag
// that read it there.
//
// This only shows the offsets.  Each group's coordinator writes what has changed to the topic's
// partition 0 once a second, and everything when it or the partition gets a new leader.  While the
// metadata has the groups, the partition's leader does that for all of them.  The groups are
// visited in slices, and only the offsets of changed groups are read.
#pragma once

#include <map>

#include "walrus/broker/partition/partition_view.h"

namespace walrus::broker {

// On the loop.  Keeps itself alive until the topic or the broker is gone.
class OffsetsFeed : public std::enable_shared_from_this<OffsetsFeed> {
public:
    OffsetsFeed(MainCore& core, const OffsetStore& offsets,
                std::weak_ptr<ClusterPartitionView> partition)
        : core_(core), offsets_(offsets), partition_(std::move(partition)) {}

    void wait();

private:
    // What has been written, or waits in `unsent_`, for one group.
    struct Known {
        std::uint64_t version = 0;       // It was the group's at the last comparison.
        std::uint32_t leader_epoch = 0;  // It was the partition's then.
        std::map<std::string, std::size_t> value_hashes = {};  // By the key of the record.
    };

    // Compares the next slice of groups with what is known about them.
    void look();
    // Returns the first group after `after` that has offsets here, and a number that changes with
    // them.
    std::optional<std::pair<std::string, std::uint64_t>> next_group(const std::string& after) const;
    // Drops what is known and unsent of a group that another broker writes.  Returns the work done.
    std::size_t forget(const std::string& group);
    // Queues a record for each changed or deleted offset of the group.  Returns the offsets read.
    std::size_t compare(const std::string& group, Known& known);
    void send();

    MainCore& core_;
    const OffsetStore& offsets_;
    const std::weak_ptr<ClusterPartitionView> partition_;
    std::string group_;  // The group that the round has reached, or "" between rounds.
    std::map<std::string, Known, std::less<>> known_;
    std::map<std::string, std::string> unsent_;  // Values by key.  "" is a tombstone.
};

}  // namespace walrus::broker
