#include "compare/kafka/kafka_streams.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "compare/kafka/java/host_link.h"
#include "compare/kafka/java/java_clients.h"
#include "compare/kafka/java/java_config.h"
#include "compare/kafka/kafka_producer.h"
#include "compare/kafka/requests/request_client.h"
#include "compare/kafka/streams/broker_metrics.h"
#include "compare/kafka/streams/stream_clients.h"
#include "walrus/base/random.h"
#include "walrus/base/text.h"

namespace walrus::compare {

using harness::TopicSet;

// No run lasts so long that a longer retention could delete its records.
constexpr std::uint64_t kDayMs = 86'400'000;
// The first scrape of a JMX exporter is slow.  A later one delays the contact with the workers,
// which stop their load after 10 s without it.
constexpr std::uint64_t kFirstScrapeTimeoutMs = 30'000;
constexpr std::uint64_t kScrapeTimeoutMs = 8'000;

namespace {

// Fails unless the metrics of every broker can be read, if the user has named any endpoint.
Status check_broker_metrics(const KafkaOptions& options, KafkaAdmin& admin) {
    if (options.metrics_urls.empty()) return {};
    const auto cluster = admin.cluster();
    if (!cluster) return cluster.error();
    if (options.metrics_urls.size() < cluster->brokers.size()) {
        return Error{Errc::kIo,
                     fmt::format("cannot measure the brokers' costs: --metrics names the endpoints "
                                 "of {} of the cluster's {} brokers; list all of them",
                                 options.metrics_urls.size(), cluster->brokers.size())};
    }
    WALRUS_RETURN_IF_ERROR(fetch_broker_metrics(options, kFirstScrapeTimeoutMs));
    return {};
}

}  // namespace

Result<harness::TopicFacts> KafkaStreams::inspect(const std::string& existing) {
    WALRUS_RETURN_IF_ERROR(check_broker_metrics(host_.options, host_.admin));
    if (existing.empty()) {
        const TopicShape cluster_defaults{.config = host_.options.topic_overrides};
        WALRUS_RETURN_IF_ERROR(host_.topics.create(1, cluster_defaults));
    }
    const std::string name = existing.empty() ? host_.topics.name(0) : existing;
    const auto cluster = host_.admin.cluster();
    if (!cluster) return cluster.error();
    // The broker that describes the cluster may not have heard of a new topic yet.
    const auto topic =
        existing.empty() ? wait_for_topic(host_.admin, name) : host_.admin.topic(name);
    if (!topic) return topic.error();
    if (topic->partitions.empty()) {
        return Error{Errc::kNotFound, fmt::format("topic '{}' has no partitions", name)};
    }
    harness::TopicFacts facts{.partitions = static_cast<std::uint32_t>(topic->partitions.size())};
    for (const client::PartitionInfo& partition : topic->partitions) {
        facts.replication =
            std::max(facts.replication, static_cast<std::uint32_t>(partition.replicas.size()));
    }
    // Kafka's default of one replica is rarely changed, although topics are created with three.
    if (existing.empty() && facts.replication == 1) {
        facts.replication =
            default_replication(harness::Durability::kProcess, cluster->brokers.size());
    }
    // Without the permission to describe configs, Kafka's default class is assumed.
    const harness::Settings config =
        told_new_topic_config(host_.admin, name).value_or(harness::Settings{});
    facts.durability =
        class_of_acknowledgements(host_.options, class_of_topic(config, facts.replication));
    return facts;
}

Result<TopicSet> KafkaStreams::open_existing(const harness::TopicPlan& plan) {
    const auto facts = inspect(plan.existing);
    if (!facts) return facts.error();
    if (facts->partitions != plan.partitions || facts->durability != host_.durability) {
        return Error{
            Errc::kInvalidArgument,
            fmt::format("topic '{}' has {} partitions and durability class {}, but the scenario "
                        "says {} and {}; correct the scenario, because the topic is never altered",
                        plan.existing, facts->partitions,
                        harness::durability_name(facts->durability), plan.partitions,
                        harness::durability_name(host_.durability))};
    }
    host_.options.replication = facts->replication;
    TopicSet topics{.names = {plan.existing}, .partitions = plan.partitions, .existing = true};
    auto ends = end_offsets(topics);
    if (!ends) return std::move(ends).error();
    topics.start_offsets = std::move(*ends);
    return topics;
}

Result<TopicSet> KafkaStreams::open_topics(const harness::TopicPlan& plan) {
    if (const auto clients = client_processes(); !clients) return clients.error();
    WALRUS_RETURN_IF_ERROR(check_broker_metrics(host_.options, host_.admin));
    TopicSet topics;
    if (plan.existing.empty()) {
        WALRUS_RETURN_IF_ERROR(host_.create_topics(plan.topics, plan.partitions));
        topics = {.names = host_.topics.names(), .partitions = plan.partitions};
        topics.start_offsets.resize(topics.partition_count());
    } else {
        auto existing = open_existing(plan);
        if (!existing) return existing;
        topics = std::move(*existing);
    }
    topics.transactional = plan.transactional;
    topics.name_prefix = host_.options.name_prefix;
    first_topic_ = topics.names.front();
    auto config = told_topic_config(host_.admin, first_topic_).value_or(harness::Settings{});
    topics.compacted = config["cleanup.policy"].find("compact") != std::string::npos;
    topics.has_retention =
        topics.existing || leading_number(config["retention.bytes"]) > 0 ||
        (config["retention.ms"] != "-1" && leading_number(config["retention.ms"]) < kDayMs);
    auto groups = host_.topics.reserve_groups(plan.groups);
    if (!groups) return std::move(groups).error();
    topics.groups = std::move(*groups);
    for (const std::string& group : topics.groups) {
        if (!topics.existing) break;
        WALRUS_RETURN_IF_ERROR(
            commit_start_offsets(consumer_properties(host_.options), topics, group));
    }
    return topics;
}

std::vector<std::string> KafkaStreams::scrape_brokers() {
    return fetch_broker_metrics(host_.options, kScrapeTimeoutMs)
        .value_or(std::vector<std::string>());
}

harness::Settings KafkaStreams::client_settings() const {
    harness::Settings settings = {{"address", host_.options.address}};
    for (const auto& [name, value] : stream_producer_properties(host_.options)) {
        settings["producer." + name] = value;
    }
    for (const auto& [name, value] : group_consumer_properties(host_.options)) {
        settings["consumer." + name] = value;
    }
    return settings;
}

Result<std::vector<pid_t>> KafkaStreams::client_processes() {
    KafkaOptions& options = host_.options;
    if (!options.uses_java) return std::vector<pid_t>();
    if (options.client_socket.empty()) {
        auto started = start_client_host(host_.java, options, host_.directory);
        if (!started) return std::move(started).error();
        java_host_ = std::move(*started);
        options.client_socket = java_host_.socket;
    }
    const auto link = HostLink::connect(options.client_socket);
    if (!link) return link.error();
    return std::vector{link->host_pid()};
}

Result<std::vector<std::int64_t>> KafkaStreams::end_offsets(const TopicSet& topics) {
    return query_end_offsets(consumer_properties(host_.options), topics);
}

Result<std::vector<std::int64_t>> KafkaStreams::committed_offsets(const TopicSet& topics,
                                                                  const std::string& group,
                                                                  std::uint64_t timeout_ns) {
    return query_committed_offsets(consumer_properties(host_.options), topics, group, timeout_ns);
}

Result<std::unique_ptr<harness::Producer>> KafkaStreams::producer(const TopicSet& topics,
                                                                  harness::TopicRange range) {
    const KafkaOptions& options = host_.options;
    harness::Settings properties =
        options.uses_java ? java_producer_config(options) : stream_producer_properties(options);
    if (topics.transactional) {
        properties["transactional.id"] =
            fmt::format("{}{:016x}", topics.name_prefix, SystemRandom().next());
    }
    if (options.uses_java)
        return make_java_producer(options.client_socket, properties, topics, range);
    return make_kafka_producer(properties, topics, range);
}

Result<std::unique_ptr<harness::GroupConsumer>> KafkaStreams::consumer(
    const TopicSet& topics, harness::TopicRange range, const std::string& group,
    harness::ConsumerListener& listener) {
    const KafkaOptions& options = host_.options;
    harness::Settings properties =
        options.uses_java ? java_consumer_config(options) : group_consumer_properties(options);
    properties["group.id"] = group;
    if (listener.commits_in_transactions()) properties["enable.auto.commit"] = "false";
    if (topics.transactional || options.transactional)
        properties["isolation.level"] = "read_committed";
    // If a broker forgets the start offsets, the group must not read the topic's whole history.
    properties["auto.offset.reset"] = topics.existing ? "latest" : "earliest";
    if (options.uses_java) {
        return make_java_consumer(options.client_socket, properties, topics, range, listener);
    }
    return make_group_consumer(properties, topics, range, listener);
}

Result<harness::ScanOutcome> KafkaStreams::scan(
    const TopicSet& topics, const std::function<void(const harness::IncomingRecord&)>& visit) {
    return scan_partitions(consumer_properties(host_.options), topics, visit);
}

std::unique_ptr<harness::RequestClient> KafkaStreams::request_client() {
    return make_request_client(host_.options);
}

}  // namespace walrus::compare
