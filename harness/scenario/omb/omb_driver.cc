#include "harness/scenario/omb_driver.h"

#include <fmt/format.h>
#include <yaml-cpp/yaml.h>

#include <algorithm>
#include <array>
#include <sstream>
#include <utility>

#include "harness/driver/file_descriptor.h"
#include "harness/driver/settings.h"
#include "harness/scenario/toml_reader.h"
#include "walrus/base/text.h"

namespace walrus::harness {
namespace {

// The sections of a driver file, and the prefixes of the settings that they become.
constexpr std::array<std::pair<std::string_view, std::string_view>, 4> kDriverSections = {
    {{"topicConfig", "topic."},
     {"commonConfig", "client."},
     {"producerConfig", "producer."},
     {"consumerConfig", "consumer."}}};
// "reset" makes that benchmark delete every topic with its prefix, which the harness never does.
constexpr std::array<std::string_view, 8> kDriverKeys = {
    "name",        "driverClass",  "replicationFactor", "reset",
    "topicConfig", "commonConfig", "producerConfig",    "consumerConfig"};

std::string trimmed(std::string text) {
    text.erase(0, text.find_first_not_of(" \t\r"));
    text.erase(text.find_last_not_of(" \t\r") + 1);
    return text;
}

// Adds the name=value lines of `section` to `settings`.  Returns false if a line has no "=".
bool add_section(const std::string& section, std::string_view prefix, Settings& settings) {
    std::istringstream lines(section);
    std::string property;
    for (std::string line; std::getline(lines, line);) {
        property += trimmed(line);
        if (property.ends_with('\\')) {
            property.pop_back();
            continue;
        }
        const std::string whole = std::exchange(property, "");
        if (whole.empty() || whole.starts_with('#')) continue;
        const std::size_t equals = whole.find('=');
        if (equals == std::string::npos) return false;
        settings[std::string(prefix) + trimmed(whole.substr(0, equals))] =
            trimmed(whole.substr(equals + 1));
    }
    return true;
}

void read_driver_keys(const YAML::Node& root, Settings& settings, Problems& problems) {
    for (const auto& entry : root) {
        const std::string key = entry.first.Scalar();
        const std::string value = entry.second.IsScalar() ? entry.second.Scalar() : "";
        const auto line = static_cast<std::uint64_t>(entry.first.Mark().line) + 1;
        if (std::ranges::count(kDriverKeys, key) == 0) {
            problems.add(line,
                         fmt::format("unknown key \"{}\"{}", key, did_you_mean(key, kDriverKeys)));
        }
        if (key == "replicationFactor") settings["replication"] = value;
        for (const auto& [section, prefix] : kDriverSections) {
            if (key != section) continue;
            if (entry.second.IsMap() || !add_section(value, prefix, settings)) {
                problems.add(line, key + ": must be a block of name=value lines");
            }
        }
    }
}

Result<Settings> read_driver_file(const std::string& path) {
    const auto text = read_whole_file(path);
    if (!text) return text.error();
    Problems problems(path);
    Settings settings;
    try {
        const YAML::Node root = YAML::Load(*text);
        const YAML::Node named = root.IsMap() ? root["driverClass"] : YAML::Node();
        const std::string driver = named && named.IsScalar() ? named.Scalar() : "";
        if (driver.ends_with(".KafkaBenchmarkDriver") ||
            driver.ends_with(".RedpandaBenchmarkDriver")) {
            read_driver_keys(root, settings, problems);
        } else {
            problems.add(1,
                         "only driver files whose driverClass is KafkaBenchmarkDriver or "
                         "RedpandaBenchmarkDriver are supported");
        }
    } catch (const YAML::Exception& error) {
        problems.add(static_cast<std::uint64_t>(std::max(0, error.mark.line)) + 1, error.msg);
    }
    if (!problems.empty()) return problems.error();
    return settings;
}

Durability durability_of_driver_file(Settings settings) {
    const std::string acks =
        settings.contains("producer.acks") ? settings["producer.acks"] : settings["client.acks"];
    if (acks == "0") return Durability::kNone;
    if (settings["topic.flush.messages"] == "1" || settings["topic.flush.ms"] == "0") {
        const bool has_quorum = leading_number(settings["replication"]) > 1 && acks != "1";
        return has_quorum ? Durability::kQuorumDisk : Durability::kDisk;
    }
    return settings["topic.flush.ms"].empty() ? Durability::kProcess : Durability::kOsInterval;
}

std::string overridden_driver(const std::vector<Override>& overrides) {
    std::string driver;
    for (const Override& change : overrides) {
        if (!change.starts_with("system.0.driver=") && !change.starts_with("system.*.driver=")) {
            continue;
        }
        driver = change.substr(change.find('=') + 1);
        std::erase_if(driver, [](char c) { return c == '"' || c == '\''; });
    }
    return driver;
}

}  // namespace

Result<OmbTarget> choose_omb_target(const OmbOptions& options,
                                    const std::vector<Override>& overrides) {
    OmbTarget target;
    Settings settings;
    std::string address = options.address;
    if (!options.driver_file.empty()) {
        auto from_file = read_driver_file(options.driver_file);
        if (!from_file) return std::move(from_file).error();
        settings = std::move(*from_file);
        target.durability = durability_of_driver_file(settings);
        const auto servers = settings.extract("client.bootstrap.servers");
        if (address.empty() && options.start.empty() && !servers.empty())
            address = servers.mapped();
    } else if (!address.empty()) {
        target.durability = Durability::kProcess;
    }
    if (!options.client_file.empty()) settings["client_file"] = options.client_file;
    if (!address.empty()) {
        settings["address"] = address;
        target.systems.push_back({.name = address, .driver = "kafka", .settings = settings});
        return target;
    }
    if (settings.contains("replication")) settings["nodes"] = settings["replication"];
    std::vector<std::string> drivers = options.start;
    if (drivers.empty()) {
        const std::string driver = overridden_driver(overrides);
        drivers.push_back(driver.empty() ? "walrusd" : driver);
        target.is_engine = drivers.front() != "walrusd" && drivers.front() != "kafka";
    }
    for (const std::string& driver : drivers) {
        target.systems.push_back({.name = driver, .driver = driver, .settings = settings});
    }
    return target;
}

}  // namespace walrus::harness
