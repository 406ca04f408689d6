#include "walrus/node/cluster/upgrade/adoption.h"

#include <fmt/format.h>

#include <algorithm>
#include <map>
#include <optional>
#include <string>
#include <utility>

#include "walrus/base/log.h"
#include "walrus/broker/notes.h"
#include "walrus/broker/topics/topic_names.h"
#include "walrus/cluster/store/copy_index.h"
#include "walrus/net/asio_loop.h"
#include "walrus/records/producer_table.h"
#include "walrus/wal/options.h"

namespace walrus::node {
namespace {

cluster::Durability durability_of(wal::DurabilityClass durability) {
    switch (durability) {
        case wal::DurabilityClass::kNone:
        case wal::DurabilityClass::kProcess: return cluster::Durability::kProcess;
        case wal::DurabilityClass::kOsInterval: return cluster::Durability::kOsInterval;
        case wal::DurabilityClass::kDisk: break;
    }
    return cluster::Durability::kDisk;
}

// Where a piece's records are by their times, as far as that is known.
std::string index_of(const broker::TimeIndex& times, Offset first, Offset end) {
    replica_store::CopyIndex index;
    std::uint64_t bytes = 0;
    Offset at = first;
    const auto add = [&](Offset to, std::uint64_t size, std::int64_t latest_ms) {
        const std::uint64_t length = at - first;
        index.add({.length = length, .bytes = bytes}, Offset{length}, latest_ms);
        // Each has a place of its own.
        bytes += std::max(size, replica_store::CopyIndex::kEveryBytes);
        at = to;
    };
    for (const broker::TimeIndex::Stretch& each : times.stretches()) {
        if (each.from < at || each.to > end) continue;
        if (each.from > at) add(each.from, 0, replica_store::kAnyTime);
        add(each.to, each.size_bytes, each.latest_ms);
    }
    if (at < end) add(end, 0, replica_store::kAnyTime);
    return index.encode();
}

class Builder {
public:
    Builder(const LoneNode& node, const broker::ClusterConfigs& configs, cluster::ReplicaId self)
        : node_(node), configs_(configs), self_(self) {
        data().applied_index = 1;
        data().next_topic = std::max<std::uint64_t>(1, node.next_topic_id);
    }

    member::FirstContent build() {
        for (const LoneTopic& topic : node_.topics) add(topic);
        for (const broker::GroupOffset& offset : node_.offsets) add(offset);
        note(broker::kClusterIdNote, node_.cluster_id);
        for (const auto& [group, image] : node_.groups) note(broker::group_note(group), image);
        data().next_producer = std::max<std::uint64_t>(1, node_.next_producer_id);
        return std::move(content_);
    }

private:
    cluster::ClusterData& data() { return content_.metadata; }

    // A setting that clusters refuse stays behind, and the topic comes.
    cluster::TopicConfig config_of(const LoneTopic& topic) const {
        std::vector<broker::ConfigEntry> taken;
        for (const broker::ConfigEntry& entry : topic.configs) {
            if (entry.is_default) continue;
            taken.push_back(entry);
            const auto tried = configs_.of_adopted_topic(taken);
            if (tried) continue;
            taken.pop_back();
            log(LogLevel::kWarn,
                fmt::format("topic {}: dropping config {}={} during the conversion: {}", topic.name,
                            entry.name, entry.value, tried.error().message));
        }
        const cluster::Durability durability = durability_of(topic.durability);
        cluster::TopicConfig config = *configs_.of_adopted_topic(taken);
        if (config.durability == durability) return config;
        // Nobody may have said it, but the rest comes to something else now.
        config.settings["walrus.durability"] = wal::durability_class_name(topic.durability);
        config.durability = durability;
        return config;
    }

    void note(const std::string& name, const std::string& text) {
        if (text.empty() || name.size() > cluster::kMaxNoteNameBytes ||
            text.size() > cluster::kMaxNoteBytes)
            return;
        data().notes[name] = {.text = text, .version = 1};
    }

    void add(const LoneTopic& topic) {
        const cluster::TopicConfig config = config_of(topic);
        const std::string log =
            "user_data/" + std::string(wal::durability_class_name(topic.durability));
        for (std::size_t i = 0; i < topic.partitions.size(); ++i) {
            // Clients know a topic by the number of its first partition.
            cluster::Topic made{.id = i == 0 ? topic.id : data().next_topic++,
                                .name = broker::cluster_topic_name(topic.name, static_cast<int>(i)),
                                .config = config,
                                .version = 1};
            made.trimmed = topic.partitions[i].start;
            add_segments(made, log, topic.partitions[i]);
            data().topic_ids.emplace(made.name, made.id);
            data().topics.emplace(made.id, std::move(made));
        }
    }

