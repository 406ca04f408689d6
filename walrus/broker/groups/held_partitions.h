// HeldPartitions: a set of partitions with one bit for each, for the partitions of a whole group.
#pragma once

#include <cstddef>
#include <map>
#include <vector>

#include "walrus/broker/groups/subscription.h"

namespace walrus::broker {

class HeldPartitions {
public:
    // Adds the partition, whose index must not be negative.  Returns false if it was held already.
    bool hold(const PartitionId& partition) {
        Topic& topic = topics_[partition.first];
        const auto index = static_cast<std::size_t>(partition.second);
        if (index >= topic.is_held.size()) topic.is_held.resize(index + 1);
        if (topic.is_held[index]) return false;
        topic.is_held[index] = true;
        ++topic.count;
        return true;
    }

    bool contains(const PartitionId& partition) const {
        const auto topic = topics_.find(partition.first);
        const auto index = static_cast<std::size_t>(partition.second);
        return topic != topics_.end() && index < topic->second.is_held.size() &&
               topic->second.is_held[index];
    }

    // Removes the partitions, which must be held, and clears `partitions`.
    void release(PartitionIds& partitions) {
        for (const auto& [id, index] : partitions) {
            const auto topic = topics_.find(id);
            topic->second.is_held[static_cast<std::size_t>(index)] = false;
            if (--topic->second.count == 0) topics_.erase(topic);
        }
        partitions.clear();
    }

private:
    struct Topic {
        std::vector<bool> is_held;
        std::size_t count = 0;
    };

    std::map<TopicUuid, Topic> topics_;
};

}  // namespace walrus::broker
