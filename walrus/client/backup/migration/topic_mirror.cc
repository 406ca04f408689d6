#include "walrus/client/backup/migration/topic_mirror.h"

#include <fmt/format.h>

#include <algorithm>
#include <map>

#include "walrus/protocol/kafka/admin_messages.h"
#include "walrus/protocol/kafka/config_messages.h"

namespace walrus::client::backup {

using namespace protocol::kafka;

namespace {

constexpr std::int8_t kMirroredTopicResource = 2;

bool is_inherited(const DescribedConfig& config) {
    constexpr std::int8_t kBuiltInDefault = 5;
    const std::string& name = config.name;
    if (name == "retention.ms" || name == "retention.bytes" || name == "cleanup.policy")
        return true;
    return config.source != kBuiltInDefault &&
           (name.starts_with("message.timestamp.") || name.ends_with(".compaction.lag.ms") ||
            name == "max.message.bytes" || name == "delete.retention.ms");
}

// A config value has less than 32 KiB.  Further partitions reach their start through empty batches.
void add_start_offsets(Topic& topic) {
    if (std::ranges::all_of(topic.partitions,
                            [](const Partition& each) { return each.start_offset == 0; }))
        return;
    std::string list;
    for (const Partition& partition : topic.partitions)
        if (list.size() < 32'000)
            list += fmt::format("{}{}", list.empty() ? "" : ",", partition.start_offset);
    topic.configs.emplace_back("walrus.start.offsets", std::move(list));
}

Status add_missing_partitions(KafkaNodes& target, const std::vector<Topic>& topics) {
    CreatePartitionsRequest request{.timeout_ms =
                                        static_cast<std::int32_t>(target.options().timeout_ms)};
    for (const MetadataTopicResponse& existing : target.metadata().topics) {
        const Topic* const wanted = find_topic(topics, existing.name);
        if (wanted != nullptr && wanted->partitions.size() > existing.partitions.size())
            request.topics.push_back(
                {existing.name, static_cast<std::int32_t>(wanted->partitions.size())});
    }
    if (request.topics.empty()) return {};
    const auto link = target.controller();
    const auto response = link ? (*link)->ask<CreatePartitionsResponse>(request, 1) : link.error();
    if (!response) return response.error();
    for (const CreatePartitionsResult& result : response->results)
        if (result.error != ErrorCode::kNone && result.error != ErrorCode::kInvalidPartitions)
            return kafka_error(result.error, "cannot add partitions to topic " + result.name,
                               result.error_message.value_or(""));
    return {};
}

// Sets the config, or deletes it if there is no value.
Status alter_one_config(KafkaNodes& target, const std::string& topic, const std::string& name,
                        const std::optional<std::string>& value) {
    IncrementalAlterConfigsRequest request;
    request.resources.push_back(
        {kMirroredTopicResource, topic, {{name, static_cast<std::int8_t>(value ? 0 : 1), value}}});
    const auto link = target.controller();
    const auto response =
        link ? (*link)->ask<IncrementalAlterConfigsResponse>(request, 0) : link.error();
    if (!response) return response.error();
    for (const AlteredResource& result : response->responses)
        if (result.error != ErrorCode::kNone)
            return kafka_error(result.error,
                               fmt::format("topic {}: config {} is not copied", topic, name),
                               result.error_message.value_or(""));
    return {};
}

}  // namespace

Status add_inherited_configs(KafkaNodes& source, std::vector<Topic>& topics) {
    constexpr std::size_t kTopicsPerRequest = 200;
    for (std::span<Topic> rest = topics; !rest.empty();) {
        const std::span<Topic> some = rest.first(std::min(rest.size(), kTopicsPerRequest));
        rest = rest.subspan(some.size());
        DescribeConfigsRequest request;
        for (const Topic& topic : some)
            request.resources.push_back({.type = kMirroredTopicResource, .name = topic.name});
        const auto link = source.controller();
        const auto response =
            link ? (*link)->ask<DescribeConfigsResponse>(request, 1) : link.error();
        if (!response) return response.error();
        for (const DescribedResource& resource : response->resources) {
            if (resource.error != ErrorCode::kNone)
                return kafka_error(resource.error,
                                   "cannot read the configs of topic " + resource.name);
            const auto topic = std::ranges::find(some, resource.name, &Topic::name);
            if (topic == some.end()) continue;
            // A throttle names the source's brokers.
            std::erase_if(topic->configs, [](const auto& config) {
                return config.first.ends_with(".throttled.replicas");
            });
            for (const DescribedConfig& config : resource.configs)
                if (config.value && is_inherited(config) &&
                    std::ranges::count(topic->configs, config.name, &Configs::value_type::first) ==
                        0)
                    topic->configs.emplace_back(config.name, *config.value);
        }
    }
    return {};
}

Status create_mirrored_topics(KafkaNodes& target, NewTopics& creator, std::vector<Topic> topics) {
    for (Topic& topic : topics) add_start_offsets(topic);
    WALRUS_RETURN_IF_ERROR(creator.plan(topics));
    WALRUS_RETURN_IF_ERROR(add_missing_partitions(target, topics));
    return creator.make();
}

Status mirror_topic_configs(KafkaNodes& target, const std::vector<Topic>& topics,
                            const Observer& observer) {
    std::vector<std::string> names;
    names.reserve(topics.size());
    for (const Topic& topic : topics) names.push_back(topic.name);
    const auto existing = topic_configs(target, names);
    if (!existing) return existing.error();
    for (std::size_t i = 0; i < topics.size(); ++i) {
        std::map<std::string, std::optional<std::string>> changes(topics[i].configs.begin(),
                                                                  topics[i].configs.end());
        for (const auto& [name, value] : (*existing)[i])
            if (changes[name] == value || (!changes[name] && name.starts_with("walrus.")))
                changes.erase(name);
        for (const auto& [name, value] : changes) {
            const Status altered = alter_one_config(target, names[i], name, value);
            if (!altered && altered.error().code != Errc::kInvalidArgument) return altered.error();
            if (!altered) observer.warn(altered.error().message);
        }
    }
    return {};
}

}  // namespace walrus::client::backup
