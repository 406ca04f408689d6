#include "compare/command/launch_plan.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <optional>
#include <set>

#include "harness/driver/command_template.h"
#include "harness/driver/ports.h"
#include "walrus/base/text.h"

namespace walrus::compare {
namespace {

using Arguments = std::vector<std::string>;

// The node that a placeholder refers to.
struct Scope {
    std::optional<std::uint32_t> node = {};  // A client command has none.
    // True within {all:...} and the like, where {port.NAME} is the port that others connect to.
    bool is_remote = false;
    std::string addresses = {};  // Replaces the addresses of all nodes if it is not empty.
};

// Moves the value into `to`, or returns the error with the name of its setting.
template <class T>
Status assign(std::string_view setting, Result<T> value, T& to) {
    if (!value) {
        return Error{value.error().code,
                     fmt::format("setting {}: {}", setting, value.error().message)};
    }
    to = std::move(*value);
    return {};
}

// Returns the value of {data.NUMBER}.
Result<std::string> disk_directory(const NodeLaunch& node, std::string_view number) {
    const std::vector<std::string>& disks = node.place.disks;
    const std::uint32_t disk = parse_number<std::uint32_t>(number).value_or(0);
    if (disk == 0)
        return Error{Errc::kInvalidArgument, "the N of {data.N} must be a number from 1"};
    if (disk <= disks.size()) return disks[disk - 1];
    const std::string& first = disks.empty() ? node.data : disks.front();
    return disk == 1 ? first : fmt::format("{}/disk-{}", first, disk);
}

class Planner {
public:
    Planner(const CommandOptions& options, const harness::OpenRequest& request,
            const PortSource& next_port, NamedPorts known_ports)
        : options_(options), request_(request), next_port_(next_port) {
        plan_.ports = std::move(known_ports);
    }

    Result<LaunchPlan> run() {
        plan_.addresses = options_.addresses;
        if (options_.addresses.empty()) WALRUS_RETURN_IF_ERROR(plan_nodes());
        if (options_.is_library || !options_.native_client.empty()) return std::move(plan_);
        WALRUS_RETURN_IF_ERROR(
            assign("client", command(options_.client_command, {}), plan_.client));
        for (const std::string& address : plan_.addresses) {
            WALRUS_RETURN_IF_ERROR(assign("client",
                                          command(options_.client_command, {.addresses = address}),
                                          plan_.node_clients.emplace_back()));
        }
        return std::move(plan_);
    }

private:
    // Gives every node its directories and its address, and then expands its settings.
    Status plan_nodes() {
        for (std::uint32_t i = 0; i < options_.node_count(); ++i) {
            const std::string name = fmt::format("n{}", i + 1);
            const std::string directory = fmt::format("{}/{}", request_.directory, name);
            const auto place =
                i < request_.places.size() ? request_.places[i] : harness::NodePlace{};
            plan_.nodes.push_back({.name = name,
                                   .directory = directory,
                                   .data = place.data.empty() ? directory + "/data" : place.data,
                                   .place = place,
                                   .crash_patterns = options_.crash_patterns,
                                   .stop_signal = options_.stop_signal,
                                   .ready_log = options_.ready_log});
            if (options_.is_library) {
                plan_.addresses.emplace_back("standard input");
            } else {
                const auto advertised = port(i, "client", true);
                if (!advertised) return advertised.error();
                plan_.addresses.push_back(harness::address_text(place.host, *advertised));
            }
            plan_.nodes.back().address = plan_.addresses.back();
        }
        for (std::uint32_t i = 0; i < options_.node_count(); ++i) {
            WALRUS_RETURN_IF_ERROR(plan_node(i));
        }
        for (const auto& [key, number] : plan_.ports) {
            if (listening_.contains(key.second) || !mentioned_.contains(key.second)) continue;
            return Error{Errc::kInvalidArgument,
                         fmt::format("no node is told to listen on {{port.{}}}; use that "
                                     "placeholder in the setting start, config or env",
                                     key.second)};
        }
        are_ports_final_ = true;
        return {};
    }

    Status plan_node(std::uint32_t index) {
        NodeLaunch& node = plan_.nodes[index];
        const Scope scope{.node = index};
        WALRUS_RETURN_IF_ERROR(assign(options_.is_library ? "library" : "start",
                                      command(options_.start_commands[index], scope),
                                      node.arguments));
        if (node.place.remote) node.programs = driver_files_in(node.arguments);
        for (const auto& [name, content] : options_.config_files) {
            WALRUS_RETURN_IF_ERROR(
                assign("config." + name, text(content, scope), node.config_files[name]));
        }
        for (const auto& [name, value] : options_.environment) {
            WALRUS_RETURN_IF_ERROR(assign("env." + name,
                                          text(fmt::format("{}={}", name, value), scope),
                                          node.environment.emplace_back()));
        }
        if (options_.is_library) return {};
        WALRUS_RETURN_IF_ERROR(
            assign("ready.port", port(index, options_.ready_port, false), node.ready_port));
        if (options_.ready_command.empty()) return {};
        return assign("ready.command", command(options_.ready_command, scope), node.ready_command);
    }

    // Returns the arguments that are paths below {driver_dir}.
    Arguments driver_files_in(Arguments arguments) const {
        std::erase_if(arguments, [&](const std::string& word) {
            return options_.driver_directory.empty() || word.starts_with(request_.directory) ||
                   !word.starts_with(options_.driver_directory + "/");
        });
        return arguments;
    }

