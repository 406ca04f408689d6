#include "walrus/broker/remote/upkeep/recaller.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "walrus/broker/remote/remote_context.h"
#include "walrus/broker/remote/tiering_plan.h"
#include "walrus/broker/remote/upkeep/lost_records.h"
#include "walrus/broker/shards/shard_client.h"
#include "walrus/cluster/segments/health/cluster_health.h"
#include "walrus/cluster/segments/repair/throttle.h"

namespace walrus::broker {
namespace {

constexpr const char* kRecallActivity = "copy of records to the disks";

// Returns the end of the last records that only the bucket has, or 0.
Offset bucket_only_end(const cluster::ClusterState& state, const cluster::Topic& partition,
                       const cluster::RemoteLog& log, std::uint32_t generation) {
    Offset end = partition.has_remote_history ? partition.first().base : Offset();
    const auto is_only_uploaded = [&](const cluster::Segment& segment, Offset shift) {
        if (segment.lost_records == 0) return false;
        const Offset from =
            std::max(partition.log_start_offset(), shift + segment.base.value + segment.length);
        return has_lost_records(log, segment, from, shift + segment.end().value, generation);
    };
    for (const auto& [number, segment] : partition.segments)
        if (segment.end() > partition.compacted.end && is_only_uploaded(segment, {}))
            end = segment.end();
    if (const cluster::Topic* const output = state.topic(partition.compacted.companion))
        for (const auto& [number, segment] : output->segments)
            if (is_only_uploaded(segment, partition.compacted.base))
                end = std::max(end, partition.compacted.end);
    return end;
}

}  // namespace

void Recaller::visit(const cluster::Topic& partition, const BucketClaim& claim) {
    const cluster::ClusterState& state = core_.state();
    const cluster::RemoteLog* const log = state.data().remote_log(partition.id);
    if (log == nullptr) return;
    Recall recall{.end = bucket_only_end(state, partition, *log, claim.generation),
                  .config_version = partition.version};
    if (recall.end <= partition.log_start_offset() ||
        !belongs_on_disks(core_.configs, partition.config) ||
        !cluster::may_clean_up(state.data(), partition))
        return;
    for (const auto& [base, extent] : log->extents)
        if (extent.base < recall.end) recall.size_bytes += extent.batch_bytes;
    found_[partition.id] = recall;
}

void Recaller::end_pass() {
    for (const auto& [id, earlier] : std::exchange(waiting_, std::exchange(found_, {}))) {
        const auto same = waiting_.find(id);
        if (same == waiting_.end()) continue;
        same->second.backoff_ms = earlier.backoff_ms;
        same->second.retry_at_ms = earlier.retry_at_ms;
    }
    if (waiting_.empty()) core_.options.remote->forget(kRecallActivity);
    start_next();
}

std::uint64_t Recaller::waiting_bytes() const {
    std::uint64_t bytes = 0;
    for (const auto& [id, recall] : waiting_) bytes += recall.size_bytes;
    return bytes;
}

void Recaller::start_next() {
    if (is_copying_ || core_.is_closed) return;
    const auto due = std::find_if(
        waiting_.lower_bound(std::exchange(next_, 0)), waiting_.end(), [&](const auto& each) {
            const cluster::Topic* const partition = core_.topic(each.first);
            return partition != nullptr && partition->version == each.second.config_version &&
                   each.second.retry_at_ms <= core_.loop.now_ms();
        });
    if (due == waiting_.end()) return;
    const cluster::Topic& partition = *core_.topic(due->first);
    next_ = partition.id + 1;
    is_copying_ = true;
    if (const Status fits = check_space(partition, due->second.size_bytes); !fits)
        return finish(partition.id, fits);
    core_.shard_of(partition.id)
        .request<Status>(
            scope_.guard([this, id = partition.id](const Status& status) { finish(id, status); }),
            [id = partition.id, end = due->second.end, rate = rate_of(partition)](
                ShardBroker& shard, const auto& reply) {
                shard.compactor().copy(id, end, rate, reply);
            });
}

Status Recaller::check_space(const cluster::Topic& partition, std::uint64_t size_bytes) const {
    const cluster::DiskReports disks = core_.cluster_member->health().conditions().disks;
    for (const cluster::ReplicaId& replica : partition.last().replicas)
        if (disks.has_low_disk(replica.node) ||
            !disks.has_space_for_copy(replica.node, 2 * size_bytes))
            return Error{
                Errc::kNoSpace,
                fmt::format("broker {} has too little space for {} MiB; add brokers or disks, or "
                            "give the topic remote.storage.enable and a local retention",
                            replica.node, size_bytes >> 20)};
    return {};
}

// The leader sends each byte to every follower.
std::uint64_t Recaller::rate_of(const cluster::Topic& partition) const {
    constexpr auto kSide = cluster::ThrottleSide::kLeader;
    std::uint64_t rate = core_.options.remote->options().return_bytes_per_second;
    if (cluster::is_throttled_replica(core_.state(), partition, core_.self(), kSide))
        rate = cluster::throttled_rate(core_.state(), core_.self(), kSide).value_or(rate);
    const std::uint64_t followers = std::max<std::size_t>(partition.last().replicas.size(), 2) - 1;
    return (rate + followers - 1) / followers;
}

void Recaller::finish(cluster::TopicId id, const Status& status) {
    constexpr std::uint64_t kLongestRecallBackoffMs = 600'000;
    is_copying_ = false;
    if (core_.is_closed) return;
    core_.later(scope_.guard([this] { start_next(); }));
    if (status || core_.topic(id) == nullptr) {
        waiting_.erase(id);
        found_.erase(id);
    }
    const auto failed = waiting_.find(id);
    if (failed == waiting_.end()) return;
    Recall& recall = failed->second;
    recall.backoff_ms = std::min(2 * recall.backoff_ms + 500, kLongestRecallBackoffMs);
    recall.retry_at_ms = core_.loop.now_ms() + recall.backoff_ms;
    // A leader change can void an attempt, and the next one usually succeeds.
    if (recall.backoff_ms > 2'000)
        core_.options.remote->report(
            kRecallActivity,
            Error{status.error().code,
                  fmt::format("partition {} stays in the object store for now: {}",
                              core_.topic(id)->name, status.error().message)},
            core_.loop.now_ms());
}

}  // namespace walrus::broker
