#include "compare/kafka/java/java_config.h"

#include <algorithm>
#include <array>
#include <string_view>

#include "compare/kafka/properties/properties_file.h"
#include "harness/driver/file_descriptor.h"

namespace walrus::compare {
namespace {

using harness::Settings;

// Returns true if the Java client applies this property, which has no effect on librdkafka.  The
// other such properties are controlled by the harness, or belong to a class of the user's
// application, such as a serializer.
bool only_java_applies(std::string_view name) {
    constexpr auto kPrefixes = std::to_array<std::string_view>(
        {"client.dns.lookup", "compression.", "config.providers", "default.api.timeout.ms",
         "enable.metrics.push", "group.protocol", "group.remote.assignor", "max.block.ms",
         "max.poll.records", "metadata.", "partitioner.adaptive.", "partitioner.availability.",
         "partitioner.ignore.keys", "retry.backoff.max.ms", "sasl.", "socket.connection.", "ssl."});
    return std::ranges::any_of(kPrefixes, [&](auto prefix) { return name.starts_with(prefix); });
}

void add_java_properties(const Settings& given, const KafkaOptions& options, Settings& target,
                         ClientProperties& all) {
    for (const auto& [name, value] : given) {
        if (std::ranges::count(options.client.ignored, name) > 0 && !only_java_applies(name)) {
            all.ignored.push_back(name);
        } else if (name != "bootstrap.servers" && name != "group.id") {
            target[name] = value;
        }
    }
}

// Returns the user's properties for one kind of client, completed with the common defaults.
Settings with_common_java_config(Settings config, const KafkaOptions& options) {
    config.insert(options.java.common.begin(), options.java.common.end());
    // The socket buffers have the system's sizes, as in librdkafka.
    config.insert({{"bootstrap.servers", options.address},
                   {"send.buffer.bytes", "-1"},
                   {"receive.buffer.bytes", "-1"}});
    config.merge(options.security.java_properties());
    return config;
}

}  // namespace

Result<ClientProperties> read_java_config(const Settings& settings, const KafkaOptions& options) {
    if (settings.contains("batch_records")) {
        return Error{Errc::kInvalidArgument,
                     "setting batch_records: the Java client limits a batch only by its size; set "
                     "batch_bytes instead"};
    }
    ClientProperties all;
    harness::SettingsReader reader(settings);
    if (const std::string path = reader.text("client_file", ""); !path.empty()) {
        const auto text = harness::read_whole_file(path);
        if (!text) return text.error();
        const auto from_file = parse_properties(*text, path);
        if (!from_file) return from_file.error();
        add_java_properties(*from_file, options, all.common, all);
    }
    add_java_properties(reader.with_prefix("client."), options, all.common, all);
    add_java_properties(reader.with_prefix("producer."), options, all.producer, all);
    add_java_properties(reader.with_prefix("consumer."), options, all.consumer, all);
    // Without these settings, the Java client keeps its own defaults.
    const auto pass_on = [&](const char* setting, std::uint64_t value, const char* property,
                             Settings& target) {
        if (!settings.contains(setting) || all.common.contains(property)) return;
        target.emplace(property, std::to_string(value));
    };
    pass_on("linger_ms", options.linger_ms, "linger.ms", all.producer);
    pass_on("batch_bytes", options.batch_bytes, "batch.size", all.producer);
    pass_on("message_timeout_ms", options.message_timeout_ms, "delivery.timeout.ms", all.producer);
    pass_on("request_timeout_ms", options.request_timeout_ms, "request.timeout.ms", all.common);
    pass_on("metadata_refresh_ms", options.metadata_refresh_ms, "metadata.max.age.ms", all.common);
    return all;
}

Settings java_producer_config(const KafkaOptions& options) {
    Settings config = with_common_java_config(options.java.producer, options);
    config.insert({{"acks", "all"},
                   {"batch.size", "16384"},
                   {"compression.type", options.compression},
                   {"enable.idempotence", producer_properties(options).at("enable.idempotence")},
                   {"linger.ms", "5"}});
    return config;
}

Settings java_consumer_config(const KafkaOptions& options) {
    Settings config = with_common_java_config(options.java.consumer, options);
    config.insert({{"allow.auto.create.topics", "false"}, {"auto.commit.interval.ms", "1000"}});
    // These are the values of group_consumer_properties().  With KIP-848, the broker sets them.
    if (!config.contains("group.protocol") || config["group.protocol"] == "classic") {
        config.insert({{"session.timeout.ms", "10000"}, {"heartbeat.interval.ms", "500"}});
    }
    return config;
}

}  // namespace walrus::compare
