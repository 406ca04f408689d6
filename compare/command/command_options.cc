#include "compare/command/command_options.h"

#include <fmt/format.h>

#include <algorithm>
#include <filesystem>

#include "harness/driver/settings.h"
#include "walrus/base/text.h"

namespace walrus::compare {
namespace {

constexpr std::uint64_t kMaxCommandNodes = 9;
constexpr std::uint64_t kNsPerMillisecond = 1'000'000;

Error bad_setting(std::string_view name, std::string_view problem) {
    return {Errc::kInvalidArgument, fmt::format("setting {}: {}", name, problem)};
}

std::vector<std::string> split_list(std::string text) {
    std::ranges::replace(text, ',', ' ');
    return split_words(text);
}

// Reads `start`, and the commands that replace it for single nodes.
Status read_start_commands(harness::SettingsReader& reader, CommandOptions& options) {
    const std::uint64_t nodes = reader.number("nodes", 1);
    const std::string library = reader.text("library", "");
    options.is_library = !library.empty();
    const std::string common = reader.text("start", library);
    harness::Settings own = reader.with_prefix("start_of.");
    if (nodes < 1 || nodes > kMaxCommandNodes) {
        return bad_setting("nodes", fmt::format("must be from 1 to {}", kMaxCommandNodes));
    }
    for (std::uint64_t id = 1; id <= nodes; ++id) {
        const auto entry = own.extract(fmt::format("n{}", id));
        options.start_commands.push_back(entry ? entry.mapped() : common);
        if (options.start_commands.back().empty() && options.addresses.empty()) {
            return bad_setting("start",
                               "is required; it is the command that runs one node. For an embedded "
                               "store, set library instead");
        }
    }
    if (own.empty()) return {};
    return bad_setting("start_of." + own.begin()->first,
                       fmt::format("there is no such node; the nodes are n1 to n{}", nodes));
}

Status read_durabilities(harness::SettingsReader& reader, CommandOptions& options) {
    for (const auto& [name, text] : reader.with_prefix("durability.")) {
        const auto durability = harness::parse_durability(name);
        if (!durability) return bad_setting("durability." + name, durability.error().message);
        options.durabilities[*durability] = text;
    }
    if (!options.durabilities.empty()) return {};
    return bad_setting("durability",
                       "is required; name each durability class that the system offers, for "
                       "example durability.process = \"\"");
}

// Rejects the settings that would have no effect on a library.
Status check_library_settings(const harness::Settings& settings, const CommandOptions& options) {
    for (const char* name : {"start", "start_of.n1", "client", "native_client", "address", "pid",
                             "ready.port", "ready.log", "ready.command"}) {
        if (!settings.contains(name)) continue;
        return bad_setting(name,
                           "does not apply to a library, whose adapter is both the node and the "
                           "client; remove it");
    }
    if (options.node_count() > 1) return bad_setting("nodes", "must be 1 for a library");
    if (!options.has_transactions) return {};
    return bad_setting("transactions", "is not supported for a library; remove it");
}

Status check_options(const CommandOptions& options) {
    if (options.is_queue && !options.native_client.empty())
        return bad_setting("queue", "requires the setting client or library, not native_client");
    if (!options.is_library && options.client_command.empty() && options.native_client.empty()) {
        return bad_setting(
            "client",
            "is required; it is the command that runs the client program. For a broker that speaks "
            "the Kafka protocol, set native_client = \"kafka\" instead");
    }
    if (options.min_version.find_first_not_of("0123456789.") != std::string::npos) {
        return bad_setting("min_version", "must be numbers with dots, such as \"2.10\"");
    }
    if (!options.min_version.empty() && options.version_command.empty()) {
        return bad_setting("min_version", "requires the setting version");
    }
    for (const auto& [name, content] : options.config_files) {
        if (name.find('/') == std::string::npos && name != "data" && name != "server.log") continue;
        return bad_setting("config." + name,
                           "must be a file name without a slash, other than data and server.log");
    }
    return {};
}

}  // namespace

Result<CommandOptions> parse_command_options(const harness::Settings& settings) {
    harness::SettingsReader reader(settings);
    const auto milliseconds = [&](std::string_view name, std::uint64_t fallback) {
        return reader.duration_ns(name, fallback * kNsPerMillisecond) / kNsPerMillisecond;
    };
    CommandOptions options;
    reader.text("file", "");  // The scenario reader has already merged the driver file.
    std::error_code error;
    options.driver_directory = std::filesystem::absolute(reader.text("driver_dir", "."), error);
    options.version_command = reader.text("version", "");
    options.min_version = reader.text("min_version", "");
    options.addresses = split_list(reader.text("address", ""));
    for (const std::string& pid : split_list(reader.text("pid", ""))) {
        const auto number = parse_number<pid_t>(pid);
        if (!number || *number <= 0) return bad_setting("pid", "must be a list of process ids");
        options.pids.push_back(*number);
    }
    const Status start = read_start_commands(reader, options);
    const Status durabilities = read_durabilities(reader, options);
    options.config_files = reader.with_prefix("config.");
    options.environment = reader.with_prefix("env.");
    options.ready_port = reader.text("ready.port", "client");
    options.ready_log = reader.text("ready.log", "");
    options.ready_command = reader.text("ready.command", "");
    for (const auto& [name, text] : reader.with_prefix("crash_log.")) {
        if (!text.empty()) options.crash_patterns.push_back(text);
    }
    const std::string stop_signal = reader.text("stop_signal", "SIGTERM");
    if (stop_signal != "SIGTERM" && stop_signal != "SIGINT")
        return bad_setting("stop_signal", "must be SIGTERM or SIGINT");
    options.stop_signal = stop_signal == "SIGINT" ? SIGINT : SIGTERM;
    options.start_timeout_ms = milliseconds("start_timeout", 60'000);
    options.client_command = reader.text("client", "");
    options.native_client = reader.text("native_client", "");
    options.client_timeout_ms = milliseconds("client_timeout", 30'000);
    options.has_transactions = reader.flag("transactions", false);
    options.is_queue = reader.flag("queue", false);
    if (options.uses_kafka_client()) {
        options.kafka_settings = reader.remaining();
        for (const char* shared : {"address", "nodes", "pid", "start_timeout"}) {
            if (settings.contains(shared)) options.kafka_settings[shared] = settings.at(shared);
        }
    }
    WALRUS_RETURN_IF_ERROR(reader.finish());
    WALRUS_RETURN_IF_ERROR(start);
    WALRUS_RETURN_IF_ERROR(durabilities);
    if (options.is_library) WALRUS_RETURN_IF_ERROR(check_library_settings(settings, options));
    WALRUS_RETURN_IF_ERROR(check_options(options));
    return options;
}

}  // namespace walrus::compare
