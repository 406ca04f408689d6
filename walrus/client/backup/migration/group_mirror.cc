#include "walrus/client/backup/migration/group_mirror.h"

#include <fmt/format.h>

#include <algorithm>

#include "walrus/client/backup/copy_groups.h"
#include "walrus/client/backup/group_commits.h"
#include "walrus/client/group_requests.h"

namespace walrus::client::backup {

namespace {

struct OffsetPair {
    const GroupOffset* source = nullptr;
    const GroupOffset* target = nullptr;
};
using OffsetPairs = std::map<Place, OffsetPair>;

struct GroupChanges {
    Group commits = {};
    std::vector<Place> deletions = {};
};

GroupChanges changes_of_group(const std::string& group, const OffsetPairs& pairs, bool is_in_use,
                              const MirroredTopics& topics, const std::set<std::string>& advancing,
                              const Observer& observer) {
    GroupChanges changes{.commits = {group}};
    for (const auto& [place, pair] : pairs) {
        const auto [original, copy] = pair;
        if (!topics.at(place.first).was_never_completed()) {
            if (original == nullptr || (copy != nullptr && copy->offset >= original->offset))
                continue;
            const bool advances = !is_in_use && advancing.contains(place.first);
            if (advances) changes.commits.offsets.push_back(*original);
            observer.warn(
                fmt::format("group {} has read more of topic {} in the source than in Walrus, "
                            "although the topic was cut over earlier; its offsets in Walrus are {}",
                            group, place.first, advances ? "advanced" : "not changed"));
        } else if (original != nullptr) {
            if (copy == nullptr || copy->offset != original->offset ||
                copy->metadata != original->metadata)
                changes.commits.offsets.push_back(*original);
        } else if (is_in_use) {
            observer.warn(
                fmt::format("group {} has offsets for topic {} only in Walrus; it keeps them, "
                            "because its consumers have run there",
                            group, place.first));
        } else {
            changes.deletions.push_back(place);
        }
    }
    return changes;
}

std::map<std::string, OffsetPairs> pair_offsets(const std::vector<Group>& of_source,
                                                const std::vector<Group>& of_target) {
    std::map<std::string, OffsetPairs> groups;
    const auto add = [&](const std::vector<Group>& all, const GroupOffset* OffsetPair::*side) {
        for (const Group& group : all)
            for (const GroupOffset& at : group.offsets)
                if (at.offset >= 0) groups[group.name][{at.topic, at.partition}].*side = &at;
    };
    add(of_source, &OffsetPair::source);
    add(of_target, &OffsetPair::target);
    return groups;
}

// Returns true if consumers have run in a consumer group, or are running in a share group.
bool is_group_in_use(const Survey& of_target, const std::string& name) {
    const auto listed = of_target.listed_groups.find(name);
    if (listed == of_target.listed_groups.end()) return false;
    const CoordinatedGroup& group = listed->second;
    return group.protocol_type == kShareProtocolType ? group.state != "Empty"
                                                     : !group.protocol_type.empty();
}

// Records the outcome of changing a group.  Returns every error except kBusy.
Status record_group_change(const std::string& name, const Status& status,
                           GroupDifferences& differences, const Observer& observer) {
    if (status) {
        ++differences.corrected;
        return {};
    }
    if (status.error().code != Errc::kBusy) return status;
    differences.blocked.insert(name);
    observer.warn(
        fmt::format("the offsets of group {} are not copied, because it has members in Walrus; "
                    "stop them until the cut-over",
                    name));
    return {};
}

}  // namespace

Result<GroupDifferences> mirror_groups(KafkaNodes& target, const Survey& of_source,
                                       const Survey& of_target, const MirroredTopics& topics,
                                       bool is_repeated_cut_over, const Observer& observer) {
    std::set<std::string> advancing;
    for (const auto& [name, topic] : topics)
        if ((topic.mark || is_repeated_cut_over) && !topic.is_ahead()) advancing.insert(name);

    GroupDifferences differences;
    std::vector<Group> commits;
    std::map<std::string, std::vector<Place>> deletions;
    const auto finish_group = [&](const Group& group, Status status) {
        if (const auto found = deletions.find(group.name); status && found != deletions.end())
            status = delete_committed_offsets(target, group.name, found->second);
        return record_group_change(group.name, status, differences, observer);
    };
    for (const auto& [name, pairs] : pair_offsets(of_source.groups, of_target.groups)) {
        GroupChanges changes = changes_of_group(name, pairs, is_group_in_use(of_target, name),
                                                topics, advancing, observer);
        if (!changes.deletions.empty()) deletions[name] = std::move(changes.deletions);
        if (!changes.commits.offsets.empty())
            commits.push_back(std::move(changes.commits));
        else if (deletions.contains(name))
            WALRUS_RETURN_IF_ERROR(finish_group(changes.commits, {}));
    }
    WALRUS_RETURN_IF_ERROR(commit_offsets(target, commits, finish_group));
    for (const auto& [name, pairs] : pair_offsets(of_source.share_groups, of_target.share_groups)) {
        const GroupChanges changes = changes_of_group(name, pairs, is_group_in_use(of_target, name),
                                                      topics, advancing, observer);
        // An empty share group does not show whether its consumers have run.  If they have, they
        // would skip records without these offsets.
        for (const Place& place : changes.deletions)
            observer.warn(fmt::format(
                "share group {0} has start offsets for topic {1} only in Walrus; if they are "
                "outdated, run `walrus-cli groups delete-offsets {0} {1}`",
                name, place.first));
        if (changes.commits.offsets.empty()) continue;
        WALRUS_RETURN_IF_ERROR(record_group_change(name, set_start_offsets(target, changes.commits),
                                                   differences, observer));
    }
    return differences;
}

Status mirror_group_configs(KafkaNodes& target, const Survey& of_source,
                            const std::vector<GroupConfigs>& configs, const MirroredTopics& topics,
                            const Observer& observer) {
    const bool has_new_topics = std::ranges::any_of(
        topics, [](const auto& topic) { return topic.second.was_never_completed(); });
    std::map<std::string, bool> reads_new_topic;
    for (const Group& group : groups_of_both_types(of_source))
        for (const GroupOffset& at : group.offsets)
            reads_new_topic[group.name] |= topics.at(at.topic).was_never_completed();
    for (const GroupConfigs& group : configs) {
        const bool follows =
            reads_new_topic.try_emplace(group.name, has_new_topics || topics.empty()).first->second;
        WALRUS_RETURN_IF_ERROR(copy_group_configs(
            target, group, follows ? GroupConfigMode::kReplace : GroupConfigMode::kCompare,
            observer));
    }
    return {};
}

}  // namespace walrus::client::backup
