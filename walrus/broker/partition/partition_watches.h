// PartitionWatches: the callbacks that wait for a partition's high watermark or metadata to change.
#pragma once

#include <functional>
#include <vector>

#include "walrus/broker/broker.h"
#include "walrus/broker/core.h"

namespace walrus::broker {

class ClusterPartition;

// A part of a ClusterPartition.  Partition documents the first three methods.
class PartitionWatches {
public:
    PartitionWatches(Core& core, ClusterPartition& partition)
        : core_(core), partition_(partition) {}

    WatchId watch(Offset offset, std::function<void()> readable);
    WatchId watch_changes(Offset offset, std::function<void()> changed);
    void unwatch(WatchId watch);

    bool empty() const { return watches_.empty(); }
    // Calls the watches that are due.  `has_changed` says that the metadata has changed.
    void notify(bool has_changed = false);
    void notify_later();
    // Calls the watches of watch_changes() if records are acknowledged that are not readable yet.
    void notify_acknowledged();

private:
    struct Watch {
        WatchId id = 0;
        Offset offset;
        std::function<void()> readable;
        bool ends_at_change = false;
    };

    Core& core_;
    ClusterPartition& partition_;
    std::vector<Watch> watches_;
    std::vector<Watch> due_;  // Being called.  A finished or cancelled one has no callback.
    WatchId last_watch_ = 0;
    Offset notified_end_;  // The acknowledged end for which the watches were last called.
    bool notifying_ = false;
    bool notify_is_due_ = false;
};

}  // namespace walrus::broker
