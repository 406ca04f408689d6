// OffsetsFeed: what groups have committed, as Kafka's records in kOffsetsTopic, for monitors of lag
// that read it there.
//
// The metadata has the offsets; this only shows them.  The leader of the topic's partition 0 writes
// what has changed once a second, and everything when it begins to lead.
#pragma once

#include <map>

#include "walrus/broker/partition/partition.h"

namespace walrus::broker {

// On the loop.  Keeps itself alive until the topic or the broker is gone.
class OffsetsFeed : public std::enable_shared_from_this<OffsetsFeed> {
public:
    OffsetsFeed(Core& core, const OffsetStore& offsets, std::weak_ptr<ClusterPartition> partition)
        : core_(core), offsets_(offsets), partition_(std::move(partition)) {}

    void wait();

private:
    using Entries = std::map<std::string, std::string>;  // Keys and values of records.

    void look();
    void send();

    Core& core_;
    const OffsetStore& offsets_;
    const std::weak_ptr<ClusterPartition> partition_;
    cluster::Index seen_ = 0;
    Entries known_;   // As of seen_.
    Entries unsent_;  // "": it was deleted.
};

}  // namespace walrus::broker
