#include "walrus/broker/topics/cluster_configs.h"

#include <algorithm>
#include <optional>

#include "walrus/broker/topics/topic_config_table.h"

namespace walrus::broker {

struct ClusterConfigs::Draft {
    cluster::TopicConfig config;
    std::optional<std::uint32_t> ack_quorum = {};
    std::optional<std::uint32_t> min_in_sync = {};
};

namespace {

constexpr std::string_view kNever = kNeverConfig;
constexpr std::uint32_t kUsualReplicas = 3;
constexpr std::uint64_t kWeekMs = 604'800'000;
constexpr auto kReplicas = static_cast<std::int64_t>(cluster::kMaxReplicas);

constexpr std::string_view kMinInSync = "min.insync.replicas";
constexpr std::string_view kAckQuorum = "walrus.ack.quorum";
constexpr std::string_view kDurability = "walrus.durability";
constexpr std::string_view kTimestampType = "message.timestamp.type";

Status check(const ConfigEntry& entry) {
    const ConfigRule* rule = find_config_rule(entry.name);
    if (rule == nullptr) return unknown_config(entry.name);
    return check_config(*rule, entry);
}

// Kafka's -1 is our 0, no limit; 0 is the least there is.
std::uint64_t limit(std::int64_t value) {
    if (value < 0) return 0;
    return value == 0 ? 1 : static_cast<std::uint64_t>(value);
}
std::string limit_text(std::uint64_t limit) {
    return limit == 0 ? "-1" : std::to_string(limit);
}

cluster::Durability parse_durability(std::string_view word) {
    if (word == "process") return cluster::Durability::kProcess;
    return word == "os-interval" ? cluster::Durability::kOsInterval : cluster::Durability::kDisk;
}
std::string durability_text(cluster::Durability durability) {
    switch (durability) {
        case cluster::Durability::kProcess: return "process";
        case cluster::Durability::kOsInterval: return "os-interval";
        case cluster::Durability::kDisk: return "disk";
    }
    return "disk";
}

// What was set, or else the standard.
cluster::Durability durability_of(const cluster::TopicConfig& config,
                                  cluster::Durability standard) {
    const auto& settings = config.settings;
    if (const auto at = settings.find(std::string(kDurability)); at != settings.end())
        return parse_durability(at->second);
    for (const char* name : {"flush.messages", "flush.ms"})
        if (const auto at = settings.find(name); at != settings.end() && at->second != kNever)
            return cluster::Durability::kDisk;
    return standard;
}

// Where a number that is not otherwise looked at belongs, or null.
std::uint64_t* limit_field(cluster::TopicConfig& config, std::string_view name) {
    if (name == "retention.bytes") return &config.retention.max_bytes;
    if (name == "retention.ms") return &config.retention.max_age_ms;
    if (name == "walrus.retention.records") return &config.retention.max_records;
    if (name == "segment.bytes") return &config.limits.max_bytes;
    if (name == "segment.ms") return &config.limits.max_age_ms;
    if (name == "walrus.segment.records") return &config.limits.max_records;
    return nullptr;
}

}  // namespace

Result<ClusterConfigs> ClusterConfigs::make(const Limits& limits,
                                            const std::vector<ConfigEntry>& changed) {
    ClusterConfigs configs(limits);
    for (const ConfigEntry& entry : changed) {
        if (entry.name != kReplicationConfig && entry.name != kDefaultReplicationConfig) {
            configs.changed_.push_back(entry);
            continue;
        }
        const std::int64_t value = config_number(entry.value).value_or(0);
        if (value < 1 || value > kReplicas)
            return Error{Errc::kInvalidArgument, "config " + entry.name + ": '" + entry.value +
                                                     "' must be a number from 1 to " +
                                                     std::to_string(kReplicas)};
        configs.replication_factor_ = static_cast<std::uint32_t>(value);
    }
    const auto tried = configs.defaults(static_cast<std::uint32_t>(kReplicas));
    if (!tried) return tried.error();
    return configs;
}

Status ClusterConfigs::set(Draft& draft, const ConfigEntry& entry) const {
    WALRUS_RETURN_IF_ERROR(check(entry));
    if (entry.is_default) return {};
    const std::int64_t value = config_number(entry.value).value_or(0);
    cluster::TopicConfig& config = draft.config;
    if (std::uint64_t* field = limit_field(config, entry.name)) *field = limit(value);
    if (entry.name == kMinInSync)
        draft.min_in_sync =
            static_cast<std::uint32_t>(std::min<std::int64_t>(value, config.replication_factor));
    if (entry.name == kAckQuorum) draft.ack_quorum = static_cast<std::uint32_t>(value);
    if (entry.name == "walrus.reclaim.read") config.retention.reclaim_read = entry.value == "true";
    if (entry.name == kTimestampType) config.append_time = entry.value == "LogAppendTime";
    if (entry.name == kMessageBytesConfig)
        config.max_message_bytes = static_cast<std::uint64_t>(std::max<std::int64_t>(value, 1));
    return {};
}

Result<cluster::TopicConfig> ClusterConfigs::finish(const Draft& draft) const {
    cluster::TopicConfig config = draft.config;
    if (!is_deleted_by_age(setting(config, kCleanupConfig)))
        config.retention = {.reclaim_read = config.retention.reclaim_read};
    const std::uint32_t majority = config.replication_factor / 2 + 1;
    config.ack_quorum =
        draft.ack_quorum.value_or(std::max(majority, draft.min_in_sync.value_or(0)));
    config.min_ack = draft.min_in_sync.value_or(std::min(majority, config.ack_quorum));
    if (const char* fault = cluster::fault_of(config))
        return Error{Errc::kInvalidArgument,
                     std::string("topic: ") + fault + "; it has replication factor " +
                         std::to_string(config.replication_factor) + ", " +
                         std::string(kAckQuorum) + " " + std::to_string(config.ack_quorum) + ", " +
                         std::string(kMinInSync) + " " + std::to_string(config.min_ack)};
    return config;
}

std::string ClusterConfigs::setting(const cluster::TopicConfig& config,
                                    std::string_view name) const {
    const auto set = config.settings.find(std::string(name));
    return set == config.settings.end() ? value_of(config, name) : set->second;
}

// What was set for it, or else the standard.
void ClusterConfigs::restore_retention(Draft& draft, const cluster::TopicConfig& standard) const {
    for (const char* name : {"retention.bytes", "retention.ms", "walrus.retention.records"}) {
        const auto set = draft.config.settings.find(name);
        *limit_field(draft.config, name) = limit(*config_number(
            set == draft.config.settings.end() ? value_of(standard, name) : set->second));
    }
}

// Defaults that ask for more copies than a topic has are cut to those.
Result<cluster::TopicConfig> ClusterConfigs::defaults(std::uint32_t replication_factor) const {
    Draft draft;
    draft.config.replication_factor = replication_factor;
    draft.config.retention.max_age_ms = kWeekMs;
    for (const ConfigEntry& entry : changed_) {
        WALRUS_RETURN_IF_ERROR(set(draft, entry));
        if (entry.name == kDurability) draft.config.durability = parse_durability(entry.value);
        if (entry.name.starts_with("flush.") && entry.value != kNever)
            draft.config.durability = cluster::Durability::kDisk;
    }
    if (draft.ack_quorum) draft.ack_quorum = std::min(*draft.ack_quorum, replication_factor);
    if (draft.min_in_sync) draft.min_in_sync = std::min(*draft.min_in_sync, replication_factor);
    return finish(draft);
}

Result<cluster::TopicConfig> ClusterConfigs::of_new_topic(
    std::uint32_t replication_factor, std::uint32_t nodes,
    const std::vector<ConfigEntry>& configs) const {
    for (const ConfigEntry& entry : configs) {
        if (entry.name != kReplicationConfig || entry.is_default) continue;
        WALRUS_RETURN_IF_ERROR(check(entry));
        const auto asked = static_cast<std::uint32_t>(*config_number(entry.value));
        if (replication_factor != 0 && replication_factor != asked)
            return Error{Errc::kInvalidArgument, "topic: replication factor " +
                                                     std::to_string(replication_factor) + ", but " +
                                                     entry.name + " is " + entry.value};
        replication_factor = asked;
    }
    if (replication_factor == 0 && replication_factor_ != 0)
        replication_factor = std::min(replication_factor_, std::max(nodes, 1U));
    if (replication_factor == 0) replication_factor = std::min(kUsualReplicas, std::max(nodes, 1U));
    if (replication_factor > nodes)
        return Error{Errc::kInvalidArgument,
                     "topic: replication factor " + std::to_string(replication_factor) +
                         ", but the cluster has " + std::to_string(nodes) + " nodes"};
    Result<cluster::TopicConfig> config = defaults(replication_factor);
    if (!config) return config;
    Draft draft{.config = *config};
    const auto names = [&](std::string_view name) {
        return std::ranges::find(changed_, name, &ConfigEntry::name) != changed_.end();
    };
    if (names(kAckQuorum)) draft.ack_quorum = config->ack_quorum;
    if (names(kMinInSync)) draft.min_in_sync = config->min_ack;
    for (const ConfigEntry& entry : configs) {
        WALRUS_RETURN_IF_ERROR(set(draft, entry));
        if (!entry.is_default) draft.config.settings[entry.name] = entry.value;
    }
    draft.config.durability = durability_of(draft.config, config->durability);
    return finish(draft);
}

// What was not said of the quorums follows from the copies.
ClusterConfigs::Draft ClusterConfigs::with_copies(const cluster::TopicConfig& config,
                                                  const cluster::TopicConfig& standard) const {
    Draft draft{.config = config, .ack_quorum = config.ack_quorum, .min_in_sync = config.min_ack};
    const std::uint32_t copies = standard.replication_factor;
    if (copies == config.replication_factor) return draft;
    draft.config.replication_factor = copies;
    draft.config.assigned.clear();
    const auto said = [&](std::string_view name, std::uint32_t usual) {
        const auto set = config.settings.find(std::string(name));
        if (set != config.settings.end()) {
            const std::int64_t value = config_number(set->second).value_or(copies);
            return std::optional(static_cast<std::uint32_t>(std::min<std::int64_t>(value, copies)));
        }
        const bool is_ours =
            std::ranges::find(changed_, name, &ConfigEntry::name) != changed_.end();
        return is_ours ? std::optional(usual) : std::nullopt;
    };
    draft.ack_quorum = said(kAckQuorum, standard.ack_quorum);
    draft.min_in_sync = said(kMinInSync, standard.min_ack);
    return draft;
}

Result<cluster::TopicConfig> ClusterConfigs::changed(
    const cluster::TopicConfig& config, const std::vector<ConfigEntry>& changes) const {
    std::uint32_t copies = config.replication_factor;
    for (const ConfigEntry& change : changes) {
        if (change.name != kReplicationConfig || change.is_default) continue;
        WALRUS_RETURN_IF_ERROR(check(change));
        copies = static_cast<std::uint32_t>(*config_number(change.value));
    }
    const auto standard = defaults(copies);
    if (!standard) return standard.error();
    Draft draft = with_copies(config, *standard);
    for (const ConfigEntry& change : changes) {
        ConfigEntry entry = change;
        if (entry.is_default) {
            WALRUS_RETURN_IF_ERROR(check(entry));
            entry.value = value_of(*standard, entry.name);
            entry.is_default = false;
        }
        WALRUS_RETURN_IF_ERROR(set(draft, entry));
        const bool was_set = draft.config.settings.erase(entry.name) > 0;
        if (!change.is_default) draft.config.settings[entry.name] = entry.value;
        const bool says_durability = entry.name == kDurability || entry.name.starts_with("flush.");
        if (says_durability && (was_set || !change.is_default))
            draft.config.durability = durability_of(draft.config, standard->durability);
    }
    const auto names = [&](std::string_view name) {
        return std::ranges::find(changes, name, &ConfigEntry::name) != changes.end();
    };
    if (!is_deleted_by_age(setting(config, kCleanupConfig))) restore_retention(draft, *standard);
    // Who asks for more copies that count means that so many make a batch durable, too.
    if (names(kMinInSync) && !names(kAckQuorum) && draft.ack_quorum)
        draft.ack_quorum = std::max(*draft.ack_quorum, *draft.min_in_sync);
    return finish(draft);
}

std::string ClusterConfigs::value_of(const cluster::TopicConfig& config,
                                     std::string_view name) const {
    if (name == "segment.bytes" || name == "walrus.segment.records" || name == "segment.ms" ||
        name.starts_with("retention.") || name == "walrus.retention.records") {
        cluster::TopicConfig copy = config;
        return limit_text(*limit_field(copy, name));
    }
    if (name == kMessageBytesConfig)
        return std::to_string(config.max_message_bytes == 0 ? limits_.max_batch_bytes
                                                            : config.max_message_bytes);
    if (name == kTimestampType) return config.append_time ? "LogAppendTime" : "CreateTime";
    if (name == kReplicationConfig) return std::to_string(config.replication_factor);
    if (name == kMinInSync) return std::to_string(config.min_ack);
    if (name == kAckQuorum) return std::to_string(config.ack_quorum);
    if (name == kDurability) return durability_text(config.durability);
    if (name == "walrus.reclaim.read") return config.retention.reclaim_read ? "true" : "false";
    for (auto changed = changed_.rbegin(); changed != changed_.rend(); ++changed)
        if (changed->name == name) return changed->value;
    return std::string(find_config_rule(name)->standard);
}

std::string ClusterConfigs::warning(const std::vector<ConfigEntry>& configs) const {
    return config_warning(configs, limits_.most_batch_bytes);
}

// Topics that were made before settings were kept only have what they came to.
std::vector<ConfigEntry> ClusterConfigs::describe(const cluster::TopicConfig& config) const {
    const auto standard = defaults(config.replication_factor);
    std::vector<ConfigEntry> all;
    for (const ConfigRule& rule : config_rules()) {
        ConfigEntry& entry = all.emplace_back();
        entry.name = rule.name;
        const auto set = config.settings.find(entry.name);
        entry.value = set == config.settings.end() ? value_of(config, rule.name) : set->second;
        entry.is_default = set == config.settings.end() && standard &&
                           value_of(*standard, rule.name) == entry.value;
    }
    return all;
}

}  // namespace walrus::broker
