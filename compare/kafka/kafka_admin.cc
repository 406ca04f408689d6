#include "compare/kafka/kafka_admin.h"

#include <algorithm>
#include <array>
#include <set>
#include <string_view>
#include <utility>

#include "harness/metrics/paced_clock.h"

namespace walrus::compare {
namespace {

using harness::Settings;

constexpr std::uint64_t kRetryNs = 2'000'000;
constexpr std::uint64_t kLeadersNs = 30'000'000'000;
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

}  // namespace

Result<std::unique_ptr<KafkaAdmin>> open_admin(const std::string& address,
                                               std::uint32_t timeout_ms) {
    return KafkaAdmin::open(
        {.bootstrap = address,
         .timeout_ms = timeout_ms,
         .properties = {{"reconnect.backoff.ms", "10"}, {"socket.nagle.disable", "true"}},
         .waits_for_server = true});
}

Status make_topics(KafkaAdmin& admin, const std::vector<std::string>& names, const Settings& config,
                   std::uint32_t replication) {
    std::vector<client::NewTopic> topics;
    for (const std::string& name : names)
        topics.push_back({name, 1, static_cast<int>(replication), {config.begin(), config.end()}});
    WALRUS_RETURN_IF_ERROR(admin.create_topics(topics));
    harness::PacedClock& clock = harness::machine_clock();
    const std::uint64_t deadline_ns = clock.monotonic_ns() + kLeadersNs;
    for (;;) {
        std::set<std::string> waiting(names.begin(), names.end());
        const auto cluster = admin.cluster();
        if (!cluster) return cluster.error();
        for (const client::TopicInfo& topic : cluster->topics)
            if (topic.partitions.size() == 1 && topic.partitions[0].leader >= 0)
                waiting.erase(topic.name);
        if (waiting.empty()) return {};
        if (clock.monotonic_ns() >= deadline_ns)
            return Error{Errc::kTimeout, "topic " + *waiting.begin() + " has no leader after 30 s"};
        clock.wait_until(clock.monotonic_ns() + kRetryNs);
    }
}

Status remove_topics(KafkaAdmin& admin, const std::vector<std::string>& names) {
    if (names.empty()) return {};
    const Status deleted = admin.delete_topics(names);
    if (deleted || deleted.error().code != Errc::kNotFound) return deleted;
    // A batch reports only its first error, so a missing topic can hide another failure.
    for (const std::string& name : names) {
        const Status one = admin.delete_topics({name});
        if (!one && one.error().code != Errc::kNotFound) return one;
    }
    return {};
}

Result<Settings> told_topic_config(KafkaAdmin& admin, const std::string& topic) {
    return told(admin.topic_config(topic), true);
}

Result<Settings> told_new_topic_config(KafkaAdmin& admin, const std::string& topic) {
    harness::PacedClock& clock = harness::machine_clock();
    const std::uint64_t deadline_ns = clock.monotonic_ns() + kLeadersNs;
    for (;;) {
        Result<Settings> config = told_topic_config(admin, topic);
        const bool is_unknown = !config && config.error().code == Errc::kNotFound;
        if (!is_unknown || clock.monotonic_ns() >= deadline_ns) return config;
        clock.wait_until(clock.monotonic_ns() + kRetryNs);
    }
}

Result<Settings> told_broker_config(KafkaAdmin& admin) {
    const auto cluster = admin.cluster();
    if (!cluster) return cluster.error();
    return told(admin.broker_config(cluster->answering), false);
}

}  // namespace walrus::compare
