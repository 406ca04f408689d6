// Driver files, which hold the settings of the driver "command" so that scenarios can share them.
#pragma once

#include <string>
#include <vector>

#include "harness/scenario/scenario.h"

namespace walrus::harness {

inline constexpr std::string_view kCommandDriver = "command";

// Returns the system that a driver file describes.  It is named after the file.
Result<SystemSpec> load_driver_file(const std::string& path);

// Returns the path of the driver file that the setting `file` of a scenario in `directory` names.
std::string find_driver_file(const std::string& file, const std::string& directory);

// Returns true if a driver file names the built-in Kafka client.
inline bool has_kafka_client(const SystemSpec& system) {
    const auto client = system.settings.find("native_client");
    return client != system.settings.end() && client->second == "kafka";
}

// Completes the settings of each system with the driver "command": it adds those of the driver file
// that the setting `file` names, and the setting driver_dir.  The system's own settings win.
// `directory` takes the place of the scenario's own directory unless it is empty.
Status merge_driver_files(std::vector<SystemSpec>& systems, const std::string& scenario_path,
                          const std::string& directory = "");

// Returns the override that replaces all systems of a scenario with the driver file's system.
Override replace_systems_with(const std::string& driver_path);

// The next two functions need a system whose driver file has been merged.
bool speaks_kafka(const SystemSpec& system);
// Returns the durability class of a scenario that names none.  It is quorum-disk for a system that
// offers this class instead of disk.
Durability default_durability(const SystemSpec& system);

}  // namespace walrus::harness
