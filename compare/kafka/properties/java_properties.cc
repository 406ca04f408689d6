#include "compare/kafka/properties/java_properties.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <array>
#include <cctype>
#include <optional>
#include <utility>

#include "compare/kafka/properties/properties_file.h"
#include "compare/kafka/properties/property_limits.h"
#include "compare/kafka/properties/tls_settings.h"
#include "harness/driver/file_descriptor.h"
#include "walrus/base/text.h"
#include "walrus/net/tls/key_store.h"

namespace walrus::compare {
namespace {

using harness::Settings;
using NamePair = std::pair<std::string_view, std::string_view>;

constexpr std::array<NamePair, 8> kJavaNames = {{
    {"fetch.max.wait.ms", "fetch.wait.max.ms"},
    {"max.request.size", "message.max.bytes"},
    {"receive.buffer.bytes", "socket.receive.buffer.bytes"},
    {"sasl.oauthbearer.client.credentials.client.id", "sasl.oauthbearer.client.id"},
    {"sasl.oauthbearer.client.credentials.client.secret", "sasl.oauthbearer.client.secret"},
    {"send.buffer.bytes", "socket.send.buffer.bytes"},
    {"ssl.keystore.certificate.chain", "ssl.certificate.pem"},
    {"ssl.keystore.key", "ssl.key.pem"},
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
constexpr auto kJavaPrefixesWithoutEquivalent = std::to_array<std::string_view>({
    "apicurio.",
    "auto.include.jmx.reporter",
    "auto.register.schemas",
    "basic.auth.",
    "bearer.auth.",
    "bootstrap.controllers",
    "bootstrap.resolve.",
    "client.dns.lookup",
    "compression.gzip.",
    "compression.lz4.",
    "compression.zstd.",
    "config.providers",
    "confluent.",
    "default.api.timeout.ms",
    "enable.metrics.push",
    "exclude.internal.topics",
    "group.remote.assignor",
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
    "sasl.kerberos.ticket.",
    "sasl.login.",
    "sasl.oauthbearer.header.urlencode",
    "schema.registry.",
    "share.",
    "socket.connection.setup.timeout.max.ms",
    "specific.avro.",
    "ssl.keymanager.",
    "ssl.keystore.type",
    "ssl.trustmanager.",
    "ssl.truststore.type",
    "use.latest.",
    "value.deserializer",
    "value.serializer",
});

bool has_no_equivalent(std::string_view name) {
    return std::ranges::any_of(kJavaPrefixesWithoutEquivalent,
                               [&](std::string_view prefix) { return name.starts_with(prefix); });
}

// Fails if a property replaces Java's implementation of TLS or SASL, because that cannot take
// effect.
Status reject_security_plugins(const Settings& properties) {
    for (const char* name :
         {"sasl.client.callback.handler.class", "sasl.login.callback.handler.class",
          "sasl.login.class", "security.providers", "ssl.engine.factory.class", "ssl.provider",
          "ssl.secure.random.implementation", "ssl.keymanager.algorithm",
          "ssl.trustmanager.algorithm", "ssl.keystore.type", "ssl.truststore.type"}) {
        constexpr auto kBuiltIn = std::to_array<std::string_view>(
            {"", "sunjsse", "sha1prng", "nativeprng", "drbg", "sunx509", "newsunx509", "ibmx509",
             "x509", "pkix", "jks", "jceks", "pkcs12", "pem"});
        const std::string value = property_value(properties, name);
        if (value.starts_with("org.apache.kafka.") ||
            std::ranges::count(kBuiltIn, lower_case_property(value)) > 0)
            continue;
        return Error{Errc::kInvalidArgument,
                     fmt::format("{}={} needs a Java plugin, which librdkafka cannot run; remove "
                                 "the property if the cluster does not need it",
                                 name, value)};
    }
    return {};
}

void translate_oauth_login(const Settings& options, Settings& properties) {
    constexpr std::string_view kExtension = "extension_";
    std::vector<std::string> extensions;
    for (const auto& [name, value] : options) {
        if (name == "clientId") properties.try_emplace("sasl.oauthbearer.client.id", value);
        if (name == "clientSecret") properties.try_emplace("sasl.oauthbearer.client.secret", value);
        if (name == "scope") properties.try_emplace("sasl.oauthbearer.scope", value);
        if (name == "ssl.truststore.location") properties.try_emplace("https.ca.location", value);
        if (name.starts_with(kExtension))
            extensions.push_back(fmt::format("{}={}", name.substr(kExtension.size()), value));
    }
    if (!extensions.empty())
        properties["sasl.oauthbearer.extensions"] = fmt::format("{}", fmt::join(extensions, ","));
}

Status translate_login(Settings& properties) {
    const auto entry = take_property(properties, "sasl.jaas.config");
    if (!entry) return {};
    Settings options;
    for (const auto& [name, value] : protocol::jaas_options(*entry)) options[name] = value;
    if (entry->find("OAuthBearerLoginModule") != std::string::npos &&
        properties.contains("sasl.oauthbearer.token.endpoint.url")) {
        translate_oauth_login(options, properties);
        return {};
    }
    if (!options.contains("username") || !options.contains("password")) {
        return Error{Errc::kInvalidArgument,
                     "sasl.jaas.config: only a login module with a username and a password (PLAIN "
                     "or SCRAM), or OAuth with sasl.oauthbearer.token.endpoint.url, can be "
                     "translated; for Kerberos, set librdkafka's sasl.kerberos.* properties"};
    }
    if (lower_case_property(options["tokenauth"]) == "true") {
        return Error{Errc::kInvalidArgument,
                     "sasl.jaas.config: librdkafka does not support delegation tokens (tokenauth); "
                     "use a SCRAM user"};
    }
    properties["sasl.username"] = options["username"];
    properties["sasl.password"] = options["password"];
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

Status translate_truststore(Settings& properties) {
    const auto path = take_property(properties, "ssl.truststore.location");
    const auto password = take_property(properties, "ssl.truststore.password");
    const auto text = take_property(properties, "ssl.truststore.certificates");
    if (!path && !text) return {};
    const Result<std::string> content =
        path ? harness::read_whole_file(*path) : with_pem_line_breaks(*text);
    const auto trusted =
        content ? net::trusted_certificates(*content, password.value_or("")) : content.error();
    if (!trusted) {
        return Error{Errc::kInvalidArgument, fmt::format("{}: {}",
                                                         path ? "ssl.truststore.location " + *path
                                                              : "ssl.truststore.certificates",
                                                         trusted.error().message)};
    }
    properties["ssl.ca.pem"] = trusted->pem;
    if (!trusted->are_all_roots) properties[kPartialChainProperty] = "true";
    return {};
}

// Converts the key store to PEM.  librdkafka's own reader of PKCS #12 drops intermediate CAs.
Status translate_keystore(Settings& properties, std::vector<std::string>& ignored) {
    const auto path = take_property(properties, "ssl.keystore.location");
    const std::string password = take_property(properties, "ssl.keystore.password").value_or("");
    if (!path) return {};
    const auto content = harness::read_whole_file(*path);
    if (content && net::store_format(*content) == net::StoreFormat::kPem) {
        properties["ssl.certificate.location"] = *path;
        properties["ssl.key.location"] = *path;
        return {};
    }
    const std::string key_password =
        take_property(properties, "ssl.key.password").value_or(password);
    const auto identity =
        content ? net::client_identity(*content, password, key_password) : content.error();
    if (!identity) {
        return Error{Errc::kInvalidArgument,
                     fmt::format("ssl.keystore.location {}: {}", *path, identity.error().message)};
    }
    if (identity->key_pem.empty()) {
        ignored.emplace_back("ssl.keystore.location (it has no private key)");
        return {};
    }
    properties["ssl.key.pem"] = identity->key_pem;
    properties["ssl.certificate.pem"] = identity->chain_pem;
    return {};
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
    if (name == "ssl.endpoint.identification.algorithm" && value.empty()) value = "none";
    if (name.ends_with(".buffer.bytes") && value == "-1") value = "0";  // The system's default.
    if (name == "partition.assignment.strategy") value = assignor_names(value);
    if (name == "connections.max.idle.ms" && value.starts_with('-')) value = "0";  // No limit.
    if (name == "acks" || name.starts_with("enable.")) value = lower_case_property(value);
    // The headers of a traditional encrypted key have spaces that must stay.
    if (name.ends_with(".pem") && value.find("Proc-Type:") == std::string::npos) {
        value = with_pem_line_breaks(value);
    }
}

}  // namespace

bool is_java_only_property(std::string_view name) {
    return name == "sasl.jaas.config" || name == "buffer.memory" || name == "ssl.protocol" ||
           name == "ssl.enabled.protocols" || name.starts_with("ssl.truststore.") ||
           has_no_equivalent(name) || std::ranges::count(kJavaNames, name, &NamePair::first) > 0;
}

std::string librdkafka_name(std::string_view name) {
    if (name == "sasl.jaas.config") return "sasl.username";
    const auto rename = [&](const NamePair& names) {
        if (name == names.first) name = names.second;
    };
    std::ranges::for_each(kJavaNames, rename);
    std::ranges::for_each(kLibrdkafkaAliases, rename);
    return std::string(name);
}

Result<Settings> to_librdkafka(Settings properties, std::vector<std::string>& ignored) {
    // Templates leave unused security properties empty.  Only one empty value has a meaning.
    std::erase_if(properties, [](const auto& each) {
        return each.second.empty() && each.first != "ssl.endpoint.identification.algorithm" &&
               (each.first.starts_with("ssl.") || each.first == "sasl.jaas.config");
    });
    WALRUS_RETURN_IF_ERROR(reject_security_plugins(properties));
    for (const char* name : {"security.providers", "ssl.engine.factory.class", "ssl.provider",
                             "ssl.secure.random.implementation"}) {
        if (take_property(properties, name)) ignored.emplace_back(name);
    }
    // The harness's consumers always use the classic group protocol.
    if (lower_case_property(take_property(properties, "group.protocol").value_or("classic")) !=
        "classic") {
        ignored.emplace_back("group.protocol");
    }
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
    WALRUS_RETURN_IF_ERROR(translate_keystore(properties, ignored));
    // The formats of both stores are detected from their content.
    properties.erase("ssl.keystore.type");
    properties.erase("ssl.truststore.type");
    Settings translated;
    for (auto& [name, value] : properties) {
        translate_value(name, value);
        const bool is_custom_assignor =
            name == "partition.assignment.strategy" && value.find('.') != std::string::npos;
        if (has_no_equivalent(name) || is_custom_assignor) {
            ignored.push_back(name);
            continue;
        }
        translated[name] = value;
    }
    clamp_properties(translated);
    return translated;
}

}  // namespace walrus::compare
