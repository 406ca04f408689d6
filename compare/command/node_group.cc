#include "compare/command/node_group.h"

#include <fcntl.h>
#include <fmt/format.h>
#include <signal.h>

#include <algorithm>
#include <filesystem>

#include "harness/driver/ports.h"
#include "harness/driver/process_tree.h"
#include "harness/driver/settings.h"
#include "harness/metrics/paced_clock.h"

namespace walrus::compare {
namespace {

constexpr std::uint64_t kReadyPollNs = 20'000'000;
constexpr std::uint64_t kReadyCommandTimeoutMs = 30'000;

Status prepare_directories(const NodeLaunch& launch) {
    for (const std::string& directory : {launch.directory, launch.data}) {
        std::error_code error;
        std::filesystem::create_directories(directory, error);
        if (error) return harness::os_error("create", directory, error.value());
    }
    for (const auto& [name, content] : launch.config_files) {
        WALRUS_RETURN_IF_ERROR(harness::write_whole_file(launch.directory + "/" + name, content));
    }
    return {};
}

std::string quoted_log(const std::string& log) {
    return log.empty() ? "it printed nothing" : "its last output: " + harness::output_excerpt(log);
}

}  // namespace

Result<std::unique_ptr<NodeGroup>> NodeGroup::start(const std::vector<NodeLaunch>& launches,
                                                    const CommandOptions& options) {
    std::unique_ptr<NodeGroup> group(new NodeGroup(options.ready_log));
    // A node of a cluster may need the others to become ready, so all are started first.
    for (std::uint32_t node = 0; node < launches.size(); ++node) {
        group->nodes_.push_back({.launch = launches[node]});
        WALRUS_RETURN_IF_ERROR(prepare_directories(launches[node]));
        WALRUS_RETURN_IF_ERROR(group->restart(node));
    }
    for (std::uint32_t node = 0; node < launches.size(); ++node) {
        WALRUS_RETURN_IF_ERROR(group->wait_ready(node, options.start_timeout_ms));
    }
    return group;
}

pid_t NodeGroup::pid(std::uint32_t node) const {
    return nodes_[node].process == nullptr ? 0 : nodes_[node].process->pid();
}

std::string NodeGroup::log_path(std::uint32_t node) const {
    return nodes_[node].launch.directory + "/server.log";
}

std::vector<pid_t> NodeGroup::processes() const {
    std::vector<pid_t> all;
    for (const Node& node : nodes_) {
        if (node.process == nullptr) continue;
        std::ranges::copy(harness::process_tree(node.process->pid()), std::back_inserter(all));
    }
    return all;
}

Status NodeGroup::restart(std::uint32_t node) {
    Node& state = nodes_[node];
    const NodeLaunch& launch = state.launch;
    state.process.reset();
    const auto log = harness::open_file(log_path(node), O_WRONLY | O_CREAT | O_APPEND);
    if (!log) return log.error();
    std::error_code error;
    state.log_start = std::filesystem::file_size(log_path(node), error);
    std::vector<std::string> arguments = launch.place.command_prefix;
    if (!launch.environment.empty()) arguments.emplace_back("/usr/bin/env");
    arguments.insert(arguments.end(), launch.environment.begin(), launch.environment.end());
    arguments.insert(arguments.end(), launch.arguments.begin(), launch.arguments.end());
    auto process = harness::SupervisedProcess::start({.arguments = std::move(arguments),
                                                      .directory = launch.directory,
                                                      .output = log->get(),
                                                      .error = log->get()});
    if (!process) return std::move(process).error();
    state.process = std::move(*process);
    if (launch.place.started) launch.place.started(state.process->pid());
    return {};
}

std::optional<int> NodeGroup::wait_status(std::uint32_t node) {
    constexpr std::uint64_t kReportTimeoutMs = 10'000;
    const auto& process = nodes_[node].process;
    const auto ended = process == nullptr ? std::nullopt : process->wait(kReportTimeoutMs);
    return ended ? std::optional(ended->wait_status) : std::nullopt;
}

Status NodeGroup::wait_ready(std::uint32_t node, std::uint64_t timeout_ms) {
    harness::PacedClock& clock = harness::machine_clock();
    const std::uint64_t deadline_ns = clock.monotonic_ns() + timeout_ms * 1'000'000;
    for (;;) {
        const std::string unmet = unmet_condition(node);
        WALRUS_RETURN_IF_ERROR(check_alive(node));
        if (unmet.empty()) return {};
        if (clock.monotonic_ns() >= deadline_ns) {
            return Error{Errc::kTimeout,
                         fmt::format("node {} was not ready within {} (the setting start_timeout): "
                                     "{}; {}",
                                     nodes_[node].launch.name,
                                     harness::format_duration(timeout_ms * 1'000'000), unmet,
                                     quoted_log(recent_log(node)))};
        }
        clock.wait_until(clock.monotonic_ns() + kReadyPollNs);
    }
}

Status NodeGroup::check_alive() {
    for (std::uint32_t node = 0; node < nodes_.size(); ++node) {
        WALRUS_RETURN_IF_ERROR(check_alive(node));
    }
    return {};
}

Status NodeGroup::stop(int signal, std::uint64_t timeout_ms) {
    for (std::uint32_t node = 0; node < nodes_.size(); ++node) {
        if (check_alive(node)) ::kill(pid(node), signal);
    }
    for (Node& node : nodes_) {
        if (node.process == nullptr || node.process->wait(timeout_ms)) continue;
        return Error{Errc::kTimeout,
                     fmt::format("node {} still ran {} ms after SIG{}", node.launch.name,
                                 timeout_ms, ::sigabbrev_np(signal))};
    }
    return {};
}

std::string NodeGroup::recent_log(std::uint32_t node) const {
    const std::string log = harness::read_whole_file(log_path(node)).value_or("");
    return log.substr(std::min(log.size(), nodes_[node].log_start));
}

Status NodeGroup::check_alive(std::uint32_t node) {
    const Node& state = nodes_[node];
    if (state.process == nullptr) {
        return Error{Errc::kClosed, fmt::format("node {} could not be started", state.launch.name)};
    }
    const auto ended = state.process->wait(0);
    if (!ended) return {};
    return Error{Errc::kClosed,
                 fmt::format("node {} {}{}; {}", state.launch.name, ended->text(),
                             ended->succeeded() ? ", but its start command must stay in the "
                                                  "foreground"
                                                : "",
                             quoted_log(recent_log(node)))};
}

std::string NodeGroup::unmet_condition(std::uint32_t node) const {
    const NodeLaunch& launch = nodes_[node].launch;
    if (!ready_log_.empty() && recent_log(node).find(ready_log_) == std::string::npos) {
        return fmt::format("it did not print \"{}\"", ready_log_);
    }
    if (!harness::accepts_connections(launch.place.host, launch.ready_port)) {
        return fmt::format("nothing listens on {}:{}", launch.place.host, launch.ready_port);
    }
    if (launch.ready_command.empty()) return "";
    const auto output = harness::run_to_end(
        {.arguments = launch.ready_command, .directory = launch.directory}, kReadyCommandTimeoutMs);
    return output ? "" : output.error().message;
}

}  // namespace walrus::compare
