#include "compare/kafka/kafka_admin.h"

#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <optional>
#include <set>
#include <string_view>
#include <utility>

#include "compare/kafka/properties/tls_settings.h"
#include "compare/kafka/rdkafka_handle.h"
#include "compare/kafka/wait_until.h"
#include "harness/metrics/paced_clock.h"

namespace walrus::compare {
namespace {

using harness::Settings;

constexpr std::uint64_t kRetryNs = 2'000'000;
constexpr std::uint64_t kLeadersNs = 30'000'000'000;
constexpr std::uint64_t kSessionEndNs = 60'000'000'000;
constexpr int kPartitionProbeMs = 10'000;
// Told even where they are Kafka's defaults.
constexpr std::array<std::string_view, 10> kNotable = {
    "num.io.threads",    "num.network.threads",   "log.flush.interval.messages",
    "log.segment.bytes", "log.flush.interval.ms", "log.flush.scheduler.interval.ms",
    "message.max.bytes", "compression.type",      "socket.send.buffer.bytes",
    "log.preallocate"};

Result<Settings> told(const Result<std::vector<client::ConfigEntry>>& entries, bool all) {
    if (!entries) return entries.error();
    Settings config;
    for (const client::ConfigEntry& entry : *entries)
        if (entry.value &&
            (all || !entry.is_default || std::ranges::count(kNotable, entry.name) > 0))
            config[entry.name] = *entry.value;
    return config;
}

// Fails with kBusy if the group has members.
Status remove_group(rd_kafka_t& client, rd_kafka_queue_t& queue, const std::string& group) {
    constexpr int kDeleteGroupMs = 30'000;
    rd_kafka_DeleteGroup_t* request = rd_kafka_DeleteGroup_new(group.c_str());
    rd_kafka_DeleteGroups(&client, &request, 1, nullptr, &queue);
    rd_kafka_DeleteGroup_destroy(request);
    const client::RdEvent event(rd_kafka_queue_poll(&queue, kDeleteGroupMs));
    rd_kafka_resp_err_t code =
        event == nullptr ? RD_KAFKA_RESP_ERR__TIMED_OUT : rd_kafka_event_error(event.get());
    if (code == RD_KAFKA_RESP_ERR_NO_ERROR) {
        std::size_t count = 0;
        const auto* results = rd_kafka_DeleteGroups_result_groups(
            rd_kafka_event_DeleteGroups_result(event.get()), &count);
        if (count > 0) code = rd_kafka_error_code(rd_kafka_group_result_error(results[0]));
    }
    if (code == RD_KAFKA_RESP_ERR_NO_ERROR || code == RD_KAFKA_RESP_ERR_GROUP_ID_NOT_FOUND) {
        return {};
    }
    return rd_error(code, "delete consumer group " + group);
}

// Repeats a query about a new topic until the broker that responds has heard of the topic.
template <class Query>
auto await_topic(const Query& query) {
    std::optional<decltype(query())> result;
    harness::machine_clock().poll_until(kLeadersNs, kRetryNs, [&] {
        result = query();
        return *result || result->error().code != Errc::kNotFound;
    });
    return std::move(*result);
}

}  // namespace

Result<std::unique_ptr<KafkaAdmin>> open_admin(const Settings& properties,
                                               std::uint32_t timeout_ms) {
    client::RdConf conf(rd_kafka_conf_new());
    rd_kafka_conf_set_log_cb(conf.get(), nullptr);
    auto consumer = new_kafka_client(RD_KAFKA_CONSUMER, std::move(conf), properties);
    if (!consumer) return std::move(consumer).error();
    return KafkaAdmin::adopt(consumer->release(),
                             {.bootstrap = properties.at("bootstrap.servers"),
                              .timeout_ms = timeout_ms,
                              .properties = {properties.begin(), properties.end()},
                              .waits_for_server = true});
}

Status make_topics(KafkaAdmin& admin, const KafkaOptions& options,
                   const std::vector<std::string>& names, const TopicShape& shape) {
    // Kafka's controller rejects a request for more than 10,000 partitions.
    const std::size_t per_request = std::max<std::size_t>(1, 2'000 / shape.partitions);
    std::vector<client::NewTopic> topics;
    for (const std::string& name : names) {
        topics.push_back({name,
                          static_cast<int>(shape.partitions),
                          shape.replication == 0 ? -1 : static_cast<int>(shape.replication),
                          {shape.config.begin(), shape.config.end()}});
        if (topics.size() < per_request && &name != &names.back()) continue;
        WALRUS_RETURN_IF_ERROR(admin.create_topics(std::exchange(topics, {})));
    }
    const auto has_leader = [](const client::PartitionInfo& one) { return one.leader >= 0; };
    harness::PacedClock& clock = harness::machine_clock();
    const std::uint64_t deadline_ns = clock.monotonic_ns() + kLeadersNs;
    for (;;) {
        std::set<std::string> waiting(names.begin(), names.end());
        const auto cluster = admin.cluster();
        if (!cluster) return cluster.error();
        for (const client::TopicInfo& topic : cluster->topics)
            if (topic.partitions.size() == shape.partitions &&
                std::ranges::all_of(topic.partitions, has_leader))
                waiting.erase(topic.name);
        if (waiting.empty()) break;
        if (clock.monotonic_ns() >= deadline_ns)
            return Error{Errc::kTimeout, "topic " + *waiting.begin() + " has no leader after 30 s"};
        clock.wait_until(clock.monotonic_ns() + kRetryNs);
    }
    return options.wait_for_partitions ? wait_for_partitions(options, names, shape.partitions)
                                       : Status();
}

Status wait_for_partitions(const KafkaOptions& options, const std::vector<std::string>& names,
                           std::uint32_t partitions) {
    // librdkafka takes quadratic time to match a response to its request.
    constexpr std::size_t kPartitionsPerRequest = 1'000;
    Settings properties = admin_properties(options);
    properties["allow.auto.create.topics"] = "false";
    const auto client = make_rd_handle(RD_KAFKA_PRODUCER, properties);
    if (!client) return client.error();
    const std::size_t total = names.size() * partitions;
    for (std::size_t first = 0; first < total; first += kPartitionsPerRequest) {
        const client::RdPartitions list(rd_kafka_topic_partition_list_new(kPartitionsPerRequest));
        for (std::size_t i = first; i < std::min(total, first + kPartitionsPerRequest); ++i) {
            rd_kafka_topic_partition_list_add(list.get(), names[i / partitions].c_str(),
                                              static_cast<std::int32_t>(i % partitions));
        }
        rd_kafka_resp_err_t code = RD_KAFKA_RESP_ERR_NO_ERROR;
        const bool is_settled = wait_until(options.start_timeout_ms * 1'000'000, [&] {
            // The cached metadata may come from a broker that lacked the new topics.
            if (code != RD_KAFKA_RESP_ERR_NO_ERROR)
                request_metadata(**client, true, kPartitionProbeMs);
            code = look_up_offsets(**client, *list, RD_KAFKA_OFFSET_END, kPartitionProbeMs);
            return code == RD_KAFKA_RESP_ERR_NO_ERROR ||
                   code == RD_KAFKA_RESP_ERR_TOPIC_AUTHORIZATION_FAILED;
        });
        if (code == RD_KAFKA_RESP_ERR_NO_ERROR) continue;
        if (is_settled) return rd_error(code, "list the offsets of the new topics");
        return Error{Errc::kTimeout,
                     fmt::format("not all {} new partitions responded to ListOffsets within {} s "
                                 "({}); check the brokers, or increase the setting start_timeout",
                                 total, options.start_timeout_ms / 1000, rd_kafka_err2str(code))};
    }
    return {};
}

Result<client::TopicInfo> wait_for_topic(KafkaAdmin& admin, const std::string& name) {
    return await_topic([&] { return admin.topic(name); });
}

Status remove_groups(const Settings& properties, const std::vector<std::string>& groups) {
    if (groups.empty()) return {};
    const auto client = make_rd_handle(RD_KAFKA_PRODUCER, properties);
    if (!client) return client.error();
    const RdQueue queue(rd_kafka_queue_new(client->get()));
    Status status;
    wait_until(kSessionEndNs, [&] {
        for (const std::string& group : groups) {
            status = remove_group(**client, *queue, group);
            if (!status) break;
        }
        return status || status.error().code != Errc::kBusy;
    });
    return status;
}

Status remove_topics(KafkaAdmin& admin, const std::vector<std::string>& names) {
    if (names.empty()) return {};
    Status deleted = admin.delete_topics(names);
    if (deleted || deleted.error().code != Errc::kNotFound) return deleted;
    // A batch reports only its first error, so a missing topic can hide another failure.
    for (const std::string& name : names) {
        Status one = admin.delete_topics({name});
        if (!one && one.error().code != Errc::kNotFound) return one;
    }
    return {};
}

Result<Settings> told_topic_config(KafkaAdmin& admin, const std::string& topic) {
    return told(admin.topic_config(topic), true);
}

Result<Settings> told_new_topic_config(KafkaAdmin& admin, const std::string& topic) {
    return await_topic([&] { return told_topic_config(admin, topic); });
}

Result<Settings> told_broker_config(KafkaAdmin& admin, bool with_defaults) {
    const auto cluster = admin.cluster();
    if (!cluster) return cluster.error();
    return told(admin.broker_config(cluster->answering), with_defaults);
}

}  // namespace walrus::compare
