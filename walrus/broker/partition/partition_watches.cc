#include "walrus/broker/partition/partition_watches.h"

#include <algorithm>
#include <iterator>
#include <utility>

#include "walrus/broker/partition/partition.h"

namespace walrus::broker {

WatchId PartitionWatches::watch(Offset offset, std::function<void()> readable) {
    if (!partition_.usable() || partition_.high_watermark(*partition_.topic()) > offset) {
        readable();
        return 0;
    }
    watches_.push_back({++last_watch_, offset, std::move(readable)});
    return last_watch_;
}

WatchId PartitionWatches::watch_changes(Offset offset, std::function<void()> changed) {
    const cluster::Topic* const found = partition_.topic();
    if (found == nullptr || partition_.high_watermark(*found) > offset) {
        changed();
        return 0;
    }
    watches_.push_back({++last_watch_, offset, std::move(changed), true});
    return last_watch_;
}

void PartitionWatches::unwatch(WatchId watch) {
    if (watch == 0) return;
    const auto same = [&](const Watch& each) { return each.id == watch; };
    if (std::erase_if(watches_, same) > 0) return;
    if (const auto due = std::ranges::find_if(due_, same); due != due_.end())
        due->readable = nullptr;
}

// The watches run once for all appends of this loop iteration, after the responses to them.
void PartitionWatches::notify_later() {
    if (watches_.empty() || std::exchange(notify_is_due_, true)) return;
    core_.loop.post([this, weak = partition_.weak_from_this()] {
        const auto self = weak.lock();
        if (self == nullptr) return;
        notify_is_due_ = false;
        notify();
    });
}

void PartitionWatches::notify_acknowledged() {
    const cluster::Topic* const found = watches_.empty() ? nullptr : partition_.topic();
    if (found == nullptr) return;
    const auto end = partition_.acknowledged_beyond(partition_.high_watermark(*found));
    if (end && std::exchange(notified_end_, end->high_watermark) != end->high_watermark)
        notify(true);
}

// A callback may watch, unwatch and append.
void PartitionWatches::notify(bool has_changed) {
    if (watches_.empty() && due_.empty()) return;
    const cluster::Topic* const found = partition_.topic();
    const bool leads = found != nullptr && core_.leads(*found);
    const Offset end = found != nullptr ? partition_.high_watermark(*found) : Offset{};
    const auto still_waits = [&](const Watch& each) {
        return each.offset >= end &&
               (each.ends_at_change ? found != nullptr && !has_changed : leads);
    };
    const auto first = std::partition(watches_.begin(), watches_.end(), still_waits);
    due_.insert(due_.end(), std::make_move_iterator(first),
                std::make_move_iterator(watches_.end()));
    watches_.erase(first, watches_.end());
    if (notifying_) return;  // The outer call runs them.
    notifying_ = true;
    for (std::size_t i = 0; i < due_.size(); ++i)
        if (const auto readable = std::exchange(due_[i].readable, nullptr)) readable();
    due_.clear();
    notifying_ = false;
}

}  // namespace walrus::broker
