// HealthReporter: logs and counts sick brokers, brokers marked down, elections and failovers.
#pragma once

#include <cstdint>
#include <map>
#include <string>

#include "walrus/cluster/metadata/cluster_state.h"
#include "walrus/cluster/segments/health/cluster_health.h"

namespace walrus::member {

// The events that this broker has seen since it started.
struct HealthCounters {
    std::uint64_t marked_down = 0;
    std::uint64_t elections = 0;
    std::uint64_t failovers = 0;
    std::uint64_t replica_rollovers = 0;  // Only those of this broker's leaders.
};

// Used on the main loop.  `state` and `health` must outlive it.
class HealthReporter {
public:
    HealthReporter(cluster::NodeId self, const cluster::ClusterState& state,
                   const cluster::ClusterHealth& health, std::uint64_t tick_ms)
        : self_(self), state_(state), health_(health), tick_ms_(tick_ms) {}

    // Must not be called for old commands that a starting broker replays.
    void on_applied(const cluster::CommandBody& command, const cluster::CommandResult& result);
    // `controller` is kNobody while there is none.
    void on_controller(cluster::NodeId controller, std::uint64_t term);
    // `slowest` is the directory with the longest stall, and `replica_rollovers` is a total.
    void tick(const std::string& slowest, std::uint64_t replica_rollovers);

    const HealthCounters& counters() const { return counters_; }
    // Returns each sick broker with the cause and the remedy.
    const std::map<cluster::NodeId, std::string>& sick() const { return sick_; }
    // Returns why this broker's health makes it unready, or "" if it does not.
    std::string not_ready() const;
    std::uint64_t disk_stall_ms() const { return health_.disk_status().stalled_ticks * tick_ms_; }

private:
    std::string why_down(cluster::NodeId node) const;
    std::string overdue_write() const;
    void report_sickness();
    void report_disk();
    // Logs one line for all failovers since the last call, and one for all rollovers.
    void report_totals();

    const cluster::NodeId self_;
    const cluster::ClusterState& state_;
    const cluster::ClusterHealth& health_;
    const std::uint64_t tick_ms_;
    std::uint64_t ticks_ = 0;
    HealthCounters counters_;
    HealthCounters logged_;
    std::map<cluster::NodeId, std::string> sick_;
    std::string slowest_;
    std::string last_failover_;  // The name of the partition.
    std::uint64_t elected_term_ = 0;
    std::uint64_t overdue_at_ = 0;  // The tick of the last overdue write, or 0 after recovery.
};

}  // namespace walrus::member
