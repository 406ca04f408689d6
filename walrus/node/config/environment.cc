// Reads settings from WALRUS_* environment variables.
#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <utility>

#include "walrus/node/config/config.h"

namespace walrus::node {
namespace {

// Variables of walrus-cli and of the library, and the variable that names the configuration file.
constexpr std::array<std::string_view, 10> kOtherVariables = {
    "WALRUS_ADDR",         "WALRUS_ADMIN", "WALRUS_ADMIN_TOKEN", "WALRUS_CONFIG",  "WALRUS_KAFKA",
    "WALRUS_INSTANCE_KEY", "WALRUS_QUIET", "WALRUS_TLS_CERT",    "WALRUS_TLS_KEY", "WALRUS_TLS_CA"};

// If both names of a setting are set, keeps the standard name.  This is not an error because a
// container image may set the released name, which its user cannot unset.
void prefer_standard_names(std::vector<Given>& given, std::vector<std::string>& warnings) {
    for (const Setting& setting : settings()) {
        const auto standard = std::ranges::find(given, setting.standard_name, &Given::name);
        const auto released = std::ranges::find(given, setting.name, &Given::name);
        if (standard == given.end() || released == given.end()) continue;
        if (standard->values != released->values)
            warnings.push_back(
                fmt::format("environment variables {0} and {1} are the same setting; using {0}",
                            standard->origin, released->origin));
        given.erase(released);
    }
}

}  // namespace

// A Service named walrus-kafka yields WALRUS_KAFKA_PORT=tcp://10.96.0.12:9092,
// WALRUS_KAFKA_SERVICE_HOST, WALRUS_KAFKA_SERVICE_PORT_KAFKA, WALRUS_KAFKA_PORT_9092_TCP_ADDR and
// more.  Only NAME_PORT can also be the name of a setting, and its value tells the two apart.
bool is_service_link(std::string_view name, std::string_view value) {
    const auto has = [name](std::string_view part) {
        return name.find(part) != std::string_view::npos;
    };
    if (name.ends_with("_PORT") && (value.starts_with("tcp://") || value.starts_with("udp://") ||
                                    value.starts_with("sctp://")))
        return true;
    if (name.ends_with("_SERVICE_HOST") || has("_SERVICE_PORT")) return true;
    if (has("_PORT_") && (has("_TCP") || has("_UDP") || has("_SCTP"))) return true;
    if (name.ends_with("_CLAIM_NAME")) return false;
    return has("_ENV_") || (name.ends_with("_NAME") && value.starts_with('/'));  // Docker only.
}

std::vector<Given> read_environment(std::span<const std::string> variables,
                                    std::vector<std::string>& warnings) {
    const std::vector<std::string> names = setting_names();
    std::vector<std::string> known(names.size());
    std::ranges::transform(names, known.begin(), variable_of);
    std::vector<Given> given;
    for (const std::string& line : variables) {
        const std::string name = line.substr(0, line.find('='));
        if (!name.starts_with("WALRUS_")) continue;
        if (std::ranges::find(kOtherVariables, name) != kOtherVariables.end()) continue;
        const std::string value = line.substr(std::min(line.size(), name.size() + 1));
        if (is_service_link(name, value)) continue;
        // The tests use this name for a number.  With addresses, it is a typo for WALRUS_SEEDS.
        if (name == "WALRUS_SEED" && value.find(':') == std::string::npos) continue;
        if (const auto found = std::ranges::find(known, name); found != known.end()) {
            given.push_back(
                {names[static_cast<std::size_t>(found - known.begin())], {value}, name});
        } else if (const std::string hint = suggestion(name, known); !hint.empty()) {
            warnings.push_back(
                fmt::format("ignoring unknown environment variable {}{}", name, hint));
        }
    }
    prefer_standard_names(given, warnings);
    return given;
}

}  // namespace walrus::node
