// PartitionDirectory: tells every event loop which shard owns a partition.
#pragma once

#include <atomic>
#include <cstdint>
#include <map>
#include <memory>
#include <mutex>
#include <optional>
#include <string>
#include <string_view>
#include <unordered_map>
#include <vector>

#include "walrus/broker/partition/partition.h"
#include "walrus/broker/topics/topic_uuids.h"

namespace walrus::broker {

// Thread-safe.  The main loop changes it, and other loops cache their lookups until version()
// changes.
class PartitionDirectory {
public:
    struct Entry {
        cluster::TopicId id = 0;  // 0 marks a partition that does not exist yet.
        std::uint32_t shard = 0;
    };
    using Entries = std::vector<Entry>;

    void add(const PartitionPlace& place, std::uint32_t shard, TopicUuids uuids);
    void remove(const PartitionPlace& place);
    // Lets clients see the first `count` partitions of the topic, all of which must have been
    // added.
    void publish(std::string_view topic, std::size_t count);

    std::uint64_t version() const { return version_; }
    // Returns the topic's visible partitions, or null for an unknown topic.
    std::shared_ptr<const Entries> partitions_of(std::string_view topic);
    std::optional<std::string> name_of(const TopicUuid& uuid);

private:
    struct Topic {
        Entries entries = {};
        std::size_t visible = 0;
        std::shared_ptr<const Entries> published = {};  // It is null after a change.
    };

    std::atomic<std::uint64_t> version_ = 0;
    std::mutex mutex_;
    std::map<std::string, Topic, std::less<>> topics_;
    std::unordered_map<cluster::TopicId, std::string> names_;  // By the id of partition 0.
    TopicUuids uuids_;
};

}  // namespace walrus::broker