    void add_segments(cluster::Topic& topic, const std::string& log,
                      const LonePartition& partition) {
        if (partition.bounds.empty()) return add_empty_segment(topic, partition.start);
        const std::uint64_t records = partition.end - partition.bounds.front();
        for (std::size_t i = 0; i + 1 < partition.bounds.size(); ++i) {
            const Offset first = partition.bounds[i];
            const Offset end = partition.bounds[i + 1];
            const bool is_last = i + 2 == partition.bounds.size();
            cluster::Segment& segment = add_segment(topic, first, end - first);
            segment.replicas = {self_};
            const double share = static_cast<double>(segment.length) / static_cast<double>(records);
            segment.bytes =
                static_cast<std::uint64_t>(static_cast<double>(partition.size_bytes) * share);
            replica_store::AdoptedStretch stretch{
                .log = log,
                .topic = partition.topic,
                .first = first,
                .kept = std::max(first, partition.start),
                .end = {.length = segment.length, .bytes = segment.bytes},
                .producers = is_last ? partition.producers : cluster::ProducerTable().encode(),
                .index = index_of(partition.times, first, end)};
            content_.records.copies.emplace_back(cluster::SegmentKey{topic.id, segment.number},
                                                 std::move(stretch));
        }
    }

    // It says where the topic goes on.
    void add_empty_segment(cluster::Topic& topic, Offset base) { add_segment(topic, base, 0); }

    cluster::Segment& add_segment(cluster::Topic& topic, Offset base, std::uint64_t length) {
        const cluster::SegmentNumber number = topic.segments.size() + 1;
        data().applied_index = std::max(data().applied_index, number);
        return topic.segments
            .emplace(number, cluster::Segment{.number = number,
                                              .epoch = cluster::Epoch{number},
                                              .state = cluster::SegmentState::kSealed,
                                              .durability = topic.config.durability,
                                              .max_records = length,
                                              .base = base,
                                              .length = length,
                                              .opened_ms = node_.wall_ms,
                                              .sealed_ms = node_.wall_ms,
                                              .version = number})
            .first->second;
    }

    void add(const broker::GroupOffset& offset) {
        const auto& [topic, partition, committed] = offset.commit;
        const auto found = data().topic_ids.find(broker::cluster_topic_name(topic, partition));
        if (found == data().topic_ids.end()) return;  // It is of a topic that was deleted.
        data().topics.at(found->second).cursors[offset.group] = {
            .offset = committed.offset,
            .generation = 1,
            .note = {.leader_epoch = static_cast<std::uint32_t>(committed.leader_epoch),
                     .commit_time_ms = committed.commit_time_ms,
                     .metadata = committed.metadata}};
    }

    const LoneNode& node_;
    const broker::ClusterConfigs& configs_;
    const cluster::ReplicaId self_;
    member::FirstContent content_;
};

}  // namespace

member::FirstContent first_content(const LoneNode& node, const broker::ClusterConfigs& configs,
                                   cluster::ReplicaId self) {
    return Builder(node, configs, self).build();
}

Status adopt_lone_node(const StorageParts& parts, const member::MemberOptions& options,
                       const broker::ClusterConfigs& configs) {
    log(LogLevel::kInfo,
        "converting the standalone data directory into the first broker of a new cluster");
    const Config& config = parts.config;
    const auto make = [&](cluster::ReplicaId self) -> Result<member::FirstContent> {
        Result<LoneNode> node = read_lone_node({.directory = config.node_dir(),
                                                .file_size_bytes = config.log_file_bytes,
                                                .ring_size_bytes = config.ring_size_bytes,
                                                .backend = config.io_backend,
                                                .allow_uring = !config.disable_io_uring,
                                                .env = &parts.disk});
        if (!node) return std::move(node).error();
        node->wall_ms = parts.loop.wall_ms();
        member::FirstContent content = first_content(*node, configs, self);
        for (const char* const each :
             {"user_data/disk", "user_data/process", "user_data/os-interval", "user_data/meta",
              "user_data/producers", "offsets"})
            content.records.directories.emplace_back(each);
        log(LogLevel::kInfo, fmt::format("converted {} topics and {} committed offsets",
                                         node->topics.size(), node->offsets.size()));
        return content;
    };
    return member::make_first_member(options, make);
}

}  // namespace walrus::node
