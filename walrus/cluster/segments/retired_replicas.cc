#include "walrus/cluster/segments/retired_replicas.h"

#include <algorithm>

namespace walrus::cluster {

RetiredReplicas::RetiredReplicas(std::span<const RetiredReplica> restored) {
    for (const RetiredReplica& replica : restored) {
        add(replica.key.topic, {.segment = replica.key.segment,
                                .promised = replica.promised,
                                .end = replica.end,
                                .lossy = replica.lossy});
    }
}

void RetiredReplicas::add(TopicId topic, const Entry& entry) {
    std::vector<Entry>& entries = entries_[topic];
    // Doubling would waste up to half of the memory.
    if (entries.size() == entries.capacity()) entries.reserve(entries.size() / 4 * 5 + 4);
    entries.insert(std::ranges::lower_bound(entries, entry.segment, {}, &Entry::segment), entry);
}

void RetiredReplicas::erase(TopicId topic, SegmentNumber first, SegmentNumber end) {
    const auto found = entries_.find(topic);
    if (found == entries_.end()) return;
    std::vector<Entry>& entries = found->second;
    entries.erase(std::ranges::lower_bound(entries, first, {}, &Entry::segment),
                  std::ranges::lower_bound(entries, end, {}, &Entry::segment));
    if (entries.empty()) {
        entries_.erase(found);
    } else if (entries.size() < entries.capacity() / 4) {
        entries.shrink_to_fit();
    }
}

const RetiredReplicas::Entry* RetiredReplicas::find(const SegmentKey& key) const {
    const std::span<const Entry> entries = of(key.topic);
    const auto found = std::ranges::lower_bound(entries, key.segment, {}, &Entry::segment);
    return found != entries.end() && found->segment == key.segment ? &*found : nullptr;
}

std::span<const RetiredReplicas::Entry> RetiredReplicas::of(TopicId topic) const {
    const auto found = entries_.find(topic);
    if (found == entries_.end()) return {};
    return found->second;
}

TopicId RetiredReplicas::next_partition(TopicId first) const {
    const auto found = entries_.lower_bound(first);
    return found == entries_.end() ? 0 : found->first;
}

}  // namespace walrus::cluster
