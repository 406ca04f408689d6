#include "walrus/node/properties/sources.h"

#include <fmt/format.h>
#include <fmt/ranges.h>
#include <netdb.h>
#include <unistd.h>

#include <algorithm>
#include <array>

#include "walrus/env/posix_env.h"
#include "walrus/env/whole_file.h"
#include "walrus/node/memory/ring_size.h"
#include "walrus/node/properties/bitnami.h"
#include "walrus/node/properties/membership.h"
#include "walrus/node/properties/property_table.h"
#include "walrus/node/properties/security.h"

namespace walrus::node::properties {
namespace {

constexpr const char* kVariablesMarker = "kafka-variables";

struct FileContent {
    std::vector<Given> settings = {};
    std::optional<PropertyMap> properties = {};
};

// A valid file of Walrus's settings is that, whatever its name.
Result<FileContent> read_either_format(const std::string& path, const Host& host) {
    if (path.empty()) return FileContent{};
    const auto text = host.read(path);
    if (!text) return text.error();
    auto settings = parse_config_file(path, *text);
    if (settings) return FileContent{.settings = *std::move(settings)};
    auto properties = parse_property_file(path, *text);
    const bool has_listeners =
        properties && (properties->contains("listeners") || properties->contains("log.dirs"));
    if (path.ends_with(".toml") || !(path.ends_with(".properties") || has_listeners))
        return settings.error();
    if (!properties) return properties.error();
    return FileContent{.properties = *std::move(properties)};
}

// Returns the properties that are mounted where Kafka's images look for them.
Result<PropertyMap> mounted_properties(const Sources& sources, const Host& host) {
    const std::string of_bitnami = bitnami_mounted_directory(sources.environment);
    for (const std::string directory :
         {"/mnt/shared/config", of_bitnami.c_str(), "/opt/bitnami/kafka/config",
          "/opt/kafka/config", "/opt/kafka/config/kraft", "/etc/kafka"}) {
        if (!host.list(directory).contains("server.properties")) continue;
        // A host can have an installation of Kafka in these directories.
        if ((directory.starts_with("/opt") || directory.starts_with("/etc")) &&
            !host.list("/usr/libexec/walrus").contains("kafka-command"))
            continue;
        const std::string path = env::join_path(directory, "server.properties");
        const auto text = host.read(path);
        return text ? parse_property_file(path, *text) : text.error();
    }
    return PropertyMap();
}

// Returns the configuration that Kafka's image would derive from the variables and from `file`.
KafkaConfig read_kafka_config(const Sources& sources, const PropertyMap& file,
                              std::span<const Given> native, const Host& host) {
    if (auto converted = convert_bitnami(sources.environment, file, native, host))
        return *std::move(converted);
    PropertyMap properties = parse_variables(sources.environment);
    properties.insert(file.begin(), file.end());
    return {.properties = std::move(properties)};
}

std::vector<Given> joined(std::initializer_list<std::span<const Given>> parts) {
    std::vector<Given> all;
    for (const auto part : parts) all.insert(all.end(), part.begin(), part.end());
    return all;
}

std::string data_dir_of(std::span<const Given> given, std::string directory = Config().data_dir) {
    for (const Given& one : given)
        if (one.name == "data_dir") directory = one.values.back();
    return directory;
}

bool has_broker(const Host& host, const std::string& directory) {
    return std::ranges::any_of(host.list(directory),
                               [](const std::string& name) { return name.starts_with("node_"); });
}

// Returns true if only the variables ask for TLS, authentication or authorization.
bool would_drop_security(Translation& translation) {
    if (translation.has_native("client_tls") || translation.has_native("client_login"))
        return false;
    return asks_for_security(translation, read_endpoints(translation));
}

// Returns the reason for which the variables do not apply, or "".
std::string why_variables_are_ignored(const Translation& translation, const std::string& native_dir,
                                      const std::string& translated_dir) {
    const std::set<std::string> names = translation.host().list(native_dir);
    if (names.contains(kVariablesMarker) ||
        translation.host().list(translated_dir).contains(kVariablesMarker))
        return "";
    for (const char* const name :
         {"kafka_host", "kafka_port", "kafka_advertise_host", "kafka_listeners", "client_host",
          "seeds", "join", "initial_peer", "bootstrap"})
        if (translation.has_native(name))
            return fmt::format(
                "Walrus's own setting {} is set; remove either that setting or the variables",
                name);
    if (has_broker(translation.host(), native_dir))
        return fmt::format(
            "the broker in {} was created without them; to apply them, create the empty file {} "
            "there",
            native_dir, kVariablesMarker);
    return "";
}

void translate_all(Translation& translation, bool has_data_dir) {
    const std::optional<Endpoints> endpoints = read_endpoints(translation);
    if (endpoints) {
        translate_listeners(translation, *endpoints);
        translate_listener_security(translation, *endpoints);
    }
    translate_authorizer(translation);
    translate_quorum(translation, endpoints);
    if (!has_data_dir) translate_directories(translation);
    translate_table(translation);
    report_remaining(translation);
}

std::string canonical_host_name() {
    std::array<char, 256> own{};
    ::gethostname(own.data(), own.size() - 1);
    addrinfo hints{};
    hints.ai_flags = AI_CANONNAME;
    addrinfo* found = nullptr;
    if (::getaddrinfo(own.data(), nullptr, &hints, &found) != 0) return own.data();
    std::string name = found->ai_canonname != nullptr ? found->ai_canonname : own.data();
    ::freeaddrinfo(found);
    return name;
}

// Returns the settings of all sources, with Kafka's properties translated.
Result<CombinedSources> read_sources(const Sources& sources, const Host& host,
                                     std::vector<std::string>& warnings) {
    const auto file = read_either_format(sources.file, host);
    if (!file) return file.error();
    const std::vector<Given> last =
        joined({read_environment(sources.environment, warnings), sources.flags});
    const std::vector<Given> native = joined({file->settings, last});
    if (sources.file.ends_with(".properties") && !file->properties && file->settings.empty())
        warnings.push_back(
            fmt::format("{} has no properties, so the defaults apply", sources.file));
    if (sources.is_ephemeral && file->properties)
        return Error{Errc::kInvalidArgument,
                     fmt::format("--ephemeral chooses its own ports and directory, so it cannot "
                                 "use {}; remove one of the two",
                                 sources.file)};
    if (sources.is_ephemeral) return CombinedSources{native};

    const auto base = file->properties ? *file->properties : mounted_properties(sources, host);
    if (!base) return base.error();
    KafkaConfig config = read_kafka_config(sources, *base, native, host);
    if (!file->properties && !has_broker_property(config.properties))
        return CombinedSources{native};
    Translation translation(std::move(config), native, host);
    translation.imported.uses_variables = !file->properties;
    translate_all(translation, !data_dir_of(joined({translation.overrides, last}), "").empty());
    CombinedSources combined{
        joined({file->settings, translation.given, translation.overrides, last}),
        translation.imported};
    if (!file->properties) {
        const std::string reason = why_variables_are_ignored(translation, data_dir_of(native),
                                                             data_dir_of(combined.given));
        if (!reason.empty() && !has_broker(host, data_dir_of(native)) &&
            would_drop_security(translation))
            return Error{
                Errc::kInvalidArgument,
                "the security of the KAFKA_* variables cannot take effect, because " + reason};
        if (!reason.empty()) {
            warnings.push_back("ignoring all KAFKA_* variables, because " + reason);
            return CombinedSources{native};
        }
    }
    // A variable that could not be converted makes the translation miss properties.
    if (!translation.config().problems.empty())
        translation.problems = translation.config().problems;
    if (!translation.problems.empty())
        return Error{Errc::kInvalidArgument,
                     fmt::format("{}", fmt::join(translation.problems, "\n"))};
    warnings.insert(warnings.end(), translation.warnings.begin(), translation.warnings.end());
    return combined;
}

}  // namespace

Host this_host() {
    // A reload runs on the main loop, so it must not wait for DNS again.
    return {.name =
                [] {
                    static const std::string kOwnName = canonical_host_name();
                    return kOwnName;
                },
            .read = read_config_text,
            .list =
                [](const std::string& directory) {
                    const auto names =
                        env::posix_env().list(directory).value_or(std::vector<std::string>());
                    return std::set<std::string>(names.begin(), names.end());
                }};
}

Result<CombinedSources> combine_sources(const Sources& sources, const Host& host,
                                        std::vector<std::string>& warnings) {
    auto combined = read_sources(sources, host, warnings);
    if (!combined) return combined;
    const auto sizes = size_ring(combined->given);
    if (!sizes) return sizes.error();
    combined->given.insert(combined->given.end(), sizes->begin(), sizes->end());
    return combined;
}

Status record_use_of_variables(const Config& config) {
    // A broker must also start on a full disk.
    if (!config.imported.uses_variables ||
        this_host().list(config.data_dir).contains(kVariablesMarker))
        return {};
    WALRUS_RETURN_IF_ERROR(env::posix_env().create_dirs(config.data_dir));
    return env::replace_whole(env::posix_env(), config.data_dir, kVariablesMarker, "");
}

}  // namespace walrus::node::properties
