// Topics are made, dropped and configured: one command per partition, in an order that shows a
// topic only when it is whole (topic_names.h).
#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "walrus/broker/cluster_broker.h"
#include "walrus/broker/outcomes.h"
#include "walrus/broker/topics/remote_configs.h"
#include "walrus/broker/topics/start_offsets.h"
#include "walrus/broker/topics/topic_config_table.h"
#include "walrus/broker/topics/topic_names.h"
#include "walrus/cluster/metadata/leader_rotation.h"
#include "walrus/cluster/metadata/placement.h"
#include "walrus/cluster/metadata/reassignment.h"
#include "walrus/cluster/metadata/segment_list.h"
#include "walrus/cluster/segments/health/cluster_health.h"

namespace walrus::broker {

using cluster::Outcome;

namespace {

Status check_partition_limit(const cluster::ClusterState& state, std::string_view topic,
                             std::size_t added) {
    const std::size_t present = state.data().topics.size();
    const std::size_t limit = cluster::max_partitions(state.data());
    if (present + added <= limit) return {};
    return Error{
        Errc::kResourceExhausted,
        fmt::format("cannot add {} partitions to topic '{}': the cluster has {} of at most "
                    "{} partitions; delete topics first",
                    added, topic, present, limit)};
}

// A broker of an earlier release would ignore the config.
Status check_rotation(const cluster::ClusterState& state, const cluster::TopicConfig& config) {
    if (state.cluster_version() >= cluster::kClusterVersion5 ||
        cluster::leader_rotation(config) == cluster::LeaderRotation::kCluster)
        return {};
    return Error{Errc::kInvalidArgument,
                 "config walrus.leader.rotation: this value requires cluster version 5; finish the "
                 "rolling upgrade"};
}

}  // namespace

// A creation, deletion or configuration, shared by the callbacks of its parts.
struct ClusterBroker::Change {
    std::vector<std::uint64_t> start_offsets;
    TopicSpec spec;
    cluster::TopicConfig config = {};
    StatusCallback done;
    std::size_t parts_left = 1;  // And who makes the parts.
    Status status = {};
    std::function<void()> then = {};                  // When all parts have ended well.
    std::vector<cluster::NextSegment> attempts = {};  // The proposed first segments of partition 0.

    // An attempt that timed out can still be applied, and the next attempt then finds the topic.
    bool has_created(const cluster::Topic* topic) const {
        if (topic == nullptr || attempts.size() < 2) return false;
        const cluster::Segment& first = topic->segments.begin()->second;
        return std::any_of(attempts.begin(), attempts.end() - 1, [&](const auto& attempt) {
            return attempt.wall_ms == first.opened_ms && attempt.leader == first.leader;
        });
    }

