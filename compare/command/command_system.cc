#include "compare/command/command_system.h"

#include <fmt/format.h>
#include <fmt/ranges.h>
#include <unistd.h>

#include <algorithm>
#include <filesystem>

#include "compare/command/command_starter.h"
#include "compare/command/native/native_clients.h"
#include "compare/command/program_client.h"
#include "harness/driver/external_cluster.h"
#include "harness/driver/in_short.h"
#include "harness/driver/nodes.h"
#include "harness/driver/secrets.h"
#include "harness/driver/shipped_files.h"
#include "harness/metrics/paced_clock.h"

namespace walrus::compare {
namespace {

constexpr std::uint64_t kRetryPauseNs = 100'000'000;

// Calls `attempt` until it succeeds, fails with kClosed, or the time is up.
template <class Attempt>
auto retry_for(std::uint64_t timeout_ms, const Attempt& attempt) {
    harness::PacedClock& clock = harness::machine_clock();
    const std::uint64_t deadline_ns = clock.monotonic_ns() + timeout_ms * 1'000'000;
    for (;;) {
        auto result = attempt();
        const bool is_final = result || result.error().code == Errc::kClosed;
        if (is_final || clock.monotonic_ns() >= deadline_ns) return result;
        clock.wait_until(clock.monotonic_ns() + kRetryPauseNs);
    }
}

// Follows a topic from its start, and waits out failures of the system.
class RetryingReader final : public harness::Reader {
public:
    RetryingReader(std::unique_ptr<TopicSource> source, std::uint64_t timeout_ms)
        : source_(std::move(source)), timeout_ms_(timeout_ms) {}

    Result<std::uint64_t> read(const std::function<void(Bytes)>& visit) override {
        return read_at([&](std::uint64_t, Bytes value) { visit(value); });
    }
    Result<std::uint64_t> read_at(const RecordVisitor& visit) override {
        return retry_for(timeout_ms_, [&] {
            return source_->read(next_offset_, [&](std::uint64_t offset, Bytes value) {
                next_offset_ = offset + 1;
                visit(offset, value);
            });
        });
    }
    bool leave_backlog() override { return source_->leave_backlog(); }

private:
    const std::unique_ptr<TopicSource> source_;
    const std::uint64_t timeout_ms_;
    std::uint64_t next_offset_ = 0;
};

class CommandSystem final : public harness::System, private harness::Nodes {
public:
    // `group` is null if the nodes are already running.  `library` is null for a server.
    CommandSystem(CommandOptions options, harness::OpenRequest request, LaunchPlan plan,
                  std::unique_ptr<LibraryLink> library, std::unique_ptr<harness::NodeGroup> group)
        : options_(std::move(options)),
          request_(std::move(request)),
          plan_(std::move(plan)),
          library_(std::move(library)),
          group_(std::move(group)) {}

    Status open() {
        // A process that reads back finds the names that the writing process recorded.
        auto topics = harness::recorded_topics(request_.directory);
        if (!topics) return std::move(topics).error();
        topics_ = std::move(*topics);
        client_ = options_.native_client.empty()
                      ? make_program_client(plan_, options_, request_, library_.get())
                      : make_native_client(options_.native_client,
                                           {plan_.addresses, options_.client_timeout_ms});
        return {};
    }

    harness::Settings effective_config() override {
        const std::string& durability = options_.durabilities.at(request_.durability);
        const std::string client = options_.is_library ? "a library adapter"
                                   : options_.native_client.empty()
                                       ? "a client program"
                                       : native_client_library(options_.native_client);
        harness::Settings config = {
            {"nodes", fmt::format("{}", count())},
            {"durability", durability},
            {harness::kInShort,
             fmt::format("{} node(s), {}, through {}", count(),
                         durability.empty() ? "default durability settings" : durability, client)}};
        if (options_.is_queue) config["destructive_reads"] = "true";
        if (!processes().empty()) {
            config[options_.is_library ? "library" : "start"] = options_.start_commands.front();
        } else {
            config[harness::kExternalCluster] = fmt::format("{}", fmt::join(plan_.addresses, ","));
        }
        return harness::mask_secrets(std::move(config));
    }

    harness::Settings counters() override {
        const std::string evidence = client_->bottleneck().evidence;
        if (evidence.empty()) return {};
        return {{harness::kClientBottleneck, evidence}};
    }

