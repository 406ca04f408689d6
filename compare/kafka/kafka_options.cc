#include "compare/kafka/kafka_options.h"

#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <charconv>
#include <string_view>

#include "harness/driver/settings.h"
#include "walrus/base/text.h"

namespace walrus::compare {
namespace {

using harness::Durability;
using harness::Settings;

constexpr std::uint64_t kMostNodes = 9;
constexpr std::uint64_t kUsualReplication = 3;
constexpr std::uint64_t kNsPerMs = 1'000'000;
constexpr std::uint64_t kWarmUpNs = 30'000'000'000;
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

// A name alone is a program of this build, beside walrusd.
std::string program_path(const std::string& binary, const std::string& walrusd) {
    if (binary.find('/') != std::string::npos) return binary;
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
    if (brand == Brand::kKafka) {
        options.libs = reader.text("libs", parts.libs);
        options.heap_initial = reader.text("heap_initial", "1g");
        options.heap = reader.text("heap", "1g");
    } else {
        options.binary = program_path(reader.text("binary", parts.walrusd), parts.walrusd);
        options.arguments = split_words(reader.text("arguments", ""));
    }
    options.warm_up_ns = reader.duration_ns("warm_up", kWarmUpNs);
    options.warmed_up = reader.text("warmed_up", "");
    options.admins = reader.text("admins", "");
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

std::uint32_t default_replication(Durability durability, std::size_t brokers) {
    if (durability == Durability::kDisk) return 1;
    return static_cast<std::uint32_t>(std::clamp<std::uint64_t>(brokers, 1, kUsualReplication));
}

Settings producer_properties(const KafkaOptions& options) {
    Settings properties = {
        {"bootstrap.servers", options.address},
        {"acks", "all"},
        {"enable.idempotence", options.idempotence ? "true" : "false"},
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
    return properties;
}

Settings topic_config(Brand brand, Durability durability, const KafkaOptions& options) {
    Settings config;
    // As many as walrusd waits for.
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
            break;
        case Durability::kNone:
        case Durability::kProcess:
            // Kafka never syncs unless it is told to; Walrus does.
            if (brand == Brand::kKafka) break;
            config["walrus.durability"] = harness::durability_name(durability);
            break;
    }
    return config;
}

std::string in_short(Brand brand, Durability durability, const KafkaOptions& options) {
    std::string text =
        fmt::format("replication factor {}, acks=all, {}idempotent, linger.ms={}",
                    options.replication, options.idempotence ? "" : "not ", options.linger_ms);
    if (options.compression != "none") text += ", compression.type=" + options.compression;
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
        text += fmt::format("; default thread counts, heap {}, OS default socket buffers",
                            options.heap);
    }
    return text + "; warm-up: " + options.warmed_up;
}

Status check_topic_config(Brand brand, Durability durability, const Settings& live) {
    const std::string messages = value_of(live, "flush.messages");
    const std::string ms = value_of(live, "flush.ms");
    if (durability == Durability::kDisk || durability == Durability::kQuorumDisk) {
        if (brand == Brand::kWalrusd && value_of(live, "walrus.durability") == "disk") return {};
        if (messages != "1") return not_of_class(durability, "flush.messages", messages);
        return {};
    }
    if (durability == Durability::kOsInterval) {
        if (ms.empty() || ms == kNever) return not_of_class(durability, "flush.ms", ms);
        return {};
    }
    if (brand == Brand::kWalrusd) {
        const std::string own = value_of(live, "walrus.durability");
        if (own == harness::durability_name(durability)) return {};
        return not_of_class(durability, "walrus.durability", own);
    }
    if (messages != kNever) return not_of_class(durability, "flush.messages", messages);
    if (ms != kNever) return not_of_class(durability, "flush.ms", ms);
    return {};
}

}  // namespace walrus::compare
