#include "walrus/client/backup/survey.h"

#include <fmt/format.h>

#include <algorithm>
#include <optional>
#include <span>

#include "walrus/base/text.h"
#include "walrus/client/backup/partitions.h"
#include "walrus/client/backup/permissions.h"
#include "walrus/client/group_requests.h"
#include "walrus/client/internal_topics.h"
#include "walrus/protocol/base64.h"
#include "walrus/protocol/kafka/config_messages.h"
#include "walrus/protocol/kafka/offset_messages.h"

namespace walrus::client::backup {

using namespace protocol::kafka;

namespace {

constexpr std::int16_t kDescribeConfigsVersion = 1;
constexpr std::int16_t kOffsetFetchVersion = 5;
constexpr std::int8_t kTopicResourceType = 2;
constexpr std::int8_t kDynamicTopicConfig = 1;
constexpr std::size_t kTopicsPerRequest = 100;

// --- topics ---

using ConfigNames =
    std::optional<std::vector<std::string>>;  // No value selects all listed configs.

struct TopicDescription {
    Configs configs;  // Only the configs that were set.
    Configs inherited;
    std::optional<std::int32_t> replication_factor;  // Only Walrus reports it.
    bool has_default_factor = false;
    std::int32_t inherited_min_in_sync = 0;
};

bool affects_stored_records(std::string_view name) {
    return name.starts_with("retention.") || name.starts_with("message.timestamp.") ||
           name.ends_with(".compaction.lag.ms") || name == "cleanup.policy" ||
           name == "delete.retention.ms" || name == "max.message.bytes" ||
           name == "segment.bytes" || name == "segment.ms" || name == "walrus.reclaim.read" ||
           name == "walrus.retention.records";
}

// Returns true for an inherited value that a copy would lose to the target's default.
bool is_worth_keeping(const DescribedConfig& config) {
    return (config.name == "walrus.leader.rotation" && config.value == "cluster") ||
           (config.name == "walrus.durability" && config.value == "disk") ||
           (config.name == "remote.storage.enable" && config.value == "true");
}

TopicDescription description_of(const DescribedResource& resource) {
    TopicDescription description;
    for (const DescribedConfig& config : resource.configs) {
        if (!config.value) continue;
        const bool is_own = config.source == kDynamicTopicConfig;
        if (config.name == kReplicationFactorConfig) {
            description.replication_factor = parse_number<std::int32_t>(*config.value);
            description.has_default_factor = !is_own;
        } else if (is_own)
            description.configs.emplace_back(config.name, *config.value);
        else if (affects_stored_records(config.name) || is_worth_keeping(config))
            description.inherited.emplace_back(config.name, *config.value);
        else if (config.name == "min.insync.replicas")
            description.inherited_min_in_sync =
                parse_number<std::int32_t>(*config.value).value_or(0);
    }
    std::ranges::sort(description.configs);
    return description;
}

// Sends one DescribeConfigs request and appends its results to `all`.
Status describe(KafkaNodes& nodes, std::span<const std::string> topics, const ConfigNames& configs,
                std::vector<TopicDescription>& all) {
    const auto link = nodes.controller();
    if (!link) return link.error();
    DescribeConfigsRequest request;
    for (const std::string& topic : topics)
        request.resources.push_back(
            {.type = kTopicResourceType, .name = topic, .config_names = configs});
    const auto answer = (*link)->ask<DescribeConfigsResponse>(request, kDescribeConfigsVersion);
    if (!answer) return answer.error();
    std::vector<TopicDescription> found;
    for (const std::string& topic : topics) {
        const auto resource = std::ranges::find(answer->resources, topic, &DescribedResource::name);
        const std::string what = fmt::format("cannot read the configs of topic {}", topic);
        if (resource == answer->resources.end())
            return Error{Errc::kIo, fmt::format("{}: the broker's response omits it", what)};
        const bool is_deleted = resource->error == ErrorCode::kUnknownTopicOrPartition;
        if (resource->error != ErrorCode::kNone && !is_deleted)
            return kafka_error(resource->error, what, resource->error_message.value_or(""));
        found.push_back(description_of(*resource));
    }
    std::ranges::move(found, std::back_inserter(all));
    return {};
}

Result<std::vector<TopicDescription>> describe_all(KafkaNodes& nodes,
                                                   const std::vector<std::string>& topics,
                                                   const ConfigNames& configs = {}) {
    std::vector<TopicDescription> all;
    while (all.size() < topics.size()) {
        const auto rest = std::span(topics).subspan(all.size());
        const auto some = rest.first(std::min(rest.size(), kTopicsPerRequest));
        WALRUS_RETURN_IF_ERROR(nodes.persist([&] { return describe(nodes, some, configs, all); }));
    }
    return all;
}

// Replaces the lengths of the replica lists, which can differ from the configured factors, and
// records which topics have an inherited factor.  Walrus reports that config only by name.
Status read_replication_factors(KafkaNodes& nodes, std::vector<Topic>& topics) {
    const auto descriptions =
        describe_all(nodes, names_of(topics), std::vector{std::string(kReplicationFactorConfig)});
    if (!descriptions) return descriptions.error();
    for (std::size_t i = 0; i < topics.size(); ++i) {
        const TopicDescription& description = (*descriptions)[i];
        if (!description.replication_factor) continue;
        topics[i].replication_factor = *description.replication_factor;
        if (description.has_default_factor)
            topics[i].inherited_configs.emplace_back(
                kReplicationFactorConfig, std::to_string(*description.replication_factor));
    }
    return {};
}

// Returns the topics to back up, with the longest replica list as the replication factor.
Result<std::vector<Topic>> list_topics(const MetadataResponse& metadata,
                                       const std::set<std::string>& selected) {
    std::vector<Topic> topics;
    for (const MetadataTopicResponse& topic : metadata.topics) {
        if (topic.is_internal || topic.error == ErrorCode::kUnknownTopicOrPartition) continue;
        if (!is_selected_topic(topic.name, selected)) continue;
        if (topic.partitions.empty())
            return kafka_error(
                topic.error == ErrorCode::kNone ? ErrorCode::kLeaderNotAvailable : topic.error,
                fmt::format("cannot list the partitions of topic {}", topic.name));
        std::size_t replicas = 1;
        for (const MetadataPartition& partition : topic.partitions)
            replicas = std::max(replicas, partition.replica_nodes.size());
        topics.push_back({.name = topic.name,
                          .replication_factor = static_cast<std::int32_t>(replicas),
                          .partitions = std::vector<Partition>(topic.partitions.size()),
                          .id = topic_id_text(topic.id)});
    }
    return topics;
}

// --- groups ---

Result<Group> offsets_of(KafkaLink& coordinator, const std::string& name) {
    const std::string what = fmt::format("cannot read the offsets of consumer group {}", name);
    const auto answer = coordinator.ask<OffsetFetchResponse>(OffsetFetchRequest{.group_id = name},
                                                             kOffsetFetchVersion);
    if (!answer) return answer.error();
    Group group{.name = name};
    if (answer->error == ErrorCode::kGroupIdNotFound) return group;  // Deleted since the listing.
    if (answer->error == ErrorCode::kInvalidGroupId && name.empty()) return group;
    if (answer->error == ErrorCode::kGroupAuthorizationFailed)
        return kafka_error(
            answer->error, what,
            "GROUP_AUTHORIZATION_FAILED; grant the Describe permission on all groups");
    if (answer->error != ErrorCode::kNone) return kafka_error(answer->error, what);
    for (const OffsetFetchTopicResponse& topic : answer->topics)
        for (const OffsetFetchPartitionResponse& partition : topic.partitions) {
            if (partition.error != ErrorCode::kNone) return kafka_error(partition.error, what);
            group.offsets.push_back({.topic = topic.name,
                                     .partition = partition.index,
                                     .offset = partition.committed_offset,
                                     .leader_epoch = partition.leader_epoch,
                                     .metadata = partition.metadata.value_or("")});
        }
    return group;
}

Result<Group> start_offsets_of(KafkaLink& coordinator, const std::string& name) {
    const auto offsets = read_share_offsets(coordinator, name);
    if (!offsets) return offsets.error();
    Group group{.name = name};
    for (const ShareOffset& at : *offsets)
        group.offsets.push_back({at.topic, at.partition, at.start_offset});
    return group;
}

// Adds the offsets that one listed group has in the topics of `survey`.
Status add_offsets_of(KafkaNodes& nodes, const std::string& name, const CoordinatedGroup& listed,
                      Survey& survey) {
    const auto link = nodes.node(listed.coordinator);
    if (!link) return link.error();
    const bool is_share = listed.protocol_type == kShareProtocolType;
    auto found = is_share ? start_offsets_of(**link, name) : offsets_of(**link, name);
    if (is_share && !found && found.error().code == Errc::kUnsupported) {
        survey.unreadable_share_groups.push_back(name);
        return {};
    }
    if (!found) return std::move(found).error();
    // Kafka removes the offsets of a deleted topic or partition only after a while.
    std::erase_if(found->offsets, [&](const GroupOffset& at) {
        const Topic* const topic = find_topic(survey.topics, at.topic);
        return topic == nullptr || at.partition >= std::ssize(topic->partitions);
    });
    std::ranges::sort(found->offsets, {},
                      [](const GroupOffset& at) { return std::tie(at.topic, at.partition); });
    if (found->offsets.empty()) return {};
    if (name.empty())
        survey.has_unnamed_group = true;
    else
        (is_share ? survey.share_groups : survey.groups).push_back(std::move(*found));
    return {};
}

// Moves the start offsets of `group` to the end of each partition in which it has no lag.  Kafka
// stores a start offset late, so a drained queue would otherwise be delivered again.  The ends are
// read before the lag, so that no record that arrives in between is skipped.
Status skip_finished_records(KafkaNodes& nodes, Group& group, std::int32_t coordinator) {
    std::vector<Place> places;
    places.reserve(group.offsets.size());
    for (const GroupOffset& at : group.offsets) places.emplace_back(at.topic, at.partition);
    const auto ends = offsets_at(nodes, std::move(places), Edge::kEnd);
    if (!ends) return ends.error();
    const auto link = nodes.node(coordinator);
    const auto progress = link ? read_share_offsets(**link, group.name) : link.error();
    if (!progress) return progress.error();
    std::set<Place> drained;
    for (const ShareOffset& at : *progress)
        if (at.lag == 0) drained.emplace(at.topic, at.partition);
    for (GroupOffset& at : group.offsets)
        if (const auto end = ends->find({at.topic, at.partition});
            end != ends->end() && drained.contains(end->first))
            at.offset = std::max(at.offset, end->second);
    return {};
}

// Retention is no activity of a client, so start offsets do not count.
bool has_same_ends(const Topic& left, const Topic& right) {
    return left.name == right.name && left.id == right.id &&
           std::ranges::equal(left.partitions, right.partitions, {}, &Partition::end_offset,
                              &Partition::end_offset);
}

}  // namespace

std::string topic_id_text(const Uuid& id) {
    return id == Uuid{} ? "" : protocol::base64_encode(as_text(Bytes(id)));
}

Result<std::vector<Configs>> topic_configs(KafkaNodes& nodes,
                                           const std::vector<std::string>& topics) {
    auto descriptions = describe_all(nodes, topics);
    if (!descriptions) return std::move(descriptions).error();
    std::vector<Configs> all;
    for (TopicDescription& description : *descriptions)
        all.push_back(std::move(description.configs));
    return all;
}

Status check_groups_can_be_copied(const Survey& survey, const Observer& observer) {
    for (const std::string& group : survey.unreadable_share_groups)
        WALRUS_RETURN_IF_ERROR(report_omission(
            fmt::format("share group {} cannot be copied, because the source does not report its "
                        "start offsets; upgrade the source to Kafka 4.1",
                        group),
            observer));
    if (!survey.has_unnamed_group) return {};
    return report_omission(
        "the source has committed offsets for the empty group id, which Walrus does not support; "
        "give those consumers a group.id, and commit their offsets under it",
        observer);
}

bool still_exists(const KafkaNodes& nodes, const Topic& topic) {
    const MetadataTopicResponse* const listed = nodes.topic(topic.name);
    return listed != nullptr && topic_id_text(listed->id) == topic.id;
}

Result<std::vector<Topic>> listed_topics(const KafkaNodes& nodes) {
    return list_topics(nodes.metadata(), {});
}

Result<std::vector<Topic>> survey_topics(KafkaNodes& nodes, const std::set<std::string>& selected) {
    auto listed = list_topics(nodes.metadata(), selected);
    if (!listed) return listed;
    std::vector<Topic> topics = std::move(*listed);
    const std::vector<std::string> names = names_of(topics);
    auto descriptions = describe_all(nodes, names);
    if (!descriptions) return std::move(descriptions).error();
    bool has_factors = false;  // Release 0.6.0 lists the factor among the configs.
    for (std::size_t i = 0; i < names.size(); ++i) {
        TopicDescription& description = (*descriptions)[i];
        topics[i].configs = std::move(description.configs);
        topics[i].inherited_configs = std::move(description.inherited);
        if (!description.replication_factor) continue;
        topics[i].replication_factor =
            std::max(topics[i].replication_factor, *description.replication_factor);
        has_factors = true;
    }
    const bool is_walrus = has_factors || std::ranges::any_of(topics, is_walrus_topic);
    if (is_walrus && !has_factors) WALRUS_RETURN_IF_ERROR(read_replication_factors(nodes, topics));
    for (std::size_t i = 0; i < names.size(); ++i) {
        // A copy gets a majority of its replicas by default, so only a higher minimum matters.
        Topic& topic = topics[i];
        const std::int32_t minimum =
            std::min((*descriptions)[i].inherited_min_in_sync, topic.replication_factor);
        if (minimum > topic.replication_factor / 2 + 1)
            topic.inherited_configs.emplace_back("min.insync.replicas", std::to_string(minimum));
        std::ranges::sort(topic.inherited_configs);
    }
    return topics;
}

Status survey_groups(KafkaNodes& nodes, bool is_walrus, Survey& survey) {
    auto listed = list_groups_completely(nodes, is_walrus);
    if (!listed) return std::move(listed).error();
    survey.listed_groups = std::move(*listed);
    for (const auto& [name, group] : survey.listed_groups)
        WALRUS_RETURN_IF_ERROR(add_offsets_of(nodes, name, group, survey));
    if (!is_walrus)
        for (Group& group : survey.share_groups)
            WALRUS_RETURN_IF_ERROR(skip_finished_records(
                nodes, group, survey.listed_groups.at(group.name).coordinator));
    return {};
}

Result<Survey> survey_cluster(KafkaNodes& nodes, const std::set<std::string>& selected) {
    auto topics = survey_topics(nodes, selected);
    if (!topics) return std::move(topics).error();
    Survey survey;
    survey.topics = std::move(*topics);
    if (survey.topics.empty()) return survey;  // A backup has only the offsets of its own topics.
    WALRUS_RETURN_IF_ERROR(
        survey_groups(nodes, std::ranges::any_of(survey.topics, is_walrus_topic), survey));
    return survey;
}

Result<Survey> survey_with_offsets(KafkaNodes& nodes, const std::set<std::string>& selected) {
    const Error deleted{Errc::kNotFound, "a topic has just been created or deleted"};
    Result<Survey> survey = survey_cluster(nodes, selected);
    if (!survey) return survey;
    for (const Topic& topic : survey->topics)
        if (effective_config(topic, "cleanup.policy") == nullptr) return deleted;
    const std::vector<Place> places = places_of(survey->topics);
    for (const Edge edge : {Edge::kStart, Edge::kEnd}) {
        const Result<Offsets> offsets = offsets_at(nodes, places, edge);
        if (!offsets) return offsets.error();
        if (offsets->size() < places.size()) return deleted;
        for (Topic& topic : survey->topics)
            for (std::int32_t index = 0; Partition & partition : topic.partitions)
                (edge == Edge::kStart ? partition.start_offset : partition.end_offset) =
                    offsets->at({topic.name, index++});
    }
    return survey;
}

bool shows_activity(const Survey& before, const Survey& after) {
    return before.groups != after.groups || before.share_groups != after.share_groups ||
           !std::ranges::equal(before.topics, after.topics, has_same_ends);
}

}  // namespace walrus::client::backup