    Status create_topics(std::uint32_t count) override {
        const std::uint64_t run = random_.next() & 0xffff'ffff;
        while (topics_.size() < count) {
            topics_.push_back(fmt::format("bench-{:08x}-{}", run, topics_.size()));
        }
        WALRUS_RETURN_IF_ERROR(harness::record_topics(request_.directory, topics_));
        for (const std::string& topic : topics_) {
            // A cluster may still be electing its first leader.
            const Status created = retry_for(retry_ms(options_.start_timeout_ms), [&]() -> Status {
                if (group_ != nullptr) WALRUS_RETURN_IF_ERROR(group_->check_alive());
                return client_->create_topic(topic);
            });
            if (created) continue;
            return Error{created.error().code,
                         fmt::format("cannot create a topic: {}", created.error().message)};
        }
        return {};
    }

    Status delete_topics() override {
        for (const std::string& topic : topics_)
            WALRUS_RETURN_IF_ERROR(client_->delete_topic(topic));
        topics_.clear();
        return harness::record_topics(request_.directory, topics_);
    }

    Status use_transactions() override {
        if (!options_.has_transactions || !options_.native_client.empty()) {
            return Error{Errc::kUnsupported,
                         "load.transaction needs a client program that supports transactions, and "
                         "the setting transactions = true"};
        }
        is_transactional_ = true;
        return {};
    }

    Result<std::unique_ptr<harness::Producer>> producer(std::uint32_t writer) override {
        return client_->producer(
            topics_, is_transactional_ ? fmt::format("{}-{}", topics_.front(), writer) : "");
    }
    Result<std::unique_ptr<harness::Reader>> reader(std::uint32_t topic) override {
        return open_reader(topic, std::nullopt);
    }
    Status forget_consumed_records() override { return client_->forget_consumed_records(); }

    std::vector<pid_t> processes() override {
        return group_ == nullptr ? options_.pids : group_->processes();
    }
    harness::Settings attachment() override {
        if (options_.is_library) return {};
        return {{"address", fmt::format("{}", fmt::join(plan_.addresses, ","))},
                {"pid", fmt::format("{}", fmt::join(processes(), ","))}};
    }
    harness::Nodes* nodes() override { return group_ == nullptr ? nullptr : this; }
    Status check_client() override { return client_->check(); }
    harness::ClientBottleneck client_bottleneck() override { return client_->bottleneck(); }
    Status stop() override {
        return group_ == nullptr ? Status() : group_->stop_all(options_.start_timeout_ms);
    }

private:
    // Returns the time for retries.  A library has no connection or election to wait for.
    std::uint64_t retry_ms(std::uint64_t timeout_ms) const {
        return options_.is_library ? 0 : timeout_ms;
    }

    std::uint32_t count() const override { return options_.node_count(); }
    harness::NodeFacts facts(std::uint32_t node) const override { return group_->facts(node); }
    Status start(std::uint32_t node) override { return request_.starter->restart(node); }
    Status change_settings(std::uint32_t node, const harness::Settings& changes) override {
        return request_.starter->change_settings(node, changes);
    }
    std::optional<int> collected_status(std::uint32_t node) override {
        return group_->wait_status(node);
    }
    Status wait_ready(std::uint32_t node, std::uint64_t timeout_ms) override {
        return group_->wait_ready(node, timeout_ms);
    }
    Result<std::unique_ptr<harness::Reader>> reader(std::uint32_t node,
                                                    std::uint32_t topic) override {
        return open_reader(topic, node);
    }
    bool has_node_readers() const override {
        if (options_.is_queue) return false;
        return plan_.node_clients.empty() || plan_.node_clients.front() != plan_.client;
    }

    // The leader of the first topic also counts as the controller.
    Result<std::vector<std::uint32_t>> find(harness::Role role) override {
        Result<std::string> leader = std::string("n1");
        if (count() > 1 && role != harness::Role::kAll) {
            leader = retry_for(options_.client_timeout_ms,
                               [&] { return client_->leader(topics_.front()); });
        }
        if (!leader) {
            return Error{leader.error().code, "cannot find the leader: " + leader.error().message};
        }
        if (std::ranges::find(plan_.nodes, *leader, &NodeLaunch::name) == plan_.nodes.end()) {
            return Error{Errc::kInvalidArgument,
                         fmt::format("the client names \"{}\" as the leader, but the nodes are "
                                     "called n1 to n{}",
                                     harness::output_excerpt(*leader), count())};
        }
        std::vector<std::uint32_t> found;
        for (std::uint32_t node = 0; node < count(); ++node) {
            const bool is_follower = plan_.nodes[node].name != *leader;
            if (role == harness::Role::kAll || is_follower == (role == harness::Role::kFollower)) {
                found.push_back(node);
            }
        }
        return found;
    }

