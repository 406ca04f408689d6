#include "walrus/broker/shards/partition_directory.h"

#include <algorithm>

namespace walrus::broker {

void PartitionDirectory::add(const PartitionPlace& place, std::uint32_t shard, TopicUuids uuids) {
    const std::scoped_lock lock(mutex_);
    const auto index = static_cast<std::size_t>(place.index);
    Topic& topic = topics_[place.name];
    if (topic.entries.size() <= index) topic.entries.resize(index + 1);
    topic.entries[index] = {place.topic, shard};
    topic.published = nullptr;
    if (index == 0) names_[place.topic] = place.name;
    uuids_ = uuids;
    ++version_;
}

void PartitionDirectory::remove(const PartitionPlace& place) {
    const std::scoped_lock lock(mutex_);
    names_.erase(place.topic);
    ++version_;
    const auto found = topics_.find(place.name);
    if (found == topics_.end()) return;
    Entries& entries = found->second.entries;
    const auto index = static_cast<std::size_t>(place.index);
    if (index < entries.size() && entries[index].id == place.topic) entries[index] = {};
    found->second.visible = std::min(found->second.visible, index);
    while (!entries.empty() && entries.back().id == 0) entries.pop_back();
    found->second.published = nullptr;
    if (entries.empty()) topics_.erase(found);
}

void PartitionDirectory::publish(std::string_view topic, std::size_t count) {
    const std::scoped_lock lock(mutex_);
    Topic& changed = topics_.find(topic)->second;
    changed.visible = count;
    changed.published = nullptr;
    ++version_;
}

std::shared_ptr<const PartitionDirectory::Entries> PartitionDirectory::partitions_of(
    std::string_view topic) {
    const std::scoped_lock lock(mutex_);
    const auto found = topics_.find(topic);
    if (found == topics_.end()) return nullptr;
    auto& [entries, visible, published] = found->second;
    if (published == nullptr)
        published = std::make_shared<const Entries>(
            entries.begin(), entries.begin() + static_cast<std::ptrdiff_t>(visible));
    return published;
}

std::optional<std::string> PartitionDirectory::name_of(const TopicUuid& uuid) {
    const std::scoped_lock lock(mutex_);
    const auto found = names_.find(uuids_.number_of(uuid));
    return found == names_.end() ? std::nullopt : std::optional(found->second);
}

}  // namespace walrus::broker
