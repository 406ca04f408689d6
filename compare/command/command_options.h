// The settings of the driver "command".  harness/docs/drivers.md describes them for users.
#pragma once

#include <csignal>
#include <cstdint>
#include <map>
#include <string>
#include <vector>

#include "harness/driver/driver.h"

namespace walrus::compare {

// Commands and file contents still contain their placeholders.
struct CommandOptions {
    std::string driver_directory;  // An absolute path.
    std::string version_command;
    std::string min_version;  // Empty if any version will do.

    // The nodes that the harness starts.  They are unused if `addresses` is not empty.
    std::vector<std::string> start_commands;  // One for each node.
    harness::Settings config_files;           // The contents, by file name.
    harness::Settings environment;
    std::string ready_port;
    std::string ready_log;
    std::string ready_command;
    std::vector<std::string> crash_patterns;
    int stop_signal = SIGTERM;
    std::uint64_t start_timeout_ms = 0;
    // The text of the placeholder {durability} for each durability class that the system offers.
    std::map<harness::Durability, std::string> durabilities;

    // Nodes that are already running.
    std::vector<std::string> addresses;
    std::vector<pid_t> pids;

    std::string client_command;
    std::string native_client;         // It replaces `client_command` if it is not empty.
    harness::Settings kafka_settings;  // The settings for the native client "kafka".
    std::uint64_t client_timeout_ms = 0;
    bool has_transactions = false;
    bool is_library = false;  // The only start command runs an adapter, which is the client too.
    bool is_queue = false;    // The program offers "receive" and "ack" instead of "read".

    bool uses_kafka_client() const { return native_client == "kafka"; }
    std::uint32_t node_count() const {
        return static_cast<std::uint32_t>(addresses.empty() ? start_commands.size()
                                                            : addresses.size());
    }
};

// Fails with kInvalidArgument for an unknown, missing or invalid setting.
Result<CommandOptions> parse_command_options(const harness::Settings& settings);

}  // namespace walrus::compare
