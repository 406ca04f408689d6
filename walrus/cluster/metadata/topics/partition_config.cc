#include "walrus/cluster/metadata/topics/partition_config.h"

#include <algorithm>
#include <array>

#include "walrus/base/text.h"
#include "walrus/cluster/metadata/reassignment.h"

namespace walrus::cluster {
namespace {

void copy_setting(const TopicConfig& from, TopicConfig& to, const std::string& name) {
    if (const auto found = from.settings.find(name); found != from.settings.end())
        to.settings[name] = found->second;
    else
        to.settings.erase(name);
}

std::optional<std::uint32_t> stored_quorum(const TopicConfig& config, std::string_view name) {
    const auto value = parse_number<std::uint32_t>(stored_value(config, name).value_or(""));
    if (!value) return std::nullopt;
    return std::max(1U, std::min(*value, config.replication_factor));
}

}  // namespace

std::optional<std::string_view> default_in(std::string_view defaults, std::string_view name) {
    while (!defaults.empty()) {
        const std::string_view entry = defaults.substr(0, defaults.find(';'));
        if (entry.size() > name.size() && entry.starts_with(name) && entry[name.size()] == '=')
            return entry.substr(name.size() + 1);
        defaults.remove_prefix(std::min(entry.size() + 1, defaults.size()));
    }
    return std::nullopt;
}

// A partition has few settings, and find() would allocate memory for the key.
std::optional<std::string_view> stored_value(const TopicConfig& config, std::string_view name) {
    std::string_view defaults;
    for (const auto& [key, value] : config.settings) {
        if (key == name) return value;
        if (key == std::string_view(kDefaultsSetting)) defaults = value;
    }
    return default_in(defaults, name);
}

TopicConfig with_replication_of(TopicConfig config, const TopicConfig& partition) {
    config.replication_factor = partition.replication_factor;
    config.ack_quorum = partition.ack_quorum;
    config.min_ack = partition.min_ack;
    config.assigned = partition.assigned;
    set_reassignment(config, reassignment_of(partition));
    copy_setting(partition, config, kReplicationFactorSetting);
    copy_setting(partition, config, kOriginalMinInSyncSetting);
    return config;
}

TopicConfig topic_part(const TopicConfig& config) {
    return with_replication_of(config, {});
}

void derive_quorums(TopicConfig& config) {
    const std::uint32_t majority = config.replication_factor / 2 + 1;
    const auto min_in_sync = stored_quorum(config, "min.insync.replicas");
    config.ack_quorum = std::max(stored_quorum(config, "walrus.ack.quorum").value_or(majority),
                                 min_in_sync.value_or(1));
    config.min_ack = min_in_sync.value_or(std::min(majority, config.ack_quorum));
    config.settings.erase(kOriginalMinInSyncSetting);
}

TopicConfig followed_config(const TopicConfig& first, const TopicConfig& current,
                            ReplicationChange change) {
    const bool has_same_factor = current.replication_factor == first.replication_factor;
    if (change == ReplicationChange::kFactor && !has_same_factor)
        return new_partition_config(first, {}, 0);
    TopicConfig config = with_replication_of(first, current);
    if (change == ReplicationChange::kNone) return config;
    if (has_same_factor) {
        config.ack_quorum = first.ack_quorum;
        config.min_ack = first.min_ack;
        copy_setting(first, config, kOriginalMinInSyncSetting);
    } else {
        derive_quorums(config);
    }
    return config;
}

TopicConfig new_partition_config(TopicConfig first, const TopicGrowth& growth,
                                 std::uint32_t index) {
    first.assigned.clear();
    set_reassignment(first, {});
    const std::size_t from_end = growth.partition_count - index;
    if (from_end == 0 || from_end > growth.assignments.size()) return first;
    // A change of the replication factor ends an assignment, also that of a future partition.
    const std::vector<NodeId>& brokers = growth.assignments[growth.assignments.size() - from_end];
    if (brokers.size() == first.replication_factor) first.assigned = brokers;
    return first;
}

bool has_same_cleanup(const TopicConfig& a, const TopicConfig& b) {
    constexpr std::array<std::string_view, 3> kNames = {"cleanup.policy", "delete.retention.ms",
                                                        "min.compaction.lag.ms"};
    return a.retention == b.retention && std::ranges::all_of(kNames, [&](std::string_view name) {
               return stored_value(a, name) == stored_value(b, name);
           });
}

}  // namespace walrus::cluster
