// RepairThrottle: limits the bytes that one broker sends or receives for repair.
//
// A replica that is named in its topic's `*.replication.throttled.replicas` config is limited by
// the broker's `*.replication.throttled.rate` config, if that is set.  All other replicas share
// RepairOptions::rate_bytes_per_second.  As in Kafka, "leader" means the sending broker and
// "follower" the receiving broker.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "walrus/cluster/metadata/cluster_state.h"
#include "walrus/cluster/segments/repair/options.h"

namespace walrus::cluster {

enum class ThrottleSide : std::uint8_t { kLeader, kFollower };

// Returns the broker's own throttle rate in bytes per second, or else the cluster's default.
std::optional<std::uint64_t> throttled_rate(const ClusterState& state, NodeId node,
                                            ThrottleSide side);
// Returns true if the topic's config throttles this partition's replica on `node`.
bool is_throttled_replica(const ClusterState& state, const Topic& partition, NodeId node,
                          ThrottleSide side);
// Returns true if the partition's topic throttles any replica.  The copies of such partitions have
// their own queues, so that a slow reassignment cannot hold up the repair of other topics.
bool has_throttled_replicas(const ClusterState& state, const Topic& partition);

// A token bucket that is refilled by ticks.  It may go into debt, because batches are never split.
class ByteBudget {
public:
    // Adds the bytes of `elapsed_ms` at `rate` bytes per second.  No rate means no limit.
    void refill(std::optional<std::uint64_t> rate, std::uint64_t elapsed_ms);
    bool is_limited() const { return rate_.has_value(); }
    bool is_available() const { return !rate_ || credit_millibytes_ > 0; }
    // Negative `bytes` return an estimate that was too high.
    void spend(std::int64_t bytes);
    // Returns `max_bytes`, or less if the rate is so low that such a piece would be a burst.
    std::uint64_t piece_bytes(std::uint64_t max_bytes) const;

private:
    std::optional<std::uint64_t> rate_;
    std::int64_t credit_millibytes_ = 0;
};

// `state` must outlive the throttle.
class RepairThrottle {
public:
    RepairThrottle(const RepairOptions& options, const ClusterState& state, NodeId self,
                   ThrottleSide side);

    // Refills the budgets, and picks up changed broker configs.  `shards` share the rates.
    void tick(std::uint32_t shards = 1);
    // Returns true if the topic's config names this broker's replica of the partition.
    bool is_listed(TopicId partition) const;
    ByteBudget& budget(bool is_listed) {
        return is_listed && listed_.is_limited() ? listed_ : general_;
    }

private:
    const RepairOptions options_;
    const ClusterState& state_;
    const NodeId self_;
    const ThrottleSide side_;
    ByteBudget general_;
    ByteBudget listed_;
};

}  // namespace walrus::cluster
