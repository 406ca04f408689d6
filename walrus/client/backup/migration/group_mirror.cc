#include "walrus/client/backup/migration/group_mirror.h"

#include <fmt/format.h>

#include "walrus/client/backup/restore.h"
#include "walrus/protocol/kafka/group_admin_messages.h"

namespace walrus::client::backup {

using namespace protocol::kafka;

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

// kBusy: the group has members.
Status delete_offsets(KafkaNodes& target, const std::string& group,
                      const std::vector<Place>& places) {
    OffsetDeleteRequest request{.group_id = group};
    for (const auto& [topic, partition] : places) {
        if (request.topics.empty() || request.topics.back().name != topic)
            request.topics.push_back({.name = topic});
        request.topics.back().partitions.push_back({partition});
    }
    const auto link = target.coordinator(group);
    const auto response = link ? (*link)->ask<OffsetDeleteResponse>(request, 0) : link.error();
    if (!response) return response.error();
    ErrorCode error = response->error;
    for (const DeletedOffsetsOfTopic& topic : response->topics)
        for (const DeletedOffset& partition : topic.partitions)
            if (partition.error != ErrorCode::kNone) error = partition.error;
    if (error == ErrorCode::kNone) return {};
    return kafka_error(error, "cannot remove the outdated offsets of consumer group " + group);
}

}  // namespace

Result<GroupDifferences> mirror_groups(KafkaNodes& target, const Survey& of_source,
                                       const Survey& of_target, const MirroredTopics& topics,
                                       bool is_repeated_cut_over, const Observer& observer) {
    std::map<std::string, OffsetPairs> groups;
    const auto add = [&](const Survey& survey, const GroupOffset* OffsetPair::*side) {
        for (const Group& group : survey.groups)
            for (const GroupOffset& at : group.offsets)
                if (at.offset >= 0) groups[group.name][{at.topic, at.partition}].*side = &at;
    };
    add(of_source, &OffsetPair::source);
    add(of_target, &OffsetPair::target);
    std::set<std::string> advancing;
    for (const auto& [name, topic] : topics)
        if ((topic.mark || is_repeated_cut_over) && !topic.is_ahead()) advancing.insert(name);

    GroupDifferences differences;
    for (const auto& [name, pairs] : groups) {
        const auto listed = of_target.listed_groups.find(name);
        const bool is_in_use =
            listed != of_target.listed_groups.end() && !listed->second.protocol_type.empty();
        const GroupChanges changes =
            changes_of_group(name, pairs, is_in_use, topics, advancing, observer);
        if (changes.commits.offsets.empty() && changes.deletions.empty()) continue;
        Status status =
            changes.commits.offsets.empty() ? Status() : commit_offsets(target, changes.commits);
        if (status && !changes.deletions.empty())
            status = delete_offsets(target, name, changes.deletions);
        if (status) {
            ++differences.corrected;
            continue;
        }
        if (status.error().code != Errc::kBusy) return status.error();
        differences.blocked.insert(name);
        observer.warn(
            fmt::format("the offsets of group {} are not copied, because it has members in Walrus; "
                        "stop them until the cut-over",
                        name));
    }
    return differences;
}

}  // namespace walrus::client::backup
