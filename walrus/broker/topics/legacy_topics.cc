#include "walrus/broker/topics/legacy_topics.h"

#include <fmt/format.h>

#include "walrus/base/text.h"
#include "walrus/cluster/metadata/start_offset.h"
#include "walrus/cluster/metadata/topics/partition_config.h"

namespace walrus::broker {
namespace {

// A key of TopicConfig::settings.  Earlier releases preserve and ignore it.
constexpr const char* kPendingSetting = "/pending";

// The empty change keeps the settings within their size limit.
Result<cluster::TopicConfig> with_pending(const Core& core, cluster::TopicConfig config,
                                          const PendingChange& pending) {
    config.settings[kPendingSetting] =
        fmt::format("{} {} {} {}", pending.old_count, pending.new_count, pending.first_outdated,
                    static_cast<int>(pending.replication));
    return core.configs.changed(config, {});
}

cluster::TopicConfig without_pending(cluster::TopicConfig config) {
    config.settings.erase(kPendingSetting);
    return config;
}

cluster::TopicConfig creation_config(const cluster::TopicConfig& first,
                                     const cluster::TopicGrowth& growth, std::uint32_t index) {
    cluster::TopicConfig config = cluster::new_partition_config(first, growth, index);
    if (index < growth.start_offsets.size())
        config.settings[cluster::kStartOffsetSetting] = std::to_string(growth.start_offsets[index]);
    return config;
}

}  // namespace

std::optional<PendingChange> pending_change(const cluster::TopicConfig& config) {
    const auto found = config.settings.find(kPendingSetting);
    if (found == config.settings.end()) return std::nullopt;
    std::vector<std::string> words = split_words(found->second);
    words.resize(4);
    const auto number = [&](std::size_t at) {
        return parse_number<std::uint32_t>(words[at]).value_or(0);
    };
    return PendingChange{number(0), number(1), number(2),
                         static_cast<cluster::ReplicationChange>(number(3))};
}

Result<cluster::CommandBody> legacy_create(const Core& core, const cluster::AddTopic& topic) {
    const auto config = with_pending(core, creation_config(topic.config, topic.growth, 0),
                                     {.new_count = topic.growth.partition_count});
    if (!config) return config.error();
    return cluster::CommandBody(cluster::CreateTopic{topic.name, *config, topic.segments.at(0)});
}

Result<cluster::CommandBody> legacy_alter(const Core& core, const cluster::Topic& first,
                                          const std::optional<cluster::ConfigChange>& change,
                                          std::uint32_t partition_count) {
    const std::uint32_t count =
        cluster::count_before_gap(cluster::partitions_named(core.state().data(), first.name));
    PendingChange pending =
        pending_change(first.config)
            .value_or(PendingChange{.old_count = count, .first_outdated = count});
    if (partition_count != 0) pending.new_count = partition_count;
    if (change) {
        pending.first_outdated = 0;
        pending.replication = std::max(pending.replication, change->replication);
    }
    const auto config = with_pending(core, change ? change->config : first.config, pending);
    if (!config) return config.error();
    return cluster::CommandBody(cluster::UpdateTopic{first.id, first.version, *config});
}

// The partitions are visited in descending order, so that brokers of earlier releases, which show
// the partitions before the first gap, show all new ones together.
std::vector<cluster::CommandBody> legacy_change_slice(const Core& core, const cluster::Topic& first,
                                                      const cluster::TopicGrowth& growth,
                                                      const PlacePartition& place) {
    const PendingChange pending = pending_change(first.config).value_or(PendingChange());
    const cluster::TopicConfig config = without_pending(first.config);
    std::vector<cluster::TopicId> ids = cluster::partitions_named(core.state().data(), first.name);
    ids.resize(std::max<std::size_t>(ids.size(), pending.new_count));
    std::uint32_t end = std::max(pending.new_count, 1U);
    while (end < ids.size() && ids[end] != 0) ++end;

    std::vector<cluster::CommandBody> commands;
    bool is_complete = true;
    for (std::uint32_t index = end - 1; index >= std::max(pending.first_outdated, 1U) &&
                                        commands.size() < cluster::kTopicSlicePartitions;
         --index) {
        if (const cluster::Topic* const partition = core.topic(ids[index])) {
            Result<cluster::TopicConfig> next = cluster::followed_config(
                config, partition->config,
                index >= pending.old_count ? cluster::ReplicationChange::kFactor
                                           : pending.replication);
            if (cluster::fault_of(*next) != nullptr) next = core.configs.changed(*next, {});
            // The new version also stops the delayed commands of an earlier change.
            if (next && (partition->version < first.version || *next != partition->config))
                commands.emplace_back(
                    cluster::UpdateTopic{partition->id, partition->version, *next});
        } else if (index >= pending.old_count && is_complete) {
            const cluster::TopicConfig added = creation_config(config, growth, index);
            const auto segment = place(added, index);
            is_complete = segment.has_value();
            if (segment)
                commands.emplace_back(cluster::CreateTopic{
                    cluster_topic_name(first.name, static_cast<std::int32_t>(index)), added,
                    *segment});
        }
    }
    if (commands.empty() && is_complete)
        commands.emplace_back(cluster::UpdateTopic{first.id, first.version, config});
    return commands;
}

std::vector<cluster::CommandBody> legacy_deletion_slice(const Core& core,
                                                        const cluster::Topic& first) {
    if (pending_change(first.config))
        return {cluster::UpdateTopic{first.id, first.version, without_pending(first.config)}};
    std::vector<cluster::CommandBody> commands;
    const std::vector<cluster::TopicId> ids =
        cluster::partitions_named(core.state().data(), first.name);
    for (std::size_t index = ids.size() - 1;
         index > 0 && commands.size() < cluster::kTopicSlicePartitions; --index)
        if (const cluster::Topic* const partition = core.topic(ids[index]))
            commands.emplace_back(cluster::DeleteTopic{partition->id, partition->version});
    if (commands.empty()) commands.emplace_back(cluster::DeleteTopic{first.id, first.version});
    return commands;
}

}  // namespace walrus::broker
