#include "compare/kafka/properties/client_properties.h"

#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <string_view>
#include <utility>

#include "compare/kafka/properties/config_providers.h"
#include "compare/kafka/properties/java_properties.h"
#include "compare/kafka/properties/properties_file.h"
#include "compare/kafka/properties/tls_settings.h"
#include "harness/driver/file_descriptor.h"
#include "harness/driver/secrets.h"
#include "walrus/base/text.h"
#include "walrus/client/oauth_login.h"
#include "walrus/client/rdkafka.h"

namespace walrus::compare {
namespace {

using harness::Settings;

// The harness must control these properties.  A transactional.id or a group.instance.id would also
// fence the application that the file belongs to.
constexpr std::array<std::string_view, 7> kReservedProperties = {
    "auto.offset.reset",    "delivery.report.only.error", "enable.auto.offset.store",
    "enable.partition.eof", "group.instance.id",          "statistics.interval.ms",
    "transactional.id"};

// Returns true if `name` differs by at most two characters from a property that tunes a client.
bool is_misspelled_property(const std::string& name) {
    std::vector<std::string> known = {"acks",
                                      "buffer.memory",
                                      "compression.type",
                                      "delivery.timeout.ms",
                                      "fetch.max.wait.ms",
                                      "linger.ms",
                                      "max.partition.fetch.bytes",
                                      "max.request.size",
                                      "request.timeout.ms",
                                      "retries"};
    const client::RdConf conf(rd_kafka_conf_new());
    std::size_t count = 0;
    const char** names_and_values = rd_kafka_conf_dump(conf.get(), &count);
    for (std::size_t i = 0; i < count; i += 2) known.emplace_back(names_and_values[i]);
    rd_kafka_conf_dump_free(names_and_values, count);
    return std::ranges::any_of(
        known, [&](const std::string& other) { return edit_distance(name, other) <= 2; });
}

// Returns true if a file may have this property although librdkafka does not know it.  The Java
// client passes unknown properties to serializers and other plugins, so no list can be complete.
bool may_ignore_unknown(const std::string& name, const Settings& properties) {
    if (name.starts_with("sasl.oauthbearer."))
        return property_value(properties, "sasl.mechanism") != "OAUTHBEARER";
    // These are for a broker, or for the embedded clients of Kafka Connect and Kafka Streams.  A
    // file that secures only those clients must not lead to a connection in plaintext.
    if (name == "ssl.client.auth") return true;
    for (const char* prefix : {"producer.", "consumer.", "admin.", "listener.name."}) {
        if (name.starts_with(prefix))
            return properties.contains("security.protocol") ||
                   name.find("security.protocol") == name.npos;
    }
    const std::string lower = lower_case_property(name);
    for (const char* part : {"ssl.", "tls.", "sasl.", "security.", "keystore", "truststore"}) {
        if (lower.find(part) != lower.npos) return false;
    }
    // Reports list the name, so it must not be a stray line of a key in Base64.
    return (name == lower || name.find('.') != name.npos) && !is_misspelled_property(lower);
}

struct PropertySource {
    std::string name;
    bool is_file = false;
};

// Fails if librdkafka rejects a property.  Moves a file's unknown properties to `ignored`.
Status check_properties(Settings& properties, const PropertySource& source,
                        std::vector<std::string>& ignored) {
    Settings native = properties;
    if (const auto tls = take_tls_settings(native); !tls) {
        return Error{Errc::kInvalidArgument, source.name + ": " + tls.error().message};
    }
    const client::RdConf conf(rd_kafka_conf_new());
    for (const auto& [name, value] : native) {
        if (client::is_oauth_property(name)) continue;
        std::array<char, 512> reason{};
        const auto result = rd_kafka_conf_set(conf.get(), name.c_str(), value.c_str(),
                                              reason.data(), reason.size());
        if (result == RD_KAFKA_CONF_OK) continue;
        if (result == RD_KAFKA_CONF_UNKNOWN && source.is_file && may_ignore_unknown(name, native)) {
            ignored.push_back(name);
            properties.erase(name);
            continue;
        }
        return Error{Errc::kInvalidArgument,
                     fmt::format("{}: librdkafka {} rejects the property {}: {}", source.name,
                                 rd_kafka_version_str(), name, reason.data())};
    }
    return {};
}

// Translates `given` and adds it to `target`, which is a member of `all`.
Status add_properties(Settings given, const PropertySource& source, Settings& target,
                      ClientProperties& all) {
    auto translated = to_librdkafka(std::move(given), all.ignored);
    if (!translated) {
        return Error{Errc::kInvalidArgument, source.name + ": " + translated.error().message};
    }
    translated->erase("bootstrap.servers");  // The setting `address` names the cluster.
    if (auto group = translated->extract("group.id"); !group.empty()) {
        all.group_prefix = group.mapped() + "-";
    }
    for (const std::string_view name : kReservedProperties) {
        const auto removed = translated->extract(std::string(name));
        if (!removed.empty() && removed.mapped() != "earliest") all.ignored.emplace_back(name);
    }
    WALRUS_RETURN_IF_ERROR(check_properties(*translated, source, all.ignored));
    for (auto& [name, value] : *translated) {
        if (value.find("PRIVATE KEY") != std::string::npos) all.secret.push_back(name);
        target[name] = std::move(value);
    }
    return {};
}

// Resolves the variables of config providers in `given`, and adds it to the common properties.
Status add_common_properties(Settings given, const PropertySource& source, ClientProperties& all) {
    const auto provided = resolve_config_providers(given);
    if (!provided)
        return Error{Errc::kInvalidArgument, source.name + ": " + provided.error().message};
    for (const ProvidedValue& each : *provided)
        all.secret.push_back(librdkafka_name(each.property));
    const Status added = add_properties(std::move(given), source, all.common, all);
    if (added) return {};
    Error error = added.error();
    for (const ProvidedValue& each : *provided) {
        if (each.value.empty()) continue;
        for (std::size_t at = 0; (at = error.message.find(each.value, at)) != std::string::npos;
             at += harness::kMaskedSecret.size()) {
            error.message.replace(at, each.value.size(), harness::kMaskedSecret);
        }
    }
    return error;
}

// Lets the file and the settings complete each other.  For example, a key store in the file may
// have its password on the command line.
void share_related_properties(Settings& file, Settings& settings) {
    for (const auto& [name, value] : Settings(settings)) {
        const bool is_store = name.starts_with("ssl.keystore.") ||
                              name.starts_with("ssl.truststore.") || name == "ssl.key.password";
        if (!is_store && !name.starts_with("config.providers")) continue;
        file[name] = value;
        settings.erase(name);
    }
    for (const auto& [name, value] : file) {
        if (name.starts_with("config.providers")) settings[name] = value;
    }
}

}  // namespace

void ClientProperties::mask_in(Settings& config) const {
    for (const std::string& name : secret) {
        for (const char* prefix : {"producer.", "consumer."}) {
            if (config.contains(prefix + name)) config[prefix + name] = harness::kMaskedSecret;
        }
    }
}

Result<ClientProperties> read_client_properties(harness::SettingsReader& reader) {
    const std::string path = reader.text("client_file", "");
    Settings common = reader.with_prefix("client.");
    Settings producer = reader.with_prefix("producer.");
    Settings consumer = reader.with_prefix("consumer.");
    ClientProperties all;
    if (!path.empty()) {
        const auto text = harness::read_whole_file(path);
        if (!text) return Error{Errc::kInvalidArgument, text.error().message};
        auto from_file = parse_properties(*text, path);
        if (!from_file) return std::move(from_file).error();
        share_related_properties(*from_file, common);
        WALRUS_RETURN_IF_ERROR(
            add_common_properties(std::move(*from_file), {.name = path, .is_file = true}, all));
    }
    WALRUS_RETURN_IF_ERROR(add_common_properties(std::move(common), {"client properties"}, all));
    WALRUS_RETURN_IF_ERROR(
        add_properties(std::move(producer), {"producer properties"}, all.producer, all));
    WALRUS_RETURN_IF_ERROR(
        add_properties(std::move(consumer), {"consumer properties"}, all.consumer, all));
    return all;
}

}  // namespace walrus::compare
