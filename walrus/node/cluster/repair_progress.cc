#include "walrus/node/cluster/repair_progress.h"

#include <cmath>
#include <cstdint>
#include <optional>

#include "walrus/cluster/segments/repair/throttle.h"

namespace walrus::node {
namespace {

struct RepairProgress {
    std::uint64_t bytes_per_second = 0;
    std::optional<std::uint64_t> remaining_s;  // Unknown until copies complete.
};

// Replicas on draining brokers move only during a decommission, which a rate above zero suggests.
RepairProgress repair_progress(const member::ClusterMember& member, const ClusterFacts& facts) {
    const auto replicas = static_cast<double>(facts.to_repair.replicas + facts.draining.replicas);
    const auto bytes = static_cast<double>(facts.to_repair.bytes + facts.draining.bytes);
    if (replicas == 0) return {.remaining_s = 0};
    const cluster::RepairRate rate = member.repair_rate();
    if (rate.replicas_per_second == 0) return {};
    const double seconds = bytes > 0 && rate.bytes_per_second > 0
                               ? bytes / rate.bytes_per_second
                               : replicas / rate.replicas_per_second;
    return {static_cast<std::uint64_t>(rate.bytes_per_second),
            static_cast<std::uint64_t>(std::ceil(seconds))};
}

std::optional<std::uint64_t> own_throttle(const member::ClusterMember& member,
                                          cluster::ThrottleSide side) {
    return cluster::throttled_rate(member.state(), member.identity().node, side);
}

nlohmann::ordered_json number_or_null(std::optional<std::uint64_t> number) {
    return number ? nlohmann::ordered_json(*number) : nlohmann::ordered_json();
}

void add_broker_repair_metrics(Exposition& out, const member::ClusterMember& member) {
    const cluster::RepairStats stats = member.repair_stats();
    out.one("walrus_repair_received_bytes_total", kCounter,
            "Bytes of sealed segments that this broker has copied from other brokers.",
            stats.received.bytes);
    out.one("walrus_repair_sent_bytes_total", kCounter,
            "Bytes of sealed segments that other brokers have copied from this broker.",
            stats.sent.bytes);
    out.one("walrus_repair_running_copies", kGauge,
            "Number of segments that this broker is copying from other brokers.",
            stats.received.running);
    out.one("walrus_repair_queued_copies", kGauge,
            "Number of segments that this broker was asked to copy and has not started yet.",
            stats.received.queued);
    out.one("walrus_repair_queued_reads", kGauge,
            "Number of repair reads of other brokers that wait for this broker's disk or throttle.",
            stats.sent.queued);
    out.one("walrus_repair_timeouts_total", kCounter,
            "Number of repair reads that this broker repeated because no response arrived in time.",
            stats.timeouts);
    out.family("walrus_replication_throttled_rate_bytes_per_second", kGauge,
               "Value of leader.replication.throttled.rate or follower.replication.throttled.rate "
               "on this broker, by side. Absent if the config is not set.");
    if (const auto rate = own_throttle(member, cluster::ThrottleSide::kLeader))
        out.sample({{"side", "leader"}}, *rate);
    if (const auto rate = own_throttle(member, cluster::ThrottleSide::kFollower))
        out.sample({{"side", "follower"}}, *rate);
}

}  // namespace

nlohmann::ordered_json repair_json(const member::ClusterMember& member, const ClusterFacts& facts) {
    const RepairProgress progress = repair_progress(member, facts);
    return {{"remaining_replicas", facts.to_repair.replicas},
            {"remaining_bytes", facts.to_repair.bytes},
            {"draining_replicas", facts.draining.replicas},
            {"draining_bytes", facts.draining.bytes},
            {"bytes_per_second", progress.bytes_per_second},
            {"estimated_seconds", number_or_null(progress.remaining_s)}};
}

void add_repair_metrics(Exposition& out, const member::ClusterMember& member,
                        const ClusterFacts& facts) {
    const RepairProgress progress = repair_progress(member, facts);
    out.one("walrus_repair_remaining_replicas", kGauge,
            "Number of segment replicas in the cluster that repair or a reassignment has yet to "
            "create on the live brokers.",
            facts.to_repair.replicas);
    out.one("walrus_repair_remaining_bytes", kGauge,
            "Size of the segment replicas in the cluster that repair or a reassignment has yet to "
            "create on the live brokers.",
            facts.to_repair.bytes);
    out.one("walrus_draining_replicas", kGauge,
            "Number of replicas of sealed segments on draining brokers.", facts.draining.replicas);
    out.one("walrus_draining_bytes", kGauge,
            "Size of the replicas of sealed segments on draining brokers.", facts.draining.bytes);
    out.one("walrus_repair_bytes_per_second", kGauge,
            "Recent rate at which the cluster has completed new replicas of sealed segments.",
            progress.bytes_per_second);
    out.family("walrus_repair_estimated_seconds", kGauge,
               "Estimated time until repair, reassignments and decommissions are complete. Absent "
               "while replicas remain and no rate has been measured.");
    if (progress.remaining_s) out.sample({}, *progress.remaining_s);
    add_broker_repair_metrics(out, member);
}

}  // namespace walrus::node
