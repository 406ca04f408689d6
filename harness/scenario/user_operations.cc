#include "harness/scenario/user_operations.h"

#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <filesystem>

#include "harness/driver/file_descriptor.h"
#include "harness/driver/secrets.h"
#include "harness/scenario/driver_file.h"
#include "harness/scenario/fault_toml.h"
#include "harness/scenario/scenario_files.h"
#include "harness/scenario/scenario_parts.h"
#include "harness/scenario/toml_document.h"
#include "harness/scenario/toml_text.h"

namespace walrus::harness {
namespace {

// The schedule decides when an operation starts, and how often.
constexpr auto kSchedulingKeys = std::to_array<std::string_view>(
    {"at", "after_acks", "every", "times", "lasts", "name", "during"});

// Returns the lines of the table without its scheduling keys.  A driver file's commands run in the
// directory of that file, so {driver_dir} becomes a dot.
std::string operation_keys(toml::table table) {
    constexpr std::string_view kPlaceholder = "{driver_dir}";
    for (const std::string_view key : kSchedulingKeys)
        table.erase(std::string(key_as_written(table, key)));
    std::string keys = document_text(table);
    for (std::size_t at = keys.find(kPlaceholder); at != keys.npos; at = keys.find(kPlaceholder))
        keys.replace(at, kPlaceholder.size(), ".");
    return keys;
}

// Adds the command faults of the file `path`, which run in `directory`.
Status add_user_operations(const toml::table& root, const std::string& path,
                           const std::string& directory, const SystemSpec& system,
                           UserOperations& operations) {
    for (std::size_t i = 0; root["fault"][i]; ++i) {
        if (root["fault"][i]["kind"] != "command") continue;
        const toml::table& table = *root["fault"][i].as_table();
        const std::string keys = operation_keys(table);
        if (std::ranges::count(operations.all, keys, &UserOperation::keys) > 0) continue;
        // The empty lines make an error name the line of the table in the user's file.
        const std::string padding(std::max<std::size_t>(table.source().begin.line, 2) - 2, '\n');
        const auto scenario = parse_resilience(
            fmt::format("name = 'n'\n{}[[fault]]\n{}{}", padding, keys, system_toml(system)), path);
        if (!scenario) return scenario.error();
        const FaultPlan& plan = scenario->faults.front();
        if (const Status usable = check_fault_against(plan, system); !usable)
            return Error{Errc::kInvalidArgument,
                         fmt::format("{}: {}", path, usable.error().message)};
        if (!operations.all.empty() && operations.directory != real_directory(directory)) {
            return Error{
                Errc::kInvalidArgument,
                fmt::format("cannot draw the command faults of both {} and the scenario, because "
                            "they run in different directories; move them into one file",
                            path)};
        }
        operations.directory = real_directory(directory);
        operations.all.push_back(
            {.label = fmt::format(
                 "command ({})", table["name"].value_or(mask_secret_argument(plan.inject_command))),
             .keys = keys,
             .duration_ms = (plan.duration_ns + plan.settle_ns) / 1'000'000});
    }
    return {};
}

}  // namespace

Result<UserOperations> read_user_operations(const ProofTask& task, const SystemSpec& system) {
    const ResilienceScenario& scenario = task.scenario;
    const auto root = parse_toml(task.text, scenario.path, task.overrides);
    if (!root) return root.error();
    UserOperations operations;
    WALRUS_RETURN_IF_ERROR(
        add_user_operations(*root, scenario.path, scenario.directory, system, operations));
    for (std::size_t i = 0; system.driver == kCommandDriver && (*root)["system"][i]; ++i) {
        const auto file = (*root)["system"][i]["settings"]["file"].value<std::string>();
        if ((*root)["system"][i]["name"] != system.name || !file) continue;
        const std::string path = find_driver_file(*file, scenario.directory);
        const auto text = read_whole_file(path);
        const auto driver = text ? parse_toml(*text, path, {}) : text.error();
        if (!driver) return driver.error();
        WALRUS_RETURN_IF_ERROR(add_user_operations(*driver, path, system.settings.at("driver_dir"),
                                                   system, operations));
    }
    return operations;
}

}  // namespace walrus::harness