    // Expands a command.  The word {durability} becomes any number of arguments.
    Result<Arguments> command(const std::string& source, const Scope& scope) {
        auto words = harness::split_command(source);
        if (!words) return words;
        Arguments arguments;
        for (const std::string& word : *words) {
            auto parts = word == "{durability}" ? harness::split_command(durability_text())
                                                : Result<Arguments>(Arguments{word});
            if (!parts) return parts;
            for (const std::string& part : *parts) {
                auto expanded = text(part, scope);
                if (!expanded) return std::move(expanded).error();
                arguments.push_back(std::move(*expanded));
            }
        }
        if (arguments.empty()) return Error{Errc::kInvalidArgument, "the command is empty"};
        return arguments;
    }

    Result<std::string> text(std::string_view source, const Scope& scope) {
        return harness::expand_placeholders(source, [&](auto name, auto argument) {
            return argument.empty() ? value(name, scope) : for_nodes(name, argument, scope);
        });
    }

    const std::string& durability_text() const {
        return options_.durabilities.at(request_.durability);
    }

    // Returns the value of a placeholder without an argument.
    Result<std::string> value(std::string_view name, const Scope& scope) {
        if (name == "driver_dir") return options_.driver_directory;
        if (name == "nodes") return fmt::format("{}", options_.node_count());
        if (name == "durability") return durability_text();
        if (name == "addresses") {
            if (!scope.addresses.empty()) return scope.addresses;
            return fmt::format("{}", fmt::join(plan_.addresses, ","));
        }
        if (!scope.node) {
            return harness::unknown_placeholder(
                name, {"addresses", "driver_dir", "durability", "nodes", "all:TEXT", "n1:TEXT"});
        }
        const NodeLaunch& node = plan_.nodes[*scope.node];
        if (name == "name") return node.name;
        if (name == "id") return fmt::format("{}", *scope.node + 1);
        if (name == "data") return disk_directory(node, "1");
        if (name.starts_with("data.")) return disk_directory(node, name.substr(name.find('.') + 1));
        if (name == "hostname") return node.place.advertised_host();
        if (name == "dir") return node.directory;
        if (name == "host") return node.place.host;
        const bool is_advertised = name.starts_with("advertised.");
        if (!is_advertised && !name.starts_with("port.")) {
            return harness::unknown_placeholder(
                name, {"addresses", "advertised.NAME", "data", "data.N", "dir", "driver_dir",
                       "durability", "host", "hostname", "id", "name", "nodes", "port.NAME"});
        }
        const std::string port_name(name.substr(name.find('.') + 1));
        if (!is_advertised && !scope.is_remote) listening_.insert(port_name);
        const auto number = port(*scope.node, port_name, is_advertised || scope.is_remote);
        if (!number) return number.error();
        return fmt::format("{}", *number);
    }

    // Returns the value of {all:TEXT}, {peers:TEXT} or {n1:TEXT}.
    Result<std::string> for_nodes(std::string_view name, std::string_view source,
                                  const Scope& scope) {
        if (plan_.nodes.empty()) {
            return Error{Errc::kInvalidArgument,
                         fmt::format("{{{}:...}} needs nodes that the harness starts in the same "
                                     "process; use {{addresses}}",
                                     name)};
        }
        std::vector<std::string> parts;
        for (std::uint32_t i = 0; i < plan_.nodes.size(); ++i) {
            const bool is_peer = name == "peers" && scope.node != i;
            if (name != "all" && name != plan_.nodes[i].name && !is_peer) continue;
            auto part = text(source, {.node = i, .is_remote = true});
            if (!part) return part;
            parts.push_back(std::move(*part));
        }
        if (!parts.empty() || name == "peers") return fmt::format("{}", fmt::join(parts, ","));
        return harness::unknown_placeholder(name, {"all", "peers", "n1"});
    }

    // Returns a named port of a node, and picks it when it is first mentioned.
    Result<std::uint16_t> port(std::uint32_t node, const std::string& name, bool advertised) {
        mentioned_.insert(name);
        auto found = plan_.ports.find({node, name});
        if (found == plan_.ports.end()) {
            if (are_ports_final_ && !listening_.contains(name)) {
                return Error{Errc::kInvalidArgument,
                             fmt::format("no node listens on {{port.{}}}", name)};
            }
            auto picked = next_port_();
            if (!picked) return picked;
            found = plan_.ports.emplace(std::pair(node, name), *picked).first;
        }
        const auto& through_proxy = plan_.nodes[node].place.door;
        return advertised && through_proxy ? through_proxy(found->second) : found->second;
    }

    const CommandOptions& options_;
    const harness::OpenRequest& request_;
    const PortSource& next_port_;
    LaunchPlan plan_;
    std::set<std::string> listening_;  // The names of the ports that some node is told to use.
    std::set<std::string> mentioned_;  // The names of the ports that the settings use.
    bool are_ports_final_ = false;
};

}  // namespace

Result<LaunchPlan> make_launch_plan(const CommandOptions& options,
                                    const harness::OpenRequest& request,
                                    const PortSource& next_port, NamedPorts known_ports) {
    if (!options.durabilities.contains(request.durability)) {
        return Error{Errc::kInvalidArgument,
                     fmt::format("the driver has no setting durability.{}",
                                 harness::durability_name(request.durability))};
    }
    return Planner(options, request, next_port, std::move(known_ports)).run();
}

}  // namespace walrus::compare
