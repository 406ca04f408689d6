#include "harness/cli/check_driver_command.h"

#include <fmt/format.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#include <CLI/CLI.hpp>
#include <cerrno>
#include <filesystem>
#include <nlohmann/json.hpp>

#include "harness/driver/file_descriptor.h"
#include "harness/driver/shipped_files.h"
#include "harness/runner/driver_check.h"
#include "harness/scenario/driver_file.h"
#include "harness/scenario/resilience.h"

namespace walrus::harness {
namespace {

constexpr const char* kCheckDriverExamples = R"(
Examples:
  walrus-harness check-driver scenarios/drivers/redis.toml
  walrus-harness check-driver scenarios/drivers/starters/python/library.toml
  walrus-harness -o json check-driver my-system.toml

The check starts the system, appends and reads records, and kills and restarts a node.

Exit codes: 0 the driver works, 2 the file is invalid, 22 a step failed.)";

// Returns the system of a driver file, or the systems of a scenario that use the driver "command".
Result<std::vector<SystemSpec>> command_systems_in(const std::string& path) {
    const auto kind = document_kind(path);
    if (!kind) return kind.error();
    std::vector<SystemSpec> systems;
    if (*kind == DocumentKind::kResilience) {
        const auto task = load_resilience(path, {});
        if (!task) return task.error();
        systems = task->scenario.systems;
    } else if (const auto scenario = load_scenario(path)) {
        systems = scenario->systems;
    } else {
        const auto system = load_driver_file(path);
        if (!system) return system.error();
        systems = {*system};
    }
    std::erase_if(systems,
                  [](const SystemSpec& system) { return system.driver != kCommandDriver; });
    if (!systems.empty()) return systems;
    return Error{Errc::kInvalidArgument, path + ": no system has driver = \"command\""};
}

Result<std::string> make_check_directory(const std::string& parent) {
    std::error_code error;
    const std::filesystem::path base = parent.empty() ? std::filesystem::temp_directory_path(error)
                                                      : std::filesystem::path(parent);
    std::filesystem::create_directories(base, error);
    std::string path = base / "walrus-check-driver-XXXXXX";
    if (::mkdtemp(path.data()) == nullptr) return os_error("create", path, errno);
    // Under root, a node may switch to another user, who must be able to reach the node's files.
    if (::geteuid() == 0 && ::chmod(path.c_str(), S_IRWXU | S_IXGRP | S_IXOTH) != 0)
        return os_error("change the permissions of", path, errno);
    return path;
}

}  // namespace

CheckDriverCommand::CheckDriverCommand(CLI::App& app) {
    CLI::App* check = app.add_subcommand(
        "check-driver", "Test the driver file and the client program of your own system");
    check->footer(kCheckDriverExamples);
    check->add_option("file", file_, "Driver file, or a scenario that uses the driver command")
        ->required();
    check->add_option("--data", data_,
                      "Directory for the system's data and logs (default: a temporary directory)");
}

ExitCode CheckDriverCommand::run(const Registry& registry, Output output) const {
    const auto driver = registry.find(kCommandDriver);
    const auto systems = driver ? command_systems_in(find_shipped_file(file_)) : driver.error();
    const auto directory = systems ? make_check_directory(data_) : systems.error();
    if (!directory) {
        complain(directory.error());
        return systems ? ExitCode::kSetupFailed : ExitCode::kUsage;
    }
    nlohmann::json steps = nlohmann::json::array();
    Status outcome;
    for (std::size_t i = 0; i < systems->size() && outcome; ++i) {
        SystemSpec system = (*systems)[i];
        if (has_kafka_client(system)) {
            system.settings["warm_up"] = "0s";
            // The check kills a node, and librdkafka would log every failed connection as an error.
            system.settings.try_emplace("client.log_level", "2");
        }
        if (output == Output::kText) fmt::print("{}\n", system.name);
        const auto on_step = [&](const std::string& step, const Result<std::string>& seen) {
            const std::string& detail = seen ? *seen : seen.error().message;
            steps.push_back({{"system", system.name},
                             {"step", step},
                             {"ok", seen.has_value()},
                             {"detail", detail}});
            if (output != Output::kText) return;
            fmt::print("  {:<7}{:<21}{}\n", seen ? "ok" : "FAILED", step, detail);
            std::fflush(stdout);
        };
        outcome = check_driver(**driver, system.settings, fmt::format("{}/{}", *directory, i + 1),
                               on_step);
    }
    // An invalid setting is found before anything is started, so there are no logs to keep.
    const bool is_invalid = !outcome && steps.back()["step"] == "settings";
    const bool keeps_logs = !outcome && !is_invalid;
    std::error_code ignored;
    if (!keeps_logs) std::filesystem::remove_all(*directory, ignored);
    if (output == Output::kJson) {
        const nlohmann::json document = {{"schema", "walrus.check-driver/v1"},
                                         {"ok", outcome.has_value()},
                                         {"steps", steps},
                                         {"logs", keeps_logs ? *directory : ""}};
        fmt::print("{}\n", document.dump(1));
    } else if (keeps_logs) {
        fmt::print("The driver does not work. Its logs and data are in {}.\n", *directory);
    } else if (outcome) {
        fmt::print("The driver works.\n");
    }
    if (outcome) return ExitCode::kOk;
    const bool is_usage = is_invalid && outcome.error().code == Errc::kInvalidArgument;
    return is_usage ? ExitCode::kUsage : ExitCode::kSetupFailed;
}

}  // namespace walrus::harness
