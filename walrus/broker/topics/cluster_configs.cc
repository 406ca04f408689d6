#include "walrus/broker/topics/cluster_configs.h"

#include <fmt/format.h>

#include <algorithm>
#include <optional>

#include "walrus/broker/topics/topic_config_table.h"
#include "walrus/cluster/metadata/leader_rotation.h"
#include "walrus/cluster/metadata/reassignment.h"
#include "walrus/cluster/metadata/remote_log.h"
#include "walrus/cluster/metadata/topics/partition_config.h"
#include "walrus/cluster/segments/rollover.h"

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
// A key of TopicConfig::settings that is not a config.  Earlier releases preserve and ignore it.
constexpr std::string_view kTimestampLimitMark = "/timestamp-limit";
// The stored form of segment.ms=-1 in topic_defaults, because a stored 0 selects seven days.
constexpr std::uint64_t kUnlimitedAgeMs = INT64_MAX;

Status check(const ConfigEntry& entry) {
    const ConfigRule* rule = find_config_rule(entry.name);
    if (rule == nullptr) return unknown_config(entry.name);
    return check_config(*rule, entry);
}

std::vector<ConfigEntry> canonical_configs(std::vector<ConfigEntry> entries) {
    for (ConfigEntry& entry : entries)
        if (const ConfigRule* rule = find_config_rule(entry.name))
            entry = canonical_config(*rule, entry);
    return entries;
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

bool has_entry(const std::vector<ConfigEntry>& entries, std::string_view name) {
    return std::ranges::find(entries, name, &ConfigEntry::name) != entries.end();
}

// Every partition stores all settings of its topic, so their size is limited.  The lists that
// kafka-reassign-partitions sets for hundreds of partitions do not fit, and become "all replicas".
void widen_long_throttle_lists(cluster::TopicConfig& config) {
    if (cluster::settings_bytes(config) <= cluster::kMaxSettingsBytes) return;
    for (auto& [name, value] : config.settings)
        if (name.ends_with(".replication.throttled.replicas") && !value.empty()) value = "*";
}

}  // namespace

void enable_default_timestamp_limit(cluster::TopicConfig& config) {
    config.settings[std::string(kTimestampLimitMark)] = "1";
}

bool is_inherited(std::string_view name) {
    return name != kDurability && !name.starts_with("flush.") && name != kReplicationConfig &&
           name != cluster::kRemoteStorageConfig && name != cluster::kLeaderRotationConfig;
}

std::vector<ConfigEntry> parse_defaults(std::string_view defaults) {
    std::vector<ConfigEntry> entries;
    for (const ConfigRule& rule : config_rules())
        if (const auto value = cluster::default_in(defaults, rule.name))
            entries.push_back({std::string(rule.name), std::string(*value)});
    return entries;
}

// Every partition stores the result, so it leaves out the values that change nothing.
std::string ClusterConfigs::inherited_defaults() const {
    std::string text = ";";
    for (const ConfigRule& rule : config_rules()) {
        const auto value = is_inherited(rule.name) ? default_of({}, rule.name) : std::nullopt;
        const bool is_derived = rule.name == kMinInSync || rule.name == kAckQuorum ||
                                rule.name.starts_with("message.timestamp.");
        if (value && (is_derived || *value != rule.standard))
            text += fmt::format("{}={};", rule.name, *value);
    }
    return text;
}

ClusterConfigs ClusterConfigs::with_defaults(std::string_view inherited) const {
    ClusterConfigs other = *this;
    std::erase_if(other.changed_,
                  [](const ConfigEntry& entry) { return is_inherited(entry.name); });
    for (ConfigEntry& entry : parse_defaults(inherited)) other.changed_.push_back(std::move(entry));
    return other;
}

