#include "walrus/broker/topics/topic_conversion.h"

#include <algorithm>
#include <array>
#include <map>
#include <utility>

#include "walrus/broker/topics/topic_config_table.h"
#include "walrus/cluster/metadata/topics/partition_config.h"
#include "walrus/cluster/metadata/topics/topic_lookup.h"

namespace walrus::broker {
namespace {

using ValuesInForce = std::map<std::string, std::string>;

constexpr std::array<std::string_view, 2> kQuorumConfigs = {"min.insync.replicas",
                                                            "walrus.ack.quorum"};

ValuesInForce values_in_force(const ClusterConfigs& configs, const cluster::TopicConfig& config) {
    ValuesInForce values;
    for (ConfigEntry& entry : configs.describe(config)) values[entry.name] = std::move(entry.value);
    for (const std::string_view name : kQuorumConfigs)
        values[std::string(name)] = configs.setting(config, name);
    if (!configs.allows_deletion(config)) return values;
    // A topic that was created under another default cleanup.policy reports limits that it lacks.
    if (config.retention.max_age_ms == 0) values["retention.ms"] = "-1";
    if (config.retention.max_bytes == 0) values["retention.bytes"] = "-1";
    if (config.retention.max_records == 0) values["walrus.retention.records"] = "-1";
    return values;
}

// Returns the distinct values of each config, in the order of `partitions`.
std::map<std::string, std::vector<std::string>> distinct_values(
    const ClusterConfigs& configs, const std::vector<cluster::TopicConfig>& partitions) {
    std::map<std::string, std::vector<std::string>> all;
    for (const cluster::TopicConfig& config : partitions)
        for (auto& [name, value] : values_in_force(configs, config))
            if (std::ranges::count(all[name], value) == 0) all[name].push_back(std::move(value));
    return all;
}

std::optional<std::string> common_policy(const std::vector<std::string>& policies) {
    const auto all_include = [&](std::string_view word) {
        return std::ranges::all_of(policies, [&](const std::string& policy) {
            return policy.find(word) != std::string::npos;
        });
    };
    const bool deletes = all_include("delete");
    const bool compacts = all_include("compact");
    if (policies.size() == 1 || (deletes && compacts)) return policies.front();
    if (!deletes && !compacts) return std::nullopt;
    return deletes ? "delete" : "compact";
}

}  // namespace

std::optional<std::string> safest_value(std::string_view name,
                                        const std::vector<std::string>& values) {
    if (name == kCleanupConfig) return common_policy(values);
    // In alphabetical order, "false" comes before "true", and a stronger durability class first.
    if (name == "walrus.reclaim.read" || name == "walrus.durability")
        return *std::ranges::min_element(values);
    if (name == cluster::kRemoteStorageConfig) return *std::ranges::max_element(values);
    if (name.find("retention.") == std::string_view::npos && !name.ends_with(".compaction.lag.ms"))
        return values.front();
    // A negative limit means that there is none.
    return *std::ranges::max_element(values, {}, [](const std::string& value) {
        return static_cast<std::uint64_t>(config_number(value).value_or(-1));
    });
}

std::vector<cluster::TopicConfig> partition_configs(const cluster::ClusterData& data,
                                                    const cluster::Topic& first) {
    std::vector<cluster::TopicConfig> configs = {first.config};
    for (const cluster::TopicId id : cluster::partitions_named(data, first.name)) {
        if (id == 0) break;
        cluster::TopicConfig config =
            cluster::with_replication_of(data.topics.at(id).config, first.config);
        if (std::ranges::count(configs, config) == 0) configs.push_back(std::move(config));
    }
    return configs;
}

Result<cluster::ConfigChange> converted_config(const ClusterConfigs& broker_configs,
                                               const std::vector<cluster::TopicConfig>& partitions,
                                               const std::string& defaults) {
    const cluster::TopicConfig& first = partitions.front();
    const ClusterConfigs configs = broker_configs.with_defaults(defaults);
    cluster::ConfigChange change;
    ValuesInForce wanted;
    for (const auto& [name, values] : distinct_values(configs, partitions)) {
        // A reassignment widens the throttled replicas of single partitions.
        if (values.size() > 1 && !name.ends_with(".throttled.replicas"))
            change.conflicts.push_back(name);
        if (values.size() > 1 && (name == "min.insync.replicas" || name == "walrus.ack.quorum"))
            change.replication = cluster::ReplicationChange::kQuorums;
        if (const auto value = safest_value(name, values)) wanted[name] = *value;
    }
    if (wanted.try_emplace(std::string(kCleanupConfig), "delete").second) {
        wanted["walrus.reclaim.read"] = "false";
        for (const char* name : {"retention.bytes", "retention.ms", "walrus.retention.records"})
            if (std::exchange(wanted[name], "-1") != "-1" &&
                std::ranges::count(change.conflicts, name) == 0)
                change.conflicts.emplace_back(name);
    }

    auto config = configs.inheriting(first, defaults);
    if (!config) return config.error();
    ValuesInForce inherited = values_in_force(configs, *config);
    // A quorum becomes a topic config only if it would fall.  An ack quorum that nothing has set
    // follows from the other values.
    for (const std::string_view quorum : kQuorumConfigs)
        if (const std::string name(quorum);
            config_number(wanted[name]) <= config_number(inherited[name]) ||
            (name == kQuorumConfigs.back() && !cluster::stored_value(first, name)))
            inherited.erase(name);
    std::vector<ConfigEntry> pinned;
    for (const auto& [name, value] : inherited)
        if (value != wanted.at(name)) pinned.push_back({name, wanted.at(name)});
    config = configs.changed(*config, pinned);
    if (!config) return config.error();
    if (cluster::quorums_of(*config) != cluster::quorums_of(first))
        change.replication = cluster::ReplicationChange::kQuorums;
    change.config = *std::move(config);
    return change;
}

}  // namespace walrus::broker
