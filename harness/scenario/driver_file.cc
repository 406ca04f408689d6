#include "harness/scenario/driver_file.h"

#include <fmt/format.h>

#include <algorithm>
#include <filesystem>

#include "harness/driver/file_descriptor.h"
#include "harness/driver/settings.h"
#include "harness/driver/shipped_files.h"
#include "harness/scenario/scenario_parts.h"
#include "harness/scenario/toml_text.h"

namespace walrus::harness {
namespace {

std::string directory_of(const std::string& path) {
    const std::string parent = std::filesystem::path(path).parent_path().lexically_normal();
    return parent.empty() ? "." : parent;
}

}  // namespace

Result<SystemSpec> load_driver_file(const std::string& path) {
    const auto text = read_whole_file(path);
    if (!text) return text.error();
    auto root = parse_toml(*text, path, {});
    if (!root) return std::move(root).error();
    if ((*root)["kind"] != "driver") {
        return Error{Errc::kInvalidArgument,
                     path + ": a driver file must start with kind = \"driver\""};
    }
    root->erase("kind");
    if (toml::array* operations = (*root)["fault"].as_array()) {
        for (toml::node& operation : *operations) {
            if (toml::node_view(operation)["kind"] == "command") continue;
            return Error{Errc::kInvalidArgument,
                         fmt::format("{}:{}: a [[fault]] in a driver file must have kind = "
                                     "\"command\"; put other faults into a scenario",
                                     path, operation.source().begin.line)};
        }
        root->erase("fault");  // Only `explore` reads them (user_operations.h).
    }
    const toml::table wrapped{{"setting", std::move(*root)}};
    Problems problems(path);
    SystemSpec system{.name = std::filesystem::path(path).stem(),
                      .driver = std::string(kCommandDriver),
                      .settings = TomlTable(wrapped, "driver file", problems).settings("setting")};
    if (!problems.empty()) return problems.error();
    system.settings.try_emplace("driver_dir", directory_of(path));
    return system;
}

std::string find_driver_file(const std::string& file, const std::string& directory) {
    const std::string beside = std::filesystem::path(directory) / file;
    std::error_code error;
    return std::filesystem::exists(beside, error) ? beside : find_shipped_file(file);
}

Status merge_driver_files(std::vector<SystemSpec>& systems, const std::string& scenario_path,
                          const std::string& directory) {
    const std::filesystem::path own = std::filesystem::path(scenario_path).parent_path();
    const std::filesystem::path base = directory.empty() ? own : std::filesystem::path(directory);
    for (SystemSpec& system : systems) {
        if (system.driver != kCommandDriver) continue;
        // Without the key `directory`, a relative driver_dir starts at the working directory.
        if (const auto given = system.settings.find("driver_dir");
            given != system.settings.end() && base != own)
            given->second = (base / given->second).lexically_normal();
        if (const auto file = system.settings.find("file"); file != system.settings.end()) {
            auto shared = load_driver_file(find_driver_file(file->second, base));
            if (!shared) {
                return Error{shared.error().code,
                             fmt::format("{}:{}: system {}: {}", scenario_path, system.line,
                                         system.name, shared.error().message)};
            }
            system.settings.erase(file);
            system.settings.merge(shared->settings);
        }
        system.settings.try_emplace("driver_dir", directory_of(base / "scenario.toml"));
    }
    return {};
}

bool speaks_kafka(const SystemSpec& system) {
    return system.driver == "kafka" || system.driver == "walrusd" || has_kafka_client(system);
}

Durability default_durability(const SystemSpec& system) {
    const Settings& settings = system.settings;
    if (settings.contains("durability.disk")) return Durability::kDisk;
    if (settings.contains("durability.quorum-disk")) return Durability::kQuorumDisk;
    const bool has_single_ack = std::ranges::any_of(settings, [](const auto& setting) {
        return setting.first.ends_with("acks") && setting.second == "1";
    });
    SettingsReader reader(settings);
    const bool is_replicated = reader.number("replication", reader.number("nodes", 1)) > 1;
    return speaks_kafka(system) && is_replicated && !has_single_ack ? Durability::kQuorumDisk
                                                                    : Durability::kDisk;
}

Override replace_systems_with(const std::string& driver_path) {
    // The path is absolute, so that a file of the same name beside the scenario cannot shadow it.
    std::error_code error;
    const std::filesystem::path path =
        std::filesystem::absolute(find_shipped_file(driver_path), error);
    return fmt::format("system=[{{ name = {}, driver = \"command\", settings = {{ file = {} }} }}]",
                       toml_string(path.stem().string()), toml_string(path.string()));
}

}  // namespace walrus::harness
