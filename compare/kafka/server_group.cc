#include "compare/kafka/server_group.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <filesystem>
#include <sstream>
#include <utility>

#include "compare/kafka/cluster_view.h"
#include "compare/kafka/leader_queries.h"
#include "compare/kafka/server_certificate.h"
#include "compare/kafka/wait_until.h"
#include "harness/driver/file_descriptor.h"
#include "walrus/base/random.h"

namespace walrus::compare {
namespace {

namespace fs = std::filesystem;
using harness::Role;

constexpr std::uint64_t kFindNs = 15'000'000'000;
constexpr std::uint64_t kCompareMs = 60'000;
constexpr std::uint64_t kAskMs = 1'500;
constexpr std::uint32_t kStartAttempts = 3;  // Somebody else may take a free port first.

// A cluster's members know each other by their ports: they are the same when it is opened again.
std::string ports_text(const ServerPorts& ports) {
    return fmt::format("{} {} {} {}\n", ports.clients, ports.controller, ports.text, ports.admin);
}

bool read_ports(const std::string& path, ServerPorts& ports) {
    std::istringstream stream(harness::read_whole_file(path).value_or(""));
    stream >> ports.clients >> ports.controller >> ports.text >> ports.admin;
    return !stream.fail();
}

Status find_doors(ServerSpec& spec) {
    spec.doors = spec.ports;
    if (!spec.place.door) return {};
    for (std::uint16_t* port : {&spec.doors.clients, &spec.doors.controller}) {
        const auto door = spec.place.door(*port);
        if (!door) return door.error();
        *port = *door;
    }
    return {};
}

// A line of walrus-replicas is "agree ..." or "differ ...".
harness::CopyComparison read_comparison(const std::string& output) {
    harness::CopyComparison found;
    std::istringstream stream(output);
    for (std::string line; std::getline(stream, line);) {
        const bool differ = line.starts_with("differ ");
        if (differ) found.differences.push_back(line);
        if (differ || line.starts_with("agree ")) ++found.compared;
    }
    return found;
}

}  // namespace

Result<std::unique_ptr<ServerGroup>> ServerGroup::start(const GroupPlan& plan) {
    WALRUS_RETURN_IF_ERROR(check_parts(plan.kind.brand, plan.kind.parts, plan.kind.options));
    SystemRandom random;
    std::unique_ptr<ServerGroup> group(new ServerGroup(plan.kind, random));
    for (std::uint32_t attempt = 1;; ++attempt) {
        WALRUS_RETURN_IF_ERROR(group->lay_out(plan));
        const Status started = group->start_all();
        if (started) return group;
        if (attempt == kStartAttempts || started.error().code != Errc::kClosed) {
            return started.error();
        }
        group->servers_.clear();
    }
}

Status ServerGroup::lay_out(const GroupPlan& plan) {
    std::error_code error;
    const std::string directory = fs::absolute(plan.directory, error);
    for (std::uint32_t i = 0; i < plan.servers; ++i) {
        ServerSpec spec;
        spec.id = i + 1;
        spec.directory = plan.servers == 1 ? directory : fmt::format("{}/n{}", directory, spec.id);
        if (i < plan.places.size()) spec.place = plan.places[i];
        spec.data = spec.place.data.empty() ? server_data_directory(kind_.brand, spec.directory)
                                            : spec.place.data;
        spec.data = spec.data_directories().front();
        fs::create_directories(spec.directory, error);
        servers_.push_back({.spec = std::move(spec), .process = nullptr});
    }
    if (kind_.options.tls) {
        std::vector<std::string> hosts;
        for (const Server& server : servers_) {
            const harness::NodePlace& place = server.spec.place;
            hosts.push_back("IP:" + place.host);
            if (!place.hostname.empty()) hosts.push_back("DNS:" + place.hostname);
        }
        WALRUS_RETURN_IF_ERROR(make_server_certificate(kind_.options.tls_directory, hosts));
    }
    return give_ports();
}

Status ServerGroup::give_ports() {
    last_id_ = count();
    const std::string cluster_id = random_kafka_cluster_id();
    std::vector<std::string> members;
    for (Server& server : servers_) {
        ServerSpec& spec = server.spec;
        const std::string path = spec.directory + "/ports";
        const bool is_old =
            servers_.size() > 1 && read_ports(path, spec.ports) && has_data(spec.id - 1);
        if (!is_old) {
            const auto ports = pick_server_ports(picker_);
            if (!ports) return ports.error();
            spec.ports = *ports;
            WALRUS_RETURN_IF_ERROR(harness::write_whole_file(path, ports_text(spec.ports)));
        }
        WALRUS_RETURN_IF_ERROR(find_doors(spec));
        spec.cluster_id = cluster_id;
        members.push_back(address_text(spec.place.advertised_host(), spec.doors.controller));
    }
    for (Server& server : servers_) {
        if (servers_.size() > 1) server.spec.members = members;
    }
    return {};
}

Status ServerGroup::start_all() {
    const std::uint64_t timeout_ms = kind_.options.start_timeout_ms;
    // The first member of a new walrusd cluster is there before the others join it.
    const bool one_by_one = kind_.brand == Brand::kWalrusd && count() > 1 && !has_data(count() - 1);
    for (std::uint32_t i = 0; i < count(); ++i) {
        choose_entry(i);
        // A broker that joined in an earlier attempt may need the next ones for a majority.
        const bool is_new = !has_data(i);
        WALRUS_RETURN_IF_ERROR(launch(i));
        if (one_by_one && is_new) WALRUS_RETURN_IF_ERROR(wait_ready(i, timeout_ms));
    }
    for (std::uint32_t i = 0; i < count(); ++i) WALRUS_RETURN_IF_ERROR(wait_ready(i, timeout_ms));
    return count() == 1 ? Status() : wait_until_formed();
}

Status ServerGroup::wait_until_formed() {
    Status alive;
    const bool formed = wait_until(kind_.options.start_timeout_ms * 1'000'000, [&] {
        alive = check_alive();
        return !alive || is_formed();
    });
    if (!alive) return alive;
    if (formed) return {};
    return Error{Errc::kTimeout,
                 fmt::format("the {} brokers did not form a cluster within {} s; see server.log in "
                             "their directories, or increase the setting start_timeout",
                             count(), kind_.options.start_timeout_ms / 1000)};
}

// As each of them sees it.
bool ServerGroup::is_formed() {
    return std::ranges::all_of(servers_, [&](const Server& server) {
        const ServerSpec& spec = server.spec;
        const auto view = ask_server(kind_.options, spec.address(), "", kAskMs);
        if (!view || view->servers.size() != count()) return false;
        if (kind_.brand == Brand::kKafka) return true;
        const auto voters = ask_voters(spec.place.host, spec.ports.admin);
        return voters && voters->size() >= std::min<std::size_t>(count(), kWalrusVoters);
    });
}

bool ServerGroup::has_data(std::uint32_t node) const {
    const ServerSpec& spec = servers_[node].spec;
    std::error_code error;
    if (kind_.brand == Brand::kKafka) return fs::exists(spec.data + "/meta.properties", error);
    const std::string member = fmt::format("{}/node_{}/cluster", spec.data, spec.id);
    return fs::exists(member, error) && !fs::is_empty(member, error);
}

bool ServerGroup::runs(std::uint32_t node) {
    const auto& process = servers_[node].process;
    return process != nullptr && process->check_alive();
}

// A node without data joins by way of one that runs, or else of one that has data.  Only the first
// node of a cluster of which nothing is left begins a new one.
void ServerGroup::choose_entry(std::uint32_t node) {
    if (count() == 1) return;
    ServerSpec& spec = servers_[node].spec;
    spec.join = node == 0 ? "" : spec.members[0];
    bool found_running = false;
    for (std::uint32_t other = 0; other < count() && !found_running; ++other) {
        if (other == node || !has_data(other)) continue;
        found_running = runs(other);
        if (found_running || spec.join.empty()) spec.join = spec.members[other];
    }
}

std::optional<std::uint32_t> ServerGroup::place_of(std::uint32_t id) const {
    const auto found =
        std::ranges::find(servers_, id, [](const Server& server) { return server.spec.id; });
    if (found == servers_.end()) return std::nullopt;
    return static_cast<std::uint32_t>(found - servers_.begin());
}

std::string ServerGroup::admins() const {
    std::string all;
    for (const Server& server : servers_)
        if (kind_.brand == Brand::kWalrusd)
            all += fmt::format("{}:{} ", server.spec.place.host, server.spec.ports.admin);
    return all;
}

std::string ServerGroup::addresses() const {
    std::vector<std::string> addresses;
    for (const Server& server : servers_) addresses.push_back(server.spec.address());
    return fmt::format("{}", fmt::join(addresses, ","));
}

std::vector<pid_t> ServerGroup::processes() const {
    std::vector<pid_t> pids;
    for (const Server& server : servers_) pids.push_back(server.process->pid());
    return pids;
}

Status ServerGroup::check_alive() {
    for (const Server& server : servers_) {
        const Status alive = server.process->check_alive();
        if (alive) continue;
        if (count() == 1) return alive;
        return Error{alive.error().code,
                     fmt::format("n{}: {}", &server - servers_.data() + 1, alive.error().message)};
    }
    return {};
}

harness::NodeFacts ServerGroup::facts(std::uint32_t node) const {
    const auto& [spec, process] = servers_[node];
    return {.name = fmt::format("n{}", node + 1),
            .pid = process == nullptr ? 0 : process->pid(),
            .data = spec.place.disks.empty() ? spec.data : spec.place.data,
            .log = spec.directory + "/server.log",
            .address = spec.address(),
            .crash_patterns = {"Assertion", "assertion failed", "AddressSanitizer",
                               "runtime error:", "ThreadSanitizer", "terminate called",
                               "OutOfMemoryError", "FATAL"}};
}

Status ServerGroup::restart(std::uint32_t node) {
    Server& server = servers_[node];
    // The old one first: it may still have the port.
    if (server.process != nullptr) server.process->kill();
    choose_entry(node);
    return launch(node);
}

Status ServerGroup::launch(std::uint32_t node) {
    auto process = launch_server(kind_, servers_[node].spec);
    if (!process) return std::move(process).error();
    servers_[node].process = std::move(*process);
    return {};
}

Status ServerGroup::wait_ready(std::uint32_t node, std::uint64_t timeout_ms) {
    return wait_for_server(kind_.brand, *servers_[node].process, servers_[node].spec, timeout_ms);
}

Result<std::vector<std::uint32_t>> ServerGroup::find(Role role, const std::string& topic) {
    std::vector<std::uint32_t> all;
    for (std::uint32_t i = 0; i < count(); ++i) all.push_back(i);
    if (role == Role::kAll) return all;
    if (count() == 1) return role == Role::kFollower ? std::vector<std::uint32_t>{} : all;
    Result<std::vector<std::uint32_t>> found = Error{Errc::kTimeout, "no broker is running"};
    wait_until(kFindNs, [&] {
        found = find_once(role, topic);
        return found.has_value();
    });
    return found;
}

// The view of a running server in which who is meant runs, too; others are of the past.
Result<std::vector<std::uint32_t>> ServerGroup::find_once(Role role, const std::string& topic) {
    Error last{Errc::kTimeout, "no broker is running"};
    for (std::uint32_t i = 0; i < count(); ++i) {
        if (!runs(i)) continue;
        if (role == Role::kController && kind_.brand == Brand::kKafka) {
            if (query_active_controller_epoch(servers_[i].spec)) return std::vector{i};
            last = Error{Errc::kTimeout, "no running node is the active controller"};
            continue;
        }
        const auto view = ask_server(kind_.options, servers_[i].spec.address(), topic, kAskMs);
        if (!view) {
            last = view.error();
            continue;
        }
        const std::uint32_t id = role == Role::kController ? view->controller : view->leader;
        const auto one = place_of(id);
        if (!one || !runs(*one)) {
            last = Error{Errc::kTimeout,
                         fmt::format("n{} knows no running {}", i + 1, harness::role_name(role))};
            continue;
        }
        if (role != Role::kFollower) return std::vector<std::uint32_t>{*one};
        std::vector<std::uint32_t> followers;
        for (const std::uint32_t replica : view->replicas) {
            const auto place = replica == id ? std::nullopt : place_of(replica);
            if (place) followers.push_back(*place);
        }
        return followers;
    }
    return last;
}

Result<harness::CopyComparison> ServerGroup::compare_copies() {
    std::error_code error;
    const std::string& program = kind_.parts.replicas;
    if (kind_.brand == Brand::kKafka || count() == 1 || !fs::exists(program, error)) {
        return Error{Errc::kUnsupported, "replicas can be compared only for a walrusd cluster"};
    }
    std::vector<std::string> command = {program};
    for (std::uint32_t i = 0; i < count(); ++i) {
        // Who would not start again may be damaged, and has said so: neither compared nor stopped.
        if (!runs(i)) {
            servers_[i].process.reset();
            continue;
        }
        const ServerSpec& spec = servers_[i].spec;
        for (const std::string& data : spec.data_directories()) {
            const fs::path member = fmt::format("{}/node_{}/cluster", data, spec.id);
            if (data == spec.data) command.push_back(member / "replicas");
            for (const fs::directory_entry& entry : fs::directory_iterator(member, error))
                if (entry.path().filename().string().starts_with("shard-"))
                    command.push_back(entry.path() / "replicas");
        }
    }
    WALRUS_RETURN_IF_ERROR(stop(kCompareMs));
    const std::string directory = fs::path(servers_[0].spec.directory).parent_path();
    auto comparing = ServerProcess::start({.arguments = std::move(command),
                                           .directory = directory,
                                           .log = directory + "/replicas.log"});
    if (!comparing) return std::move(comparing).error();
    const Status compared = (*comparing)->wait(kCompareMs);
    const auto found = read_comparison((*comparing)->output());
    // That copies differ is an answer, too.
    if (!compared && found.differences.empty()) return compared.error();
    return found;
}

Status ServerGroup::await_may_stop(std::uint32_t node, std::uint64_t timeout_ms) {
    const ServerSpec& spec = servers_[node].spec;
    Status answer;
    wait_until(timeout_ms * 1'000'000, [&] {
        answer = ask_may_stop(spec.place.host, spec.ports.admin);
        return answer || !runs(node);
    });
    return answer ? answer : Error{Errc::kTimeout, answer.error().message};
}

// The host and the ports never change after start(), so any thread may read them.
harness::SegmentCounts ServerGroup::segment_counts(std::uint32_t node) const {
    const ServerSpec& spec = servers_[node].spec;
    return ask_segment_counts(spec.place.host, spec.ports.admin);
}

std::optional<harness::LeadershipView> ServerGroup::leadership(
    std::uint32_t node, const std::vector<std::string>& topics, std::uint32_t partitions) const {
    return query_leadership(kind_, servers_[node].spec, topics, partitions);
}

Status ServerGroup::stop(std::uint64_t timeout_ms) {
    Status first;
    // From the last one on: who is left takes over what the one that goes has led.
    for (std::uint32_t i = count(); i-- > 0;) {
        if (servers_[i].process == nullptr) continue;
        const Status stopped = servers_[i].process->stop(timeout_ms);
        if (first) first = stopped;
    }
    return first;
}

}  // namespace walrus::compare
