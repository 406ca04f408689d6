#include "walrus/cluster/metadata/topics/topic_lookup.h"

#include <algorithm>

#include "walrus/cluster/metadata/segment_list.h"
#include "walrus/cluster/metadata/topics/partition_config.h"
#include "walrus/cluster/metadata/topics/partition_names.h"

namespace walrus::cluster {

const TopicRecord* find_record(const ClusterData& data, std::string_view topic) {
    const auto found = data.topic_records.find(topic);
    return found == data.topic_records.end() ? nullptr : &found->second;
}

RecordedPartition record_of(const ClusterData& data, const Topic& partition) {
    const auto name = parse_cluster_topic(partition.name);
    const TopicRecord* const record = name ? find_record(data, name->topic) : nullptr;
    if (record == nullptr) return {};
    return {record, static_cast<std::uint32_t>(name->partition)};
}

std::vector<TopicId> partitions_named(const ClusterData& data, std::string_view topic) {
    std::vector<TopicId> ids;
    if (const auto first = data.topic_ids.find(topic); first != data.topic_ids.end())
        ids.push_back(first->second);
    const std::string prefix = std::string(topic) + '/';
    for (auto at = data.topic_ids.lower_bound(prefix);
         at != data.topic_ids.end() && at->first.starts_with(prefix); ++at) {
        const auto name = parse_cluster_topic(at->first);
        const auto index = name ? static_cast<std::size_t>(name->partition) : kMaxPartitions;
        if (index >= kMaxPartitions) continue;
        if (ids.size() <= index) ids.resize(index + 1);
        ids[index] = at->second;
    }
    return ids;
}

std::uint32_t count_before_gap(const std::vector<TopicId>& partitions) {
    return static_cast<std::uint32_t>(std::ranges::find(partitions, TopicId{0}) -
                                      partitions.begin());
}

bool has_sealed_records(const ClusterData& data, const std::vector<TopicId>& partitions,
                        std::size_t count) {
    for (std::size_t index = 0; index < std::min(count, partitions.size()); ++index) {
        if (partitions[index] == 0) continue;
        const Topic& partition = data.topics.at(partitions[index]);
        if (partition.log_start_offset() < partition.last().base + partition.last().length)
            return true;
    }
    return false;
}

bool may_clean_up(const ClusterData& data, const Topic& partition) {
    if (data.notes.contains(kDefaultsPendingNote)) return false;
    if (const auto [record, index] = record_of(data, partition); record != nullptr)
        return index < record->partition_count && !record->is_outdated(index);
    const auto name = parse_cluster_topic(partition.name);
    if (!name || name->partition == 0) return true;
    const auto first = data.topic_ids.find(name->topic);
    return first != data.topic_ids.end() &&
           has_same_cleanup(data.topics.at(first->second).config, partition.config);
}

}  // namespace walrus::cluster
