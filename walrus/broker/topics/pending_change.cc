#include "walrus/broker/topics/pending_change.h"

#include "walrus/base/text.h"
#include "walrus/cluster/metadata/topics/partition_config.h"

namespace walrus::broker {
namespace {

constexpr const char* kPendingSetting = "/pending";  // A key of TopicConfig::settings.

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

cluster::UpdateTopic end_pending_change(const cluster::Topic& first) {
    cluster::UpdateTopic command{first.id, first.version, first.config};
    command.config.settings.erase(kPendingSetting);
    return command;
}

std::vector<cluster::CommandBody> pending_change_slice(const Core& core,
                                                       const cluster::Topic& first,
                                                       const PlacePartition& place) {
    const PendingChange pending = pending_change(first.config).value_or(PendingChange());
    const cluster::TopicConfig config = end_pending_change(first).config;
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
            const cluster::TopicConfig added = cluster::new_partition_config(config, {}, index);
            const auto segment = place(added, index);
            is_complete = segment.has_value();
            if (segment)
                commands.emplace_back(cluster::CreateTopic{
                    cluster_topic_name(first.name, static_cast<std::int32_t>(index)), added,
                    *segment});
        }
    }
    if (commands.empty() && is_complete) commands.emplace_back(end_pending_change(first));
    return commands;
}

}  // namespace walrus::broker
