#include "compare/kafka/properties/java_properties.h"

#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <cctype>
#include <optional>
#include <utility>

#include "compare/kafka/properties/truststore.h"
#include "harness/driver/file_descriptor.h"
#include "walrus/base/text.h"

namespace walrus::compare {
namespace {

using harness::Settings;
using NamePair = std::pair<std::string_view, std::string_view>;

constexpr std::array<NamePair, 7> kJavaNames = {{
    {"fetch.max.wait.ms", "fetch.wait.max.ms"},
    {"max.request.size", "message.max.bytes"},
    {"receive.buffer.bytes", "socket.receive.buffer.bytes"},
    {"send.buffer.bytes", "socket.send.buffer.bytes"},
    {"ssl.keystore.certificate.chain", "ssl.certificate.pem"},
    {"ssl.keystore.key", "ssl.key.pem"},
    {"ssl.truststore.certificates", "ssl.ca.pem"},
}};

constexpr std::array<NamePair, 9> kLibrdkafkaAliases = {{
    {"compression.codec", "compression.type"},
    {"delivery.timeout.ms", "message.timeout.ms"},
    {"max.in.flight", "max.in.flight.requests.per.connection"},
    {"max.partition.fetch.bytes", "fetch.message.max.bytes"},
    {"message.send.max.retries", "retries"},
    {"metadata.broker.list", "bootstrap.servers"},
    {"queue.buffering.max.ms", "linger.ms"},
    {"request.required.acks", "acks"},
    {"sasl.mechanisms", "sasl.mechanism"},
}};

// Prefixes of the Java properties that have no equivalent in librdkafka.
constexpr std::array<std::string_view, 33> kJavaPrefixesWithoutEquivalent = {
    "auto.include.jmx.reporter",
    "basic.auth.",
    "client.dns.lookup",
    "compression.gzip.",
    "compression.lz4.",
    "compression.zstd.",
    "config.providers",
    "default.api.timeout.ms",
    "enable.metrics.push",
    "exclude.internal.topics",
    "interceptor.classes",
    "key.deserializer",
    "key.serializer",
    "max.block.ms",
    "max.poll.records",
    "metadata.max.idle.ms",
    "metadata.recovery.",
    "metric.",
    "metrics.",
    "partitioner.",
    "retry.backoff.max.ms",
    "sasl.client.callback.",
    "sasl.login.",
    "schema.registry.",
    "socket.connection.setup.timeout.max.ms",
    "ssl.enabled.protocols",
    "ssl.keymanager.",
    "ssl.keystore.type",
    "ssl.protocol",
    "ssl.trustmanager.",
    "ssl.truststore.type",
    "value.deserializer",
    "value.serializer"};

bool has_no_equivalent(std::string_view name) {
    return std::ranges::any_of(kJavaPrefixesWithoutEquivalent,
                               [&](std::string_view prefix) { return name.starts_with(prefix); });
}

std::optional<std::string> take_property(Settings& properties, std::string_view name) {
    auto node = properties.extract(std::string(name));
    if (node.empty()) return std::nullopt;
    return std::move(node.mapped());
}

// Returns the options of a JAAS entry: LoginModule required name="value" name='value';
Settings jaas_options(std::string_view entry) {
    constexpr std::string_view kSpace = " \t\r\n";
    Settings options;
    for (std::size_t equals = entry.find('='); equals != std::string_view::npos;
         equals = entry.find('=')) {
        std::string_view name = entry.substr(0, equals);
        name = name.substr(0, name.find_last_not_of(kSpace) + 1);
        name.remove_prefix(name.find_last_of(kSpace) + 1);
        entry.remove_prefix(std::min(entry.size(), entry.find_first_not_of(kSpace, equals + 1)));
        const bool is_quoted = entry.starts_with('"') || entry.starts_with('\'');
        const std::string_view ends = is_quoted ? entry.substr(0, 1) : " \t\r\n;";
        std::string& value = options[std::string(name)];
        std::size_t at = is_quoted ? 1 : 0;
        for (; at < entry.size() && ends.find(entry[at]) == std::string_view::npos; ++at) {
            if (entry[at] == '\\' && at + 1 < entry.size()) ++at;
            value += entry[at];
        }
        entry.remove_prefix(std::min(entry.size(), at + 1));
    }
    return options;
}

Status translate_login(Settings& properties) {
    const auto entry = take_property(properties, "sasl.jaas.config");
    if (!entry) return {};
    Settings options = jaas_options(*entry);
    if (!options.contains("username") || !options.contains("password")) {
        return Error{Errc::kInvalidArgument,
                     "sasl.jaas.config: only a login module with a username and a password (PLAIN "
                     "or SCRAM) can be translated; for other mechanisms, set librdkafka's "
                     "sasl.kerberos.* or sasl.oauthbearer.* properties"};
    }
    properties["sasl.username"] = options["username"];
    properties["sasl.password"] = options["password"];
    return {};
}

Status translate_truststore(Settings& properties) {
    const auto path = take_property(properties, "ssl.truststore.location");
    const auto password = take_property(properties, "ssl.truststore.password");
    if (!path) return {};
    const auto content = harness::read_whole_file(*path);
    const auto pem = content ? trusted_certificates(*content, password.value_or("")) : content;
    if (!pem) {
        return Error{Errc::kInvalidArgument,
                     fmt::format("ssl.truststore.location {}: {}", *path, pem.error().message)};
    }
    properties["ssl.ca.pem"] = *pem;
    return {};
}

// librdkafka reads a PKCS #12 key store itself, under the same property names.
Status translate_keystore(Settings& properties) {
    const auto found = properties.find("ssl.keystore.location");
    if (found == properties.end()) return {};
    const std::string path = found->second;
    const auto content = harness::read_whole_file(path);
    if (!content) {
        return Error{Errc::kInvalidArgument, "ssl.keystore.location: " + content.error().message};
    }
    if (store_format(*content) == StoreFormat::kJks) {
        return Error{Errc::kInvalidArgument,
                     fmt::format("ssl.keystore.location {0}: a JKS key store is not supported; "
                                 "convert it with 'keytool -importkeystore -srckeystore {0} "
                                 "-destkeystore client.p12 -deststoretype PKCS12'",
                                 path)};
    }
    if (store_format(*content) == StoreFormat::kPem) {
        properties.erase(found);
        properties.erase("ssl.keystore.password");
        properties["ssl.certificate.location"] = path;
        properties["ssl.key.location"] = path;
    }
    return {};
}

// Java writes PEM text on one line, and OpenSSL needs its line breaks.
std::string with_pem_line_breaks(std::string_view text) {
    constexpr std::string_view kDashes = "-----";
    std::string pem;
    for (bool is_marker = false; !text.empty(); is_marker = !is_marker) {
        const std::size_t end = std::min(text.size(), text.find(kDashes));
        const std::string part(text.substr(0, end));
        text.remove_prefix(std::min(text.size(), end + kDashes.size()));
        if (is_marker) {
            pem += fmt::format("{0}{1}{0}\n", kDashes, part);
            continue;
        }
        for (const std::string& word : split_words(part)) pem += word + "\n";
    }
    return pem;
}

std::string assignor_names(const std::string& classes) {
    std::vector<std::string_view> names;
    if (classes.find("RangeAssignor") != std::string::npos) names.emplace_back("range");
    if (classes.find("RoundRobinAssignor") != std::string::npos) names.emplace_back("roundrobin");
    // librdkafka cannot mix eager and cooperative assignors.
    if (names.empty() && classes.find("StickyAssignor") != std::string::npos) {
        names.emplace_back("cooperative-sticky");
    }
    return names.empty() ? classes : fmt::format("{}", fmt::join(names, ","));
}

void translate_value(const std::string& name, std::string& value) {
    constexpr std::uint64_t kMaxRequestTimeoutMs = 900'000;
    if (name == "ssl.endpoint.identification.algorithm" && value.empty()) value = "none";
    if (name.ends_with(".buffer.bytes") && value == "-1") value = "0";  // The system's default.
    if (name == "partition.assignment.strategy") value = assignor_names(value);
    if (name == "request.timeout.ms" && leading_number(value) > kMaxRequestTimeoutMs) {
        value = std::to_string(kMaxRequestTimeoutMs);
    }
    if (name.ends_with(".pem") && value.find('\n') == std::string::npos) {
        value = with_pem_line_breaks(value);
    }
}

}  // namespace

bool is_java_only_property(std::string_view name) {
    return name == "sasl.jaas.config" || name == "buffer.memory" ||
           name.starts_with("ssl.truststore.") || has_no_equivalent(name) ||
           std::ranges::count(kJavaNames, name, &NamePair::first) > 0;
}

Result<Settings> to_librdkafka(Settings properties, std::vector<std::string>& ignored) {
    const auto rename = [&](const NamePair& names) {
        auto value = take_property(properties, names.first);
        if (value) properties[std::string(names.second)] = std::move(*value);
    };
    std::ranges::for_each(kJavaNames, rename);
    std::ranges::for_each(kLibrdkafkaAliases, rename);
    if (const auto bytes = take_property(properties, "buffer.memory")) {
        properties["queue.buffering.max.kbytes"] = std::to_string(leading_number(*bytes) / 1024);
    }
    WALRUS_RETURN_IF_ERROR(translate_login(properties));
    WALRUS_RETURN_IF_ERROR(translate_truststore(properties));
    WALRUS_RETURN_IF_ERROR(translate_keystore(properties));
    // The formats of both stores are detected from their content.
    properties.erase("ssl.keystore.type");
    properties.erase("ssl.truststore.type");
    Settings translated;
    for (auto& [name, value] : properties) {
        if (has_no_equivalent(name)) {
            ignored.push_back(name);
            continue;
        }
        translate_value(name, value);
        translated[name] = value;
    }
    return translated;
}

}  // namespace walrus::compare
