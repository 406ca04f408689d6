#include "walrus/client/backup/copy_groups.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <set>

#include "walrus/client/backup/permissions.h"
#include "walrus/client/group_requests.h"

namespace walrus::client::backup {

using namespace protocol::kafka;

namespace {

// Returns the groups that may have configs.
Result<std::set<std::string>> groups_with_configs(KafkaNodes& source, const Survey& survey,
                                                  const Observer& observer) {
    constexpr std::int16_t kListsGroupsVersion = 1;
    const auto link = source.controller();
    const auto offered = link ? (*link)->max_version(ApiKey::kListConfigResources) : link.error();
    if (!offered) return offered.error();
    std::set<std::string> names;
    if (*offered < 0) return names;  // Group configs are newer than this request.
    if (*offered >= kListsGroupsVersion) {
        const auto listed = (*link)->ask<ListConfigResourcesResponse>(
            ListConfigResourcesRequest{.types = {kGroupConfigResource}}, kListsGroupsVersion);
        if (!listed) return listed.error();
        for (const ListedResource& resource : listed->resources) names.insert(resource.name);
        if (listed->error == ErrorCode::kNone) return names;
        if (listed->error != ErrorCode::kClusterAuthorizationFailed)
            return kafka_error(listed->error, "cannot list the groups that have configs");
        WALRUS_RETURN_IF_ERROR(
            report_omission("the configs of groups that do not exist yet cannot be listed; grant "
                            "the DescribeConfigs "
                            "permission on the source cluster",
                            observer));
    }
    for (const auto& [name, listing] : survey.listed_groups)
        if (!name.empty()) names.insert(name);
    return names;
}

Configs configs_set_on(const DescribedResource& group) {
    Configs configs;
    for (const DescribedConfig& config : group.configs)
        if (config.source == kDynamicGroupConfig && config.value)
            configs.emplace_back(config.name, *config.value);
    std::ranges::sort(configs);
    return configs;
}

// Returns the configs that were set on `group`.  A cluster without group configs, such as Kafka 3,
// responds with INVALID_REQUEST.
Result<Configs> checked_configs_of(const DescribedResource& group) {
    if (group.error == ErrorCode::kNone || group.error == ErrorCode::kInvalidRequest)
        return configs_set_on(group);
    return kafka_error(group.error, "cannot read the configs of group " + group.name,
                       group.error_message.value_or(""));
}

// Applies as many of `changes` as the target accepts.
Status set_accepted_configs(KafkaNodes& target, const std::string& group,
                            const GroupConfigChanges& changes, const Observer& observer) {
    // Some values are valid only together, such as a heartbeat interval and a session timeout.
    Status changed = change_group_configs(target, group, changes);
    if (changed || changed.error().code != Errc::kInvalidArgument) return changed;
    for (const auto& change : changes) {
        changed = change_group_configs(target, group, {change});
        if (changed) continue;
        if (changed.error().code != Errc::kInvalidArgument) return changed;
        WALRUS_RETURN_IF_ERROR(report_omission(
            fmt::format("the group config {}={} cannot be copied: {}; correct it in the source",
                        change.first, change.second.value_or(""), changed.error().message),
            observer));
    }
    return {};
}

}  // namespace

void keep_configs_of(const std::vector<Group>& groups, std::vector<GroupConfigs>& configs) {
    std::set<std::string_view> names;
    for (const Group& group : groups) names.insert(group.name);
    std::erase_if(configs, [&](const GroupConfigs& each) { return !names.contains(each.name); });
}

Status check_share_groups_are_supported(KafkaNodes& target, std::vector<Group>& share_groups,
                                        const Observer& observer) {
    if (share_groups.empty()) return {};
    const auto probe = describe_share_group(target, share_groups.front().name);
    if (probe || probe.error().code == Errc::kNotFound) return {};
    if (probe.error().code != Errc::kUnsupported) return probe.error();
    std::vector<std::string> names;
    names.reserve(share_groups.size());
    for (const Group& group : share_groups) names.push_back(group.name);
    share_groups.clear();
    return report_omission(
        fmt::format("the share groups {} cannot be copied, because the target cluster does not "
                    "support share groups; upgrade its brokers",
                    fmt::join(names, ", ")),
        observer);
}

Status set_start_offsets(KafkaNodes& target, const Group& share_group) {
    std::vector<ShareOffset> offsets;
    offsets.reserve(share_group.offsets.size());
    for (const GroupOffset& at : share_group.offsets)
        offsets.push_back({at.topic, at.partition, at.offset});
    return set_share_offsets(target, share_group.name, offsets);
}

Result<std::vector<GroupConfigs>> survey_group_configs(KafkaNodes& source, const Survey& survey,
                                                       const Observer& observer) {
    const auto names =
        with_retries(source, [&] { return groups_with_configs(source, survey, observer); });
    if (!names) return names.error();
    const auto described =
        describe_group_configs(source, std::vector<std::string>(names->begin(), names->end()));
    if (!described) return described.error();
    std::vector<GroupConfigs> all;
    std::vector<std::string> denied;
    for (const DescribedResource& group : *described) {
        if (group.error == ErrorCode::kGroupAuthorizationFailed) {
            denied.push_back(group.name);
            continue;
        }
        auto configs = checked_configs_of(group);
        if (!configs) return configs.error();
        if (!configs->empty()) all.push_back({group.name, std::move(*configs)});
    }
    if (!denied.empty())
        WALRUS_RETURN_IF_ERROR(report_omission(
            fmt::format("the configs of {} groups, such as {}, cannot be read; grant the "
                        "DescribeConfigs permission on all groups of the source",
                        denied.size(), denied.front()),
            observer));
    return all;
}

Status copy_group_configs(KafkaNodes& target, const GroupConfigs& source, GroupConfigMode mode,
                          const Observer& observer) {
    const auto described = describe_group_configs(target, {source.name});
    if (!described) return described.error();
    const Result<Configs> existing = checked_configs_of(described->front());
    if (!existing) return existing.error();
    GroupConfigChanges changes;
    for (const auto& [name, value] : source.configs) {
        const std::string* const own = find_config(*existing, name);
        if (own != nullptr && *own == value) continue;
        if (mode == GroupConfigMode::kReplace || (mode == GroupConfigMode::kAdd && own == nullptr))
            changes.emplace_back(name, value);
        else
            observer.warn(fmt::format(
                "group {0} keeps its value of {1} ({2}); to apply the source's value, run "
                "`walrus-cli groups alter {0} -c {1}={3}`",
                source.name, name, own == nullptr ? std::string("the default") : *own, value));
    }
    return changes.empty() ? Status()
                           : set_accepted_configs(target, source.name, changes, observer);
}

}  // namespace walrus::client::backup
