#include "walrus/client/backup/new_topics.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <array>
#include <set>

#include "walrus/base/text.h"
#include "walrus/client/backup/partitions.h"
#include "walrus/protocol/kafka/admin_messages.h"
#include "walrus/protocol/kafka/config_messages.h"

namespace walrus::client::backup {

using namespace protocol::kafka;

namespace {

constexpr std::int16_t kCreateTopicsVersion = 4;
constexpr std::int16_t kAlterConfigsVersion = 0;
constexpr std::size_t kTopicsAtOnce = 20;  // Each takes the server a durable write.
constexpr std::int8_t kTopicResource = 2;
constexpr std::int8_t kSet = 0;
constexpr std::int8_t kBackToDefault = 1;

// The config takes pairs of numbers.  It has no effect unless a broker has the mark as its id.
constexpr std::string_view kMark = "follower.replication.throttled.replicas";
// What lone nodes do not know cannot be overridden, so it is not set before the end: how much is
// kept, and how many records a segment, and so a batch, may have.
constexpr std::array<std::string_view, 2> kSetLast = {"walrus.retention.records",
                                                      "walrus.segment.records"};

// The server's reason without what it was asked and what else it knows.
std::string_view reason(std::string_view message, const std::string& config) {
    if (const std::size_t at = message.find(config + ": "); at != std::string_view::npos)
        message.remove_prefix(at + config.size() + 2);
    return message.substr(0, message.find(';'));
}

const std::string* find(const Configs& configs, std::string_view name) {
    const auto found = std::ranges::find(configs, name, &Configs::value_type::first);
    return found == configs.end() ? nullptr : &found->second;
}

// Returns the replication factor to restore.  The config wins, because earlier releases recorded
// too low a factor while a broker was down.
std::int32_t replication_factor_of(const Topic& topic) {
    const std::string* config = find(topic.configs, kReplicationFactorConfig);
    if (config == nullptr) return topic.replication_factor;
    return parse_number<std::int16_t>(*config).value_or(
        static_cast<std::int16_t>(topic.replication_factor));
}

Configs with(Configs configs, const Configs& winning) {
    std::erase_if(configs, [&](const auto& config) {
        return std::ranges::find(kSetLast, config.first) != kSetLast.end() ||
               find(winning, config.first) != nullptr;
    });
    configs.insert(configs.end(), winning.begin(), winning.end());
    return configs;
}

}  // namespace

NewTopics::NewTopics(KafkaNodes& nodes, std::uint32_t mark, const Observer& observer)
    : nodes_(nodes),
      observer_(observer),
      while_filled_{{"retention.ms", "-1"},
                    {"retention.bytes", "-1"},
                    {"message.timestamp.type", "CreateTime"},
                    {"message.timestamp.after.max.ms", "9223372036854775807"},
                    {"message.timestamp.before.max.ms", "9223372036854775807"},
                    {"max.message.bytes", "2147483647"},
                    {"cleanup.policy", "delete"},
                    {"walrus.accept.gaps", "true"},
                    {std::string(kMark), fmt::format("0:{}", mark)}} {}

Status NewTopics::plan(const std::vector<Topic>& topics) {
    return nodes_.persist([&]() -> Status {
        topics_.clear();
        for (const Topic& topic : topics)
            topics_.push_back({.name = topic.name,
                               .partitions = static_cast<std::int32_t>(topic.partitions.size()),
                               .replication_factor = replication_factor_of(topic),
                               .configs = topic.configs});
        WALRUS_RETURN_IF_ERROR(find_existing(topics));
        for (NewTopic& topic : topics_) {
            const Status possible = check(topic);
            // Made since the metadata came, perhaps for an interrupted restore: look again.
            if (!possible && possible.error().code == Errc::kAlreadyExists)
                return Error{Errc::kNotLeader, possible.error().message};
            WALRUS_RETURN_IF_ERROR(possible);
        }
        return {};
    });
}

bool NewTopics::is_known(const std::string& name) const {
    const auto& known = nodes_.metadata().topics;
    return std::ranges::find(known, name, &MetadataTopicResponse::name) != known.end();
}

bool NewTopics::has_mark(const Configs& configs) const {
    const std::string* mark = find(configs, kMark);
    return mark != nullptr && *mark == while_filled_.back().second;
}

Status NewTopics::find_existing(const std::vector<Topic>& topics) {
    finished_.clear();
    std::vector<std::string> names;
    for (const NewTopic& topic : topics_)
        if (is_known(topic.name)) names.push_back(topic.name);
    const auto configs = topic_configs(nodes_, names);
    if (!configs) return configs.error();
    std::vector<std::string> foreign;
    for (std::size_t i = 0; i < names.size(); ++i) {
        if (!has_mark((*configs)[i]))
            foreign.push_back(names[i]);
        else
            std::ranges::find(topics_, names[i], &NewTopic::name)->is_begun = true;
    }
    if (accepts_finished_ && foreign.size() < names.size())
        WALRUS_RETURN_IF_ERROR(find_finished(topics, foreign));
    if (foreign.empty()) return {};
    return Error{Errc::kAlreadyExists,
                 fmt::format("cannot copy topics that already exist, and nothing was changed: "
                             "{}; delete them, or select other topics with --topics",
                             fmt::join(foreign, ", "))};
}

// Marks go when all records have come, some before others: so a topic that has everything, beside
// others that still have theirs, lost its own that way.
Status NewTopics::find_finished(const std::vector<Topic>& topics,
                                std::vector<std::string>& foreign) {
    std::vector<Place> places;
    for (const std::string& name : foreign)
        for (std::size_t i = 0; i < find_topic(topics, name)->partitions.size(); ++i)
            places.emplace_back(name, static_cast<std::int32_t>(i));
    const auto ends = offsets_at(nodes_, places, Edge::kEnd);
    if (!ends) return ends.error();
    std::erase_if(foreign, [&](const std::string& name) {
        const std::vector<Partition>& saved = find_topic(topics, name)->partitions;
        for (std::size_t i = 0; i < saved.size(); ++i) {
            const auto end = ends->find({name, static_cast<std::int32_t>(i)});
            if (end == ends->end() || end->second < saved[i].end_offset) return false;
        }
        finished_.insert(name);
        return true;
    });
    std::erase_if(topics_, [&](const NewTopic& topic) { return finished_.contains(topic.name); });
    return {};
}

Status NewTopics::create(const NewTopic& topic, const Configs& configs, bool only_check) {
    const auto link = nodes_.controller();
    if (!link) return link.error();
    CreatableTopic asked{.name = topic.name,
                         .num_partitions = topic.partitions,
                         .replication_factor = static_cast<std::int16_t>(topic.replication_factor)};
    for (const auto& [name, value] : configs) asked.configs.push_back({name, value});
    const CreateTopicsRequest request{
        .topics = {std::move(asked)},
        .timeout_ms = static_cast<std::int32_t>(nodes_.options().timeout_ms),
        .validate_only = only_check};
    const auto answer = (*link)->ask<CreateTopicsResponse>(request, kCreateTopicsVersion);
    if (!answer) return answer.error();
    const std::string what = "cannot create topic " + topic.name;
    if (answer->topics.size() != 1)
        return Error{Errc::kIo, what + ": the broker's response contains no result"};
    const CreateTopicResult& result = answer->topics.front();
    if (result.error == ErrorCode::kNone) return {};
    return kafka_error(result.error, what, result.error_message.value_or(""));
}

Status NewTopics::check(NewTopic& topic) {
    if (topic.is_begun) return {};
    const auto works = [&](const Configs& configs) {
        return nodes_.persist([&] { return create(topic, configs, true); });
    };
    Status bare = works({});
    if (!bare && bare.error().code == Errc::kInvalidArgument) {
        const std::int32_t wanted = std::exchange(topic.replication_factor, -1);
        bare = works({});
        if (bare)
            observer_.warn(
                fmt::format("topic {0}: the cluster has too few live brokers for replication "
                            "factor {1}, so the topic gets the default factor; raise it later with "
                            "`walrus-cli topics alter {0} --replication-factor {1}`",
                            topic.name, wanted));
    }
    WALRUS_RETURN_IF_ERROR(bare);
    if (works(topic.configs)) return {};
    // The configs are added one by one, because two valid configs can conflict with each other.
    for (const auto& [name, value] : std::exchange(topic.configs, {})) {
        topic.configs.emplace_back(name, value);
        const Status accepted = works(topic.configs);
        if (accepted) continue;
        if (accepted.error().code != Errc::kInvalidArgument) return accepted.error();
        topic.configs.pop_back();
        observer_.warn(fmt::format("topic {}: config {}={} is not applied: {}", topic.name, name,
                                   value, reason(accepted.error().message, name)));
    }
    return {};
}

// It may be there since the plan: by a try whose answer did not come, or by the last request of an
// interrupted restore.  The mark tells those from somebody else's.
Status NewTopics::make_or_adopt(const NewTopic& topic) {
    Status made = create(topic, with(topic.configs, while_filled_), false);
    if (made || made.error().code != Errc::kAlreadyExists) return made;
    WALRUS_RETURN_IF_ERROR(nodes_.refresh());
    if (!is_known(topic.name)) return Error{Errc::kNotLeader, made.error().message};
    const auto configs = topic_configs(nodes_, {topic.name});
    if (!configs) return configs.error();
    if (has_mark(configs->front())) return {};
    return Error{Errc::kAlreadyExists,
                 fmt::format("another client created topic {} in the meantime; delete it, or "
                             "select other topics with --topics",
                             topic.name)};
}

Status NewTopics::make() {
    for (NewTopic& topic : topics_) {
        if (topic.is_begun) continue;
        WALRUS_RETURN_IF_ERROR(nodes_.persist([&] { return make_or_adopt(topic); }));
        topic.is_begun = true;
    }
    return nodes_.persist([&]() -> Status {
        WALRUS_RETURN_IF_ERROR(nodes_.refresh());
        for (const NewTopic& topic : topics_)
            for (std::int32_t i = 0; i < topic.partitions; ++i)
                if (nodes_.leader_id(topic.name, i) < 0)
                    return Error{Errc::kNotLeader,
                                 fmt::format("topic {}, partition {}: no leader was elected; if "
                                             "the topic was created with fewer partitions than the "
                                             "source has, delete it and run the command again",
                                             topic.name, i)};
        return {};
    });
}

Status NewTopics::finish() {
    for (std::span<const NewTopic> rest = topics_; !rest.empty();) {
        const auto some = rest.first(std::min(rest.size(), kTopicsAtOnce));
        WALRUS_RETURN_IF_ERROR(nodes_.persist([&] { return alter(some); }));
        rest = rest.subspan(some.size());
    }
    return {};
}

Status NewTopics::alter(std::span<const NewTopic> topics) {
    const auto link = nodes_.controller();
    if (!link) return link.error();
    IncrementalAlterConfigsRequest request;
    for (const NewTopic& topic : topics) {
        IncrementalAlterConfigsResource& resource = request.resources.emplace_back(
            IncrementalAlterConfigsResource{kTopicResource, topic.name});
        for (const auto& [name, filled] : while_filled_) {
            const std::string* value = find(topic.configs, name);
            if (value != nullptr)
                resource.configs.push_back({name, kSet, *value});
            else
                resource.configs.push_back({name, kBackToDefault, std::nullopt});
        }
        for (const std::string_view name : kSetLast)
            if (const std::string* value = find(topic.configs, name))
                resource.configs.push_back({std::string(name), kSet, *value});
    }
    const auto answer =
        (*link)->ask<IncrementalAlterConfigsResponse>(request, kAlterConfigsVersion);
    if (!answer) return answer.error();
    for (const AlteredResource& resource : answer->responses)
        if (resource.error != ErrorCode::kNone)
            return kafka_error(resource.error,
                               fmt::format("cannot set the configs of topic {}", resource.name),
                               resource.error_message.value_or(""));
    return {};
}

}  // namespace walrus::client::backup