    Result<std::unique_ptr<harness::Reader>> open_reader(std::uint32_t topic,
                                                         std::optional<std::uint32_t> node) {
        if (topic >= topics_.size()) {
            return Error{Errc::kNotFound, fmt::format("topic {} was never created", topic)};
        }
        auto source = client_->source(topics_[topic], node);
        if (!source) return std::move(source).error();
        return std::unique_ptr<harness::Reader>(std::make_unique<RetryingReader>(
            std::move(*source), retry_ms(options_.client_timeout_ms)));
    }

    const CommandOptions options_;
    const harness::OpenRequest request_;
    SystemRandom random_;
    const LaunchPlan plan_;
    const std::unique_ptr<LibraryLink> library_;
    const std::unique_ptr<harness::NodeGroup> group_;
    std::unique_ptr<SystemClient> client_;
    std::vector<std::string> topics_;
    bool is_transactional_ = false;
};

Status locate_program(std::vector<std::string>& arguments, const std::string& path) {
    if (arguments.empty()) return {};
    std::string& program = arguments.front();
    std::error_code error;
    // Debian installs servers in /usr/sbin, which is not on the PATH of ordinary users.
    const std::string found = program.find('/') == std::string::npos
                                  ? harness::find_shipped_program(program, "", path + ":/usr/sbin")
                                  : program;
    if (::access(found.c_str(), X_OK) != 0) {
        return Error{Errc::kUnsupported,
                     fmt::format("the program {} is not installed or not executable", program)};
    }
    program = std::filesystem::absolute(found, error);
    return {};
}

// A node of a cluster may need the others to become ready, so all are started first.
Status start_nodes(const LaunchPlan& plan, std::uint64_t timeout_ms, harness::NodeGroup& group) {
    for (const NodeLaunch& launch : plan.nodes) {
        WALRUS_RETURN_IF_ERROR(group.start(group.count(), launch));
    }
    for (std::uint32_t node = 0; node < group.count(); ++node) {
        WALRUS_RETURN_IF_ERROR(group.wait_ready(node, timeout_ms));
    }
    return {};
}

}  // namespace

Status locate_programs(LaunchPlan& plan, const std::string& path) {
    for (NodeLaunch& node : plan.nodes) {
        WALRUS_RETURN_IF_ERROR(locate_program(node.arguments, path));
        WALRUS_RETURN_IF_ERROR(locate_program(node.ready_command, path));
    }
    for (auto& client : plan.node_clients) WALRUS_RETURN_IF_ERROR(locate_program(client, path));
    return locate_program(plan.client, path);
}

Result<std::unique_ptr<harness::System>> open_command_system(CommandOptions options,
                                                             harness::OpenRequest request,
                                                             const std::string& path,
                                                             const harness::ProtocolClient* kafka) {
    // Each node runs in its own directory, so every path must be absolute.
    std::error_code error;
    request.directory = std::filesystem::absolute(request.directory, error);
    for (harness::NodePlace& place : request.places) {
        if (!place.data.empty()) place.data = std::filesystem::absolute(place.data, error);
    }
    auto library =
        options.is_library ? std::make_unique<LibraryLink>(options.client_timeout_ms) : nullptr;
    auto group = std::make_unique<harness::NodeGroup>();
    auto plan = make_launch_plan(options, request, [&] { return group->ports().next(); });
    if (!plan) return std::move(plan).error();
    WALRUS_RETURN_IF_ERROR(locate_programs(*plan, path));
    if (library != nullptr) plan->nodes.front().streams = library->node_streams();
    WALRUS_RETURN_IF_ERROR(start_nodes(*plan, options.start_timeout_ms, *group));
    if (plan->nodes.empty()) group.reset();
    if (group != nullptr) request.starter = make_command_starter(request, *plan, path, *group);
    if (options.uses_kafka_client()) {
        if (kafka == nullptr) return Error{Errc::kUnsupported, "this build has no Kafka client"};
        request.settings = options.kafka_settings;
        return kafka->open(request, std::move(group),
                           {{"durability", options.durabilities.at(request.durability)},
                            {"start", options.start_commands.front()}});
    }
    auto system =
        std::make_unique<CommandSystem>(std::move(options), std::move(request), std::move(*plan),
                                        std::move(library), std::move(group));
    WALRUS_RETURN_IF_ERROR(system->open());
    return std::unique_ptr<harness::System>(std::move(system));
}

}  // namespace walrus::compare
