#include "compare/kafka/kafka_options.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <array>
#include <charconv>
#include <filesystem>
#include <ranges>
#include <string_view>

#include "compare/kafka/java/java_config.h"
#include "compare/kafka/properties/property_limits.h"
#include "compare/kafka/streams/broker_metrics.h"
#include "harness/driver/settings.h"
#include "harness/driver/streams.h"
#include "walrus/base/text.h"

namespace walrus::compare {
namespace {

using harness::Durability;
using harness::Settings;

constexpr std::uint64_t kMostNodes = 32;
constexpr std::uint64_t kUsualReplication = 3;
constexpr std::uint64_t kNsPerMs = 1'000'000;
constexpr std::array<std::string_view, 5> kCompressions = {"none", "gzip", "snappy", "lz4", "zstd"};
// Kafka's way to say never.
constexpr std::string_view kNever = "9223372036854775807";

std::string value_of(const Settings& settings, const std::string& name) {
    const auto found = settings.find(name);
    return found == settings.end() ? "" : found->second;
}

// Numbers with commas between them.
Status read_pids(const std::string& text, std::vector<pid_t>& pids) {
    for (std::size_t begin = 0; begin < text.size();) {
        const std::size_t end = std::min(text.find(',', begin), text.size());
        pid_t pid = 0;
        const auto [stop, trouble] = std::from_chars(text.data() + begin, text.data() + end, pid);
        if (trouble != std::errc{} || stop != text.data() + end || pid <= 0) {
            return Error{
                Errc::kInvalidArgument,
                fmt::format("setting pid: \"{}\" must be a comma-separated list of process ids",
                            text)};
        }
        pids.push_back(pid);
        begin = end + 1;
    }
    return {};
}

// How many servers, and how many of them have each topic.
Status read_size(harness::SettingsReader& reader, KafkaOptions& options) {
    const std::uint64_t nodes = reader.number("nodes", 1);
    const std::uint64_t replication =
        reader.number("replication", std::min(nodes, kUsualReplication));
    options.racks = reader.number("racks", 0);
    if (nodes < 1 || nodes > kMostNodes) {
        return Error{Errc::kInvalidArgument,
                     fmt::format("setting nodes: must be from 1 to {}", kMostNodes)};
    }
    const bool is_ours = options.address.empty();
    if (replication < 1 || replication > kMostNodes || (is_ours && replication > nodes)) {
        return Error{Errc::kInvalidArgument,
                     fmt::format("setting replication: a replication factor of {} needs that many "
                                 "brokers, but there {} {}; increase nodes or reduce replication",
                                 replication, nodes == 1 ? "is" : "are", nodes)};
    }
    options.nodes = static_cast<std::uint32_t>(nodes);
    options.replication = static_cast<std::uint32_t>(replication);
    return {};
}

// What both clients do when a server is silent.
void add_patience(const KafkaOptions& options, Settings& properties) {
    if (options.request_timeout_ms > 0) {
        properties["socket.timeout.ms"] = fmt::format("{}", options.request_timeout_ms);
    }
    if (options.metadata_refresh_ms > 0) {
        properties["topic.metadata.refresh.interval.ms"] =
            fmt::format("{}", options.metadata_refresh_ms);
    }
}

void override_with(const Settings& overrides, Settings& properties) {
    for (const auto& [name, value] : overrides) properties[name] = value;
}

// Adds what every client needs to reach the brokers, and the user's common properties.
void add_common(const KafkaOptions& options, Settings& properties) {
    override_with(options.security.librdkafka_properties(), properties);
    override_with(options.client.common, properties);
}

// Returns the value of a producer property that the user has set, or "".
std::string user_property(const KafkaOptions& options, const std::string& name) {
    const std::string own = value_of(options.client.producer, name);
    return own.empty() ? value_of(options.client.common, name) : own;
}

bool waits_for_all_replicas(const KafkaOptions& options) {
    const std::string acks = user_property(options, "acks");
    return acks.empty() || acks == "all" || acks == "-1";
}

// Returns false if one of the user's properties rules out an idempotent producer.
bool allows_idempotence(const KafkaOptions& options) {
    constexpr std::uint64_t kMaxInFlight = 5;
    return waits_for_all_replicas(options) && user_property(options, "retries") != "0" &&
           leading_number(user_property(options, "max.in.flight.requests.per.connection")) <=
               kMaxInFlight;
}

// Reads the settings that pass through to brokers, topics and clients.
Status read_overrides(harness::SettingsReader& reader, KafkaOptions& options) {
    options.broker_overrides = reader.with_prefix("broker.");
    options.topic_overrides = reader.with_prefix("topic.");
    auto metrics_urls = parse_metrics_urls(reader.text("metrics", ""));
    options.name_prefix = reader.text("name_prefix", "bench-");
    options.wait_for_partitions = reader.flag("wait_for_partitions", true);
    auto security = Security::read(reader);
    auto client = read_client_properties(reader);
    if (!client) return std::move(client).error();
    options.client = std::move(*client);
    if (!security) return std::move(security).error();
    options.security = std::move(*security);
    const bool is_external = !options.address.empty() && options.warmed_up.empty();
    if (!metrics_urls) return std::move(metrics_urls).error();
    options.metrics_urls = std::move(*metrics_urls);
    if (!is_external && !options.metrics_urls.empty()) {
        return Error{Errc::kInvalidArgument,
                     "setting metrics: requires the setting address, because the harness measures "
                     "the brokers that it starts directly"};
    }
    if (is_external && (options.security.is_on() || !options.broker_overrides.empty())) {
        return Error{
            Errc::kInvalidArgument,
            "the settings security, tls and broker.* configure brokers that the harness starts; "
            "for the cluster at `address`, set client.security.protocol or client_file"};
    }
    return {};
}

Status select_library(const std::string& library, const Settings& settings, KafkaOptions& options) {
    if (library == "librdkafka") return {};
    if (library != "java") {
        return Error{
            Errc::kInvalidArgument,
            fmt::format("setting client_library: must be librdkafka or java, not \"{}\"", library)};
    }
    auto java = read_java_config(settings, options);
    if (!java) return std::move(java).error();
    options.uses_java = true;
    options.java = std::move(*java);
    return {};
}

// A name alone is a program of this build, beside walrusd.
std::string program_path(const std::string& binary, const std::string& walrusd) {
    std::error_code error;
    // The broker runs in a directory of its own.
    if (binary.find('/') != std::string::npos) return std::filesystem::absolute(binary, error);
    return walrusd.substr(0, walrusd.rfind('/') + 1) + binary;
}

Error not_of_class(Durability durability, const std::string& name, const std::string& value) {
    return Error{Errc::kUnsupported,
                 fmt::format("the topic has {} = \"{}\", which does not match durability class {}; "
                             "the broker overrides or does not support this topic config",
                             name, value, harness::durability_name(durability))};
}

}  // namespace

Result<KafkaOptions> parse_kafka_options(Brand brand, const KafkaParts& parts,
                                         const Settings& settings) {
    harness::SettingsReader reader(settings);
    KafkaOptions options;
    options.address = reader.text("address", "");
    const Status pids = read_pids(reader.text("pid", ""), options.pids);
    const Status size = read_size(reader, options);
    options.replication_from_cluster = !options.address.empty() &&
                                       !settings.contains("replication") &&
                                       !settings.contains("nodes");
    options.start_timeout_ms =
        reader.duration_ns("start_timeout", options.start_timeout_ms * kNsPerMs) / kNsPerMs;
    options.libs = reader.text("libs", parts.libs);
    options.client_socket = reader.text(harness::kClientSocket, "");
    const std::string library = reader.text(harness::kClientLibrary, "librdkafka");
    if (brand == Brand::kKafka) {
        options.heap_initial = reader.text("heap_initial", "1g");
        options.heap = reader.text("heap", "1g");
        options.features = reader.with_prefix("feature.");
    } else if (brand == Brand::kWalrusd) {
        options.binary = program_path(reader.text("binary", parts.walrusd), parts.walrusd);
        options.arguments = split_words(reader.text("arguments", ""));
    }
    reader.duration_ns("warm_up",
                       0);  // The harness warms the brokers up, and this checks the value.
    options.warmed_up = reader.text("warmed_up", "");
    options.admins = reader.text("admins", "");
    options.admin_token_file = reader.text("admin_token_file", "");
    const Status overrides = read_overrides(reader, options);
    options.has_linger = settings.contains("linger_ms");
    options.linger_ms = reader.number("linger_ms", 0);
    options.batch_bytes = reader.bytes("batch_bytes", 1'000'000);
    options.batch_records = reader.number("batch_records", 10'000);
    options.compression = reader.text("compression", "none");
    options.idempotence = reader.flag("idempotence", true);
    options.sync_interval_ms = reader.number("sync_interval_ms", 200);
    options.message_timeout_ms = reader.number("message_timeout_ms", 30'000);
    options.request_timeout_ms = reader.number("request_timeout_ms", 0);
    options.metadata_refresh_ms = reader.number("metadata_refresh_ms", 0);
    WALRUS_RETURN_IF_ERROR(reader.finish());
    WALRUS_RETURN_IF_ERROR(pids);
    WALRUS_RETURN_IF_ERROR(size);
    WALRUS_RETURN_IF_ERROR(overrides);
    if (brand == Brand::kWalrusd && options.address.empty() &&
        settings.contains("sync_interval_ms"))
        options.broker_overrides.try_emplace("sync_interval_ms",
                                             std::to_string(options.sync_interval_ms));
    if (brand == Brand::kOther &&
        (options.security.is_on() || options.racks > 0 || !options.broker_overrides.empty())) {
        return Error{
            Errc::kInvalidArgument,
            "the settings security, tls, racks and broker.* need the driver kafka or walrusd; in a "
            "driver file, configure the brokers with start or config.*, and the client "
            "with client.*"};
    }
    WALRUS_RETURN_IF_ERROR(select_library(library, settings, options));
    if (std::ranges::find(kCompressions, options.compression) == kCompressions.end()) {
        return Error{Errc::kInvalidArgument,
                     fmt::format("setting compression: unknown value \"{}\"{}", options.compression,
                                 harness::did_you_mean(options.compression, kCompressions))};
    }
    if (options.address.empty() && !options.pids.empty()) {
        return Error{Errc::kInvalidArgument,
                     "setting pid: requires the setting address, because it names the processes of "
                     "that cluster"};
    }
    return options;
}

Result<Settings> changed_broker_settings(Brand brand, const Settings& settings,
                                         const Settings& changes) {
    if (!value_of(settings, "address").empty()) return harness::with_changes(settings, changes, {});
    if (brand == Brand::kKafka)
        return harness::with_changes(settings, changes,
                                     {"libs", "heap", "heap_initial", "broker.*"});
    // walrusd takes both spellings of a name, so the change must replace the other one too.
    Settings others = settings;
    std::erase_if(others, [&](const auto& setting) {
        return std::ranges::any_of(changes, [&](const auto& change) {
            return as_flag_name(change.first) == as_flag_name(setting.first);
        });
    });
    return harness::with_changes(std::move(others), changes, {"binary", "arguments", "broker.*"});
}

std::string as_flag_name(std::string setting) {
    std::ranges::replace(setting, '_', '-');
    return setting;
}

std::uint32_t default_replication(Durability durability, std::size_t brokers) {
    if (durability == Durability::kDisk) return 1;
    return static_cast<std::uint32_t>(std::clamp<std::uint64_t>(brokers, 1, kUsualReplication));
}

Settings producer_properties(const KafkaOptions& options) {
    Settings properties = {
        {"bootstrap.servers", options.address},
        {"acks", "all"},
        // A worker's producer can outlive its topic, and must not bring the topic back.
        {"allow.auto.create.topics", "false"},
        {"enable.idempotence",
         options.idempotence && allows_idempotence(options) ? "true" : "false"},
        {"linger.ms", fmt::format("{}", options.linger_ms)},
        {"batch.size", fmt::format("{}", options.batch_bytes)},
        {"batch.num.messages", fmt::format("{}", options.batch_records)},
        {"compression.type", options.compression},
        // Room for the largest window; its default of 100,000 would be a limit of its own.
        {"queue.buffering.max.messages", "2000000"},
        // A dead server must end a repetition, not hang it.
        {"message.timeout.ms", fmt::format("{}", options.message_timeout_ms)},
        // A server that comes back is found again soon; the default waits for up to 10 s.
        {"reconnect.backoff.ms", "50"},
        {"reconnect.backoff.max.ms", "500"},
        {"socket.nagle.disable", "true"},
        {"log_level", "3"}};
    if (options.request_timeout_ms > 0) {
        properties["request.timeout.ms"] = fmt::format("{}", options.request_timeout_ms);
    }
    add_patience(options, properties);
    add_common(options, properties);
    override_with(options.client.producer, properties);
    reconcile_producer_properties(properties);
    return properties;
}

Settings stream_producer_properties(const KafkaOptions& options) {
    Settings properties = producer_properties(options);
    properties.emplace("partitioner", "murmur2_random");
    properties.emplace("queue.buffering.max.kbytes", "32768");
    if (!options.has_linger && user_property(options, "linger.ms").empty()) {
        properties["linger.ms"] = "5";
    }
    return properties;
}

Settings admin_properties(const KafkaOptions& options) {
    Settings properties = {
        {"bootstrap.servers", options.address}, {"client.id", "walrus-client"},
        {"reconnect.backoff.ms", "10"},         {"reconnect.backoff.max.ms", "1000"},
        {"socket.nagle.disable", "true"},       {"log_level", "3"}};
    add_common(options, properties);
    // The admin client is a producer to librdkafka, but must not ask for a producer id.
    properties.erase("enable.idempotence");
    reconcile_producer_properties(properties);
    reconcile_consumer_properties(properties);
    return properties;
}

Settings consumer_properties(const KafkaOptions& options) {
    Settings properties = {{"bootstrap.servers", options.address},
                           {"enable.auto.commit", "false"},
                           {"enable.auto.offset.store", "false"},
                           // librdkafka 2.0 pauses a whole second when its queue is full, which no
                           // queue of a fast reader should ever be.
                           {"queued.min.messages", "10000000"},
                           {"queued.max.messages.kbytes", "1048576"},
                           {"fetch.message.max.bytes", "4194304"},
                           {"fetch.wait.max.ms", "100"},
                           {"reconnect.backoff.ms", "50"},
                           {"reconnect.backoff.max.ms", "500"},
                           {"socket.nagle.disable", "true"},
                           {"log_level", "3"}};
    if (options.transactional) properties["enable.partition.eof"] = "true";
    add_patience(options, properties);
    add_common(options, properties);
    override_with(options.client.consumer, properties);
    properties["enable.auto.commit"] = "false";
    reconcile_consumer_properties(properties);
    return properties;
}

Settings group_consumer_properties(const KafkaOptions& options) {
    Settings properties = consumer_properties(options);
    properties["enable.auto.commit"] = "true";
    properties["auto.commit.interval.ms"] = "1000";
    // After an interrupted run, the group can be deleted only when its members have timed out.
    properties["session.timeout.ms"] = "10000";
    // Members learn of a rebalance from a heartbeat, so this shortens the start of a run.
    properties["heartbeat.interval.ms"] = "500";
    override_with(options.client.common, properties);
    override_with(options.client.consumer, properties);
    reconcile_consumer_properties(properties);
    return properties;
}

Durability class_of_topic(const Settings& live, std::uint32_t replication) {
    const Durability synced = replication > 1 ? Durability::kQuorumDisk : Durability::kDisk;
    if (const auto own = harness::parse_durability(value_of(live, "walrus.durability"))) {
        return *own == Durability::kDisk ? synced : *own;
    }
    const std::string ms = value_of(live, "flush.ms");
    if (value_of(live, "flush.messages") == "1" || ms == "0") return synced;
    return ms.empty() || ms == kNever ? Durability::kProcess : Durability::kOsInterval;
}

Durability class_of_acknowledgements(const KafkaOptions& options, Durability topic_class) {
    if (user_property(options, "acks") == "0") return Durability::kNone;
    const bool lacks_quorum =
        topic_class == Durability::kQuorumDisk && !waits_for_all_replicas(options);
    return lacks_quorum ? Durability::kDisk : topic_class;
}

std::uint64_t ack_quorum(const KafkaOptions& options, const Settings& live) {
    if (user_property(options, "acks") == "0") return 0;
    // Walrus waits for its ack quorum with acks=1 too.
    if (live.contains("walrus.ack.quorum")) return leading_number(live.at("walrus.ack.quorum"));
    return waits_for_all_replicas(options) ? options.replication : 1;
}

Settings topic_config(Brand brand, Durability durability, const KafkaOptions& options) {
    if (brand == Brand::kOther) return options.topic_overrides;
    Settings config;
    // Writes then need a majority, as in walrusd.  Kafka still waits for every in-sync replica.
    if (brand == Brand::kKafka && options.replication > 1) {
        config["min.insync.replicas"] = fmt::format("{}", options.replication / 2 + 1);
    }
    const bool is_cluster = brand == Brand::kWalrusd && options.nodes > 1;
    switch (durability) {
        case Durability::kDisk:
        case Durability::kQuorumDisk:
            // A cluster of walrusd has Kafka's word for it, and tells it by its own.
            if (is_cluster) {
                config["walrus.durability"] = "disk";
            } else {
                config["flush.messages"] = "1";
            }
            break;
        case Durability::kOsInterval:
            config["flush.ms"] = fmt::format("{}", options.sync_interval_ms);
            // By itself, flush.ms would make Walrus sync before every acknowledgement.
            if (brand == Brand::kWalrusd) config["walrus.durability"] = "os-interval";
            break;
        case Durability::kNone:
        case Durability::kProcess:
            // Kafka never syncs unless it is told to; Walrus does.
            if (brand == Brand::kKafka) break;
            config["walrus.durability"] = "process";
            break;
    }
    override_with(options.topic_overrides, config);
    return config;
}

std::string in_short(Brand brand, Durability durability, const KafkaOptions& options,
                     const Settings& producer) {
    std::string text = fmt::format("replication factor {}, acks={}, {}idempotent, linger.ms={}",
                                   options.replication, value_of(producer, "acks"),
                                   value_of(producer, "enable.idempotence") == "true" ? "" : "not ",
                                   value_of(producer, "linger.ms"));
    for (const char* name : {"compression.type", "security.protocol"}) {
        const std::string value = value_of(producer, name);
        if (!value.empty() && value != "none") text += fmt::format(", {}={}", name, value);
    }
    if (options.uses_java) {
        text += fmt::format(", batch.size={}, Java client", value_of(producer, "batch.size"));
    }
    const auto& ignored = (options.uses_java ? options.java : options.client).ignored;
    if (!ignored.empty()) {
        text += fmt::format("; ignored properties: {}", fmt::join(ignored, ", "));
    }
    const bool synced = durability >= Durability::kDisk;
    if (brand == Brand::kKafka) {
        text += synced ? "; flush.messages=1, which syncs every batch (Kafka's documentation "
                         "recommends replication instead)"
                : durability == Durability::kOsInterval
                    ? fmt::format("; flush.ms={}", options.sync_interval_ms)
                    : "; the broker's default flush settings";
    }
    if (options.warmed_up.empty()) return text;
    if (brand == Brand::kKafka) {
        // The values are left out, because they can be passwords.
        const auto changed = std::views::keys(options.broker_overrides);
        text += changed.empty()
                    ? fmt::format("; default thread counts, heap {}, OS default socket buffers",
                                  options.heap)
                    : fmt::format("; heap {}; changed broker settings: {}", options.heap,
                                  fmt::join(changed, ", "));
    }
    return text + "; warm-up: " + options.warmed_up;
}

Status check_topic_config(Brand brand, Durability durability, const Settings& live) {
    // Other brokers may report Kafka's flush settings without using them.
    if (brand == Brand::kOther) return {};
    const std::string messages = value_of(live, "flush.messages");
    const std::string ms = value_of(live, "flush.ms");
    if (durability == Durability::kDisk || durability == Durability::kQuorumDisk) {
        if (brand == Brand::kWalrusd && value_of(live, "walrus.durability") == "disk") return {};
        if (messages != "1") return not_of_class(durability, "flush.messages", messages);
        return {};
    }
    if (durability == Durability::kOsInterval && brand == Brand::kKafka) {
        if (ms.empty() || ms == kNever) return not_of_class(durability, "flush.ms", ms);
        return {};
    }
    if (brand == Brand::kWalrusd) {
        const std::string own = value_of(live, "walrus.durability");
        if (own == (durability == Durability::kOsInterval ? "os-interval" : "process")) return {};
        return not_of_class(durability, "walrus.durability", own);
    }
    if (messages != kNever) return not_of_class(durability, "flush.messages", messages);
    if (ms != kNever) return not_of_class(durability, "flush.ms", ms);
    return {};
}

}  // namespace walrus::compare