    void end_part(Status ended = {}) {
        if (status && !ended) status = std::move(ended);
        if (--parts_left > 0) return;
        if (status && then) return std::exchange(then, {})();
        done(std::move(status));
    }
};

std::uint32_t ClusterBroker::node_count() const {
    const auto counts = [](const auto& entry) {
        return entry.second.state == cluster::NodeState::kLive ||
               entry.second.state == cluster::NodeState::kDown;
    };
    return static_cast<std::uint32_t>(std::ranges::count_if(core_.state().data().nodes, counts));
}

Result<cluster::TopicConfig> ClusterBroker::check_new(const TopicSpec& spec) const {
    if (core_.member == nullptr) return broker_closed();
    WALRUS_RETURN_IF_ERROR(check_topic_name(spec.name));
    if (find(spec.name, 0) != nullptr)
        return Error{Errc::kAlreadyExists, fmt::format("topic '{}' already exists", spec.name)};
    if (spec.partitions == 0 || spec.partitions > core_.options.max_partitions)
        return Error{
            Errc::kInvalidArgument,
            fmt::format("cannot create topic '{}' with {} partitions: the number must be 1 to {}",
                        spec.name, spec.partitions, core_.options.max_partitions)};
    if (topics_.size() >= core_.options.max_topics)
        return Error{Errc::kResourceExhausted,
                     fmt::format("cannot create topic '{}': the cluster already has {} topics; "
                                 "delete a topic or raise max_topics",
                                 spec.name, topics_.size())};
    WALRUS_RETURN_IF_ERROR(check_partition_limit(core_.state(), spec.name, spec.partitions));
    TopicSpec stored = spec;
    if (const auto starts = take_start_offsets(stored, core_.state()); !starts)
        return starts.error();
    auto config = core_.configs.of_new_topic(spec.replication_factor, node_count(), stored.configs);
    if (!config) return config;
    WALRUS_RETURN_IF_ERROR(check_rotation(core_.state(), *config));
    WALRUS_RETURN_IF_ERROR(check_remote_configs(core_, nullptr, *config));
    enable_default_timestamp_limit(*config);
    if (core_.state().cluster_version() >= cluster::kClusterVersion5)
        core_.configs.set_default_rotation(*config, spec.is_text_topic);
    return config;
}

// --- making ---

Result<TopicSpec> ClusterBroker::resolve_new_topic(const TopicSpec& spec) const {
    const Result<cluster::TopicConfig> config = check_new(spec);
    if (!config) return config.error();
    TopicSpec resolved = spec;
    resolved.replication_factor = config->replication_factor;
    resolved.configs = core_.configs.describe(*config);
    return resolved;
}

void ClusterBroker::create_topic(TopicSpec spec, bool validate_only, StatusCallback done) {
    Result<cluster::TopicConfig> config = check_new(spec);
    if (!config) return done(config.error());
    if (validate_only) return done({});
    const auto change = std::make_shared<Change>();
    change->start_offsets = *take_start_offsets(spec, core_.state());
    change->spec = std::move(spec);
    change->config = *config;
    change->done = std::move(done);
    make_partitions(change);
}

// All but the first, then the first.  Partitions that an earlier creation left behind were never
// seen by anybody, so they are empty: they are taken, or dropped if there are too many.
void ClusterBroker::make_partitions(const std::shared_ptr<Change>& change) {
    const auto wanted = static_cast<std::int32_t>(change->spec.partitions);
    change->then = [this, change = std::weak_ptr<Change>(change)] {
        const auto kept = change.lock();
        kept->parts_left = 1;
        make_partition(kept, 0);
    };
    std::vector<cluster::TopicId> surplus;
    if (const auto left = topics_.find(change->spec.name); left != topics_.end())
        for (const ClusterPartitionView* partition : left->second.by_index)
            if (partition != nullptr && partition->place().index >= wanted)
                surplus.push_back(partition->place().topic);
    change->parts_left += surplus.size() + static_cast<std::size_t>(wanted - 1);
    for (const cluster::TopicId id : surplus) drop_partition(change, id);
    for (std::int32_t index = wanted - 1; index > 0; --index) make_partition(change, index);
    change->end_part();
}

// Many partitions are made at once, so what they add to the nodes does not follow from the state.
Result<cluster::NextSegment> ClusterBroker::place(const Change& change,
                                                  const cluster::TopicConfig& config) {
    constexpr std::uint64_t kTickMs = 50;
    WALRUS_RETURN_IF_ERROR(core_.cluster_member->check_replica_capacity(config.durability));
    const cluster::ClusterData& data = core_.state().data();
    auto next = loads_.count(
        cluster::place_segment(data, {.config = config,
                                      .spread = spread_++,
                                      .wall_ms = core_.loop.wall_ms(),
                                      .loads = &loads_.at(core_.loop.now_ms() / kTickMs, data),
                                      .conditions = core_.cluster_member->health().conditions()}));
    if (!next)
        return Error{Errc::kResourceExhausted,
                     fmt::format("cannot create topic '{}': fewer brokers are available than its "
                                 "min.insync.replicas of {}",
                                 change.spec.name, change.config.min_ack)};
    return *std::move(next);
}

void ClusterBroker::make_partition(const std::shared_ptr<Change>& change, std::int32_t index) {
    auto make = [this, change, index]() -> Result<cluster::CommandBody> {
        const auto& assignments = change->spec.assignments;
        const std::size_t from_end = change->spec.partitions - static_cast<std::size_t>(index);
        auto config =
            assigned_to(core_, change->config,
                        from_end <= assignments.size() ? assignments[assignments.size() - from_end]
                                                       : std::vector<BrokerId>());
        if (!config) return std::move(config).error();
        auto next = place(*change, *config);
        if (!next) return std::move(next).error();
        if (index == 0) change->attempts.push_back(*next);
        if (std::cmp_less(index, change->start_offsets.size()))
            config->settings[cluster::kStartOffsetSetting] =
                std::to_string(change->start_offsets[static_cast<std::size_t>(index)]);
        return cluster::CommandBody(cluster::CreateTopic{
            cluster_topic_name(change->spec.name, index), *config, *std::move(next)});
    };
    proposer_.enqueue(
        std::move(make), [this, change, index](const Result<cluster::CommandResult>& result) {
            if (!result) return change->end_part(result.error());
            if (result->applied()) return change->end_part();
            if (result->outcome == Outcome::kAlreadyExists && index > 0)
                return adopt_partition(change, result->topic);
            if (result->outcome == Outcome::kAlreadyExists &&
                change->has_created(core_.topic(result->topic)))
                return change->end_part();
            change->end_part(command_error("topic " + change->spec.name, result->outcome));
        });
}

void ClusterBroker::adopt_partition(const std::shared_ptr<Change>& change, cluster::TopicId id) {
    const cluster::Topic* topic = core_.topic(id);
    if (topic == nullptr || topic->config == change->config) return change->end_part();
    proposer_.enqueue(
        [this, change, id]() -> Result<cluster::CommandBody> {
            const cluster::Topic* now = core_.topic(id);
            return cluster::CommandBody(
                cluster::UpdateTopic{id, now == nullptr ? 0 : now->version, change->config});
        },
        [change](const Result<cluster::CommandResult>& result) {
            if (!result) return change->end_part(result.error());
            const bool done = result->applied() || result->outcome == Outcome::kNotFound;
            change->end_part(done ? Status() : command_error("topic", result->outcome));
        });
}

// --- dropping ---

void ClusterBroker::drop_partition(const std::shared_ptr<Change>& change, cluster::TopicId id) {
    proposer_.enqueue(
        [this, id]() -> Result<cluster::CommandBody> {
            const cluster::Topic* topic = core_.topic(id);
            return cluster::CommandBody(
                cluster::DeleteTopic{id, topic == nullptr ? 0 : topic->version});
        },
        [change](const Result<cluster::CommandResult>& result) {
            if (!result) return change->end_part(result.error());
            const bool gone = result->applied() || result->outcome == Outcome::kNotFound;
            change->end_part(gone ? Status() : command_error("topic", result->outcome));
        });
}

// The first partition goes last, so that what is left after a crash is still a topic, which can be
// dropped again: no records are left behind under a name that may come back.
void ClusterBroker::delete_topic(std::string_view name, StatusCallback done) {
    if (core_.member == nullptr) return done(broker_closed());
    const auto found = topics_.find(name);
    if (found == topics_.end() || found->second.count == 0) return done(no_topic(name));
    const auto change = std::make_shared<Change>();
    change->done = std::move(done);
    const cluster::TopicId first = found->second.by_index.front()->place().topic;
    change->then = [this, first, change = std::weak_ptr<Change>(change)] {
        const auto kept = change.lock();
        kept->parts_left = 1;
        drop_partition(kept, first);
    };
    std::vector<cluster::TopicId> others;
    for (const ClusterPartitionView* partition : found->second.by_index)
        if (partition != nullptr && partition->place().index > 0)
            others.push_back(partition->place().topic);
    change->parts_left += others.size();
    for (const cluster::TopicId id : others) drop_partition(change, id);
    change->end_part();
}

// --- changing ---

Status ClusterBroker::check_change(const Partitions& partitions, const std::string& name,
                                   const TopicChange& asked) const {
    const cluster::Topic* first = core_.topic(partitions.by_index.front()->place().topic);
    if (first == nullptr) return no_topic(name);
    const auto config = core_.configs.changed(first->config, asked.configs);
    if (!config) return config.error();
    WALRUS_RETURN_IF_ERROR(check_rotation(core_.state(), *config));
    WALRUS_RETURN_IF_ERROR(check_remote_configs(core_, &first->config, *config));
    const std::uint32_t copies = config->replication_factor;
    if (copies > first->config.replication_factor && copies > node_count())
        return Error{
            Errc::kInvalidArgument,
            fmt::format(
                "cannot change topic '{}' to replication factor {}: the cluster has {} brokers",
                name, copies, node_count())};
    if (asked.partitions == 0) return {};
    if (asked.partitions <= partitions.count)
        return Error{
            Errc::kInvalidArgument,
            fmt::format("topic '{}' already has {} partitions; the number can only be increased",
                        name, partitions.count)};
    if (asked.partitions > core_.options.max_partitions)
        return Error{Errc::kInvalidArgument,
                     fmt::format("topic '{}' can have at most {} partitions", name,
                                 core_.options.max_partitions)};
    return check_partition_limit(core_.state(), name, asked.partitions - partitions.count);
}

// A partition is seen when all before it are there.  What an earlier growth left behind is empty;
// it is taken, also when it is more than was asked for now: others may be about to use it.
void ClusterBroker::change_topic(std::string_view topic, TopicChange asked, StatusCallback done) {
    if (core_.member == nullptr) return done(broker_closed());
    const auto found = topics_.find(topic);
    if (found == topics_.end() || found->second.count == 0) return done(no_topic(topic));
    const std::string name(topic);
    const Status checked = check_change(found->second, name, asked);
    if (!checked || asked.validate_only) return done(checked);
    const auto change = std::make_shared<Change>();
    change->done = std::move(done);
    change->spec.name = name;
    change->spec.partitions = asked.partitions;
    change->spec.assignments = asked.assignments;
    if (asked.partitions == 0) return configure(change, asked.configs);
    const cluster::Topic* first = core_.topic(found->second.by_index.front()->place().topic);
    change->config = *core_.configs.changed(first->config, asked.configs);
    cluster::set_reassignment(change->config, {});
    const auto present = static_cast<std::int32_t>(found->second.count);
    const auto wanted = static_cast<std::int32_t>(asked.partitions);
    change->then = [this, change = std::weak_ptr<Change>(change), configs = asked.configs] {
        const auto kept = change.lock();
        kept->parts_left = 1;
        configure(kept, configs);
    };
    change->parts_left += static_cast<std::size_t>(wanted - present);
    for (std::int32_t index = wanted - 1; index >= present; --index) make_partition(change, index);
    change->end_part();
}

void ClusterBroker::configure(const std::shared_ptr<Change>& change,
                              const std::vector<ConfigEntry>& configs) {
    const auto found = topics_.find(change->spec.name);
    std::vector<cluster::TopicId> ids;
    if (found != topics_.end() && !configs.empty())
        for (std::size_t i = 0; i < found->second.count; ++i)
            ids.push_back(found->second.by_index[i]->place().topic);
    change->parts_left += ids.size();
    for (const cluster::TopicId id : ids)
        proposer_.enqueue(
            [this, id, configs]() -> Result<cluster::CommandBody> {
                const cluster::Topic* topic = core_.topic(id);
                if (topic == nullptr)
                    return Error{Errc::kNotFound, "the topic was deleted during the change"};
                auto config = core_.configs.changed(topic->config, configs);
                if (!config) return std::move(config).error();
                WALRUS_RETURN_IF_ERROR(check_remote_configs(core_, &topic->config, *config));
                return cluster::CommandBody(cluster::UpdateTopic{id, topic->version, *config});
            },
            [change](const Result<cluster::CommandResult>& result) {
                if (!result) return change->end_part(result.error());
                change->end_part(result->applied() ? Status()
                                                   : command_error("topic", result->outcome));
            });
    change->end_part();
}

void ClusterBroker::new_producer_id(std::function<void(Result<std::int64_t>)> done) {
    proposer_.propose(
        []() -> Result<cluster::CommandBody> {
            return cluster::CommandBody(cluster::InitProducer{});
        },
        [done = std::move(done)](const Result<cluster::CommandResult>& result) {
            if (!result) return done(result.error());
            if (!result->applied()) return done(command_error("producer", result->outcome));
            done(static_cast<std::int64_t>(result->producer));
        });
}

}  // namespace walrus::broker