Result<cluster::TopicConfig> ClusterConfigs::inheriting(cluster::TopicConfig config,
                                                        const std::string& inherited) const {
    const auto changes = [&](std::string_view name) {
        return !config.settings.contains(std::string(name)) &&
               default_of(config, name) != cluster::default_in(inherited, name);
    };
    const bool changes_quorums = changes(kMinInSync) || changes(kAckQuorum);
    config.settings[cluster::kDefaultsSetting] = inherited;
    if (changes_quorums) cluster::derive_quorums(config);
    // The values of these configs are also stored in fields.
    std::vector<ConfigEntry> resets;
    for (const char* name : {"max.message.bytes", "message.timestamp.type", "segment.bytes",
                             "segment.ms", "walrus.reclaim.read", "walrus.segment.records"})
        if (!config.settings.contains(name)) resets.push_back({name, "", true});
    return changed(config, resets);
}

Result<ClusterConfigs> ClusterConfigs::make(const Limits& limits,
                                            const std::vector<ConfigEntry>& changed) {
    ClusterConfigs configs(limits);
    for (const ConfigEntry& entry : canonical_configs(changed)) {
        if (entry.name != kReplicationConfig && entry.name != kDefaultReplicationConfig) {
            configs.changed_.push_back(entry);
            continue;
        }
        const std::int64_t value = config_number(entry.value).value_or(0);
        if (value < 1 || value > kReplicas)
            return Error{Errc::kInvalidArgument,
                         fmt::format("config {}: '{}' must be a number from 1 to {}", entry.name,
                                     entry.value, kReplicas)};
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

Result<cluster::TopicConfig> ClusterConfigs::with_quorums(const Draft& draft) {
    cluster::TopicConfig config = draft.config;
    const std::uint32_t majority = config.replication_factor / 2 + 1;
    config.ack_quorum =
        draft.ack_quorum.value_or(std::max(majority, draft.min_in_sync.value_or(0)));
    config.min_ack = draft.min_in_sync.value_or(std::min(majority, config.ack_quorum));
    if (const char* fault = cluster::fault_of(config))
        return Error{
            Errc::kInvalidArgument,
            fmt::format("invalid topic configuration: {} (replication factor {}, {} {}, {} {})",
                        fault, config.replication_factor, kAckQuorum, config.ack_quorum, kMinInSync,
                        config.min_ack)};
    return config;
}

// The compaction lags are compared only when one of them changes, because earlier releases stored
// any pair.
Result<cluster::TopicConfig> ClusterConfigs::finish(Draft draft,
                                                    const std::vector<ConfigEntry>& changes) const {
    cluster::TopicConfig& config = draft.config;
    widen_long_throttle_lists(config);
    if (!allows_deletion(config))
        config.retention = {.reclaim_read = config.retention.reclaim_read};
    if (has_entry(changes, kMinCompactionLagConfig) ||
        has_entry(changes, kMaxCompactionLagConfig)) {
        const std::string min_lag = setting(config, kMinCompactionLagConfig);
        const std::string max_lag = setting(config, kMaxCompactionLagConfig);
        if (config_number(min_lag) > config_number(max_lag))
            return Error{
                Errc::kInvalidArgument,
                fmt::format("config {}: {} must not be greater than {}, which is {}",
                            kMinCompactionLagConfig, min_lag, kMaxCompactionLagConfig, max_lag)};
    }
    return with_quorums(draft);
}

bool ClusterConfigs::allows_deletion(const cluster::TopicConfig& config) const {
    return is_deleted_by_age(setting(config, kCleanupConfig));
}

cluster::TopicConfig ClusterConfigs::with_cleanup_defaults(cluster::TopicConfig config) const {
    std::string overflow = ";";
    for (const char* name : {"cleanup.policy", "delete.retention.ms", "min.compaction.lag.ms"}) {
        const std::optional<std::string_view> value = default_of(config, name);
        const bool is_added = value && config.settings.emplace(name, *value).second;
        if (!is_added || cluster::fault_of(config) == nullptr) continue;
        config.settings.erase(name);
        overflow += fmt::format("{}={};", name, *value);
    }
    // The inherited defaults do not count towards the limit.  A topic that has them keeps them.
    if (overflow.size() > 1) config.settings.try_emplace(cluster::kDefaultsSetting, overflow);
    return config;
}

TimestampLimits ClusterConfigs::timestamp_limits(const cluster::TopicConfig& config) const {
    const auto value = [&](std::string_view name) {
        return config_number(setting(config, name)).value_or(INT64_MAX);
    };
    return {.before_ms = value(kTimestampBeforeConfig), .after_ms = value(kTimestampAfterConfig)};
}

std::optional<std::string_view> ClusterConfigs::default_of(const cluster::TopicConfig& config,
                                                           std::string_view name) const {
    const auto inherited = config.settings.find(cluster::kDefaultsSetting);
    if (inherited != config.settings.end() && is_inherited(name))
        return cluster::default_in(inherited->second, name);
    const auto found =
        std::ranges::find(changed_.rbegin(), changed_.rend(), name, &ConfigEntry::name);
    if (found == changed_.rend()) return std::nullopt;
    return found->value;
}

std::string ClusterConfigs::default_timestamp_limit(const cluster::TopicConfig& config,
                                                    std::string_view name) const {
    const auto difference = config.settings.find(std::string(kTimestampDifferenceConfig));
    if (difference != config.settings.end()) return difference->second;
    if (const auto value = default_of(config, name)) return std::string(*value);
    if (const auto value = default_of(config, kTimestampDifferenceConfig))
        return std::string(*value);
    const bool is_marked = config.settings.contains(std::string(kTimestampLimitMark));
    return std::string(is_marked ? find_config_rule(name)->standard : kNever);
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

// Defaults that ask for more copies than a topic has are cut to those.  The retention limits are
// filled in even if the default cleanup.policy does not use them.
Result<cluster::TopicConfig> ClusterConfigs::defaults(std::uint32_t replication_factor) const {
    Draft draft;
    draft.config.replication_factor = replication_factor;
    draft.config.retention.max_age_ms = kWeekMs;
    for (const ConfigEntry& entry : changed_) {
        WALRUS_RETURN_IF_ERROR(set(draft, entry));
        if (entry.name == "segment.ms" && draft.config.limits.max_age_ms == 0)
            draft.config.limits.max_age_ms = kUnlimitedAgeMs;
        if (entry.name == kDurability) draft.config.durability = parse_durability(entry.value);
        if (entry.name.starts_with("flush.") && entry.value != kNever)
            draft.config.durability = cluster::Durability::kDisk;
    }
    if (draft.ack_quorum) draft.ack_quorum = std::min(*draft.ack_quorum, replication_factor);
    if (draft.min_in_sync) draft.min_in_sync = std::min(*draft.min_in_sync, replication_factor);
    return with_quorums(draft);
}

Result<cluster::TopicConfig> ClusterConfigs::defaults_of(const cluster::TopicConfig& config,
                                                         std::uint32_t replication_factor) const {
    const auto inherited = config.settings.find(cluster::kDefaultsSetting);
    if (inherited == config.settings.end()) return defaults(replication_factor);
    auto standard = with_defaults(inherited->second).defaults(replication_factor);
    if (standard) standard->settings.insert(*inherited);
    return standard;
}

Result<cluster::TopicConfig> ClusterConfigs::of_new_topic(
    std::uint32_t replication_factor, std::uint32_t nodes,
    const std::vector<ConfigEntry>& configs) const {
    const std::vector<ConfigEntry> entries = canonical_configs(configs);
    for (const ConfigEntry& entry : entries) {
        if (entry.name != kReplicationConfig || entry.is_default) continue;
        WALRUS_RETURN_IF_ERROR(check(entry));
        const auto asked = static_cast<std::uint32_t>(*config_number(entry.value));
        if (replication_factor != 0 && replication_factor != asked)
            return Error{
                Errc::kInvalidArgument,
                fmt::format("the requested replication factor {} conflicts with config {}={}",
                            replication_factor, entry.name, entry.value)};
        replication_factor = asked;
    }
    if (replication_factor == 0 && replication_factor_ != 0)
        replication_factor = std::min(replication_factor_, std::max(nodes, 1U));
    if (replication_factor == 0) replication_factor = std::min(kUsualReplicas, std::max(nodes, 1U));
    if (replication_factor > nodes)
        return Error{Errc::kInvalidArgument,
                     fmt::format("cannot use replication factor {}: the cluster has {} brokers",
                                 replication_factor, nodes)};
    Result<cluster::TopicConfig> config = defaults(replication_factor);
    if (!config) return config;
    Draft draft{.config = *config};
    // The metadata must know this config, so its default applies only to new topics.
    if (const auto value = default_of(draft.config, cluster::kRemoteStorageConfig))
        draft.config.settings[cluster::kRemoteStorageConfig] = *value;
    if (has_entry(changed_, kAckQuorum)) draft.ack_quorum = config->ack_quorum;
    if (has_entry(changed_, kMinInSync)) draft.min_in_sync = config->min_ack;
    for (const ConfigEntry& entry : entries) {
        WALRUS_RETURN_IF_ERROR(set(draft, entry));
        if (!entry.is_default) draft.config.settings[entry.name] = entry.value;
    }
    draft.config.durability = durability_of(draft.config, config->durability);
    return finish(std::move(draft), configs);
}

void ClusterConfigs::set_default_rotation(cluster::TopicConfig& config, bool is_text_topic) const {
    if (const auto value = default_of(config, cluster::kLeaderRotationConfig))
        config.settings[cluster::kDefaultRotationSetting] = *value;
    else if (!is_text_topic)
        config.settings[cluster::kDefaultRotationSetting] = "replicas";
}

// What was not said of the quorums follows from the copies.
ClusterConfigs::Draft ClusterConfigs::with_copies(const cluster::TopicConfig& config,
                                                  const cluster::TopicConfig& standard) const {
    Draft draft{.config = config, .ack_quorum = config.ack_quorum, .min_in_sync = config.min_ack};
    const std::uint32_t copies = standard.replication_factor;
    if (copies == config.replication_factor) return draft;
    draft.config.replication_factor = copies;
    draft.config.assigned.clear();
    cluster::set_reassignment(draft.config, {});
    const auto said = [&](std::string_view name, std::uint32_t usual) {
        const auto set = config.settings.find(std::string(name));
        if (set != config.settings.end()) {
            const std::int64_t value = config_number(set->second).value_or(copies);
            return std::optional(static_cast<std::uint32_t>(std::min<std::int64_t>(value, copies)));
        }
        return default_of(config, name) ? std::optional(usual) : std::nullopt;
    };
    draft.ack_quorum = said(kAckQuorum, standard.ack_quorum);
    draft.min_in_sync = said(kMinInSync, standard.min_ack);
    return draft;
}

Result<cluster::TopicConfig> ClusterConfigs::changed(
    const cluster::TopicConfig& config, const std::vector<ConfigEntry>& changes) const {
    const std::vector<ConfigEntry> entries = canonical_configs(changes);
    std::uint32_t copies = config.replication_factor;
    for (const ConfigEntry& change : entries) {
        if (change.name != kReplicationConfig || change.is_default) continue;
        WALRUS_RETURN_IF_ERROR(check(change));
        copies = static_cast<std::uint32_t>(*config_number(change.value));
    }
    const auto standard = defaults_of(config, copies);
    if (!standard) return standard.error();
    Draft draft = with_copies(config, *standard);
    // An operator's new value replaces the one from before a recovery.
    if (has_entry(changes, kMinInSync) || copies != config.replication_factor)
        draft.config.settings.erase(cluster::kOriginalMinInSyncSetting);
    for (const ConfigEntry& change : entries) {
        ConfigEntry entry = change;
        if (entry.is_default) {
            WALRUS_RETURN_IF_ERROR(check(entry));
            entry.value = value_of(*standard, entry.name);
            entry.is_default = false;
        }
        WALRUS_RETURN_IF_ERROR(set(draft, entry));
        if (change.is_default && entry.name == "segment.ms")
            draft.config.limits.max_age_ms = standard->limits.max_age_ms;
        const bool was_set = draft.config.settings.erase(entry.name) > 0;
        if (!change.is_default) draft.config.settings[entry.name] = entry.value;
        const bool says_durability = entry.name == kDurability || entry.name.starts_with("flush.");
        if (says_durability && (was_set || !change.is_default))
            draft.config.durability = durability_of(draft.config, standard->durability);
    }
    if (!allows_deletion(config) || config.settings.contains(cluster::kDefaultsSetting))
        restore_retention(draft, *standard);
    // Who asks for more copies that count means that so many make a batch durable, too.
    if (has_entry(changes, kMinInSync) && !has_entry(changes, kAckQuorum) && draft.ack_quorum)
        draft.ack_quorum = std::max(*draft.ack_quorum, *draft.min_in_sync);
    if (const auto stored = draft.config.settings.find(std::string(kAckQuorum));
        stored != draft.config.settings.end() && config_number(stored->second) < draft.ack_quorum)
        stored->second = std::to_string(*draft.ack_quorum);
    return finish(std::move(draft), changes);
}

std::string ClusterConfigs::value_of(const cluster::TopicConfig& config,
                                     std::string_view name) const {
    if (name == "segment.ms") {
        const std::uint64_t age_ms = cluster::segment_max_age_ms(config);
        return limit_text(age_ms == kUnlimitedAgeMs ? 0 : age_ms);
    }
    if (name == kTimestampAfterConfig || name == kTimestampBeforeConfig)
        return default_timestamp_limit(config, name);
    if (name == "segment.bytes" || name == "walrus.segment.records" ||
        name.starts_with("retention.") || name == "walrus.retention.records") {
        cluster::TopicConfig copy = config;
        return limit_text(*limit_field(copy, name));
    }
    if (name == cluster::kLeaderRotationConfig) {
        const auto stored = config.settings.find(cluster::kDefaultRotationSetting);
        return stored == config.settings.end() ? "cluster" : stored->second;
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
    if (name == cluster::kRemoteStorageConfig) return "false";
    if (name.starts_with("flush.") && config.durability != cluster::Durability::kDisk)
        return std::string(kNever);
    if (const auto value = default_of(config, name)) return std::string(*value);
    return std::string(find_config_rule(name)->standard);
}

std::string ClusterConfigs::warning(const std::vector<ConfigEntry>& configs) const {
    return config_warning(canonical_configs(configs), limits_.most_batch_bytes);
}

// Topics that were made before settings were kept only have what they came to.
std::vector<ConfigEntry> ClusterConfigs::describe(const cluster::TopicConfig& config) const {
    const auto standard = defaults_of(config, config.replication_factor);
    // A topic that does not delete stores no retention limits.  It reports those that would apply.
    Draft shown{.config = config};
    if (standard && !allows_deletion(config)) restore_retention(shown, *standard);
    std::vector<ConfigEntry> all;
    for (const ConfigRule& rule : config_rules()) {
        ConfigEntry& entry = all.emplace_back();
        entry.name = rule.name;
        entry.value = setting(shown.config, rule.name);
        const bool is_derived = rule.name == kTimestampAfterConfig ||
                                rule.name == kTimestampBeforeConfig ||
                                rule.name == cluster::kLeaderRotationConfig;
        entry.is_default = !config.settings.contains(entry.name) && standard &&
                           (is_derived || value_of(*standard, rule.name) == entry.value);
    }
    return all;
}

}  // namespace walrus::broker
