// ServerGroup: the servers of one system that a driver starts and owns, one alone or a cluster.
#pragma once

#include <memory>
#include <optional>
#include <span>
#include <string>
#include <vector>

#include "compare/kafka/kafka_server.h"
#include "compare/kafka/server_ports.h"
#include "harness/driver/nodes.h"

namespace walrus::compare {

struct GroupPlan {
    ServerKind kind;
    std::string directory;  // Fresh, or left by an earlier group of the same size.
    std::uint32_t servers = 1;
    std::span<const harness::NodePlace> places = {};
};

// Used by the thread that started it; what `plan` refers to must outlive it.  The destructor kills
// all servers.
class ServerGroup {
public:
    // Starts them and returns when all serve clients, as full members.  kTimeout, kClosed: one did
    // not come up.
    static Result<std::unique_ptr<ServerGroup>> start(const GroupPlan& plan);

    std::uint32_t count() const { return static_cast<std::uint32_t>(servers_.size()); }
    // Of all of them, separated by commas.
    std::string addresses() const;
    std::string admins() const;  // As KafkaOptions has them.
    std::vector<pid_t> processes() const;
    // kClosed, with how it ended, when one has.
    Status check_alive();

    harness::NodeFacts facts(std::uint32_t node) const;
    // One server again, as harness::Nodes has it.
    Status restart(std::uint32_t node);
    Status wait_ready(std::uint32_t node, std::uint64_t timeout_ms);
    // Who has the role for partition 0 of `topic`.  kTimeout: nobody running says who it is.
    Result<std::vector<std::uint32_t>> find(harness::Role role, const std::string& topic);

    // As harness::Nodes has it.
    Result<harness::CopyComparison> compare_copies();

    // As harness::Membership has it; of clusters of walrusd.
    bool can_change_members() const { return kind_.brand == Brand::kWalrusd && count() > 1; }
    Result<std::string> remove(std::uint32_t node);
    Result<std::string> join(std::uint32_t node);
    Result<std::string> await_whole(std::uint32_t node, std::uint64_t timeout_ms);

    // These implement harness::BrokerAdmin, for walrusd only.
    Status await_may_stop(std::uint32_t node, std::uint64_t timeout_ms);
    harness::SegmentCounts segment_counts(std::uint32_t node) const;

    // Implements harness::Nodes::leadership().
    std::optional<harness::LeadershipView> leadership(std::uint32_t node,
                                                      const std::vector<std::string>& topics,
                                                      std::uint32_t partitions) const;

    // Asks each in turn for an orderly end.
    Status stop(std::uint64_t timeout_ms);

private:
    struct Server {
        ServerSpec spec;
        std::unique_ptr<ServerProcess> process;  // Null: never started.
    };

    ServerGroup(ServerKind kind, Random& random) : kind_(kind), picker_(random) {}
    Status lay_out(const GroupPlan& plan);
    Status give_ports();
    Status start_all();
    Status wait_until_formed();
    bool is_formed();
    bool has_data(std::uint32_t node) const;
    bool runs(std::uint32_t node);
    void choose_entry(std::uint32_t node);
    Status launch(std::uint32_t node);
    // Where the server with this id is among them.
    std::optional<std::uint32_t> place_of(std::uint32_t id) const;
    Result<std::vector<std::uint32_t>> find_once(harness::Role role, const std::string& topic);

    const ServerKind kind_;
    PortPicker picker_;  // Keeps the ports of servers that are down.
    std::vector<Server> servers_;
    std::uint32_t last_id_ = 0;  // The largest that any of them ever had.
    std::uint32_t helper_ = 0;   // Who carried the last removal out, and so reaches a controller.
};

}  // namespace walrus::compare
