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

std::optional<std::uint32_t> parse_quorum(std::optional<std::string_view> text, std::uint32_t max) {
    const auto value = parse_number<std::uint32_t>(text.value_or(""));
    if (!value) return std::nullopt;
    return std::max(1U, std::min(*value, max));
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

Quorums quorums_for(std::uint32_t replication_factor, std::optional<std::string_view> ack_quorum,
                    std::optional<std::string_view> min_in_sync) {
    const std::uint32_t majority = replication_factor / 2 + 1;
    const auto minimum = parse_quorum(min_in_sync, replication_factor);
    const std::uint32_t quorum = std::max(
        parse_quorum(ack_quorum, replication_factor).value_or(majority), minimum.value_or(1));
    return {quorum, minimum.value_or(std::min(majority, quorum))};
}

Quorums derived_quorums(const TopicConfig& config) {
    return quorums_for(config.replication_factor, stored_value(config, "walrus.ack.quorum"),
                       stored_value(config, "min.insync.replicas"));
}

void derive_quorums(TopicConfig& config) {
    const Quorums quorums = derived_quorums(config);
    config.ack_quorum = quorums.ack_quorum;
    config.min_ack = quorums.min_ack;
    config.settings.erase(kOriginalMinInSyncSetting);
}

std::uint32_t required_in_sync(const TopicConfig& config) {
    if (config.min_ack >= config.ack_quorum) return config.min_ack;
    const auto stored =
        parse_quorum(stored_value(config, "min.insync.replicas"), config.ack_quorum);
    return std::max(config.min_ack, stored.value_or(1));
}

std::uint32_t target_factor(const TopicConfig& config) {
    const auto target = config.settings.find(kTargetFactorSetting);
    if (target == config.settings.end() || !config.assigned.empty() || has_reassignment(config) ||
        config.settings.contains(kReplicationFactorSetting))
        return 0;
    return parse_quorum(target->second, static_cast<std::uint32_t>(kMaxReplicas)).value_or(0);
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
