// The subcommand `list`, which commands.h declares.
#include <fmt/format.h>

#include <nlohmann/json.hpp>

#include "harness/cli/commands.h"
#include "harness/report/tables.h"

namespace walrus::harness {

ExitCode list_command(const Registry& registry, Output output) {
    if (output == Output::kJson) {
        nlohmann::json drivers = nlohmann::json::array();
        for (const auto& [name, driver] : registry.drivers()) {
            const Description about = driver->describe();
            drivers.push_back(
                {{"name", name}, {"version", about.version}, {"summary", about.summary}});
        }
        fmt::print("{}\n",
                   nlohmann::json{{"drivers", drivers}, {"absent", registry.absent()}}.dump(1));
        return ExitCode::kOk;
    }
    std::vector<std::vector<std::string>> rows = {{"driver", "version", "description"}};
    for (const auto& [name, driver] : registry.drivers()) {
        const Description about = driver->describe();
        rows.push_back({name, about.version, about.summary});
    }
    for (const auto& [name, reason] : registry.absent()) {
        rows.push_back({name, "-", "not in this build: " + reason});
    }
    fmt::print("{}", align_columns(rows, 3));
    return ExitCode::kOk;
}

}  // namespace walrus::harness
